//! Signal handling of a node.
//!
//! The handlers are installed before anything else. Rebuilding a store can take minutes, and the
//! first process of a container ignores every signal for which it has no handler.

use anyhow::Context;
use rustix::process;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinHandle;

use crate::cli::logging;
use crate::node::EarlyStop;

/// Receives SIGTERM and SIGINT. A signal that arrives between two calls of [`StopSignals::next`] is
/// kept.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Installs the handlers.
    pub fn new() -> anyhow::Result<StopSignals> {
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate()).context("cannot handle SIGTERM")?,
            interrupt: signal(SignalKind::interrupt()).context("cannot handle SIGINT")?,
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// While this guard exists, SIGTERM or SIGINT ends the process. If the store is being rebuilt, the
/// rebuild saves its progress first.
pub struct ExitWhileLoading(JoinHandle<()>);

impl ExitWhileLoading {
    /// Starts watching for SIGTERM and SIGINT. Other [`StopSignals`] instances still receive these
    /// signals.
    pub fn start(stop: EarlyStop) -> anyhow::Result<ExitWhileLoading> {
        let mut signals = StopSignals::new()?;
        Ok(ExitWhileLoading(tokio::spawn(async move {
            signals.next().await;
            while !stop.request() {
                tracing::info!("shutting down after saving the progress of the store rebuild");
                signals.next().await;
            }
            exit_while_loading();
        })))
    }
}

impl Drop for ExitWhileLoading {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Ends the process of a node that has not finished loading.
pub fn exit_while_loading() -> ! {
    tracing::info!("shutting down before loading finished");
    logging::exit(0)
}

/// Ignores signals that would end the process by default. Tools send them to make a server reopen
/// its log files or reload its config, and a closing terminal sends SIGHUP. SIGQUIT still ends the
/// process at once, with a core dump if core dumps are enabled.
pub fn ignore_other_signals() -> anyhow::Result<()> {
    for (kind, name) in [
        (SignalKind::hangup(), "SIGHUP"),
        (SignalKind::user_defined1(), "SIGUSR1"),
        (SignalKind::user_defined2(), "SIGUSR2"),
    ] {
        let mut signal = signal(kind).with_context(|| format!("cannot handle {name}"))?;
        tokio::spawn(async move {
            while signal.recv().await.is_some() {
                tracing::info!("{name} ignored; restart the node to apply a changed config");
            }
        });
    }
    // Ignore SIGPIPE and SIGXFSZ silently. A write to a closed pipe or beyond the file size limit
    // also returns an error, which the caller handles.
    for number in [process::Signal::PIPE, process::Signal::XFSZ] {
        let kind = SignalKind::from_raw(number.as_raw());
        drop(signal(kind).with_context(|| format!("cannot handle {number:?}"))?);
    }
    Ok(())
}
