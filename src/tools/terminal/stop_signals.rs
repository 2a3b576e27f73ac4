//! SIGTERM and SIGINT for the subcommands that have no asynchronous runtime.

use std::sync::mpsc::{self, Receiver};

use anyhow::Context;
use tokio::signal::unix::{SignalKind, signal};

/// Returns a channel that receives each SIGTERM and SIGINT.
pub fn watch() -> anyhow::Result<Receiver<()>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let handle = |kind| {
        let _inside = runtime.enter();
        signal(kind).context("cannot handle signals")
    };
    let (mut terminate, mut interrupt) =
        (handle(SignalKind::terminate())?, handle(SignalKind::interrupt())?);
    let (sender, receiver) = mpsc::channel();
    let mut next =
        async move || tokio::select! { it = terminate.recv() => it, it = interrupt.recv() => it };
    std::thread::spawn(
        move || while runtime.block_on(next()).is_some() && sender.send(()).is_ok() {},
    );
    Ok(receiver)
}
