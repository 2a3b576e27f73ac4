//! The connections to the master that a proxy's clients share.
//!
//! A connection belongs to one thread on each side. So each of the proxy's threads has one, or several if
//! the master has more threads for clients. The first client that needs a connection has it opened.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::SetOnce;
use tokio::time::{sleep, timeout};

use super::multiplex::{Carrier, Multiplexer, Side, StreamBudget};
use super::relay::Route;
use super::spares::KEPT_FOR;
use crate::net::{Stream, tasks};

/// The most shared connections of one thread.
const CONNECTIONS_MAX: usize = 32;
/// How long the router may take to find out whether the master is lost, before the clients of a failed
/// connection learn of that failure. They would otherwise all try the dead node, and delay the router.
const ROUTER_HEAD_START: Duration = Duration::from_millis(15);

/// A connection on which the master has agreed to [`super::control::SHARE`].
pub struct Agreed {
    pub socket: Stream,
    /// The number of the master's threads for clients.
    pub node_threads: usize,
}

pub struct Sharing {
    threads: Vec<Mutex<Slots>>,
    /// How many connections each thread uses.
    count: AtomicUsize,
    stream_budget: Arc<StreamBudget>,
    /// The connections whose streams do not know yet that they have failed.
    failed: Mutex<Vec<(Multiplexer, io::Error)>>,
}

#[derive(Default)]
struct Slots {
    /// The master, and when it was found. A connection from before an outage may hang although the same
    /// node answers again, so it gets no further clients.
    route: (Option<u64>, u64),
    attempts: [Option<Arc<Attempt>>; CONNECTIONS_MAX],
    /// The number of clients so far. They use the connections in turn.
    clients: usize,
}

/// The outcome of opening a connection. It is `Ok(None)` if the master shares none.
type Attempt = SetOnce<io::Result<Option<Multiplexer>>>;

impl Sharing {
    pub fn new(threads: usize, stream_budget: Arc<StreamBudget>) -> Arc<Sharing> {
        let threads = (0..threads).map(|_| Mutex::default()).collect();
        Arc::new(Sharing {
            threads,
            count: AtomicUsize::new(1),
            stream_budget,
            failed: Mutex::default(),
        })
    }

    /// Returns the connection for a new client on the current thread, whose index is `thread`. Returns `None` if the
    /// client needs a connection of its own. `dial` must end in bounded time.
    pub async fn connect<F>(
        self: &Arc<Self>,
        thread: usize,
        route: Route,
        dial: impl FnOnce() -> F,
    ) -> io::Result<Option<Multiplexer>>
    where
        F: Future<Output = io::Result<Option<Agreed>>> + Send + 'static,
    {
        let attempt = {
            let mut slots = self.threads[thread].lock();
            let route = (route.master, route.changed_at_us);
            if slots.route != route {
                *slots = Slots { route, ..Slots::default() };
            }
            let position = slots.clients % self.count.load(Ordering::Relaxed);
            slots.clients += 1;
            let slot = &mut slots.attempts[position];
            slot.take_if(|attempt| has_failed(attempt));
            let start = || {
                let attempt = Arc::<Attempt>::default();
                // The attempt outlives a client that gives up, because others may wait for it.
                tasks::spawn(self.clone().carry(attempt.clone(), dial()));
                attempt
            };
            slot.get_or_insert_with(start).clone()
        };
        match attempt.wait().await {
            Ok(multiplexer) => Ok(multiplexer.clone()),
            Err(error) => Err(match error.raw_os_error() {
                Some(code) => io::Error::from_raw_os_error(code),
                None => io::Error::new(error.kind(), error.to_string()),
            }),
        }
    }

    /// Ends the streams of the connections that have failed, and mutes those to another master than `master`.
    /// The caller must then wake all clients.
    ///
    /// A master that hands over reports to each subscriber and closes it. That would wake them all at once,
    /// and they would reach the new master before the clients that wait for a reply.
    pub fn note_route_change(&self, master: Option<u64>) {
        self.end_failed(Multiplexer::end_silently);
        for slots in self.threads.iter().map(Mutex::lock) {
            if slots.route.0.zip(master).is_some_and(|(old, new)| old != new) {
                let opened =
                    slots.attempts.iter().flatten().filter_map(|it| it.get()?.as_ref().ok());
                opened.flatten().for_each(Multiplexer::mute);
            }
        }
    }

    fn end_failed(&self, end: fn(&Multiplexer, &io::Error)) {
        self.failed.lock().drain(..).for_each(|(multiplexer, error)| end(&multiplexer, &error));
    }

    /// Opens a connection, and serves it until it fails or has had no client for a while.
    async fn carry(
        self: Arc<Self>,
        attempt: Arc<Attempt>,
        dial: impl Future<Output = io::Result<Option<Agreed>>>,
    ) {
        let Agreed { socket, node_threads } = match dial.await {
            Ok(Some(agreed)) => agreed,
            other => return drop(attempt.set(other.map(|_| None))),
        };
        let count = node_threads.div_ceil(self.threads.len()).clamp(1, CONNECTIONS_MAX);
        self.count.store(count, Ordering::Relaxed);
        let multiplexer = Multiplexer::new(Side::Proxy, self.stream_budget.clone());
        let _ = attempt.set(Ok(Some(multiplexer.clone())));
        let mut carrier = Carrier::new(socket, multiplexer.clone());
        while let Ok(Ok(())) = timeout(KEPT_FOR, carrier.run_until(true, drop)).await {
            if let Err(error) = carrier.run_until(false, drop).await {
                // A socket that the proxy has given up must be reset at once.
                if multiplexer.has_ended() {
                    return;
                }
                self.failed.lock().push((multiplexer, error));
                sleep(ROUTER_HEAD_START).await;
                return self.end_failed(Multiplexer::end);
            }
        }
    }
}

fn has_failed(attempt: &Attempt) -> bool {
    match attempt.get() {
        Some(Ok(Some(multiplexer))) => multiplexer.has_ended(),
        Some(Err(_)) => true,
        Some(Ok(None)) | None => false,
    }
}
