//! The metric by which an alert finds old backups.

use std::process::Command;

use arakoon::node::clock::wall_ms;
use test_support::{program, run};

use super::{stopped, wait_for};

#[test]
fn only_a_verified_backup_counts_and_never_one_from_the_future() {
    let mut cluster = stopped("", &[""]);
    cluster.start_all();
    wait_for(&cluster, 0, "/readyz", 200, "master");
    let saved_s = || {
        let metrics = wait_for(&cluster, 0, "/metrics", 200, "");
        let value =
            metrics.lines().find_map(|it| it.strip_prefix("arakoon_backup_timestamp_seconds "));
        value.map_or(0.0, |it| it.parse::<f64>().expect("a number"))
    };
    let directory = cluster.file().with_file_name("backup");
    let back_up = || {
        let arguments = ["backup", "--connect", cluster.address(0), "--to"];
        run(Command::new(program()).args(arguments).arg(&directory)).status.success()
    };
    assert_eq!(cluster.redis_cli(0, &["SET", "k", "v"]), "OK");
    assert_eq!(cluster.redis_cli(0, &["SAVE"]), "OK");
    assert!(back_up());
    assert!(saved_s() > 0.0);

    assert_eq!(cluster.redis_cli(0, &["AK.BACKUP", "SAVED", "99999999999999"]), "OK");
    assert!(saved_s() <= wall_ms() as f64 / 1000.0 + 1.0);

    assert_eq!(cluster.redis_cli(0, &["AK.BACKUP", "SAVED", "5000"]), "OK");
    let files = std::fs::read_dir(&directory).expect("list").map(|it| it.expect("a file").path());
    for snapshot in files.filter(|it| it.extension().is_some_and(|it| it == "snapshot")) {
        let mut bytes = std::fs::read(&snapshot).expect("read the snapshot");
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&snapshot, bytes).expect("write the snapshot");
    }
    assert!(!back_up());
    assert_eq!(saved_s(), 5.0);
}
