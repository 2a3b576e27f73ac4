//! What root writes into Redis' directory belongs to the user of that directory.

use std::os::unix::fs::chown;

use test_support::{report_skipped, run};

use super::*;

/// The user `nobody`, which cannot log in.
const SERVICE: u32 = 65534;

#[test]
fn root_keeps_the_owner_of_the_directory() {
    if !rustix::process::geteuid().is_root() {
        return report_skipped("only root can create files for another user");
    }
    let site = Site::new();
    fs::create_dir(site.path("data")).unwrap();
    chown(site.path("data"), Some(SERVICE), Some(SERVICE)).unwrap();
    // The first start creates the node's directory, and the second finds it.
    for key in ["first", "second"] {
        let node = site.start("--dir data --pidfile pid");
        site.expect(&format!("SET {key} tea; SAVE"), "+OK");
        node.stop();
        assert!(site.path("data/dump.rdb").exists() && site.path("data/arakoon-node/log").exists());
        let foreign = format!("! -uid {SERVICE} -o ! -gid {SERVICE}");
        let found = run(Command::new("find").arg(site.path("data")).args(foreign.split(' ')));
        assert_eq!(String::from_utf8_lossy(&found.stdout), "", "after the {key} start");
    }
}
