//! Runs the scenarios in `programs/`, which use Lua as widely used programs do. A session and a real
//! `redis-server` must both return the replies that a scenario shows.
//!
//! Commands that start with an underscore control the test:
//!
//! - `_script NAME 'LUA'`: loads a script.
//! - `_run NAME 1 KEY ARGUMENT`: runs that script by its SHA1, as client libraries do.
//! - `_until_gone KEY`: waits until a key has expired.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use goldenscript::{Argument, Command, Context, Runner};
use resp::Reply;
use test_support::{WAIT_TIMEOUT, text};

use crate::golden::bytes_of;
use crate::support::compared::{Ours, Redis};

/// The session's time at the start of a scenario, in ms since the epoch.
const START_MS: u64 = 1_800_000_000_000;

enum Server {
    Redis(Redis),
    /// The session's clock advances only while a scenario waits, so a busy machine expires no key early.
    Ours(Box<Ours>, u64),
}

struct Scenario {
    server: Server,
    /// The SHA1 of each loaded script, by name.
    scripts: BTreeMap<String, String>,
}

impl Scenario {
    fn ask(&mut self, words: Vec<String>) -> Reply {
        let words: Vec<Bytes> = words.into_iter().map(bytes_of).collect();
        match &mut self.server {
            Server::Redis(redis) => redis.ask(&words),
            Server::Ours(ours, now_ms) => ours.ask_at(*now_ms, &words),
        }
    }

    fn wait_until_gone(&mut self, key: &str) {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while self.ask(vec!["exists".into(), key.into()]) != Reply::Integer(0) {
            assert!(Instant::now() < deadline, "{key} does not expire");
            match &mut self.server {
                Server::Redis(_) => std::thread::sleep(Duration::from_millis(1)),
                Server::Ours(_, now_ms) => *now_ms += 1,
            }
        }
    }
}

impl Runner for Scenario {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String, Box<dyn Error>> {
        let mut words = vec![command.name.clone()];
        for argument in &command.args {
            words.push(match argument {
                Argument::Positional(value) => value.clone(),
                Argument::KeyValue(key, value) => format!("{key}={value}"),
                other => return Err(format!("not a word: {other:?}").into()),
            });
        }
        match (command.name.as_str(), &words[1..]) {
            ("_script", [name, lua]) => {
                let load = ["script", "load", lua].map(str::to_owned).to_vec();
                match self.ask(load) {
                    Reply::Bulk(sha1) => {
                        self.scripts.insert(name.clone(), String::from_utf8(sha1.to_vec())?)
                    }
                    other => return Err(text::of(&other).into()),
                };
                Ok(String::new())
            }
            ("_run", [name, arguments @ ..]) => {
                let sha1 = self.scripts.get(name).ok_or("no such script")?.clone();
                let words = [&["evalsha".to_owned(), sha1], arguments].concat();
                Ok(text::of(&self.ask(words)) + "\n")
            }
            ("_until_gone", [key]) => {
                self.wait_until_gone(key);
                Ok(String::new())
            }
            _ => Ok(text::of(&self.ask(words)) + "\n"),
        }
    }
}

/// Runs each scenario on a new server. It stops early if `start` returns none.
fn run_scenarios(start: impl Fn() -> Option<Server>) -> std::io::Result<()> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/programs");
    let files: Vec<_> = std::fs::read_dir(directory)?.collect::<Result<_, _>>()?;
    assert!(!files.is_empty(), "no scenarios were found");
    for file in files {
        let Some(server) = start() else { break };
        goldenscript::run(&mut Scenario { server, scripts: BTreeMap::new() }, file.path())?;
    }
    Ok(())
}

#[test]
fn scripts_of_real_programs_reply_as_in_redis() -> std::io::Result<()> {
    // Only Redis may rewrite the expected replies.
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        return Ok(());
    }
    run_scenarios(|| Some(Server::Ours(Box::new(Ours::new()), START_MS)))
}

#[test]
fn redis_gives_the_replies_that_the_scenarios_show() -> std::io::Result<()> {
    run_scenarios(|| Redis::start().map(Server::Redis))
}
