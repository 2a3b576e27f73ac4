//! A node survives signals that do not ask it to stop, and reports no clock offset before it has a
//! master.

use rustix::process::Signal;
use test_support::{Cluster, eventually};

#[test]
fn a_node_survives_sighup_sigusr_and_sigpipe() {
    let cluster = Cluster::single_node();
    for (signal, name) in
        [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2")]
    {
        cluster.signal(0, signal);
        let line = format!("{name} ignored");
        eventually("the node logs the signal", || cluster.log(0).contains(&line).then_some(()));
    }
    cluster.signal(0, Signal::PIPE);
    cluster.call(0, &["PING"]).expect("the node still replies");
}

/// The node must not report a clock offset. Its wall clock is correct, and without a master there
/// is no replicated clock to compare it with.
#[test]
fn a_node_that_waits_for_its_first_master_reports_no_wrong_clock() {
    let mut cluster = Cluster::start();
    cluster.kill_all();
    cluster.start_node(0);
    let report = eventually("the node replies", || {
        cluster.report(0).filter(|report| !report.text("clock_off_ms").is_empty())
    });
    assert_eq!(report.text("clock_off_ms"), "0");
}
