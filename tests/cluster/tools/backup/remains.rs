//! Files that a backup cannot read or does not own.

use test_support::Cluster;

use super::{BACK_UP, Follower, arakoon, ask};
use crate::released::files;

#[test]
fn an_unreadable_file_is_a_loss_that_does_not_stop_the_log() {
    let cluster = Cluster::single_node();
    let directory = cluster.file().with_file_name("backup");
    for (number, extension) in ["entries", "snapshot"].into_iter().enumerate() {
        let follower = Follower::start(&cluster, &format!("{BACK_UP} --follow"));
        follower.wait_for("following the log");
        let path = files(&directory, extension).remove(0);
        std::fs::remove_file(&path).expect("remove the file");
        std::os::unix::fs::symlink(&path, &path).expect("link the name to itself");
        ask(&cluster, &["SET", extension, "1"]);
        assert!(follower.stop().contains("LOST FILES"));
        arakoon(&cluster, "export --from backup --file dump.rdb")
            .succeeds_with(&[&format!("Exported {} key", number + 1)]);
    }
}
