//! What root writes into the directory of a service belongs to the service's user.

use std::os::unix::fs::{MetadataExt, chown};
use std::process::Command;

use test_support::{Cluster, report_skipped, run};

use super::arakoon;

/// The user `nobody`, which cannot log in.
const SERVICE: u32 = 65534;
/// A user that is not known to be a service.
const OTHER: u32 = 4321;

#[test]
fn root_keeps_the_owner_of_a_node_and_of_a_backup() {
    if !rustix::process::geteuid().is_root() {
        return report_skipped("only root can create files for another user");
    }
    let mut cluster = Cluster::stopped(1, "lease = \"10s\"");
    let (node, backup) = (cluster.dir(0).to_owned(), cluster.file().with_file_name("backup"));
    for dir in [&node, &backup] {
        std::fs::create_dir_all(dir).expect("create the directory");
        chown(dir, Some(SERVICE), Some(SERVICE)).expect("give it away");
    }
    let assert_owned = |step: &str| {
        let foreign = format!("! -uid {SERVICE} -o ! -gid {SERVICE}");
        let found = run(Command::new("find").args([&node, &backup]).args(foreign.split(' ')));
        assert_eq!(String::from_utf8_lossy(&found.stdout), "", "after {step}");
    };
    cluster.start_node(0);
    cluster.call(cluster.master(), &["SET", "key", "value"]).expect("a reply");
    cluster.call(0, &["SAVE"]).expect("a reply");
    arakoon(&cluster, "backup --config cluster.toml --to backup").succeeds_with(&[]);
    cluster.stop(0);
    assert_owned("serve and backup");
    arakoon(&cluster, "recover --config cluster.toml --node n1 --yes").succeeds_with(&[]);
    assert_owned("recover");
    arakoon(&cluster, "restore --from backup --dir backup/new/node").succeeds_with(&["1 key"]);
    assert_owned("restore");

    let other = cluster.file().with_file_name("other");
    std::fs::create_dir(&other).expect("create the directory");
    chown(&other, Some(OTHER), Some(OTHER)).expect("give it away");
    arakoon(&cluster, "restore --from backup --dir other/trial").succeeds_with(&["1 key"]);
    assert_eq!(other.join("trial/log").metadata().expect("the log exists").uid(), 0);
}
