//! Runs the steps of the driver, one at a time.
//!
//! The driver's task runs a step for each tick and whenever the inbox wakes it. Waking a thread takes
//! longer than a step, so a thread that has synced the log runs the resulting step itself. On the only
//! voter, so does an I/O thread that has queued writes. In a cluster it must not, because a busy thread
//! can lose its processor in the middle of a step, and would then delay heartbeats.
//!
//! A step never blocks, and no thread does other work while it holds the driver. A hung disk or a long
//! script therefore delays no deadline.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::MissedTickBehavior;

use super::Ended;
use super::thread_environment::ThreadEnvironment;
use crate::node::clock;
use crate::node::driver::Driver;
use crate::node::environment::Input;
use crate::node::inbox::{Producer, Stepper};
use crate::node::refusal::Refusal;

struct SharedDriver {
    state: Mutex<State>,
    /// Whether this node led as the only voter after the last step.
    leads_alone: AtomicBool,
}

struct State {
    driver: Driver,
    environment: ThreadEnvironment,
    inputs: Vec<Input>,
    /// Whether the task waits for the shorter tick too.
    ticks_soon: bool,
    /// No step runs once this is set.
    ended: Option<Ended>,
}

impl SharedDriver {
    fn step(&self, state: &mut State) {
        let State { driver, environment, inputs, ended: ended @ None, .. } = state else { return };
        environment.context.inbox.dequeue_all(inputs);
        let now_us = clock::boot_us();
        driver.advance(now_us, inputs.drain(..), environment);
        environment.leads_alone = driver.replica().leads_alone();
        self.leads_alone.store(environment.leads_alone, Ordering::Relaxed);
        let context = &environment.context;
        context.load_ahead.release_overdue(now_us, driver.takes_writes());
        context.applied_is_awaited.store(driver.awaits_applied(), Ordering::SeqCst);
        context.inbox.set_idle_votes(driver.idle_votes());
        *ended = (driver.outlived().map(Ended::Superseded))
            .or(driver.is_removed().then_some(Ended::Removed))
            .or(driver.stopped().then_some(Ended::Stopped));
    }

    /// Runs a step for the task. Returns whether the next one is due at the shorter tick.
    fn step_for_task(&self) -> Result<bool, Ended> {
        let mut state = self.state.lock();
        self.step(&mut state);
        state.ticks_soon = state.driver.is_waiting();
        state.ended.map_or(Ok(state.ticks_soon), Err)
    }
}

impl Stepper for SharedDriver {
    fn try_step(&self, producer: Producer) -> bool {
        if producer == Producer::Clients && !self.leads_alone.load(Ordering::Relaxed) {
            return false;
        }
        let Some(mut state) = self.state.try_lock() else { return false };
        self.step(&mut state);
        state.ended.is_none() && (state.ticks_soon || !state.driver.is_waiting())
    }
}

/// Runs the driver until it ends.
pub(super) async fn run(driver: Driver, environment: ThreadEnvironment) -> Ended {
    let [mut tick, mut soon] = [driver.tick_every_us(), driver.tick_soon_us()].map(|us| {
        let mut interval = tokio::time::interval(Duration::from_micros(us));
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        interval
    });
    let context = environment.context.clone();
    let state = State { driver, environment, inputs: Vec::new(), ticks_soon: false, ended: None };
    let shared = Arc::new(SharedDriver { state: Mutex::new(state), leads_alone: false.into() });
    context.inbox.set_stepper(Arc::<SharedDriver>::downgrade(&shared));
    let ended = loop {
        let ticks_soon = match shared.step_for_task() {
            Ok(ticks_soon) => ticks_soon,
            Err(ended) => break ended,
        };
        after_other_tasks(async {
            tokio::select! {
                biased;
                () = context.inbox.woken() => {}
                _ = tick.tick() => {}
                _ = soon.tick(), if ticks_soon => {}
            }
        })
        .await;
    };
    context.load_ahead.close();
    // Refuse the client writes that are still in the inbox, which is safe because they were never
    // proposed. The closed inbox drops any that arrive later.
    context.inbox.close();
    let mut inputs = Vec::new();
    context.inbox.dequeue_all(&mut inputs);
    for input in inputs {
        if let Input::Submission(submission) | Input::Deferred(submission) = input {
            (submission.respond)(Err(Refusal::TryAgain("the master is shutting down")));
        }
    }
    ended
}

/// Waits for `event`, and lets the peer connections, which share this thread, run at least once meanwhile.
/// A yield polls all sockets, so it is skipped if the task sleeps anyway.
async fn after_other_tasks(event: impl Future<Output = ()>) {
    let (mut event, mut has_slept) = (pin!(event), false);
    poll_fn(|context| {
        let poll = event.as_mut().poll(context);
        has_slept |= poll.is_pending();
        poll
    })
    .await;
    if !has_slept {
        tokio::task::yield_now().await;
    }
}

#[cfg(test)]
#[tokio::test]
async fn a_loop_whose_events_are_always_ready_lets_other_tasks_run() {
    let other = tokio::spawn(async {});
    for _ in 0..3 {
        after_other_tasks(async {}).await;
    }
    assert!(other.is_finished());
}
