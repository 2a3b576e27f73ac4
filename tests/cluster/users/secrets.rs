//! Passwords appear in no reply and in no file.

use std::path::Path;

use test_support::text;

use super::{expect, log_in, start};

/// Every password of this test contains this text.
const MARK: &str = "-secret";

/// Returns the number of files in `directory`, at any depth, that contain `text`.
fn files_containing(directory: &Path, text: &str) -> usize {
    let entries = std::fs::read_dir(directory).expect("list the directory");
    let count = |path: &Path| match path.is_dir() {
        true => files_containing(path, text),
        false => {
            let bytes = std::fs::read(path).expect("read the file");
            usize::from(String::from_utf8_lossy(&bytes).contains(text))
        }
    };
    entries.map(|entry| count(&entry.expect("read the directory").path())).sum()
}

#[test]
fn passwords_reach_no_reply_and_no_file() {
    let (mut cluster, mut admin) = start();
    let mut monitor = log_in(&cluster, cluster.master(), "admin");
    expect(&mut monitor, "MONITOR", "+OK");
    expect(&mut admin, "CONFIG SET slowlog-log-slower-than 0", "+OK");

    // As in Redis, the error quotes a password without `>`. Nothing else may show it.
    expect(&mut admin, "ACL SETUSER app on bare-secret", "-ERR Error in ACL SETUSER modifier");
    let queued = "MULTI; ACL SETUSER app on bare-secret; SET k v; EXEC";
    expect(&mut admin, queued, "+OK; +QUEUED; +QUEUED; [-ERR Error in ACL SETUSER modifier");

    let mut seen = String::new();
    for commands in [
        "AUTH admin admin-secret",
        "AUTH admin wrong-secret",
        "AUTH a-secret b-secret c-secret",
        "HELLO 2 SETNAME auth AUTH admin admin-secret",
        "HELLO 2 AUTH admin admin-secret more-secret",
        "HELLO 2 AUTH lone-secret",
        "HELLO AUTH admin admin-secret",
        "ACL SETUSER app >second-secret <app-secret",
        "ACL SETUSER app <unknown-secret",
        "ACL SETUSER app >third-secret bad(",
        "ACL SETUSER app \"(>selector-secret)\"",
        "ACL SETUSER app #no-hash-secret",
        "ACL DRYRUN app AUTH app second-secret",
        "MULTI; ACL SETUSER app >queued-secret; AUTH admin admin-secret; SET k v; EXEC",
        "MIGRATE host 1 key 0 5 AUTH migrate-secret",
        "MIGRATE host 1 key 0 5 AUTH2 user migrate-secret",
        "CONFIG SET masterauth master-secret",
        "CONFIG SET requirepass first-secret second-secret third-secret",
        "CONFIG SET requirepass default-secret maxclients 100",
        "CONFIG SET requirepass default-secret",
        "CONFIG GET requirepass",
        "ACL LIST",
        "ACL LOG",
        "CLIENT LIST",
        "SLOWLOG GET -1",
        "SAVE",
        "ECHO last-command",
    ] {
        admin.send(commands);
        commands.split("; ").for_each(|_| seen += &(text::of(&admin.reply()) + "\n"));
    }
    assert!(seen.contains("\"SETUSER\", \"(redacted)\""), "SLOWLOG has the commands: {seen}");
    loop {
        let line = text::of(&monitor.reply());
        seen += &line;
        if line.contains("last-command") {
            break;
        }
    }
    assert!(seen.contains("\"AUTH\" \"(redacted)\""), "MONITOR has the commands: {seen}");
    let leaks: Vec<&str> = seen.lines().filter(|line| line.contains(MARK)).collect();
    assert!(leaks.is_empty(), "{leaks:#?}");

    expect(&mut admin, "SET control plain-value", "+OK");
    cluster.stop_all();
    // This directory holds the data directories and the diagnostic logs of all nodes.
    let directory = cluster.file().parent().expect("the config file is in a directory");
    assert!(files_containing(directory, "plain-value") >= 2, "the search finds stored text");
    assert_eq!(files_containing(directory, MARK), 0);
}
