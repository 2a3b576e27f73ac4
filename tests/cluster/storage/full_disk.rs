//! Nodes on a disk that fills up. The disk is a small tmpfs, which only root can mount.

use std::path::{Path, PathBuf};
use std::process::Command;

use resp::Reply;
use rustix::process::geteuid;
use tempfile::TempDir;
use test_support::{Client, Cluster, REPLY_TIMEOUT, eventually, report_skipped, run, run_alone};

use crate::load::Load;

/// The free space at the start of a test.
const FREE_MIB: usize = 384;
/// The size of the values that fill the shared disk.
const VALUE_BYTES: usize = 1000;
const KEYS_AT_ONCE: usize = 100;

/// A tmpfs that is unmounted on drop.
pub struct SmallDisk {
    directory: TempDir,
    mib: usize,
}

impl SmallDisk {
    /// Returns `None` and reports the test as skipped if mounting is not permitted.
    pub fn mount(mib: usize) -> Option<SmallDisk> {
        let directory = TempDir::new().expect("create the mount point");
        let size = format!("size={mib}m");
        let mounted = run(Command::new("mount")
            .args(["-t", "tmpfs", "-o", &size, "tmpfs"])
            .arg(directory.path()));
        if mounted.status.success() {
            return Some(SmallDisk { directory, mib });
        }
        assert!(
            !geteuid().is_root() || std::env::var_os("ARAKOON_NO_MOUNT").is_some(),
            "root cannot mount a tmpfs here; ARAKOON_NO_MOUNT=1 skips this test"
        );
        report_skipped("only root can mount a tmpfs");
        None
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    pub fn used_bytes(&self) -> u64 {
        let space = rustix::fs::statvfs(self.path()).expect("query the disk");
        (space.f_blocks - space.f_bfree) * space.f_frsize
    }

    /// Resizes the disk so that exactly `mib` are free.
    pub fn leave_free(&self, mib: u64) {
        let options = format!("remount,size={}", self.used_bytes() + (mib << 20));
        let resized = run(Command::new("mount").args(["-o", &options]).arg(self.path()));
        assert!(resized.status.success(), "{resized:?}");
    }

    /// Creates a file that leaves only [`FREE_MIB`] free. Deleting it frees space again.
    fn ballast(&self) -> PathBuf {
        let ballast = self.directory.path().join("ballast");
        std::fs::write(&ballast, vec![1; (self.mib - FREE_MIB) << 20])
            .expect("write the ballast file");
        ballast
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Unmount lazily: the nodes have exited, but the kernel may still hold their files.
        let unmounted = run(Command::new("umount").arg("--lazy").arg(self.directory.path()));
        assert!(unmounted.status.success() || std::thread::panicking(), "{unmounted:?}");
    }
}

/// Returns whether a master has refused a request because it hands over. The first node that finds the
/// shared disk full does that, unless the others find it full in time.
fn is_handover(reply: &Reply) -> bool {
    let codes = ["TRYAGAIN leadership", "MOVED ", "CLUSTERDOWN "];
    matches!(reply, Reply::Error(text) if codes.iter().any(|code| text.starts_with(code)))
}

/// Sends one command or transaction to the master, and repeats it after a handover.
fn call_master(cluster: &Cluster, lines: &[&str]) -> Vec<Reply> {
    eventually("a master replies", || {
        let mut client =
            Client::connect(cluster.address(cluster.master_now()?), REPLY_TIMEOUT).ok()?;
        let mut call =
            |line: &&str| client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply");
        let replies: Vec<Reply> = lines.iter().map(&mut call).collect();
        (!replies.iter().any(is_handover)).then_some(replies)
    })
}

#[test]
fn a_full_disk_refuses_writes_and_still_serves_reads() {
    run_alone();
    let Some(disk) = SmallDisk::mount(512) else {
        return;
    };
    let ballast = disk.ballast();
    let dir = TempDir::new_in(disk.directory.path()).expect("create a directory");
    let cluster = Cluster::start_in(
        dir,
        3,
        "disk_reserve = \"160MiB\"\nlog_segment = \"4MiB\"\nsnapshot_every = \"16MiB\"",
    );
    let load = Load::start(&cluster);
    load.wait_for(200);
    load.stop().check(&cluster);
    let call = |line: &str| call_master(&cluster, &[line]).remove(0);

    call("RPUSH list a b c");
    let value = "v".repeat(64 << 10);
    let mut number = 0;
    let refused = eventually("writes are refused", || {
        number += 1;
        match call(&format!("SET fill:{number} {value}")) {
            Reply::Simple(_) => None,
            Reply::Error(text) => Some(text.to_string()),
            other => panic!("SET returned {other:?}"),
        }
    });
    assert!(refused.starts_with("MISCONF "), "{refused}");
    assert!(number > 100, "refused at once, after {number} writes");
    // The other nodes may have had a little space left.
    let margin = disk.path().join("margin");
    std::fs::write(&margin, vec![1; 16 << 20]).expect("write the file");
    for member_id in 0..3 {
        assert!(
            cluster.report(member_id).is_some(),
            "node {member_id} does not reply:\n{}",
            cluster.log(member_id)
        );
    }
    for read in [1, number / 2, number - 1] {
        assert_eq!(call(&format!("GET fill:{read}")), Reply::bulk(value.clone()), "fill:{read}");
    }
    let exists = call(&format!("EXISTS fill:{number}"));
    assert_eq!(exists, Reply::Integer(0), "a refused write was applied");
    assert_eq!([call("DEL fill:1"), call("UNLINK fill:2")], [1, 1].map(Reply::Integer));
    let transaction = ["MULTI", "LTRIM list 1 1", "XTRIM stream MAXLEN 0", "LLEN list", "EXEC"];
    let results = Reply::Array(vec![Reply::OK, Reply::Integer(0), Reply::Integer(1)]);
    let expected = [Reply::OK, Reply::QUEUED, Reply::QUEUED, Reply::QUEUED, results];
    assert_eq!(call_master(&cluster, &transaction), expected);
    assert_eq!(call("BLPOP list 1"), Reply::Array(["list", "b"].map(Reply::bulk).to_vec()));
    assert!(matches!(call("RPUSH list d"), Reply::Error(text) if text.starts_with("MISCONF ")));
    assert_eq!([call("FLUSHALL"), call("DBSIZE")], [Reply::OK, Reply::Integer(0)]);

    [ballast, margin].iter().for_each(|file| std::fs::remove_file(file).expect("remove the path"));
    eventually("writes are accepted again", || (call("SET again 1") == Reply::OK).then_some(()));
    drop(cluster);
    drop(disk);
}

/// Each node reserves space for flushing its own memtables, but all nodes fill the same disk. Data
/// that cannot be flushed stays in memory.
#[test]
fn nodes_that_share_a_disk_keep_running_when_it_is_full() {
    let Some(disk) = SmallDisk::mount(1024) else { return };
    let ballast = disk.ballast();
    let dir = TempDir::new_in(disk.directory.path()).expect("create a directory");
    let cluster = Cluster::start_in(dir, 3, "disk_reserve = \"128MiB\"\nlog_segment = \"4MiB\"");
    let master = cluster.master();
    // Without a snapshot, a node would also reserve space for its first one.
    assert_eq!(cluster.redis_cli(master, &["SAVE"]), "OK");
    let value = "v".repeat(VALUE_BYTES);
    let keys = |writer: usize, batch: usize| {
        (0..KEYS_AT_ONCE).map(move |key| format!("fill:{writer}:{batch}:{key}"))
    };
    // Write much faster than the nodes flush.
    let fill = |writer: usize| {
        let mut client =
            Client::connect(cluster.address(master), REPLY_TIMEOUT).expect("connect to the node");
        for batch in 0.. {
            let keys: Vec<String> = keys(writer, batch).collect();
            let pairs = keys.iter().flat_map(|key| [key.as_str(), value.as_str()]);
            let command: Vec<&str> = std::iter::once("MSET").chain(pairs).collect();
            client.set_timeout(REPLY_TIMEOUT);
            match client.call(&command).expect("a reply") {
                Reply::Simple(_) => {}
                Reply::Error(text) if text.starts_with("MISCONF ") => return batch,
                refused if is_handover(&refused) => return batch,
                other => panic!("MSET returned {other:?}"),
            }
        }
        unreachable!("the disk fills up")
    };
    let written: Vec<usize> = std::thread::scope(|scope| {
        let writers: Vec<_> = (0..3).map(|writer| scope.spawn(move || fill(writer))).collect();
        writers
            .into_iter()
            .map(|writer| writer.join().expect("the thread does not panic"))
            .collect()
    });
    for member_id in 0..3 {
        eventually("the flush waits for free space or has finished", || {
            let waits = cluster.log(member_id).contains("not enough disk space to flush");
            let info = cluster.redis_cli(member_id, &["INFO", "memory"]);
            (waits || info.contains("used_memory_dataset:0\r")).then_some(())
        });
    }
    std::fs::remove_file(&ballast).expect("remove the path");
    eventually("writes are accepted again", || {
        (call_master(&cluster, &["SET again 1"]) == [Reply::OK]).then_some(())
    });
    for (writer, batches) in written.into_iter().enumerate() {
        for batch in 0..batches {
            let keys: Vec<String> = keys(writer, batch).collect();
            let expected = Reply::Array(vec![Reply::bulk(value.clone()); KEYS_AT_ONCE]);
            let found = call_master(&cluster, &[&format!("MGET {}", keys.join(" "))]);
            assert!(found == [expected], "{writer} {batch}");
        }
    }
    for member_id in 0..3 {
        assert!(
            cluster.report(member_id).is_some(),
            "node {member_id} does not reply:\n{}",
            cluster.log(member_id)
        );
    }
    drop(cluster);
    drop(disk);
}
