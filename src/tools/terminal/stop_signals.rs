//! The signals of all programs.
//!
//! SIGTERM and SIGINT ask for a stop. A service ignores SIGHUP, SIGUSR1 and SIGUSR2, which scripts send
//! after they have rotated logs or renewed certificates. Any other program ends at those, but cleans up
//! first.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver};
use std::task::Poll;

use anyhow::Context;
use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use super::progress::print_line;

type Named = (Signal, &'static str);

const STOPPING: [Named; 2] = [(Signal::TERM, "SIGTERM"), (Signal::INT, "SIGINT")];
const RELOADING: [Named; 3] =
    [(Signal::HUP, "SIGHUP"), (Signal::USR1, "SIGUSR1"), (Signal::USR2, "SIGUSR2")];
const ABORTING: [Named; 3] =
    [(Signal::QUIT, "SIGQUIT"), (Signal::ALARM, "SIGALRM"), (Signal::XCPU, "SIGXCPU")];
/// The write that causes one of these also returns an error, which its caller handles.
const OF_WRITES: [Named; 2] = [(Signal::PIPE, "SIGPIPE"), (Signal::XFSZ, "SIGXFSZ")];

static IS_SERVICE: AtomicBool = AtomicBool::new(false);

/// Receives some signals on a Tokio runtime. Its handlers stay when it is dropped.
pub struct Signals(Vec<(unix::Signal, &'static str)>);

impl Signals {
    /// Receives SIGTERM and SIGINT.
    pub fn stopping() -> anyhow::Result<Signals> {
        Signals::of(STOPPING)
    }

    /// Makes this process a service, and receives the signals that it then ignores.
    pub fn ignored() -> anyhow::Result<Signals> {
        IS_SERVICE.store(true, Ordering::Relaxed);
        Signals::of(OF_WRITES).and_then(|_| Signals::of(RELOADING))
    }

    fn ending() -> anyhow::Result<Signals> {
        // A signal stays ignored if the parent has asked for that, as `nohup` does.
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
        let mask = mask.and_then(|it| u128::from_str_radix(it.trim(), 16).ok()).unwrap_or(0);
        let others = RELOADING.into_iter().filter(|_| !IS_SERVICE.load(Ordering::Relaxed));
        let others = others.chain(ABORTING).filter(|(it, _)| mask & (1 << (it.as_raw() - 1)) == 0);
        Signals::of(OF_WRITES).and_then(|_| Signals::of(others.chain(STOPPING)))
    }

    fn of(signals: impl IntoIterator<Item = Named>) -> anyhow::Result<Signals> {
        let handle = |(signal, name): Named| {
            let handled = unix::signal(SignalKind::from_raw(signal.as_raw()));
            Ok((handled.with_context(|| format!("cannot handle {name}"))?, name))
        };
        signals.into_iter().map(handle).collect::<anyhow::Result<_>>().map(Signals)
    }

    /// Waits for a signal, and returns its name. One that arrives between two calls is kept.
    pub async fn receive(&mut self) -> &'static str {
        std::future::poll_fn(|context| {
            let arrived = self.0.iter_mut().find_map(|(signal, name)| {
                (signal.poll_recv(context) == Poll::Ready(Some(()))).then_some(*name)
            });
            arrived.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Returns a channel that receives each SIGTERM and SIGINT.
pub fn watch() -> anyhow::Result<Receiver<()>> {
    let (sender, receiver) = mpsc::channel();
    on_thread(Signals::stopping, move |_| sender.send(()).is_ok()).map(|()| receiver)
}

/// Calls `handle` for each signal that would end the process, until it returns false.
pub fn on_ending(mut handle: impl FnMut() -> bool + Send + 'static) -> anyhow::Result<()> {
    on_thread(Signals::ending, move |_| handle())
}

/// Works like [`Signals::ignored`], for a tool without a runtime.
pub fn run_as_service() -> anyhow::Result<()> {
    on_thread(Signals::ignored, |name| {
        print_line(&format!("{name} ignored"));
        true
    })
}

fn on_thread(
    install: fn() -> anyhow::Result<Signals>,
    mut handle: impl FnMut(&str) -> bool + Send + 'static,
) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let inside = runtime.enter();
    let mut signals = install()?;
    drop(inside);
    let thread = std::thread::Builder::new().name("signals".into());
    let spawned = thread.spawn(move || while handle(runtime.block_on(signals.receive())) {});
    spawned.map(drop).context("cannot start a thread")
}
