//! What administrators do to the directory of a stopped server, which is `data` here.

use super::*;

pub const DIR: &str = "--dir data";
const MANIFEST: &str = "data/appendonlydir/appendonly.aof.manifest";
const WAYS_TO_PUT_BACK: [&str; 5] = [
    "cp backup.rdb data/dump.rdb",
    "cp -p backup.rdb data/dump.rdb",
    "cp -p backup.rdb new && mv new data/dump.rdb",
    "rm -f data/dump.rdb && cp -a backup.rdb data/dump.rdb && chmod -R u+w data",
    "tar -xf backup.tar -C data",
];
pub const BACK_UP: &str = "cp -p data/dump.rdb backup.rdb && tar -cf backup.tar -C data dump.rdb";
const HARMLESS: [&str; 5] = [
    "true",
    "chmod -R u+w data",
    "mv data old && cp -a old data && rm -r old",
    "mv data old && cp -r old data && rm -r old",
    "tar -cf old.tar data && rm -r data && tar -xf old.tar",
];

impl Site {
    pub fn sh(&self, script: &str) {
        let status = Command::new("sh").args(["-ec", script]).current_dir(&self.dir).status();
        assert!(status.unwrap().success(), "{script}");
    }

    pub fn shut_down(&self, mut node: Running, option: &str) {
        self.ask(&format!("SHUTDOWN {option}"));
        assert!(node.succeeds());
    }

    /// Runs the command with this number among those that a refusal names.
    pub fn follow_advice(&self, number: usize) {
        let output = self.read("output");
        self.sh(output.lines().last().unwrap().split('`').nth(1 + 2 * number).expect(&output));
    }

    /// Starts the node. If that is refused, one command must resolve it.
    fn start_as_advised(&self, flags: &str) -> Running {
        let mut node = self.arakoon("redis-server redis.conf", flags);
        let is_ready = eventually("the node serves or ends", || {
            let is_ready = self.read("output").contains("Ready to accept");
            (is_ready || node.0.try_wait().unwrap().is_some()).then_some(is_ready)
        });
        if is_ready {
            return node;
        }
        self.follow_advice(0);
        self.start(flags)
    }

    pub fn redis(&self, flags: &str) -> Running {
        let line = format!("--bind 127.0.0.1 --port {} {flags}", self.port);
        let redis = self.spawn(Command::new("redis-server").args(line.split_whitespace()));
        self.await_line(redis, "Ready to accept")
    }

    /// Checks that Redis does not start, because the node has later writes.
    pub fn redis_refuses(&self, flags: &str) {
        let line = format!("--bind 127.0.0.1 --port {} {flags}", self.port);
        assert!(!self.spawn(Command::new("redis-server").args(line.split_whitespace())).succeeds());
        assert!(self.read("output").contains("has-later-writes"), "{}", self.read("output"));
    }

    /// Returns what Redis finds in the RDB file.
    fn value_in_redis(&self) -> String {
        let _redis = self.redis(DIR);
        self.ask("GET k")
    }
}

/// Returns a node whose backup has the value `saved`, and which has the value `later`.
pub fn with_backup() -> (Site, Running) {
    let site = Site::new();
    site.sh("mkdir data");
    let node = site.start(DIR);
    site.expect("SET k saved; SAVE; SET k later", "+OK");
    site.sh(BACK_UP);
    (site, node)
}

/// Removes what release 0.6.0 did not write.
fn as_of_0_6_0(site: &Site) {
    let name = "data/arakoon-node/redis-files.json";
    let mut record: serde_json::Map<_, _> = serde_json::from_str(&site.read(name)).unwrap();
    record.retain(|field, _| ["originals", "written", "append_file"].contains(&field.as_str()));
    site.write(name, serde_json::to_vec(&record).unwrap());
    site.sh("rm data/arakoon-node/generation-*");
    let modified = |name| site.path(name).metadata().unwrap().modified().unwrap();
    eventually("the clock of the files advances", || {
        site.write("now", "now");
        (modified("now") > modified(name)).then_some(())
    });
}

#[test]
fn the_last_dump_is_restored_and_the_replaced_data_is_kept() {
    let hidden = "cp -a backup.rdb data/dump.rdb && chmod -R u+w data";
    for way in WAYS_TO_PUT_BACK.into_iter().chain([hidden]) {
        let (site, node) = with_backup();
        site.shut_down(node, "NOSAVE");
        site.sh(way);
        let node = site.start(DIR);
        assert_eq!(site.ask("GET k"), r#""saved""#, "{way}");
        site.expect("SET k new", "+OK");
        node.stop();
        site.sh("cmp backup.rdb data/redis-original-*/dump.rdb");
        site.sh("cd data; rm -r arakoon-node; mv arakoon-node.replaced-* arakoon-node");
        let _node = site.start(DIR);
        site.expect("GET k", "later");
    }
}

#[test]
fn either_command_resolves_a_doubt() {
    for (number, value) in ["saved", "later"].into_iter().enumerate() {
        let (site, _) = with_backup();
        site.sh("cp -p backup.rdb data/dump.rdb");
        site.refuses(DIR, "may have put back dump.rdb");
        site.follow_advice(number);
        let _node = site.start(DIR);
        site.expect("GET k", value);
    }
}

#[test]
fn a_change_of_all_owners_does_not_hide_a_restore_after_a_kill() {
    let (site, _) = with_backup();
    // The node has written the first file, and has only loaded the second.
    for _ in 0..2 {
        site.sh("cp -p backup.rdb data/dump.rdb && chown -R $(id -u) data");
        site.refuses(DIR, "may have put back dump.rdb");
        site.follow_advice(0);
        let _node = site.start(DIR);
        site.expect("GET k", "saved");
        site.expect("SET k later", "+OK");
    }
    site.sh("chown -R $(id -u) data");
    let _node = site.start(DIR);
    site.expect("GET k", "later");
}

#[test]
fn overwriting_the_dump_restores_no_append_only_file() {
    let (site, node) = with_backup();
    let flags = "--dir data --appendonly yes";
    site.expect("CONFIG SET appendonly yes; SAVE", "+OK");
    node.stop();
    site.sh("cp backup.rdb data/dump.rdb");
    assert!(site.read("data/appendonly.aof").contains("later"));
    site.refuses(flags, "has written dump.rdb");
    // Release 0.6.0 left one file with both names.
    site.sh("ln -f data/dump.rdb data/appendonly.aof");
    site.refuses(flags, "it is unclear which data to serve");
}

#[test]
fn a_deleted_log_costs_no_write_of_a_stopped_node() {
    let (site, node) = with_backup();
    site.shut_down(node, "NOSAVE");
    site.sh("rm -r data/arakoon-node/log");
    let _node = site.start_as_advised(DIR);
    site.expect("GET k", "later");
}

#[test]
fn a_job_beside_a_running_node_is_no_restore() {
    for job in ["mv data/dump.rdb away", "chmod 400 data/dump.rdb", "ln data/dump.rdb link"] {
        let (site, node) = with_backup();
        let record = || site.read("data/arakoon-node/redis-files.json");
        let before = record();
        site.sh(job);
        eventually(job, || (record() != before).then_some(()));
        drop(node);
        let _node = site.start(DIR);
        site.expect("GET k", "later");
    }
}

#[test]
fn a_stop_writes_the_dump_again_that_a_job_has_just_moved_away() {
    let (site, node) = with_backup();
    site.expect("SAVE", "+OK");
    site.sh("mv data/dump.rdb away");
    node.stop();
    assert!(site.path("data/dump.rdb").exists());
    let _node = site.start(DIR);
    site.expect("GET k", "later");
}

#[test]
fn a_volume_that_is_copied_in_two_passes_keeps_every_write() {
    for has_old_file in [false, true] {
        let (site, _) = with_backup();
        site.sh("cp -a data new");
        let node = site.start(DIR);
        site.expect("SAVE; SET k last", "+OK");
        drop(node);
        site.sh("cp -a data/. new; rm -r data; mv new data");
        if has_old_file {
            site.sh("cp backup.rdb data/dump.rdb");
            site.refuses(DIR, "it is unclear which data to serve");
            site.follow_advice(1);
        }
        let _node = site.start(DIR);
        site.expect("GET k", "last");
    }
}

#[test]
fn a_copy_that_does_not_continue_the_directory_is_a_restore() {
    let (site, _) = with_backup();
    site.sh("cp -a data clone");
    drop(site.start(DIR));
    let node = site.start("--dir clone");
    site.expect("SET k cloned; SAVE; SET k unsaved", "+OK");
    drop(node);
    site.sh("cp -a clone/. data");
    let _node = site.start(DIR);
    site.expect("GET k", "cloned");
}

#[test]
fn a_dump_that_0_6_0_found_with_a_future_date_is_no_restore() {
    let (site, _) = with_backup();
    site.sh("touch -d tomorrow data/dump.rdb");
    as_of_0_6_0(&site);
    let _node = site.start(DIR);
    site.expect("GET k", "later");
}

#[test]
fn a_directory_of_0_6_0_follows_the_same_rule() {
    let restores = WAYS_TO_PUT_BACK.map(|way| (way, "saved"));
    for (step, value) in restores.into_iter().chain(HARMLESS.map(|step| (step, "later"))) {
        let (site, _) = with_backup();
        as_of_0_6_0(&site);
        site.sh(step);
        let _node = site.start_as_advised(DIR);
        assert!(site.ask("GET k").contains(value), "{step}");
    }
}

#[test]
fn an_incomplete_copy_of_the_volume_serves_its_dump() {
    for missed in ["log", "log heads store"] {
        let (site, _) = with_backup();
        site.sh(&format!("mv data old; cp -a old data; cd data/arakoon-node; rm -r {missed}"));
        let _node = site.start(DIR);
        site.expect("GET k", "saved");
    }
}

#[test]
fn a_dump_beside_an_append_only_file_is_loaded_only_on_request() {
    let (site, node) = with_backup();
    let flags = "--dir data --appendonly yes";
    site.expect("CONFIG SET appendonly yes; SAVE", "+OK");
    drop(node);
    site.sh("mv backup.rdb data/dump.rdb");
    site.refuses(flags, "has written dump.rdb");
    site.follow_advice(0);
    for _ in 0..2 {
        let _node = site.start(flags);
        site.expect("GET k", "saved");
    }
}

#[test]
fn turning_appendonly_on_supersedes_the_unused_files() {
    let (site, node) = with_backup();
    node.stop();
    site.sh("cp backup.rdb data/appendonly.aof");
    site.refuses("--dir data --appendonly yes", "has written the append-only file");
    let node = site.start(DIR);
    site.expect("CONFIG SET appendonly yes; CONFIG REWRITE", "+OK");
    eventually("it is written", || {
        site.read("data/appendonly.aof").contains("later").then_some(())
    });
    drop(node);
    site.sh("cmp backup.rdb data/redis-original-*/appendonly.aof; grep -q 'only yes' redis.conf");
    let _node = site.start(DIR);
    site.expect("GET k", "later");
}

#[test]
fn an_outdated_append_only_file_is_removed_once_that_can_be_recorded() {
    let (site, _node) = with_backup();
    site.expect("CONFIG SET appendonly yes; SAVE", "+OK");
    site.sh("mkdir data/arakoon-node/redis-files.json.new");
    site.expect("SET k last", "+OK");
    eventually("it fails", || site.read("output").contains("cannot remove").then_some(()));
    site.sh("rmdir data/arakoon-node/redis-files.json.new");
    eventually("it is removed", || (!site.path("data/appendonly.aof").exists()).then_some(()));
}

/// `ARAKOON_SEEDS=0..50` runs more sequences.
#[test]
fn seeded_sequences_end_with_the_data_of_redis_or_with_every_write() {
    if Command::new("redis-server").arg("-v").output().is_err() {
        return test_support::report_skipped("the comparison needs redis-server");
    }
    let seeds = std::env::var("ARAKOON_SEEDS").unwrap_or("0..3".to_owned());
    let (first, end) = seeds.split_once("..").expect("the seeds are a range");
    (first.parse().unwrap()..end.parse().unwrap()).for_each(run_sequence);
}

fn run_sequence(seed: u64) {
    let mut random = fastrand::Rng::with_seed(seed);
    let (site, mut node) = with_backup();
    let mut archived = None;
    for round in 0..12 {
        for number in 0..random.usize(..5) {
            let write = format!("SET k {round}.{number}");
            let settings = ["appendonly yes", "appendonly no", "save ''", "save '1 1'"];
            let setting = format!("CONFIG SET {}", random.choice(settings).unwrap());
            let command = random.choice([&write[..], &write, "SAVE", &setting]).unwrap();
            println!("{seed}: {command}");
            site.expect(command, "+OK");
            if command == "SAVE" {
                site.sh(BACK_UP);
            }
        }
        let last = site.ask("GET k");
        // A stop in the middle of a save hides a restore of that very file.
        eventually("no save is running", || {
            site.ask("CONFIG SET save '900 1'; INFO persistence")
                .contains("bgsave_in_progress:0")
                .then_some(())
        });
        let stop = random.choice(["kill", "signal", "SAVE", "NOSAVE"]).unwrap();
        match stop {
            "kill" => drop(node),
            "signal" => node.stop(),
            option => site.shut_down(node, option),
        }

        let persistence = random.choice(["", "--save", "--appendonly yes"]).unwrap();
        let flags = format!("{DIR} {persistence}");
        let sh = |script: &str| {
            println!("{seed}: {stop}; {script}; start with {flags}");
            site.sh(script);
        };
        let allowed = match (random.usize(..8), &archived) {
            (0 | 1, _) => {
                sh(&format!(
                    "rm -rf data/appendonly*; {}",
                    random.choice(WAYS_TO_PUT_BACK).unwrap()
                ));
                vec![site.value_in_redis()]
            }
            (2, _) if site.path("data/dump.rdb").exists() => {
                sh("rm -rf data/appendonly* data/dump.rdb");
                vec![site.value_in_redis()]
            }
            (3, _) => {
                sh(": Redis runs");
                if persistence.ends_with("yes") && site.read(MANIFEST).contains("has-later-writes")
                {
                    site.redis_refuses(&flags);
                    sh("rm -r data/appendonlydir");
                }
                let redis = site.redis(&flags);
                let value = site.ask(&format!("SET k redis.{round}; GET k"));
                site.shut_down(redis, "SAVE");
                vec![value]
            }
            (4 | 5, Some(value)) => {
                sh(random.choice(["tar -xf all.tar", "rm -r data; tar -xf all.tar"]).unwrap());
                vec![site.value_in_redis(), String::clone(value)]
            }
            _ => {
                sh(&format!("tar -cf all.tar data; {}", random.choice(HARMLESS).unwrap()));
                // Append-only files that were not in use make the node ask.
                if site.read(MANIFEST).contains("file appendonly") && persistence.ends_with("yes") {
                    sh("touch data/arakoon-node/keep");
                }
                archived = Some(last.clone());
                vec![last]
            }
        };
        node = site.start_as_advised(&flags);
        let value = site.ask("GET k");
        assert!(
            allowed.contains(&value),
            "{value} instead of {allowed:?}: {}",
            site.read("output")
        );
    }
}
