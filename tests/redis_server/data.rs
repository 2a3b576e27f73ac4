//! Loading and writing Redis' files.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;

use super::*;

const PART: &str = "appendonlydir/appendonly.aof.1.incr.aof";

fn with_append_only_file(commands: &str) -> Site {
    let (site, mut file) = (Site::new(), bytes::BytesMut::new());
    for command in commands.split(';') {
        resp::encode_request(&Vec::from_iter(command.split_whitespace()), &mut file);
    }
    site.write(PART, file);
    site.write(
        "appendonlydir/appendonly.aof.manifest",
        "file appendonly.aof.1.incr.aof seq 1 type i\n",
    );
    site.write("redis.conf", "appendonly yes");
    site
}

#[test]
fn the_files_are_loaded_once_and_kept() {
    let site = with_append_only_file("INCR n; INCR n; MULTI; INCR n; INCR n");
    let original = site.read(PART);
    site.refuses("--aof-load-truncated no", "Nothing was changed");
    site.write("arakoon-node.loading/log/left-by-a-kill", "");
    let node = site.start("");
    site.expect("GET n", r#""2""#);
    site.expect("SET n 3; SAVE", "+OK");
    assert_eq!(site.read(&format!("{}/{PART}", site.names("redis-original")[0])), original);
    assert_eq!(site.names("appendonly"), ["appendonly.aof"]);
    site.expect("SET n 4", "+OK");
    drop(node);
    site.start("").stop();

    for flags in ["", "--appendonly no"] {
        fs::remove_dir_all(site.path("arakoon-node")).unwrap();
        let _node = site.start(flags);
        site.expect("GET n", r#""4""#);
    }
}

#[test]
fn an_outdated_append_only_file_is_removed_until_the_next_save() {
    let site = Site::new();
    let node = site.start("--appendonly yes --save");
    site.expect("SAVE", "+OK");
    assert!(site.path("appendonly.aof").exists());
    site.expect("SET k later", "+OK");
    eventually("the file is removed", || site.names("appendonly").is_empty().then_some(()));
    assert!(site.path("dump.rdb").exists());
    node.stop();
    assert!(site.read("appendonly.aof").contains("later"));
}

#[test]
fn a_partial_load_leaves_nothing() {
    for rest in ["TS.ADD series 1 1", "SELECT 16; SET k v", "FT.CREATE index SCHEMA f TEXT"] {
        let site = with_append_only_file(&format!("SET k v; {rest}"));
        site.refuses("", "Nothing was changed");
        assert!(site.names("arakoon").is_empty() && site.path(PART).exists());
    }
}

#[test]
fn the_files_of_a_running_redis_are_left_alone() {
    let site = with_append_only_file("SET k v");
    let _writer = File::options().append(true).open(site.path(PART)).unwrap();
    site.refuses("", "still writes the append-only file");
    assert!(site.names("arakoon").is_empty() && site.path(PART).exists());
}

#[test]
fn a_changed_dbfilename_does_not_bring_back_older_data() {
    let site = Site::new();
    site.write("redis.conf", "appendonly yes");
    let node = site.start("");
    site.expect("SET k old; SAVE; SET k new", "+OK");
    drop(node);
    site.refuses("--dbfilename other.rdb", "arakoon-node-other.rdb.d");
    fs::rename(site.path("arakoon-node"), site.path("arakoon-node-other.rdb.d")).unwrap();
    let _node = site.start("--dbfilename other.rdb");
    site.expect("GET k", r#""new""#);
}

#[test]
fn a_changed_dbfilename_is_noticed_before_the_first_save() {
    let site = Site::new();
    drop(site.start("--appendonly yes"));
    site.refuses("--appendonly yes --dbfilename other.rdb", "arakoon-node-other.rdb.d");
    let _node = site.start("--dbfilename other.rdb");
    assert!(site.read("output").contains("belongs to another dbfilename"));
}

#[test]
fn the_file_of_another_program_is_neither_replaced_nor_ignored() {
    let site = Site::new();
    let node = site.start("");
    site.write("dump.rdb", "foreign");
    site.expect("SAVE", "has written dump.rdb");
    site.expect("INFO persistence", "rdb_last_bgsave_status:err");
    node.stop();
    site.refuses("", "has written dump.rdb");
    assert_eq!(site.read("dump.rdb"), "foreign");
}

#[test]
fn files_follow_the_data_in_the_oldest_format() {
    let site = Site::new();
    for (name, commands, header) in [
        ("redis-server", "HSET h f v; BGSAVE", "REDIS0010"),
        ("redis-server", "HEXPIRE h 9999 FIELDS 1 f; CONFIG SET save '1 1'", "REDIS0012"),
        ("valkey-server", "SAVE", "VALKEY080"),
    ] {
        let flags = ["--bind", "127.0.0.1", "--port", &site.port.to_string()];
        let node = site.spawn(isolated_command(program()).arg0(name).args(flags));
        let _node = site.await_line(node, "Ready to accept");
        site.expect(commands, "+");
        eventually(header, || site.read("dump.rdb").starts_with(header).then_some(()));
        eventually("SYNC sends that format", || {
            let mut client = site.connect();
            client.send(&["SYNC"]).unwrap();
            let lines = BufReader::new(client.socket()).split(b'\n').map(Result::unwrap);
            lines
                .take_while(|it| !it.starts_with(b"-"))
                .find(|it| it.starts_with(header.as_bytes()))
        });
    }
}
