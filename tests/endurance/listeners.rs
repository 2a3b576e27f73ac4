//! The thousands of clients that wait: subscribers, blocked clients and caches. Each has a connection of
//! its own. One publisher serves them all, and each checks that it misses nothing.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use parking_lot::Mutex;
use resp::{Reply, ReplyDecoder, encode_request};
use test_support::{Client, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

use crate::{REPLY_TIMEOUT, Run};

/// The publisher sends this many pipelines in a second, unless the cluster is slower.
const ROUNDS_PER_SECOND: usize = 50;
/// One pipeline has the messages of at most this many seconds.
const ROUND_SECONDS_MAX: usize = 5;

struct Counts {
    began: Instant,
    ready: AtomicUsize,
    /// The messages and elements that were sent, and those that have arrived.
    sent: AtomicUsize,
    received: AtomicUsize,
    longest_delay_us: AtomicU64,
    /// For each cache, the value that its key has, and the one that the cache holds.
    settings: Mutex<Vec<(Reply, Reply)>>,
}

pub struct Listeners {
    run: Arc<Run>,
    counts: Arc<Counts>,
    publisher: JoinHandle<()>,
    runtime: Runtime,
}

struct Link {
    socket: TcpStream,
    input: BytesMut,
    decoder: ReplyDecoder,
}

impl Link {
    async fn send(&mut self, line: &str) -> io::Result<()> {
        let mut request = BytesMut::new();
        encode_request(&line.split(' ').collect::<Vec<_>>(), &mut request);
        self.socket.write_all(&request).await
    }

    async fn receive(&mut self) -> io::Result<Reply> {
        loop {
            match self.decoder.decode(&mut self.input).map_err(io::Error::other)? {
                Some(Reply::Error(text)) => return Err(io::Error::other(text.into_owned())),
                Some(reply) => return Ok(reply),
                None if self.socket.read_buf(&mut self.input).await? == 0 => {
                    return Err(io::Error::other("its connection closed"));
                }
                None => (),
            }
        }
    }

    /// Receives the message or the element with this number, and records its delay.
    async fn expect(&mut self, number: usize, counts: &Counts) -> io::Result<()> {
        let reply = self.receive().await?;
        let sent_us = match &reply {
            Reply::Array(parts) if let Some(Reply::Bulk(text)) = parts.last() => {
                let rest = text.strip_prefix(format!("{number}:").as_bytes());
                rest.and_then(|rest| std::str::from_utf8(rest).ok()?.parse::<u64>().ok())
            }
            _ => None,
        };
        let sent_us =
            sent_us.ok_or_else(|| io::Error::other(format!("{reply:?} for number {number}")))?;
        counts
            .longest_delay_us
            .fetch_max(counts.began.elapsed().as_micros() as u64 - sent_us, SeqCst);
        counts.received.fetch_add(1, SeqCst);
        Ok(())
    }
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Subscriber,
    Blocked,
    Cache,
}

/// Runs one client until it fails.
async fn listen(address: &str, role: Role, id: usize, counts: &Counts) -> io::Result<()> {
    let (socket, decoder) =
        (TcpStream::connect(address).await?, ReplyDecoder::new(1 << 20, 1 << 10));
    let mut link = Link { socket, input: BytesMut::new(), decoder };
    let opening = match role {
        Role::Subscriber => vec![format!("SUBSCRIBE user:{id}")],
        Role::Blocked => vec!["PING".to_owned()],
        Role::Cache => ["HELLO 3", "CLIENT TRACKING ON"].map(String::from).into(),
    };
    for line in opening {
        link.send(&line).await?;
        link.receive().await?;
    }
    counts.ready.fetch_add(1, SeqCst);
    for number in 0.. {
        match role {
            Role::Subscriber => link.expect(number, counts).await?,
            Role::Blocked => {
                link.send(&format!("BLPOP inbox:{id} 0")).await?;
                link.expect(number, counts).await?;
            }
            // A cache reads its key again after each invalidation.
            Role::Cache => {
                link.send(&format!("GET setting:{id}")).await?;
                let value = loop {
                    match link.receive().await? {
                        Reply::Push(_) => (),
                        value => break value,
                    }
                };
                counts.settings.lock()[id].1 = value;
                link.receive().await?;
            }
        }
    }
    Ok(())
}

/// Starts the clients, and returns once all of them wait.
pub(crate) fn start(
    run: &Arc<Run>,
    subscribers: usize,
    waiters: usize,
    per_second: usize,
) -> Listeners {
    let runtime =
        Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
    let (ready, sent, received, longest_delay_us) = Default::default();
    let (began, settings) =
        (Instant::now(), Mutex::new(vec![(Reply::Null, Reply::Null); waiters / 2]));
    let counts = Arc::new(Counts { began, ready, sent, received, longest_delay_us, settings });
    let roles =
        [(Role::Subscriber, subscribers), (Role::Blocked, waiters / 2), (Role::Cache, waiters / 2)];
    let clients: Vec<_> =
        roles.into_iter().flat_map(|(role, count)| (0..count).map(move |id| (role, id))).collect();
    for group in clients.chunks(200) {
        let goal = counts.ready.load(SeqCst) + group.len();
        for &(role, id) in group {
            let (run, counts) = (run.clone(), counts.clone());
            runtime.spawn(async move {
                if let Err(error) = listen(&run.address, role, id, &counts).await {
                    run.fail(format!("{role:?} {id} got {error}"));
                }
            });
        }
        eventually("the clients wait", || {
            (counts.ready.load(SeqCst) == goal || run.is_ending()).then_some(())
        });
    }
    let (for_thread, counted) = (run.clone(), counts.clone());
    let publisher = std::thread::spawn(move || {
        if let Err(error) = publish(&for_thread, &counted, subscribers, waiters / 2, per_second) {
            for_thread.fail(format!("the publisher got {error}"));
        }
    });
    Listeners { run: run.clone(), counts, publisher, runtime }
}

fn publish(
    run: &Run,
    counts: &Counts,
    subscribers: usize,
    pairs: usize,
    per_second: usize,
) -> io::Result<()> {
    let mut client = Client::connect(&run.address, REPLY_TIMEOUT)?;
    let (began, mut messages) = (Instant::now(), 0);
    for round in (0..).take_while(|_| !run.is_ending()) {
        std::thread::sleep(Duration::from_secs(1) / ROUNDS_PER_SECOND as u32);
        // A slow round is followed by a larger one, so that the rate of messages stays.
        let due = (began.elapsed().as_secs_f64() * per_second as f64) as usize;
        let (due, now_us) = (
            due.min(messages + ROUND_SECONDS_MAX * per_second),
            counts.began.elapsed().as_micros(),
        );
        let message =
            |it| format!("PUBLISH user:{} {}:{now_us}", it % subscribers, it / subscribers);
        let mut lines: Vec<String> =
            (std::mem::replace(&mut messages, due)..due).map(message).collect();
        lines.push(format!("RPUSH inbox:{} {}:{now_us}", round % pairs, round / pairs));
        counts.sent.fetch_add(lines.len(), SeqCst);
        lines.push(format!("SET setting:{} {round}", round % pairs));
        counts.settings.lock()[round % pairs].0 = Reply::Bulk(round.to_string().into());
        let commands: Vec<Vec<&str>> = lines.iter().map(|line| line.split(' ').collect()).collect();
        client.set_timeout(REPLY_TIMEOUT);
        if let Some(error) =
            client.pipeline(&commands)?.iter().find(|it| matches!(it, Reply::Error(_)))
        {
            return Err(io::Error::other(format!("{error:?}")));
        }
    }
    let rate = messages as f64 / began.elapsed().as_secs_f64();
    match rate < 0.9 * per_second as f64 {
        true => Err(io::Error::other(format!("only {rate:.0} messages through in a second"))),
        false => Ok(()),
    }
}

impl Listeners {
    /// Takes the longest time from the sending of a message to its arrival since the last call.
    pub fn take_longest_delay(&self) -> Duration {
        Duration::from_micros(self.counts.longest_delay_us.swap(0, SeqCst))
    }

    /// Waits until everything that was sent has arrived, and ends the clients.
    pub fn join(self) {
        self.publisher.join().expect("the publisher has panicked");
        let (counts, deadline) = (&self.counts, Instant::now() + Duration::from_secs(15));
        let missing = || counts.sent.load(SeqCst).abs_diff(counts.received.load(SeqCst));
        let stale = || counts.settings.lock().iter().filter(|(set, held)| set != held).count();
        while missing() + stale() > 0 && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
        if missing() > 0 {
            self.run.fail(format!("{} messages or elements have not arrived", missing()));
        }
        if stale() > 0 {
            self.run.fail(format!("{} caches hold an outdated value", stale()));
        }
        println!("{} messages and elements have arrived in order.", counts.received.load(SeqCst));
        self.runtime.shutdown_background();
    }
}
