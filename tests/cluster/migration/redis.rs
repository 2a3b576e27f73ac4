//! A real Redis or Valkey process.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use resp::Reply;
use tempfile::TempDir;
use test_support::{Access, Client, eventually, free_ports};

/// DEBUG DIGEST of a million keys takes many seconds.
const TIMEOUT: Duration = Duration::from_secs(600);

/// A server on a loopback port, which is killed on drop.
pub struct Redis {
    child: Child,
    pub port: u16,
    access: Access,
    _dir: TempDir,
}

impl Redis {
    /// Starts an empty server. `settings` has lines for its config file.
    pub fn start(settings: &str) -> Redis {
        Redis::start_with(settings, Access::default())
    }

    /// Like [`Redis::start`], for a server that the test reaches with `access`. In `settings`,
    /// `PORT` stands for its port and `OTHER` for a second free one.
    pub fn start_with(settings: &str, access: Access) -> Redis {
        let (dir, port) = (tempfile::tempdir().expect("create a directory"), free_ports(2));
        let settings =
            settings.replace("PORT", &port.to_string()).replace("OTHER", &(port + 1).to_string());
        let config = format!(
            "port {port}\nbind 127.0.0.1\nsave \"\"\nenable-debug-command yes\n\
             repl-diskless-sync-delay 0\n{settings}\n"
        );
        std::fs::write(dir.path().join("redis.conf"), config).expect("write the config");
        let program = std::env::var_os("ARAKOON_SOURCE_SERVER").unwrap_or("redis-server".into());
        let path = dir.path().join("log");
        let log = File::create(&path).expect("create the log");
        let child = Command::new(program).arg("redis.conf").current_dir(&dir).stdout(log).spawn();
        let child = child.expect("start the server; install Debian's package redis-server");
        let mut redis = Redis { child, port, access, _dir: dir };
        eventually("the server replies", || {
            let exit = redis.child.try_wait().expect("check the process");
            assert!(exit.is_none(), "{}", std::fs::read_to_string(&path).unwrap_or_default());
            let mut client = Client::connect_with(&redis.address(), TIMEOUT, &redis.access).ok()?;
            client.call(&["PING"]).ok().map(drop)
        });
        redis
    }

    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub fn connect(&self) -> Client {
        Client::connect_with(&self.address(), TIMEOUT, &self.access).expect("connect to the server")
    }

    /// Sends a command, and returns its reply.
    pub fn call<A: AsRef<[u8]>>(&self, command: &[A]) -> Reply {
        self.connect().call(command).expect("the server replies")
    }

    /// Sends each line as a command on one connection, and returns the last reply. None may fail.
    #[track_caller]
    pub fn run(&self, lines: &str) -> Reply {
        let commands: Vec<Vec<&str>> =
            lines.lines().map(|line| line.split_whitespace().collect()).collect();
        let mut replies = self.connect().pipeline(&commands).expect("the server replies");
        assert!(!replies.iter().any(|it| matches!(it, Reply::Error(_))), "{lines}: {replies:?}");
        replies.pop().expect("there is a line")
    }

    /// Returns the text that a command replies with.
    pub fn text(&self, line: &str) -> String {
        let Reply::Bulk(text) = self.run(line) else { panic!("{line} did not return text") };
        String::from_utf8_lossy(&text).into_owned()
    }

    /// Returns a field of INFO.
    pub fn info(&self, name: &str) -> String {
        let info = self.text("INFO");
        let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.unwrap_or_else(|| panic!("INFO has no {name}")).to_owned()
    }

    /// Asserts that another server loads the same data from an RDB file.
    #[track_caller]
    pub fn assert_same_as_file(&self, file: &Path) {
        let dir = file.parent().expect("a file is in a directory").display();
        let name = file.file_name().expect("a file has a name").display();
        let copy = Redis::start(&format!("dir {dir}\ndbfilename {name}"));
        eventually("the file is loaded", || (copy.info("loading") == "0").then_some(()));
        // Both servers may still have to delete keys whose short lifetime has ended.
        eventually("the numbers of keys agree", || {
            (self.run("DBSIZE") == copy.run("DBSIZE")).then_some(())
        });
        let digest = self.run("DEBUG DIGEST");
        assert_ne!(digest, Reply::Simple("0".repeat(40).into()), "the source is empty");
        assert_eq!(copy.run("DEBUG DIGEST"), digest);
        assert_eq!(copy.run("FUNCTION LIST WITHCODE"), self.run("FUNCTION LIST WITHCODE"));
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        // Neither call fails for a child of this process, and `drop` must not panic.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
