//! Log lines: one compact line per event on stderr, coloured only on a terminal.
//!
//! Logging never holds the process up and never ends it; see `background_writer`. So whoever ends the
//! process calls [`finish`] first, or what was logged last would be missing.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::panic::PanicHookInfo;
use std::sync::OnceLock;
use std::time::Duration;

use anyhow::Context;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

use super::background_writer::{BackgroundWriter, Unwritten};
use crate::server::shared::UnwrittenLog;

/// How long the end of the process may wait for whoever reads the log.
const FINISH_WITHIN: Duration = Duration::from_secs(1);

static LOG: OnceLock<BackgroundWriter> = OnceLock::new();

/// Starts logging for the whole process; once per process. `level` as `--log` takes it; without
/// it RUST_LOG decides, else info.
pub fn start(level: Option<&str>) -> anyhow::Result<()> {
    let filter = match level {
        Some(level) => EnvFilter::try_new(level)
            .with_context(|| format!("--log {level}; write for example --log debug"))?,
        None => match std::env::var("RUST_LOG") {
            Ok(level) => EnvFilter::try_new(&level)
                .with_context(|| format!("RUST_LOG={level}; write for example RUST_LOG=debug"))?,
            // sled reports its inner workings at info; nobody runs a node to read those.
            Err(_) => EnvFilter::new("info,sled=warn"),
        },
    };
    let stderr = File::from(io::stderr().as_fd().try_clone_to_owned().context("no stderr")?);
    let writer = BackgroundWriter::start(stderr, gap).context("logging cannot start")?;
    let writer = LOG.get_or_init(|| writer);
    tracing_subscriber::fmt()
        .compact()
        .with_env_filter(filter)
        .with_writer(|| writer.clone())
        // It would tell of them on stderr, and panic where that cannot be written.
        .log_internal_errors(false)
        .with_ansi(io::stderr().is_terminal())
        .try_init()
        .map_err(|error| anyhow::anyhow!("logging cannot start: {error}"))
}

/// What stands in the log for lines that were dropped.
fn gap(lines: u64) -> String {
    let mut time = String::new();
    // Without it the line still says what matters.
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));
    format!(
        "{time}  WARN {}: {lines} log lines were dropped here: too many waited\n",
        module_path!()
    )
}

/// Log lines that nobody can read yet, or ever.
pub fn unwritten() -> UnwrittenLog {
    let Unwritten { waiting, dropped } =
        LOG.get().map(BackgroundWriter::unwritten).unwrap_or_default();
    UnwrittenLog { waiting, dropped }
}

/// Writes a line for a person, behind all that was logged, and returns once it is out, or cannot be
/// written soon.
pub fn last_words(text: &str) {
    match LOG.get() {
        Some(log) => {
            log.push(format!("{text}\n").into_bytes());
            finish();
        }
        // Nobody is left to tell when stderr is closed.
        None => drop(writeln!(io::stderr(), "{text}")),
    }
}

/// For a panic hook: what the standard one prints, which could wait for the log's reader for ever.
pub fn log_panic(panic: &PanicHookInfo) {
    let thread = std::thread::current();
    let mut text = format!("thread '{}' {panic}", thread.name().unwrap_or("without a name"));
    let backtrace = Backtrace::capture();
    match backtrace.status() {
        BacktraceStatus::Captured => text += &format!("\n{backtrace}"),
        _ => text += "\nRUST_BACKTRACE=1 in the environment shows more",
    }
    last_words(&text);
}

/// To be called before the process ends or becomes another program: returns once all is out that can
/// be written soon.
pub fn finish() {
    if let Some(log) = LOG.get() {
        log.finish(FINISH_WITHIN);
    }
}

/// Ends the process at once, but for what it has logged.
pub fn exit(code: i32) -> ! {
    finish();
    std::process::exit(code)
}
