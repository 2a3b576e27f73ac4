//! Runs the scenarios in `programs/`, which use Lua as widely used programs do. Every command goes
//! to a session and to a real `redis-server`, and both must return the reply that the scenario
//! shows.
//!
//! Commands that start with an underscore control the test:
//!
//! - `_script NAME 'LUA'`: loads a script.
//! - `_run NAME 1 KEY ARGUMENT`: runs that script by its SHA1, as client libraries do.
//! - `_until_gone KEY`: waits until a key has expired.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::{Duration, Instant};

use bytes::Bytes;
use goldenscript::{Argument, Command, Context, Runner};
use resp::Reply;
use test_support::text;

use crate::differential::{Ours, Redis};
use crate::golden::bytes_of;

struct Scenario {
    redis: Redis,
    ours: Ours,
    /// The SHA1 of each loaded script, by name.
    scripts: BTreeMap<String, String>,
    differences: String,
}

impl Scenario {
    /// Sends a command to both servers, records any difference, and returns the reply of Redis.
    fn ask(&mut self, words: Vec<String>) -> Reply {
        let words: Vec<Bytes> = words.into_iter().map(bytes_of).collect();
        let (theirs, ours) = (self.redis.ask(&words), self.ours.ask(&words));
        if theirs != ours {
            let (theirs, ours) = (text::of(&theirs), text::of(&ours));
            let line = words.iter().map(|word| word.escape_ascii().to_string()).collect::<Vec<_>>();
            let line = line.join(" ");
            self.differences += &format!(
                "{line:.300}
    Redis: {theirs}
    here:  {ours}
"
            );
        }
        theirs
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
                let exists = [Bytes::from("exists"), Bytes::from(key.clone())];
                let deadline = Instant::now() + Duration::from_secs(10);
                let gone = Reply::Integer(0);
                while self.redis.ask(&exists) != gone || self.ours.ask(&exists) != gone {
                    assert!(Instant::now() < deadline, "{key} does not expire");
                    std::thread::sleep(Duration::from_millis(1));
                }
                Ok(String::new())
            }
            _ => Ok(text::of(&self.ask(words)) + "\n"),
        }
    }
}

#[test]
fn scripts_of_real_programs_reply_as_in_redis() -> std::io::Result<()> {
    let directory =
        std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/programs");
    let (mut scenarios, mut differences) = (0, String::new());
    for file in std::fs::read_dir(directory)? {
        let path = file?.path();
        let mut scenario = Scenario {
            redis: Redis::start(),
            ours: Ours::new(),
            scripts: BTreeMap::new(),
            differences: String::new(),
        };
        goldenscript::run(&mut scenario, &path)?;
        if !scenario.differences.is_empty() {
            differences += &format!("{}\n{}", path.display(), scenario.differences);
        }
        scenarios += 1;
    }
    assert!(differences.is_empty(), "{differences}");
    assert!(scenarios > 0, "no scenarios were found");
    Ok(())
}
