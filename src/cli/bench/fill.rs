//! Writes every key once before a load, so that gets find values of the right size.

use std::time::{Duration, Instant};

use anyhow::bail;
use bytes::BytesMut;
use resp::encode_request;
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

use super::load::{ANSWER_WITHIN, CONNECT_WITHIN, PAUSE_AFTER_ERROR, Refusal, Shared};
use super::{BenchArgs, mix, replies};
use crate::net::Stream;

/// Keys per MSET, at most,
const KEYS_MAX: u64 = 50;
/// and bytes of its values, unless one value alone is larger.
const BYTES_MAX: u64 = 1024 * 1024;
/// Nothing was written for so long: an election or a restart has passed by then.
const GIVES_UP_AFTER: Duration = Duration::from_secs(30);

/// Why a part was not written, as far as is known.
enum Failure {
    /// Another server can do it, or this one later.
    NotNow(String),
    Final(String),
}

/// Writes them all. What a lost master leaves uncertain is written again: it is the same.
pub async fn fill(shared: &Shared, args: &BenchArgs) -> anyhow::Result<()> {
    let value = vec![b'v'; args.value_size];
    let keys_at_once = (BYTES_MAX / args.value_size.max(1) as u64).clamp(1, KEYS_MAX);
    let mut stream = None;
    let (mut first, mut written_at) = (0, Instant::now());
    while first < args.keys {
        let last = (first + keys_at_once).min(args.keys);
        let names: Vec<_> = (first..last).map(mix::key_name).collect();
        let mut arguments: Vec<&[u8]> = vec![b"MSET"];
        arguments.extend(names.iter().flat_map(|name| [&name[..], &value]));
        let mut request = BytesMut::new();
        encode_request(&arguments, &mut request);
        match write(shared, &mut stream, &request).await {
            Ok(()) => (first, written_at) = (last, Instant::now()),
            Err(Failure::NotNow(why)) if written_at.elapsed() > GIVES_UP_AFTER => {
                bail!("no key was written for {GIVES_UP_AFTER:?}; the last answer: {why}")
            }
            Err(Failure::NotNow(_)) => {
                stream = None;
                tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            }
            Err(Failure::Final(why)) => bail!("{why}"),
        }
    }
    Ok(())
}

async fn write(
    shared: &Shared,
    stream: &mut Option<Stream>,
    request: &[u8],
) -> Result<(), Failure> {
    let (position, address) = shared.address();
    let answer = timeout(ANSWER_WITHIN, ask(stream, &address, request)).await;
    let text = match answer.unwrap_or_else(|_| Err(Failure::NotNow("none in time".into()))) {
        Ok(None) => return Ok(()),
        Ok(Some(text)) => text,
        Err(failure) => {
            shared.leave(position);
            return Err(failure);
        }
    };
    let said = format!("{address} answered {text}");
    match Refusal::of(&text) {
        Some(Refusal::Moved(master)) => shared.moved_to(&master),
        Some(Refusal::NotNow) => shared.leave(position),
        None => return Err(Failure::Final(said)),
    }
    Err(Failure::NotNow(said))
}

/// The error that was answered, if one was.
async fn ask(
    stream: &mut Option<Stream>,
    address: &str,
    request: &[u8],
) -> Result<Option<String>, Failure> {
    let lost = |error: std::io::Error| Failure::NotNow(format!("{address}: {error}"));
    let stream = match stream {
        Some(stream) => stream,
        None => {
            let opened = timeout(CONNECT_WITHIN, Stream::connect(address)).await;
            let opened = opened.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
            stream.insert(opened.map_err(lost)?)
        }
    };
    stream.send(request).await.map_err(lost)?;
    let mut buffer = BytesMut::new();
    loop {
        if stream.read_buf(&mut buffer).await.map_err(lost)? == 0 {
            return Err(lost(std::io::ErrorKind::UnexpectedEof.into()));
        }
        match replies::first(&buffer) {
            Ok(None) => {}
            Ok(Some(found)) => {
                return Ok(found.error.map(|text| String::from_utf8_lossy(text).into_owned()));
            }
            Err(_) => {
                return Err(Failure::Final(format!("{address} does not answer as Redis does")));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::super::load::tests::server;
    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: BenchArgs,
    }

    async fn fill_from(answer: String) -> anyhow::Result<()> {
        let args = Command::parse_from(["bench", "--keys", "120"]).args;
        fill(&Shared::new(vec![server(answer).await], 1), &args).await
    }

    #[tokio::test]
    async fn it_goes_to_the_master_and_on_after_a_lost_one() {
        let master = server("+OK\r\n".into()).await;
        fill_from(format!("-MOVED 1 {master}\r\n")).await.expect("the master takes all");
        let args = Command::parse_from(["bench", "--keys", "120"]).args;
        let lost = server("-UNCERTAIN the master was lost\r\n".into()).await;
        fill(&Shared::new(vec![lost, master], 1), &args).await.expect("it is written again");
    }

    #[tokio::test]
    async fn what_will_not_pass_ends_it() {
        let error = fill_from("-OOM no room\r\n".into()).await.expect_err("it cannot be written");
        assert!(error.to_string().ends_with("answered OOM no room"), "{error}");
    }
}
