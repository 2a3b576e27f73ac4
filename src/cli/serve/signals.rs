//! SIGTERM and Ctrl-C, from a node's first moment on: rebuilding a store takes minutes, and the first
//! process of a container does not even end by a signal that it has no handler for.

use anyhow::Context;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinHandle;

use crate::cli::logging;
use crate::node::EarlyStop;

/// Keeps what comes between two looks.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Hears what comes from now on.
    pub fn new() -> anyhow::Result<StopSignals> {
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate()).context("cannot wait for SIGTERM")?,
            interrupt: signal(SignalKind::interrupt()).context("cannot wait for Ctrl-C")?,
        })
    }

    /// Waits for the next one.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// While it lives, a signal ends the process: at once, or as soon as what was rebuilt is laid down.
pub struct EndsEarly(JoinHandle<()>);

impl EndsEarly {
    /// Whoever else has [`StopSignals`] hears them too.
    pub fn start(stop: EarlyStop) -> anyhow::Result<EndsEarly> {
        let mut signals = StopSignals::new()?;
        Ok(EndsEarly(tokio::spawn(async move {
            signals.next().await;
            while !stop.ask() {
                tracing::info!("stops once it has laid down what is rebuilt");
                signals.next().await;
            }
            end_early();
        })))
    }
}

/// Ends the process of a node that is not open yet.
pub fn end_early() -> ! {
    tracing::info!("stops before it is open");
    logging::exit(0)
}

impl Drop for EndsEarly {
    fn drop(&mut self) {
        self.0.abort();
    }
}
