//! Blocking requests to the master, for the time after the last fault.

use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use bytes::Bytes;
use resp::Reply;
use test_support::Client;

/// The time limit for each stage. It is generous, because the machine may be busy.
const WITHIN: Duration = Duration::from_secs(60);
const RETRY_EVERY: Duration = Duration::from_millis(20);

/// Repeats `attempt` until it succeeds. After [`WITHIN`], returns its last error.
pub fn retry<T>(mut attempt: impl FnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let deadline = Instant::now() + WITHIN;
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(RETRY_EVERY),
            result => return result,
        }
    }
}

/// Runs `task` on a connection to the master, and repeats it if it fails.
pub fn on_master<T>(
    addresses: &[String],
    task: impl Fn(&mut Client) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    retry(|| {
        let connect = |address: &String| {
            let mut client = Client::connect(address, WITHIN).ok()?;
            // A replica redirects this command even if it serves reads.
            last_index(&mut client).ok().map(|_| client)
        };
        task(&mut addresses.iter().find_map(connect).context("no node is the master")?)
    })
}

/// Returns the index of the last log entry.
pub fn last_index(master: &mut Client) -> anyhow::Result<u64> {
    match call(master, &["AK.TXID"])? {
        Reply::Integer(index) => Ok(index.try_into()?),
        other => bail!("AK.TXID replied {other:?}"),
    }
}

/// Returns the cluster's time of day, in milliseconds.
pub fn time_ms(master: &mut Client) -> anyhow::Result<u64> {
    let Reply::Array(parts) = call(master, &["TIME"])? else { bail!("TIME gave no list") };
    let [seconds, microseconds] = &parts[..] else { bail!("TIME replied {parts:?}") };
    let number = |part| anyhow::Ok(std::str::from_utf8(bulk(part)?)?.parse::<u64>()?);
    Ok(number(seconds)? * 1000 + number(microseconds)? / 1000)
}

pub fn call(master: &mut Client, command: &[&str]) -> anyhow::Result<Reply> {
    no_error(master.call(command)?).with_context(|| command.join(" "))
}

pub fn no_error(reply: Reply) -> anyhow::Result<Reply> {
    match reply {
        Reply::Error(text) => Err(anyhow!(text)),
        reply => Ok(reply),
    }
}

pub fn bulk(reply: &Reply) -> anyhow::Result<&Bytes> {
    match reply {
        Reply::Bulk(bytes) => Ok(bytes),
        other => bail!("expected a string, got {other:?}"),
    }
}
