//! Signals that operators' tools send.

use rustix::process::Signal;
use test_support::{Cluster, eventually};

#[test]
fn a_node_goes_on_after_signals_that_ask_for_no_end() {
    let cluster = Cluster::single_node();
    for (signal, name) in
        [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2")]
    {
        cluster.signal(0, signal);
        let told = format!("{name}: goes on");
        eventually("the log tells of it", || cluster.log(0).contains(&told).then_some(()));
    }
    cluster.signal(0, Signal::PIPE);
    cluster.call(0, &["PING"]).expect("it serves");
}

/// Its own clock is right, and the log has none yet.
#[test]
fn a_node_that_waits_for_its_first_master_reports_no_wrong_clock() {
    let mut cluster = Cluster::start();
    cluster.kill_all();
    cluster.start_node(0);
    let report = eventually("it answers", || {
        cluster.report(0).filter(|report| !report.text("clock_off_ms").is_empty())
    });
    assert_eq!(report.text("clock_off_ms"), "0");
}
