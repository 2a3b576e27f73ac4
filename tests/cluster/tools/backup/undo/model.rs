//! Compares the undo that `history` advises with a model, for random writes beside other traffic.

use std::collections::BTreeMap;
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

/// The databases 0 and 1. No value is written twice, so a key has changed exactly if its value differs.
#[derive(Clone, Default)]
struct Model {
    data: BTreeMap<Key, Reply>,
    /// For each key that a selected write has changed: its old value, and whether others have followed.
    undone: BTreeMap<Key, (Option<Reply>, bool)>,
}

fn all_keys() -> impl Iterator<Item = Key> {
    (0..2).flat_map(|db| NAMES.map(|name| (db, name)))
}

impl Model {
    /// Applies `command` with random arguments, and returns its line.
    fn write(&mut self, random: &mut Rng, db: u8, command: &str, is_selected: bool) -> String {
        let [name, other] = [0; 2].map(|_| NAMES[random.usize(..NAMES.len())]);
        let (before, data, text) = (self.data.clone(), &mut self.data, random.u64(..).to_string());
        let (key, prefix, value) = ((db, name), &name[..1], Reply::bulk(text.clone()));
        let arguments = match command {
            "set" => {
                data.insert(key, value);
                format!("{name} {text}")
            }
            "rpush" => {
                if let Reply::Array(list) = data.entry(key).or_insert(Reply::Array(Vec::new())) {
                    list.push(value);
                }
                format!("{name} {text}")
            }
            "del" => {
                data.retain(|it, _| ![key, (db, other)].contains(it));
                format!("{name} {other}")
            }
            "rename" | "move" => {
                let to = if command == "move" { (1 - db, name) } else { (db, other) };
                if command == "rename" || !data.contains_key(&to) {
                    let moved = data.remove(&key);
                    data.extend(moved.map(|value| (to, value)));
                }
                if command == "move" {
                    format!("{name} {}", to.0)
                } else {
                    format!("{name} {other}")
                }
            }
            "eval" | "ak.delprefix" => {
                data.retain(|it, _| it.0 != db || !it.1.starts_with(prefix));
                // The script declares a key that it does not use.
                let script = format!("{DELETE_MATCHING} 1 {other} {prefix}*");
                if command == "eval" { script } else { prefix.to_owned() }
            }
            "flushdb" => {
                data.retain(|it, _| it.0 != db);
                "SYNC".to_owned()
            }
            _ => {
                *data =
                    before.iter().map(|(it, value)| ((1 - it.0, it.1), value.clone())).collect();
                "0 1".to_owned()
            }
        };
        for key in all_keys().filter(|key| before.get(key) != self.data.get(key)) {
            if is_selected {
                self.undone.entry(key).or_insert((before.get(&key).cloned(), false));
            } else if let Some((_, is_written)) = self.undone.get_mut(&key) {
                *is_written = true;
            }
        }
        format!("{command} {arguments}")
    }

    /// Sends a pipeline or a transaction, so that several writes share a log entry.
    fn send_some(&mut self, random: &mut Rng, client: &mut Client, selected: &[&str]) {
        let (db, before, form) = (random.u8(..2), self.clone(), random.u8(..6));
        let mut lines = vec![format!("SELECT {db}")];
        lines.extend((form < 3).then(|| "MULTI".to_owned()));
        for _ in 0..random.usize(1..6) {
            let commands = if random.u8(..8) == 0 { &WIDE[..] } else { &COMMON[..] };
            let command = commands[random.usize(..commands.len())];
            lines.push(self.write(random, db, command, selected.contains(&command)));
        }
        if form == 0 {
            lines.push("AK.ASSERT missing PRESENT".to_owned());
            *self = before;
        }
        lines.extend((form < 3).then(|| "EXEC".to_owned()));
        let commands: Vec<Vec<&str>> = lines.iter().map(|it| it.split(' ').collect()).collect();
        client.set_timeout(WAIT_TIMEOUT);
        client.pipeline(&commands).expect("the replies");
    }

    fn undo(&mut self, replaces: bool) {
        for (key, (old, is_written)) in self.undone.clone() {
            if replaces || !is_written {
                self.data.remove(&key);
                self.data.extend(old.map(|value| (key, value)));
            }
        }
    }

    #[track_caller]
    fn check(&self, client: &mut Client, context: &str) {
        client.set_timeout(WAIT_TIMEOUT);
        for key @ (db, name) in all_keys() {
            let db = db.to_string();
            let reads = [vec!["SELECT", &db], vec!["GET", name], vec!["LRANGE", name, "0", "-1"]];
            let replies = client.pipeline(&reads).expect("the replies");
            let found = &replies[if matches!(replies[1], Reply::Error(_)) { 2 } else { 1 }];
            assert_eq!(found, self.data.get(&key).unwrap_or(&Reply::Null), "{key:?}, {context}");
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
    let (since, until) = (traffic(15, &[]) + 1, traffic(10, &commands));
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
    model.undo(false);
    // These writes must survive, whether they come before, during or after the undo.
    std::thread::scope(|scope| {
        scope.spawn(|| arakoon(cluster, &line).succeeds_with(&[]));
        for _ in 0..4 {
            std::thread::sleep(Duration::from_millis(random.u64(..60)));
            run(cluster, &model.write(random, 0, "set", false));
        }
    });
    model.check(&mut clients[0], &format!("seed {seed}, after {line}"));
    arakoon(cluster, &format!("{line} --replace")).succeeds_with(&[]);
    model.undo(true);
    model.check(&mut clients[0], &format!("seed {seed}, after {line} --replace"));
    model.undone.values().filter(|(_, is_written)| !is_written).count()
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
                std::thread::sleep(Duration::from_millis(2));
            }
        });
        let _stop = SetOnDrop(&stop);
        seeds.clone().map(|seed| check_seed(&cluster, seed)).sum()
    });
    assert!(set_back + 1 >= seeds.count(), "the seeds have tested only {set_back} keys");
}
