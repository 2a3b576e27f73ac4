//! The program in the place of `redis-server`, and the password of a standalone node.

mod data;
mod directives;
mod growth;
mod histories;
mod image;
mod loading;
mod logins;
mod owners;
mod page;
mod restores;
mod restrictions;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command};

use rustix::process::{Pid, Signal, kill_process};
use test_support::{Client, eventually, free_ports, isolated_command, program, text, wait_timeout};

/// A working directory and a port.
struct Site {
    dir: tempfile::TempDir,
    port: u16,
}

/// A process that is killed when it is dropped.
struct Running(Child);

impl Running {
    fn succeeds(&mut self) -> bool {
        eventually("the process ends", || self.0.try_wait().unwrap()).success()
    }

    fn stop(mut self) {
        kill_process(Pid::from_child(&self.0), Signal::TERM).unwrap();
        assert!(self.succeeds());
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Site {
    fn new() -> Site {
        let site = Site { dir: tempfile::tempdir().unwrap(), port: free_ports(1) };
        site.write("redis.conf", "");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path(name)).unwrap_or_default()).into_owned()
    }

    /// Returns the names of the files that begin with `prefix`.
    fn names(&self, prefix: &str) -> Vec<String> {
        let entries = self.path("").read_dir().unwrap();
        let names = entries.map(|it| it.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with(prefix)).collect()
    }

    /// Starts a process that writes to a new file `output`.
    fn spawn(&self, command: &mut Command) -> Running {
        let _ = fs::remove_file(self.path("output"));
        let output = File::create(self.path("output")).unwrap();
        command.current_dir(&self.dir).stdout(output.try_clone().unwrap()).stderr(output);
        Running(command.spawn().unwrap())
    }

    fn arakoon(&self, subcommand: &str, flags: &str) -> Running {
        let line = format!("{subcommand} --bind 127.0.0.1 --port {} {flags}", self.port);
        self.spawn(isolated_command(program()).args(line.split_whitespace()))
    }

    fn await_line(&self, mut process: Running, line: &str) -> Running {
        eventually(line, || {
            assert!(process.0.try_wait().unwrap().is_none(), "{}", self.read("output"));
            self.read("output").contains(line).then_some(())
        });
        process
    }

    fn start(&self, flags: &str) -> Running {
        self.await_line(
            self.arakoon("redis-server redis.conf", flags),
            "* Ready to accept connections",
        )
    }

    #[track_caller]
    fn refuses(&self, flags: &str, reason: &str) {
        assert!(!self.arakoon("redis-server redis.conf", flags).succeeds());
        assert!(self.read("output").contains(reason), "{}", self.read("output"));
    }

    fn connect(&self) -> Client {
        Client::connect(&format!("127.0.0.1:{}", self.port), wait_timeout()).unwrap()
    }

    /// Sends commands on one connection, and returns the last reply. A busy machine can end a lease.
    fn ask(&self, commands: &str) -> String {
        let mut client = self.connect();
        let mut call = |line: &str| {
            let reply = client.call(&resp::split_words(line.as_bytes()).unwrap());
            let reply = reply.map_or("closed".to_owned(), |it| text::of(&it));
            let codes = ["-CLUSTERDOWN", "-TRYAGAIN", "-LOADING", "-UNCERTAIN"];
            Some(reply).filter(|it| !codes.iter().any(|code| it.starts_with(code)))
        };
        commands.split(';').fold(String::new(), |_, line| eventually(line, || call(line)))
    }

    #[track_caller]
    fn expect(&self, commands: &str, part: &str) {
        let reply = self.ask(commands);
        assert!(reply.contains(part), "{commands}: {reply}");
    }
}
