//! The I/O threads. Each runs a Tokio runtime of its own, and a connection is a task on one of them for
//! life.
//!
//! The driver and the connections to the other nodes have a thread of their own, on any number of processors. So
//! the operating system schedules heartbeats beside whatever clients ask for, not behind it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;

/// Threads for the long steps of one I/O thread's connections. Further steps wait in a queue: many runnable threads
/// would leave the driver too small a share of the processor.
pub(in crate::server) const LONG_STEP_THREADS_MAX: usize = 8;
/// The most threads unless more are asked for. Not measured: with more than two processors nothing was.
const THREADS_MAX: usize = 8;
/// How long reads that are still under way at the end may take.
const READS_END: Duration = Duration::from_millis(500);

/// How many threads there are, the driver's included, unless the config file says so.
pub fn default_count() -> usize {
    // One processor is left for the threads that work for the disk.
    (thread::available_parallelism().map_or(1, usize::from) - 1).min(THREADS_MAX)
}

/// All of them. They end, with all that runs there, soon after this is dropped.
pub struct IoThreads {
    driver: Handle,
    clients: Vec<Handle>,
    /// Clients are given to one after the other.
    next: AtomicUsize,
    may_end: Vec<Arc<Notify>>,
}

impl IoThreads {
    /// Starts so many: the driver's, and at least one for clients.
    ///
    /// # Errors
    /// The operating system has no thread for us.
    pub fn start(count: usize) -> io::Result<IoThreads> {
        let (driver, may_end) = spawn("driver".to_owned(), &mut Builder::new_current_thread())?;
        let (next, may_end) = (AtomicUsize::new(0), vec![may_end]);
        let mut threads = IoThreads { driver, clients: Vec::new(), next, may_end };
        for number in 0..count.max(2) - 1 {
            let mut builder = Builder::new_current_thread();
            builder.max_blocking_threads(LONG_STEP_THREADS_MAX);
            let (runtime, may_end) = spawn(format!("io {number}"), &mut builder)?;
            threads.clients.push(runtime);
            threads.may_end.push(may_end);
        }
        Ok(threads)
    }

    /// The caller's runtime is the only one. For tests.
    pub fn here() -> IoThreads {
        IoThreads {
            driver: Handle::current(),
            clients: vec![Handle::current()],
            next: AtomicUsize::new(0),
            may_end: Vec::new(),
        }
    }

    /// The thread of the driver and the connections to the other nodes.
    pub fn driver(&self) -> &Handle {
        &self.driver
    }

    /// The threads of clients, in the order of their numbers.
    pub fn clients(&self) -> &[Handle] {
        &self.clients
    }

    /// The thread of the next client, by its number.
    pub fn next_for_client(&self) -> usize {
        self.next.fetch_add(1, Ordering::Relaxed) % self.clients.len()
    }
}

/// Starts a thread with a runtime, which ends when it is notified.
fn spawn(name: String, builder: &mut Builder) -> io::Result<(Handle, Arc<Notify>)> {
    let runtime = builder.enable_all().build()?;
    let (handle, may_end) = (runtime.handle().clone(), Arc::<Notify>::default());
    let ended = may_end.clone();
    thread::Builder::new().name(name).spawn(move || {
        runtime.block_on(ended.notified());
        // Not a drop: that would wait for reads that take minutes, of clients who are gone.
        runtime.shutdown_timeout(READS_END);
    })?;
    Ok((handle, may_end))
}

impl Drop for IoThreads {
    fn drop(&mut self) {
        // Nobody waits for them: one may be in a read from a disk that does not answer.
        self.may_end.iter().for_each(|may_end| may_end.notify_one());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_spread_over_all_threads_but_the_drivers() {
        let given = |count| {
            let threads = IoThreads::start(count).expect("threads start");
            (0..4).map(|_| threads.next_for_client()).collect::<Vec<_>>()
        };
        assert_eq!(given(0), [0, 0, 0, 0]);
        assert_eq!(given(1), [0, 0, 0, 0]);
        assert_eq!(given(3), [0, 1, 0, 1]);
    }

    #[tokio::test]
    async fn what_runs_there_ends_with_them() {
        let threads = IoThreads::start(2).expect("threads start");
        let name =
            threads.clients()[0].spawn(async { thread::current().name().map(str::to_owned) });
        assert_eq!(name.await.expect("it runs").as_deref(), Some("io 0"));
        let forever = threads.driver().spawn(std::future::pending::<()>());
        drop(threads);
        assert!(forever.await.expect_err("it was ended").is_cancelled());
    }
}
