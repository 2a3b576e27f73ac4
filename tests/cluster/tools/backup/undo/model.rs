//! Compares the undo that `history` advises with a model, for random writes beside other traffic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, selected_seeds};

use super::super::procedure::SetOnDrop;
use super::{BACK_UP, DELETE_MATCHING, advice, arakoon, ask, last_index, run};

const NAMES: [&str; 12] = ["a1", "a2", "a3", "a4", "b1", "b2", "b3", "b4", "c1", "c2", "c3", "c4"];
const COMMON: [&str; 7] = ["set", "set", "rpush", "rpush", "del", "rename", "move"];
const WIDE: [&str; 4] = ["eval", "ak.delprefix", "flushdb", "swapdb"];
const USERS: [&str; 2] = ["ann", "bob"];

type Key = (u8, &'static str);

/// Each value has a number that changes with every write of its key.
type Data = BTreeMap<Key, (Reply, u64)>;

/// The databases 0 and 1.
#[derive(Default)]
struct Model {
    data: Data,
    /// The keys that the selected writes have changed.
    undone: BTreeMap<Key, Undone>,
    /// The keys that belong together, and whether data may have moved between them.
    groups: Vec<(BTreeSet<Key>, bool)>,
}

#[derive(Default)]
struct Undone {
    old: Option<(Reply, u64)>,
    /// Whether others have changed the key, or deleted a range with it.
    is_written: bool,
    /// Whether others have overwritten or deleted it after the last selected write.
    is_superseded: bool,
    /// Whether others have only named it in a DEL while it was missing.
    is_deleted_again: bool,
    /// Whether others have named it in an RPUSH, even one that failed.
    is_pushed: bool,
    /// Whether the last selected write that named it changed no key.
    is_repeated: bool,
}

/// What a command or a transaction has asked for.
#[derive(Default)]
struct Request {
    commands: Vec<&'static str>,
    set: Vec<Key>,
    pushed: Vec<Key>,
    deleted: Vec<Key>,
    flushed: Vec<Key>,
}

fn all_keys() -> impl Iterator<Item = Key> {
    (0..2).flat_map(|db| NAMES.map(|name| (db, name)))
}

impl Model {
    /// Applies `command` with random arguments, and returns its line.
    fn write(
        &mut self,
        random: &mut Rng,
        db: u8,
        command: &'static str,
        request: &mut Request,
    ) -> String {
        let [name, other] = [0; 2].map(|_| NAMES[random.usize(..NAMES.len())]);
        let (before, data, number) = (self.data.clone(), &mut self.data, random.u64(..));
        let text = number.to_string();
        request.commands.push(command);
        let (key, prefix, value) = ((db, name), &name[..1], Reply::bulk(text.clone()));
        let arguments = match command {
            "set" => {
                data.insert(key, (value, number));
                request.set.push(key);
                format!("{name} {text}")
            }
            "rpush" => {
                request.pushed.push(key);
                if let (Reply::Array(list), written) =
                    data.entry(key).or_insert((Reply::Array(Vec::new()), 0))
                {
                    list.push(value);
                    *written = number;
                }
                format!("{name} {text}")
            }
            "del" => {
                request.deleted.extend([key, (db, other)]);
                data.retain(|it, _| ![key, (db, other)].contains(it));
                format!("{name} {other}")
            }
            "rename" | "move" => {
                let to = if command == "move" { (1 - db, name) } else { (db, other) };
                if command == "rename" && to != key || !data.contains_key(&to) {
                    let moved = data.remove(&key);
                    data.extend(moved.map(|(value, _)| (to, (value, number))));
                }
                if command == "move" {
                    format!("{name} {}", to.0)
                } else {
                    format!("{name} {other}")
                }
            }
            "eval" | "ak.delprefix" => {
                let matches = |it: &Key| it.0 == db && it.1.starts_with(prefix);
                match command {
                    "eval" => request.deleted.extend(data.keys().copied().filter(matches)),
                    _ => request.flushed.extend(all_keys().filter(matches)),
                }
                data.retain(|it, _| !matches(it));
                // The script declares a key that it does not use.
                let script = format!("{DELETE_MATCHING} 1 {other} {prefix}*");
                if command == "eval" { script } else { prefix.to_owned() }
            }
            "flushdb" => {
                request.flushed.extend(all_keys().filter(|it| it.0 == db));
                data.retain(|it, _| it.0 != db);
                "SYNC".to_owned()
            }
            _ => {
                *data =
                    before.iter().map(|(it, value)| ((1 - it.0, it.1), value.clone())).collect();
                "0 1".to_owned()
            }
        };
        format!("{command} {arguments}")
    }

    /// Notes an atomic write, which has turned `before` into the present data.
    fn commit(&mut self, before: &Data, request: &Request, selected: &[&str]) {
        let mut changed: BTreeSet<Key> =
            all_keys().filter(|key| before.get(key) != self.data.get(key)).collect();
        if !request.commands.iter().any(|it| selected.contains(it)) {
            for (key, it) in &mut self.undone {
                let (is_named, is_changed) = (request.deleted.contains(key), changed.contains(key));
                let is_deleted = is_named || request.flushed.contains(key);
                it.is_deleted_again =
                    !is_changed && (it.is_deleted_again || is_named && !it.is_written);
                it.is_superseded |= is_deleted || is_changed && request.set.contains(key);
                it.is_written |= is_changed || is_deleted;
                it.is_pushed |= request.pushed.contains(key);
            }
            return;
        }
        for key in request.pushed.iter().chain(&request.deleted).filter(|_| changed.is_empty()) {
            self.undone.entry(*key).and_modify(|it| it.is_repeated = true);
        }
        for key in &changed {
            let first = Undone { old: before.get(key).cloned(), ..Undone::default() };
            let it = self.undone.entry(*key).or_insert(first);
            (it.is_superseded, it.is_deleted_again, it.is_repeated) = (false, false, false);
        }
        if !request.commands.iter().all(|it| ["flushdb", "ak.delprefix"].contains(it)) {
            let mut moves =
                changed.len() > 1 && changed.iter().any(|it| self.data.contains_key(it));
            while let Some(at) = self.groups.iter().position(|it| !it.0.is_disjoint(&changed)) {
                let (keys, has_moved) = self.groups.remove(at);
                changed.extend(keys);
                moves |= has_moved;
            }
            self.groups.push((changed, moves));
        }
    }

    /// Sends a pipeline or a transaction, so that several writes share a log entry.
    fn send_some(&mut self, random: &mut Rng, client: &mut Client, selected: &[&str]) {
        let (db, mut before, form) = (random.u8(..2), self.data.clone(), random.u8(..6));
        let mut request = Request::default();
        let mut lines = vec![format!("SELECT {db}")];
        lines.extend((form < 3).then(|| "MULTI".to_owned()));
        for _ in 0..random.usize(1..6) {
            let commands = if random.u8(..8) == 0 { &WIDE[..] } else { &COMMON[..] };
            let command = commands[random.usize(..commands.len())];
            lines.push(self.write(random, db, command, &mut request));
            if form >= 3 {
                self.commit(&before, &std::mem::take(&mut request), selected);
                before = self.data.clone();
            }
        }
        if form == 0 {
            lines.push("AK.ASSERT missing PRESENT".to_owned());
            self.data = before;
        } else if form < 3 {
            self.commit(&before, &request, selected);
        }
        lines.extend((form < 3).then(|| "EXEC".to_owned()));
        let commands: Vec<Vec<&str>> = lines.iter().map(|it| it.split(' ').collect()).collect();
        client.set_timeout(WAIT_TIMEOUT);
        client.pipeline(&commands).expect("the replies");
    }

    /// Returns the number of keys that are set back, and whether the undo is complete.
    fn undo(&mut self, replaces: bool) -> (usize, bool) {
        let (before, mut count, mut is_complete) = (self.data.clone(), 0, true);
        let differs = |key: &Key| self.undone[key].old.is_some() || before.contains_key(key);
        for (key, it) in self.undone.iter().filter(|(key, _)| differs(key)) {
            let alone = (BTreeSet::from([*key]), false);
            let (keys, moves) = self.groups.iter().find(|it| it.0.contains(key)).unwrap_or(&alone);
            let is_in_use = |key: &Key| {
                let it = &self.undone[key];
                (it.is_written || it.is_pushed || it.is_repeated)
                    && (*moves || !it.is_superseded && differs(key))
            };
            let is_settled = if replaces { it.is_deleted_again } else { it.is_superseded };
            if is_settled && !moves {
                is_complete &= it.old.is_none();
                continue;
            }
            if replaces || !keys.iter().any(is_in_use) {
                self.data.remove(key);
                self.data.extend(it.old.clone().map(|value| (*key, value)));
                count += 1;
            } else {
                is_complete = false;
            }
        }
        (count, is_complete)
    }

    #[track_caller]
    fn check(&self, client: &mut Client, context: &str) {
        client.set_timeout(WAIT_TIMEOUT);
        for key @ (db, name) in all_keys() {
            let db = db.to_string();
            let reads = [vec!["SELECT", &db], vec!["GET", name], vec!["LRANGE", name, "0", "-1"]];
            let replies = client.pipeline(&reads).expect("the replies");
            let found = &replies[if matches!(replies[1], Reply::Error(_)) { 2 } else { 1 }];
            assert_eq!(
                found,
                self.data.get(&key).map_or(&Reply::Null, |it| &it.0),
                "{key:?}, {context}"
            );
        }
    }
}

/// Returns the number of keys that the undo had to set back.
fn check_seed(cluster: &Cluster, seed: u64) -> usize {
    let (random, mut model) = (&mut Rng::with_seed(seed), Model::default());
    let mut clients = USERS.map(|user| {
        let mut client = cluster.connect(0).expect("connect");
        assert_eq!(client.call(&["AUTH", user, "sesame"]).expect("a reply"), Reply::OK);
        client
    });
    run(cluster, "FLUSHDB; SELECT 1; FLUSHDB");
    let commands: Vec<&str> =
        COMMON.into_iter().chain(WIDE).filter(|it| *it == "eval" || random.u8(..3) > 0).collect();
    let only_ann = random.bool();
    let mut traffic = |count: usize, selected: &[&str]| {
        for _ in 0..count {
            let user = random.usize(..2);
            let selected = if only_ann && user > 0 { &[] } else { selected };
            model.send_some(random, &mut clients[user], selected);
        }
        last_index(cluster)
    };
    let (since, until) = (traffic(15, &[]) + 1, traffic(2 + seed as usize % 7, &commands));
    traffic(1, &[]);
    arakoon(cluster, BACK_UP).succeeds_with(&[]);
    traffic(1, &[]);
    let user = if only_ann { " --user ann" } else { "" };
    let filter = format!("--since {since} --until {until} --command {}{user}", commands.join(","));
    model.check(&mut clients[0], &format!("seed {seed}, before the undo"));
    if model.undone.is_empty() {
        return 0;
    }
    let line = format!("{} --yes", advice(cluster, &filter));
    let (count, is_complete) = model.undo(false);
    for run in 1..=2 {
        let outcome = arakoon(cluster, &line);
        let context = format!("seed {seed}, after run {run} of {line}: {}", outcome.text);
        model.check(&mut clients[0], &context);
        assert_eq!(outcome.succeeded, is_complete, "{context}");
    }
    let outcome = arakoon(cluster, &format!("{line} --replace"));
    assert_eq!(outcome.succeeded, model.undo(true).1, "seed {seed}: {}", outcome.text);
    model.check(&mut clients[0], &format!("seed {seed}, after {line} --replace"));
    count
}

#[test]
fn an_undo_agrees_with_the_model_under_concurrent_traffic() {
    let (cluster, stop, seeds) =
        (Cluster::single_node(), AtomicBool::new(false), selected_seeds(12));
    for user in USERS {
        ask(&cluster, &["ACL", "SETUSER", user, "on", ">sesame", "~*", "+@all"]);
    }
    let set_back: usize = std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = cluster.connect(0).expect("connect");
            client.call(&["SELECT", "2"]).expect("a reply");
            for count in (1..).take_while(|_| !stop.load(Ordering::SeqCst)) {
                client.set_timeout(WAIT_TIMEOUT);
                assert_eq!(client.call(&["INCR", "a1"]).expect("a reply"), Reply::Integer(count));
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        let _stop = SetOnDrop(&stop);
        seeds.clone().map(|seed| check_seed(&cluster, seed)).sum()
    });
    assert!(set_back + 1 >= seeds.count(), "the seeds have tested only {set_back} keys");
}
