//! Tests of two data centers with two nodes each, and a witness in a third site.

use std::process::Command;
use std::time::{Duration, Instant};

use resp::Reply;
use test_support::{Cluster, eventually, program, run};

use super::{join, wait_for_members};
use crate::load::Load;

const ZONES: [(&str, [usize; 2]); 2] = [("east", [0, 1]), ("west", [2, 3])];
pub(super) const WITNESS: usize = 4;

pub(super) fn start(settings: &str) -> Cluster {
    let mut cluster = Cluster::stopped(5, settings);
    let (east, west) = ("zone = \"east\"", "zone = \"west\"");
    cluster.set_each_node_settings(&[
        east,
        east,
        west,
        west,
        "zone = \"third\"\nrole = \"witness\"",
    ]);
    cluster.start_all();
    (0..WITNESS).for_each(|node| cluster.wait_until_caught_up(node));
    eventually("the witness votes", || {
        (cluster.report(WITNESS)?.text("part") == "witness").then_some(())
    });
    cluster
}

pub(super) fn wait_for_suspended(cluster: &Cluster, zones: &str) {
    eventually(&format!("the suspended zones are {zones:?}"), || {
        let report = cluster.report(cluster.master_now()?)?;
        (report.text("suspended_zones") == zones).then_some(())
    });
}

#[test]
fn either_zone_is_destroyed_and_rebuilt_without_a_lost_write() {
    let mut cluster = start("on_zone_loss = \"continue\"");
    let load = Load::start(&cluster);
    let mut losses = Vec::new();
    for (zone, nodes) in ZONES {
        load.wait_for(100);
        let lost_at = Instant::now();
        nodes.into_iter().for_each(|node| cluster.kill(node));
        wait_for_suspended(&cluster, zone);
        load.wait_for(100);
        losses.push((lost_at, Instant::now()));
        cluster.wait_for_log(cluster.master(), &format!("zone {zone} is lost"));
        for node in nodes {
            std::fs::remove_dir_all(cluster.dir(node)).expect("remove the directory");
            cluster.start_node(node);
        }
        nodes.into_iter().for_each(|node| cluster.wait_until_caught_up(node));
        wait_for_suspended(&cluster, "");
    }
    let written = load.stop();
    written.check(&cluster);
    for (from, until) in losses {
        let pause = written.longest_gap(from, until);
        eprintln!("the loss of a zone paused the writes for {pause:?}");
        assert!(pause < Duration::from_secs(5), "{pause:?}");
    }
}

#[test]
fn by_default_no_write_is_acknowledged_without_both_zones() {
    let mut cluster = start("");
    let voters = ["n1 voter active", "n2 voter active", "n3 voter active", "n4 voter active"];
    wait_for_members(&cluster, &[&voters[..], &["n5 witness active"]].concat());
    let status =
        run(Command::new(program()).args(["status", "--connect", cluster.address(WITNESS)]));
    assert!(String::from_utf8_lossy(&status.stderr).contains("is a witness"), "{status:?}");
    let master = cluster.master();
    let (_, lost) = ZONES[1 - master / 2];
    lost.into_iter().for_each(|node| cluster.kill(node));
    // With `on_zone_loss = "continue"`, writes would succeed again within this time.
    let until = Instant::now() + Duration::from_secs(5);
    while Instant::now() < until {
        let reply = cluster.call(master, &["SET", "key", "value"]);
        assert!(matches!(reply, Ok(Reply::Error(_))), "{reply:?}");
    }
    cluster.start_node(lost[0]);
    eventually("a write succeeds", || {
        (cluster.call(cluster.master_now()?, &["SET", "key", "value"]).ok()? == Reply::OK)
            .then_some(())
    });
    assert!(!cluster.dir(WITNESS).join("store").exists());
    assert!(cluster.dir(master).join("store").exists());
}

#[test]
fn the_master_returns_to_the_preferred_zone() {
    let mut cluster = start("on_zone_loss = \"continue\"\npreferred_zone = \"west\"");
    let (_, west) = ZONES[1];
    let wait_for_west = |cluster: &Cluster| {
        eventually("the master is in the west", || {
            west.contains(&cluster.master_now()?).then_some(())
        });
    };
    wait_for_west(&cluster);
    west.into_iter().for_each(|node| cluster.kill(node));
    wait_for_suspended(&cluster, "west");
    west.into_iter().for_each(|node| cluster.start_node(node));
    wait_for_west(&cluster);
}

#[test]
fn the_config_cannot_make_a_witness_of_a_node_with_data() {
    let mut cluster = Cluster::start();
    let node = cluster.master();
    assert_eq!(cluster.call(node, &["SAVE"]).ok(), Some(Reply::OK));
    cluster.stop(node);
    let mut settings = [""; 3];
    settings[node] = "role = \"witness\"";
    cluster.set_each_node_settings(&settings);
    let (status, error) = cluster.refuses_to_start(node);
    assert!(!status.success() && error.contains("cannot make it a witness"), "{error}");
}

/// The old witness has the only second copy of the writes that the stopped voter has missed.
#[test]
fn a_witness_is_not_replaced_while_a_voter_with_data_is_behind() {
    let small_log = "snapshot_every = \"64KiB\"\nlog_segment = \"64KiB\"\nlog_keep = \"0B\"";
    let mut cluster = Cluster::stopped(3, small_log);
    cluster.set_each_node_settings(&["", "", "role = \"witness\""]);
    cluster.start_all();
    (0..2).for_each(|node| cluster.wait_until_caught_up(node));
    let voters = ["n1 voter active", "n2 voter active"];
    let master = cluster.master();
    cluster.kill(1 - master);
    let value = "v".repeat(10_000);
    eventually("the master has compacted its log", || {
        cluster.call(master, &["SET", "large", &value]).ok()?;
        (cluster.report(master)?.number("log_base_index")? > 0).then_some(())
    });
    let new = cluster.reserve_node();
    join(&mut cluster, new, &["replace", "n3"], &[], &[]);
    let chosen = cluster.report(master).and_then(|it| it.number("chosen_index"));
    eventually("the new witness has caught up", || {
        (cluster.report(new)?.number("last_index") >= chosen).then_some(())
    });
    let until = Instant::now() + Duration::from_secs(2);
    while Instant::now() < until {
        wait_for_members(
            &cluster,
            &[&voters[..], &["n3 witness active", "n4 witness joining"]].concat(),
        );
    }
    cluster.start_node(1 - master);
    wait_for_members(&cluster, &[&voters[..], &["n4 witness active"]].concat());
}
