//! `arakoon failover`.

use std::process::Command;

use test_support::{Cluster, NodeConfig, eventually, program, run};

use crate::load::Load;

/// Returns whether the command succeeds, and all that it prints.
fn failover(cluster: &Cluster, arguments: &[&str]) -> (bool, String) {
    let mut command = Command::new(program());
    let output = run(command.args(["failover", "--config"]).arg(cluster.file()).args(arguments));
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.success(), text)
}

#[test]
fn the_master_moves_to_the_named_node_or_to_any_replica() {
    let mut cluster = Cluster::start_with("lease = \"2s\"");
    let load = Load::start(&cluster);
    load.wait_for(20);
    let wanted = cluster.replica();
    let name = NodeConfig::name_of(wanted);
    // A node cannot lead during the first lease after its start.
    let text = eventually("the master moves", || {
        let (succeeded, text) = failover(&cluster, &["--to", &name]);
        succeeded.then_some(text)
    });
    assert!(
        text.contains(&format!("{name} at {} is the master", cluster.address(wanted))),
        "{text}"
    );
    assert_eq!(cluster.master_now(), Some(wanted));
    let (succeeded, text) = failover(&cluster, &["--to", &name]);
    assert!(succeeded && text.contains("is the master already"), "{text}");
    let (succeeded, text) = failover(&cluster, &["--to", "n9"]);
    assert!(!succeeded && text.contains("the members are n1, n2, n3"), "{text}");

    let (succeeded, text) = failover(&cluster, &[]);
    assert!(succeeded && text.contains(&format!("in place of {name}")), "{text}");
    let master = cluster.master_now().expect("the command waits for the new master");
    assert_ne!(master, wanted);

    // The master either refuses a dead successor, or cancels the failover.
    cluster.kill(wanted);
    load.wait_for(20);
    let (succeeded, text) = failover(&cluster, &["--to", &name, "--timeout", "200ms"]);
    assert!(!succeeded && text.contains("arakoon status"), "{text}");
    assert!(!text.contains("is not a replica"), "{text}");
    assert_eq!(cluster.master(), master);
    load.stop().check(&cluster);
}
