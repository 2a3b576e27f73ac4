//! Runs the program's tools, and reads what they print. The file `operator.log` keeps all of it.

use std::fmt;
use std::fs::File;
use std::io::Write;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context;
use test_support::program;

use super::Operator;
use super::tally::Check;
use super::waiting::{Attempt, CALM_AFTER, expect};
use crate::cluster::{CONFIG, FIRST_CONFIG};
use crate::injector::Stop;
use crate::network::{client_address, closed_address};

/// The time within which a tool must exit. Some wait two minutes for a master.
const EXITS_WITHIN: Duration = Duration::from_secs(180);

/// The result of a tool that has exited with 0 or 1.
pub struct Outcome {
    line: String,
    pub succeeded: bool,
    /// Its standard output and standard error.
    pub text: String,
}

impl Outcome {
    /// Ends the attempt unless the tool has printed `phrase`.
    pub fn expect(&self, phrase: &str) -> Attempt<()> {
        expect(self.text.contains(phrase), || format!("{phrase:?} is missing: {self}"))
    }

    /// Ends the attempt unless the tool has succeeded.
    pub fn expect_success(&self) -> Attempt<()> {
        expect(self.succeeded, || self.to_string())
    }

    /// Returns the word after the last occurrence of `phrase`.
    pub fn word_after(&self, phrase: &str) -> Option<&str> {
        let word = self.text.rsplit_once(phrase)?.1.split_whitespace().next()?;
        Some(word.trim_end_matches(['.', ',', ';']))
    }

    /// Returns the rows of the table that the tool has printed first.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let mut lines = self.text.lines().skip_while(|line| !line.ends_with("  NOTE"));
        let heading = lines.next().unwrap_or_default();
        lines.take_while(|line| !line.is_empty()).map(move |line| Row { heading, line })
    }

    pub fn row(&self, name: &str) -> Option<Row<'_>> {
        self.rows().find(|row| row.name() == name)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = u8::from(!self.succeeded);
        write!(formatter, "`arakoon {}` exits with {code}:\n{}", self.line, self.text)
    }
}

/// A line of a table whose cells begin below their headings.
pub struct Row<'a> {
    heading: &'a str,
    line: &'a str,
}

impl<'a> Row<'a> {
    pub fn name(&self) -> &'a str {
        self.line.split(' ').next().unwrap_or_default()
    }

    /// Returns a cell. Only a note has several words.
    pub fn cell(&self, column: &str) -> &'a str {
        let rest = self.heading.find(column).and_then(|at| self.line.get(at..)).unwrap_or_default();
        if column == "NOTE" { rest } else { rest.split(' ').next().unwrap_or_default() }
    }
}

/// A tool's process, which is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

impl Operator<'_> {
    /// Runs `arakoon` with the words of `line`, in the run's directory.
    pub(super) fn run(&mut self, line: &str) -> Result<Outcome, Stop> {
        let directory = self.cluster().directory.clone();
        let output = directory.join("tool.out");
        let start = || {
            let file = File::create(&output)?;
            let mut command = Command::new("setpriv");
            command.args(["--pdeathsig", "KILL"]).arg(program()).args(line.split_whitespace());
            command.current_dir(&directory).env("TMPDIR", &directory).stdin(Stdio::null());
            command.stdout(file.try_clone()?).stderr(file).spawn()
        };
        let (mut tool, began) = (Running(start().context("cannot start a tool")?), Instant::now());
        let began_s = self.injector.timeline.clock.now_us() as f64 / 1e6;
        let exit = loop {
            match tool.0.try_wait().context("cannot wait for a tool")? {
                None if began.elapsed() < EXITS_WITHIN => self.injector.tick()?,
                exit => break exit,
            }
            if began.elapsed() > CALM_AFTER {
                self.injector.end_random_faults();
            }
        };
        let text = std::fs::read_to_string(&output).context("cannot read a tool's output")?;
        let Some(code @ (0 | 1)) = exit.and_then(|exit| exit.code()) else {
            let end = exit.map_or("does not exit".to_owned(), |exit| format!("ends with {exit}"));
            return Err(Check::Effect.violation(format!("`arakoon {line}` {end}:\n{text}")));
        };
        let outcome = Outcome { line: line.to_owned(), succeeded: code == 0, text };
        let log = File::options().create(true).append(true).open(directory.join("operator.log"));
        log.and_then(|mut log| writeln!(log, "{began_s:.2} s, {:.2?}: {outcome}", began.elapsed()))
            .context("cannot write operator.log")?;
        Ok(outcome)
    }

    /// Repeats a command until it succeeds.
    pub(super) fn succeed(&mut self, line: &str) -> Result<Outcome, Stop> {
        self.repeat(Check::Effect, |operator| {
            let outcome = operator.run(line)?;
            outcome.expect_success().map(|()| outcome)
        })
    }

    /// Runs a command that must never succeed, until it gives `reason`. The caller checks that nothing
    /// has changed.
    pub(super) fn be_refused(&mut self, line: &str, reason: &str) -> Result<Outcome, Stop> {
        self.repeat(Check::Refusal, |operator| {
            let outcome = operator.run(line)?;
            if outcome.succeeded {
                return Err(Check::Refusal.violation(format!("no refusal: {outcome}")).into());
            }
            outcome.expect(reason).map(|()| outcome)
        })
    }

    /// Returns the option that names the nodes that the lasting fault spares.
    pub(super) fn connect_to_spared(&mut self) -> String {
        let addresses: Vec<String> = self.spared().into_iter().map(client_address).collect();
        format!("--connect {}", addresses.join(","))
    }

    /// Returns an option that names the cluster, possibly by an outdated config or after a wrong address.
    pub(super) fn connect_anyhow(&mut self) -> String {
        match self.rng.u8(..3) {
            0 => format!("--config {CONFIG}"),
            1 => format!("--config {FIRST_CONFIG}"),
            _ => format!("--connect {} {}", closed_address(), self.connect_to_spared()),
        }
    }
}
