//! Background work beside clients at full speed, and on a small disk.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant, UNIX_EPOCH};

use resp::Reply;
use tempfile::TempDir;
use test_support::{
    Cluster, WAIT_TIMEOUT, eventually, released_program, report_skipped, run, run_alone,
};

use crate::storage::full_disk::SmallDisk;
use crate::tools::arakoon;

fn send(cluster: &Cluster, lines: impl Iterator<Item = String>) {
    let commands: Vec<Vec<String>> =
        lines.map(|line| line.split(' ').map(String::from).collect()).collect();
    let mut client = cluster.connect(0).expect("connect");
    client.set_timeout(WAIT_TIMEOUT);
    let replies = client.pipeline(&commands).expect("the replies");
    assert_eq!(replies.iter().find(|reply| matches!(reply, Reply::Error(_))), None);
}

fn backlog(cluster: &Cluster, name: &str) -> Option<u64> {
    let report = cluster.report(0)?;
    report
        .text("backlogs")
        .split(',')
        .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')?.parse().ok())
}

#[test]
fn keys_expire_as_fast_as_clients_write_them() {
    run_alone();
    let cluster = Cluster::single_node();
    let (began, cluster) = (Instant::now(), &cluster);
    let write = |client: usize| {
        for round in (0..).take_while(|_| began.elapsed() < Duration::from_secs(6)) {
            let pairs = |part| {
                (0..1000).map(|it| format!(" {client}:{round}:{part}:{it} 1")).collect::<String>()
            };
            send(cluster, (0..2).map(|part| format!("MSETEX 1000{} PX 100", pairs(part))));
        }
    };
    std::thread::scope(|scope| (0..4).for_each(|client| drop(scope.spawn(move || write(client)))));
    let stored: u64 = cluster.redis_cli(0, &["DBSIZE"]).parse().expect("a number");
    let late_ms = backlog(cluster, "expiry_ms").expect("INFO has the backlog");
    assert!(
        stored < 60_000 && late_ms < 1000,
        "{stored} keys, of which the oldest is {late_ms} ms late"
    );
}

#[test]
fn a_write_that_owes_much_does_not_stop_the_others() {
    run_alone();
    let cluster = Cluster::single_node();
    let pairs = |part| (0..1000).map(|it| format!(" {part}:{it} 1")).collect::<String>();
    send(&cluster, (0..60).map(|part| format!("HSET wide{}", pairs(part))));
    send(&cluster, ["HEXPIRE wide 9999 FIELDS 1 0:0".to_owned()].into_iter());
    let at_ms = (UNIX_EPOCH.elapsed().expect("a time") + Duration::from_secs(6)).as_millis();
    send(&cluster, (0..200).map(|part| format!("MSETEX 1000{} PXAT {at_ms}", pairs(part))));
    eventually("the keys expire", || backlog(&cluster, "expiry_ms").filter(|ms| *ms > 0));
    for line in ["COPY wide copy", "SET a 1", "SET b 1", "SET c 1"] {
        send(&cluster, [line.to_owned()].into_iter());
    }
    let stored: u64 = cluster.redis_cli(0, &["DBSIZE"]).parse().expect("a number");
    assert!(stored > 20_000, "the writes have waited until only {stored} keys were left");
}

#[test]
fn merges_remove_the_tombstones_of_a_mass_deletion() {
    let directory = TempDir::new().expect("create a directory");
    let mut cluster = Cluster::start_custom(directory, 1, "", |_| "sled", "test");
    for (command, value) in [("MSET", " 1"), ("DEL", "")] {
        let keys =
            |part| (0..1000).map(|it| format!(" job:{part}:{it}{value}")).collect::<String>();
        send(&cluster, (0..30).map(|part| format!("{command}{}", keys(part))));
        // A graceful stop flushes the memtables.
        cluster.stop(0);
        cluster.start_node(0);
        cluster.wait_until_healthy();
    }
    eventually("the tombstones are gone", || {
        backlog(&cluster, "tombstones").filter(|count| *count < 100)
    });
    assert_eq!(cluster.redis_cli(0, &["DBSIZE"]), "0");
}

/// Starts a node on `disk`, and has it build an index that does not fit there. Each of its tags repeats
/// a long key.
fn build_large_index(disk: &SmallDisk, engine: &'static str, program: &std::path::Path) -> Cluster {
    let settings = "lease = \"2s\"\nsnapshot_every = \"16MiB\"\nlog_segment = \"4MiB\"\nlog_keep = \"4MiB\"\n\
                    disk_reserve = \"32MiB\"";
    let directory = TempDir::new_in(disk.path()).expect("create a directory");
    let mut cluster = Cluster::start_with_program(directory, 1, settings, program);
    cluster.stop(0);
    cluster.set_node_settings("memory = \"256MiB\"");
    let config = std::fs::read_to_string(cluster.file()).expect("read the config");
    std::fs::write(cluster.file(), config.replace("sled", engine)).expect("write the config");
    cluster.start_node(0);
    cluster.wait_until_healthy();
    let mut random = fastrand::Rng::with_seed(1);
    let document = |_| {
        let words: Vec<String> = (0..200).map(|_| format!("w{}", random.u32(..3000))).collect();
        let name: String = std::iter::repeat_with(|| random.alphanumeric()).take(64).collect();
        format!("HSET doc:{name} body {}", words.join(","))
    };
    send(&cluster, (0..7000).map(document).chain(["FT.CREATE texts SCHEMA body TAG".to_owned()]));
    cluster
}

#[test]
fn an_index_that_does_not_fit_pauses_and_leaves_room_for_writes() {
    run_alone();
    let Some(disk) = SmallDisk::mount(110) else { return };
    let cluster = build_large_index(&disk, "sled", &test_support::program());
    // A pause ends whenever a snapshot frees the log, so one answer must show all of it.
    eventually("the index pauses", || {
        let status = arakoon(&cluster, "status --config cluster.toml");
        status.has(&["PAUSED", "waits for disk space on n1"]).then(|| status.succeeds_with(&[]))
    });
    assert_eq!(cluster.redis_cli(0, &["SET", "session", "1", "PX", "50"]), "OK");
    eventually("expiry goes on", || (cluster.report(0)?.number("keys")? == 7000).then_some(()));
    assert_eq!(cluster.redis_cli(0, &["FT.DROPINDEX", "texts"]), "OK");
    eventually("nothing is paused", || {
        cluster.report(0).filter(|it| it.text("job_warning").is_empty())
    });
}

#[test]
fn a_disk_that_an_earlier_release_has_filled_with_an_index_takes_deletions() {
    let has_the_fault = |program: &PathBuf| {
        run(Command::new(program).arg("--version")).stdout.starts_with(b"arakoon 0.4.")
    };
    let Some(released) = released_program().filter(has_the_fault) else {
        return report_skipped("set ARAKOON_RELEASED to the program of release 0.4.0");
    };
    run_alone();
    for engine in ["sled", "fjall"] {
        let Some(disk) = SmallDisk::mount(110) else { return };
        let mut cluster = build_large_index(&disk, engine, &released);
        let mut last = (None, Instant::now());
        eventually("the log no longer grows", || {
            // That release can also exit for lack of space.
            let index = cluster.report(0).and_then(|it| it.number("applied_index"));
            last = if index == last.0 { last } else { (index, Instant::now()) };
            (last.1.elapsed() > Duration::from_secs(5)).then_some(())
        });
        cluster.kill(0);
        // That release leaves 5 to 12 MiB free, which varies from run to run.
        disk.leave_free(12);
        cluster.set_program(0, &test_support::program());
        cluster.start_node(0);
        for command in [&["FT.DROPINDEX", "texts"][..], &["SET", "a", "1"]] {
            eventually(command[0], || (cluster.call(0, command).ok()? == Reply::OK).then_some(()));
        }
        assert_eq!(cluster.redis_cli(0, &["DBSIZE"]), "7001");
    }
}
