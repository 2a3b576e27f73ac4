//! A real Redis or Valkey process.

use std::ffi::OsString;
use std::fs::File;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use resp::Reply;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::{Access, Client, eventually, free_ports};

/// The time for all commands of one connection. DEBUG DIGEST of a million keys takes many seconds.
const TIMEOUT: Duration = Duration::from_secs(600);

/// A server on a loopback port, in a temporary directory. It is killed on drop.
pub struct Redis {
    child: Child,
    program: OsString,
    /// The port for clients.
    pub port: u16,
    access: Access,
    dir: TempDir,
}

impl Redis {
    /// Starts `redis-server`, or the program that `ARAKOON_SOURCE_SERVER` names. `settings` has lines
    /// for its config file, in which `PORT` stands for its port and `OTHER` for a second free one.
    pub fn start(settings: &str) -> Redis {
        Redis::start_with(settings, Access::default())
    }

    /// Like [`Redis::start`], for a server that the test reaches with `access`.
    pub fn start_with(settings: &str, access: Access) -> Redis {
        let program = std::env::var_os("ARAKOON_SOURCE_SERVER").unwrap_or("redis-server".into());
        Redis::start_program(program, settings, access)
    }

    /// Like [`Redis::start_with`], but runs `program`.
    pub fn start_program(program: impl Into<OsString>, settings: &str, access: Access) -> Redis {
        let (dir, port) = (tempfile::tempdir().expect("create a directory"), free_ports(2));
        let settings =
            settings.replace("PORT", &port.to_string()).replace("OTHER", &(port + 1).to_string());
        let config = format!(
            "port {port}\nbind 127.0.0.1\nsave \"\"\nenable-debug-command yes\n\
             repl-diskless-sync-delay 0\n{settings}\n"
        );
        std::fs::write(dir.path().join("redis.conf"), config).expect("write the config");
        let program = program.into();
        let mut redis = Redis { child: spawn(&program, dir.path()), program, port, access, dir };
        redis.wait_until_loaded();
        redis
    }

    /// Kills the server and starts it again on the same port. It loses what it has not saved.
    pub fn restart(&mut self) {
        self.kill();
        self.child = spawn(&self.program, self.dir.path());
        self.wait_until_loaded();
    }

    fn wait_until_loaded(&mut self) {
        eventually("the server has loaded its data", || {
            assert!(self.child.try_wait().expect("check the process").is_none(), "{}", self.log());
            let mut client = Client::connect_with(&self.address(), TIMEOUT, &self.access).ok()?;
            matches!(client.call(&["DBSIZE"]).ok()?, Reply::Integer(_)).then_some(())
        });
    }

    fn kill(&mut self) {
        // Neither call fails for a child of this process, and `drop` must not panic.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Sends a signal to the server.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("signal the server");
    }

    /// Returns the directory in which the server saves its data.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns what the server has logged.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir().join("log")).unwrap_or_default()
    }

    /// Returns the address for clients.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Opens a new connection.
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
}

impl Drop for Redis {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(program: &OsString, dir: &Path) -> Child {
    let log = File::create(dir.join("log")).expect("create the log");
    let child = Command::new(program).arg("redis.conf").current_dir(dir).stdout(log).spawn();
    child.expect("start the server; install Debian's package redis-server")
}
