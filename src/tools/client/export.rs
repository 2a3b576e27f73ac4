//! Fetches an export from a cluster's master with AK.EXPORT.

use anyhow::{Context, bail};
use resp::Reply;

use super::{Cluster, Master};
use crate::export::output::{Output, show_progress, start_progress};
use crate::export::{Options, Summary};
use crate::terminal::progress::print_line;

/// How often an export is begun before the command gives up.
const ATTEMPTS_MAX: u32 = 5;

const MALFORMED: &str = "the reply to AK.EXPORT is malformed";

/// Exports `cluster` to `output`. It starts again if the master changes.
pub fn export(cluster: &Cluster, options: Options, output: &mut Output) -> anyhow::Result<Summary> {
    let mut master = cluster.master()?;
    for attempt in 0..ATTEMPTS_MAX {
        if attempt > 0 {
            output.start_over().context("the connection to the master was lost")?;
            print_line("The connection to the master was lost, so the export starts again.");
        }
        if let Some(summary) = fetch(&mut master, options, output)? {
            return Ok(summary);
        }
    }
    bail!("the connection to the master was lost {ATTEMPTS_MAX} times; check arakoon status")
}

/// Runs one export. Returns `None` if the connection was replaced meanwhile, because an export ends
/// with its connection.
fn fetch(
    master: &mut Master,
    options: Options,
    output: &mut Output,
) -> anyhow::Result<Option<Summary>> {
    let mut start = vec!["AK.EXPORT", "START", options.target.name()];
    start.extend(options.drops_unsupported.then_some("DROP"));
    let progress = start_progress();
    call(master, &start)?;
    loop {
        let items = match call(master, &["AK.EXPORT", "READ"])? {
            Reply::Null => return Ok(None),
            Reply::Array(items) => items,
            _ => bail!(MALFORMED),
        };
        match &items[..] {
            [Reply::Bulk(tag), done, total, Reply::Bulk(bytes)] if tag == "part" => {
                output.append(bytes)?;
                show_progress(&progress, (number(done)?, number(total)?), output);
            }
            [Reply::Bulk(tag), rest @ ..] if tag == "end" => {
                let summary = parse_summary(rest)?;
                anyhow::ensure!(summary.bytes == output.written_bytes(), MALFORMED);
                return Ok(Some(summary));
            }
            _ => bail!(MALFORMED),
        }
    }
}

fn call(master: &mut Master, arguments: &[&str]) -> anyhow::Result<Reply> {
    match master.call(arguments)? {
        Reply::Error(text) => Err(master.explain(&text)),
        reply => Ok(reply),
    }
}

fn parse_summary(items: &[Reply]) -> anyhow::Result<Summary> {
    let [index, time_ms, keys, libraries, bytes, Reply::Array(dropped)] = items else {
        bail!(MALFORMED)
    };
    let text = |reply: &Reply| match reply {
        Reply::Bulk(text) => Ok(String::from_utf8_lossy(text).replace(char::is_control, " ")),
        _ => bail!(MALFORMED),
    };
    Ok(Summary {
        index: number(index)?,
        time_ms: number(time_ms)?,
        keys: number(keys)?,
        libraries: number(libraries)?,
        bytes: number(bytes)?,
        dropped: dropped.iter().map(text).collect::<Result<_, _>>()?,
    })
}

fn number(reply: &Reply) -> anyhow::Result<u64> {
    match reply {
        Reply::Integer(number) => u64::try_from(*number).context(MALFORMED),
        _ => bail!(MALFORMED),
    }
}
