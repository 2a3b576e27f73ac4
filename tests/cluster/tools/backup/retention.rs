//! A `--keep` that is shorter than a backup's history.

use std::time::Duration;

use test_support::Cluster;

use super::{BACK_UP, Follower, arakoon, ask};

/// Extends the backup by some writes, each with a snapshot of its own.
fn fill(cluster: &Cluster, options: &str) {
    for day in 0..4 {
        // Moments must differ by more than the shortest `--keep`.
        std::thread::sleep(Duration::from_millis(5));
        ask(cluster, &["SET", &format!("day:{day}"), "tea"]);
        let line = format!("{BACK_UP} --snapshot-every 1ms {options}");
        arakoon(cluster, line.trim()).succeeds_with(&[]);
    }
}

fn has_first_day(cluster: &Cluster) -> bool {
    arakoon(cluster, "history --from backup").has(&["day:0"])
}

#[test]
fn a_shorter_keep_removes_nothing_until_it_is_confirmed() {
    // Without --keep, the manifest has no value, like that of 0.9.0.
    for (options, kept) in [("--keep 2h", "keeping 2h."), ("", "keeping everything.")] {
        let cluster = Cluster::single_node();
        fill(&cluster, options);
        let short = format!("{BACK_UP} --keep 1ms");
        ask(&cluster, &["SET", "last", "1"]);
        arakoon(&cluster, &short).fails_with(&["complete and verified", kept, "--yes"]);
        arakoon(&cluster, "history --from backup").succeeds_with(&["day:0", "last"]);
        let follower = Follower::start(&cluster, &format!("{short} --follow"));
        follower.wait_for("following the log");
        assert!(follower.stop().contains(kept) && has_first_day(&cluster));
        arakoon(&cluster, &format!("{short} --yes")).succeeds_with(&[]);
        assert!(!has_first_day(&cluster));
        arakoon(&cluster, &short).succeeds_with(&[]);
    }
}

#[test]
fn a_young_backup_remembers_the_longest_keep() {
    let cluster = Cluster::single_node();
    fill(&cluster, "");
    let keep = |time: &str| arakoon(&cluster, &format!("{BACK_UP} --keep {time}"));
    keep("7d").succeeds_with(&[]);
    keep("20d").succeeds_with(&[]);
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    keep("7d").fails_with(&["keeping 20days."]);
    let follower = Follower::start(&cluster, &format!("{BACK_UP} --follow"));
    follower.wait_for("following the log");
    follower.stop();
    keep("20d").fails_with(&["keeping everything."]);
}

#[test]
fn the_chosen_keep_outlasts_the_manifest() {
    let cluster = Cluster::single_node();
    let keep = |time: &str| {
        let _ = std::fs::remove_file(cluster.file().with_file_name("backup/manifest"));
        arakoon(&cluster, &format!("{BACK_UP} --keep {time}"))
    };
    keep("20d").succeeds_with(&[]);
    keep("7d").fails_with(&["is rebuilt", "keeping 20days."]);
    // This leaves a manifest without the value, as 0.9.0 does.
    std::fs::remove_file(cluster.file().with_file_name("backup/manifest")).expect("remove");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    arakoon(&cluster, &format!("{BACK_UP} --keep 7d")).fails_with(&["keeping 20days."]);
    keep("7d --yes").succeeds_with(&[]);
    keep("7d").succeeds_with(&[]);
}
