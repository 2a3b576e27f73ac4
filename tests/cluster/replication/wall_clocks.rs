//! Nodes boot with wrong wall clocks after a stop of the whole cluster.

use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use resp::Reply;
use test_support::{Cluster, eventually, report_skipped};

const AHEAD_SECONDS: u64 = 5 * 3600;

pub fn libfaketime() -> Option<PathBuf> {
    let libraries = std::fs::read_dir("/usr/lib").ok()?;
    let place = |directory: PathBuf| directory.join("faketime/libfaketimeMT.so.1");
    libraries.flatten().map(|entry| place(entry.path())).find(|path| path.is_file())
}

fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970").as_secs()
}

#[test]
fn a_clock_that_was_wrong_at_boot_is_corrected_within_seconds() {
    let Some(library) = libfaketime() else {
        report_skipped("libfaketime is not installed");
        return;
    };
    let mut cluster = Cluster::start();
    cluster.kill_all();
    let offset = cluster.file().with_file_name("offset");
    std::fs::write(&offset, format!("+{AHEAD_SECONDS}\n")).expect("write the file");
    cluster.set_environment(&[
        ("LD_PRELOAD", library.to_str().expect("valid UTF-8")),
        ("FAKETIME_TIMESTAMP_FILE", offset.to_str().expect("valid UTF-8")),
        ("FAKETIME_CACHE_DURATION", "1"),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ("NO_FAKE_STAT", "1"),
    ]);
    cluster.start_all();
    let time = |cluster: &Cluster| {
        let Reply::Array(parts) = cluster.call(cluster.master_now()?, &["TIME"]).ok()? else {
            return None;
        };
        let Some(Reply::Bulk(seconds)) = parts.first() else { return None };
        std::str::from_utf8(seconds).ok()?.parse::<u64>().ok()
    };
    eventually("the replicated clock follows the wrong wall clock", || {
        (time(&cluster)? > now_s() + AHEAD_SECONDS / 2).then_some(())
    });
    let master = cluster.master();
    assert_eq!(cluster.redis_cli(master, &["set", "session", "x", "ex", "3600"]), "OK");

    // Replace the file atomically: libfaketime terminates a process that reads a partial line.
    let right = offset.with_extension("new");
    std::fs::write(&right, "+0\n").expect("write the file");
    std::fs::rename(&right, &offset).expect("rename the path");
    eventually("the time is right again", || {
        (time(&cluster)?.abs_diff(now_s()) <= 2).then_some(())
    });
    let master = cluster.master();
    let deadline = (now_s() + 3600).to_string();
    assert_eq!(cluster.redis_cli(master, &["set", "token", "x", "exat", &deadline]), "OK");
    let left = |key: &str| cluster.redis_cli(master, &["ttl", key]).parse::<u64>().unwrap_or(0);
    assert!((3590..=3600).contains(&left("token")), "an absolute expiry time is not shifted");
    assert!((3500..=3600).contains(&left("session")), "the correction does not shorten a TTL");
    let is_logged = (0..3).any(|member_id| cluster.log(member_id).contains("off real time"));
    assert!(is_logged, "a node logs the clock error");

    // The next leader learns the correction only from its log, and must count the time of the outage.
    cluster.kill_all();
    (0..3).for_each(|id| std::fs::remove_dir_all(cluster.dir(id).join("store")).expect("remove"));
    std::fs::write(&offset, "+7200\n").expect("write the file");
    cluster.start_all();
    assert!(eventually("a master tells the time", || time(&cluster)) > now_s() + 7000);
    assert_eq!(cluster.redis_cli(cluster.master(), &["exists", "token", "session"]), "0");
}

#[test]
fn a_fast_clock_beside_a_slow_one_expires_no_key() {
    let Some(library) = libfaketime() else {
        return report_skipped("libfaketime is not installed");
    };
    let mut cluster = Cluster::start_with("lease = '2s'");
    assert_eq!(cluster.redis_cli(cluster.master(), &["set", "token", "x", "ex", "36000"]), "OK");
    cluster.kill_all();
    for (node, offset) in ["+1d", "-600", "+0"].into_iter().enumerate() {
        let mut command = cluster.serve(node);
        command.env("LD_PRELOAD", &library).env("FAKETIME", offset);
        cluster.spawn(node, command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1"));
        if node > 0 {
            cluster.wait_until_caught_up(node);
            let ttl = cluster.redis_cli(cluster.master(), &["ttl", "token"]);
            assert!(ttl.parse().is_ok_and(|seconds: i64| seconds > 35_000), "{ttl}");
        }
    }
}
