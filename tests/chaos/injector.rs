//! Schedules and injects faults, watches the nodes, and periodically heals the cluster.
//!
//! At least every [`HEAL_EVERY`], and at the end of the run, all faults end and the cluster must recover.
//! It must acknowledge writes within [`SERVICE_BACK_WITHIN`], and all nodes must be voting and up
//! to date within [`ALL_CURRENT_WITHIN`]. These limits are generous because the machine may be
//! busy. The actual times are printed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use fastrand::Rng;

use crate::checker::Violation;
use crate::cluster::Cluster;
use crate::faults::{self, Kind, Script, Situation, Step};
use crate::load::Shared;
use crate::node::ProcessState;
use crate::timeline::Timeline;

pub const SERVICE_BACK_WITHIN: Duration = Duration::from_secs(30);
pub const ALL_CURRENT_WITHIN: Duration = Duration::from_secs(60);
/// The time within which a node must exit after SIGTERM.
const STOPS_WITHIN: Duration = Duration::from_secs(30);
/// The time within which writes must continue during a failure that leaves a working quorum.
const CONTINUES_WITHIN: Duration = Duration::from_secs(15);
const HEAL_EVERY: Duration = Duration::from_secs(60);
/// The fault-free time after healing, which provides a baseline for the report.
const CALM: Duration = Duration::from_secs(3);
/// Out of every ten faults, how many are overlapped by the next fault. The others run alone.
const OVERLAPPING_IN_TEN: u8 = 4;
/// The range of delays, in seconds, from the start of a fault to the start of an overlapping one.
const OVERLAPPING: (f64, f64) = (0.1, 1.5);
/// The range of delays, in seconds, from the end of all faults to the next fault. Every delay
/// exceeds `AFTERMATH_US`, the time that the cluster is given to recover from a fault.
const ALONE: (f64, f64) = (2.1, 4.0);
const PROGRESS_EVERY: Duration = Duration::from_secs(10);
const LOGS_READ_EVERY: Duration = Duration::from_secs(1);
const POLL_EVERY: Duration = Duration::from_millis(10);

/// The reason why a run ended early.
pub enum Stop {
    Violation(Violation),
    Interrupted,
    /// The chaos test program itself failed, not the cluster under test.
    Failed(anyhow::Error),
}

impl From<anyhow::Error> for Stop {
    fn from(error: anyhow::Error) -> Stop {
        Stop::Failed(error)
    }
}

impl From<Violation> for Stop {
    fn from(violation: Violation) -> Stop {
        Stop::Violation(violation)
    }
}

pub type RunResult = Result<(), Stop>;

/// A fault that is in progress.
struct Active {
    fault: usize,
    reserved: Vec<usize>,
    disturbed: Vec<usize>,
    steps: VecDeque<Step>,
    /// The time at which the current step began.
    since: Instant,
    /// The number that the current step waits for: an applied index, or a count of writes.
    target: Option<u64>,
    /// Whether another fault or the operator has interfered. Together they may stop the writes.
    is_overlapped: bool,
}

/// When the next random fault begins, and when all faults end.
struct Schedule {
    /// `None` means that the next fault is scheduled once all active faults have ended.
    inject_at: Option<Instant>,
    /// Whether the next fault is meant to overlap an active one.
    overlaps: bool,
    heal_at: Instant,
}

impl Schedule {
    fn after(delay: Duration) -> Schedule {
        let now = Instant::now();
        Schedule { inject_at: Some(now + delay), overlaps: false, heal_at: now + HEAL_EVERY }
    }
}

/// Injects the faults of a chaos run. They advance only in [`FaultInjector::tick`].
pub struct FaultInjector {
    pub cluster: Cluster,
    pub timeline: Timeline,
    pub shared: Arc<Shared>,
    /// It is `None` while no random faults begin.
    schedule: Option<Schedule>,
    /// Whether the operator is doing something that may stop the writes.
    is_overlapped: bool,
    rng: Rng,
    kinds: Vec<Kind>,
    /// Two shuffled lists of the fault kinds still to inject: one for when no fault is active, and
    /// one for overlapping faults. With a single list, the kinds that can overlap any fault would
    /// never run alone.
    decks: [Vec<Kind>; 2],
    active: Vec<Active>,
    wiped: Vec<usize>,
    interrupted: Arc<AtomicBool>,
    master: Option<usize>,
    progress_at: Instant,
    writes_at_progress: u64,
    logs_read_at: Instant,
}

impl FaultInjector {
    pub fn new(
        cluster: Cluster,
        timeline: Timeline,
        shared: Arc<Shared>,
        kinds: Vec<Kind>,
        rng: Rng,
        interrupted: Arc<AtomicBool>,
    ) -> FaultInjector {
        FaultInjector {
            cluster,
            timeline,
            shared,
            rng,
            kinds,
            schedule: None,
            is_overlapped: false,
            decks: Default::default(),
            active: Vec::new(),
            wiped: Vec::new(),
            interrupted,
            master: None,
            progress_at: Instant::now(),
            writes_at_progress: 0,
            logs_read_at: Instant::now(),
        }
    }

    /// Starts the nodes and the backup.
    pub fn start_cluster(&mut self) -> RunResult {
        for member_id in self.cluster.members.clone() {
            self.start(member_id)?;
        }
        self.cluster.bootstrap()?;
        self.heal("started")?;
        Ok(self.cluster.backup.start()?)
    }

    /// Lets random faults begin.
    pub fn begin_random_faults(&mut self) {
        let delay = if self.timeline.faults.is_empty() { CALM } else { Duration::ZERO };
        self.schedule.get_or_insert_with(|| Schedule::after(delay));
    }

    /// Lets no further random fault begin. The active ones run their course.
    pub fn end_random_faults(&mut self) {
        self.schedule = None;
    }

    /// Sets whether the operator is doing something that may stop the writes. The faults of that time
    /// then need not leave a working quorum.
    pub fn set_overlapped(&mut self, is_overlapped: bool) {
        self.is_overlapped = is_overlapped;
        self.active.iter_mut().for_each(|active| active.is_overlapped |= is_overlapped);
    }

    /// Watches the cluster, advances the faults, and sleeps briefly.
    pub fn tick(&mut self) -> RunResult {
        self.supervise()?;
        self.advance_faults(false)?;
        if let Some(schedule) = self.schedule.take() {
            self.schedule = Some(self.follow(schedule)?);
        }
        std::thread::sleep(POLL_EVERY);
        Ok(())
    }

    /// Does what is due, and returns the remaining schedule.
    fn follow(&mut self, mut schedule: Schedule) -> Result<Schedule, Stop> {
        if Instant::now() >= schedule.heal_at {
            self.heal("healed")?;
            return Ok(Schedule::after(CALM));
        }
        if self.active.is_empty() && (schedule.overlaps || schedule.inject_at.is_none()) {
            schedule.overlaps = false;
            schedule.inject_at = Some(Instant::now() + seconds(&mut self.rng, ALONE));
        }
        if schedule.inject_at.is_some_and(|at| Instant::now() >= at) {
            self.inject();
            schedule.overlaps = self.rng.u8(..10) < OVERLAPPING_IN_TEN;
            schedule.inject_at =
                schedule.overlaps.then(|| Instant::now() + seconds(&mut self.rng, OVERLAPPING));
        }
        Ok(schedule)
    }

    /// Injects a fault that lasts until [`FaultInjector::heal`], and returns its victims. The cluster
    /// must be healed, and the caller checks that writes continue.
    pub fn inject_lasting(&mut self, kind: Kind) -> Result<Vec<usize>, Stop> {
        let script = faults::lasting(kind, &self.situation(), &mut self.rng);
        let victims = script.disturbed.clone();
        self.begin(script, true);
        self.advance_faults(false)?;
        Ok(victims)
    }

    fn situation(&self) -> Situation {
        let all = |part: fn(&Active) -> &Vec<usize>| {
            self.active.iter().flat_map(|active| part(active).clone()).collect()
        };
        let (servers, master) = (self.cluster.servers(), self.shared.master());
        Situation {
            machines: self.cluster.nodes.len(),
            members: self.cluster.members.clone(),
            zones: self.cluster.zones(),
            // A slow client can report a write late, after its master has been removed.
            master: if servers.contains(&master) { master } else { servers[0] },
            reserved: all(|active| &active.reserved),
            disturbed: all(|active| &active.disturbed),
            wiped: self.wiped.clone(),
        }
    }

    /// Starts the next fault from a shuffled list of kinds, so that every kind is used before any
    /// is repeated.
    fn inject(&mut self) {
        let overlaps = usize::from(!self.active.is_empty());
        let mut deck = std::mem::take(&mut self.decks[overlaps]);
        if deck.is_empty() {
            deck = self.kinds.clone();
            self.rng.shuffle(&mut deck);
        }
        let now = self.situation();
        // A kind of fault that cannot be injected now stays in the list for later.
        let script = (0..deck.len()).rev().find_map(|index| {
            let script = faults::script(deck[index], &now, &mut self.rng)?;
            deck.remove(index);
            Some(script)
        });
        self.decks[overlaps] = deck;
        if let Some(script) = script {
            self.begin(script, self.is_overlapped);
        }
    }

    fn begin(&mut self, script: Script, is_overlapped: bool) {
        let fault = self.timeline.begin(script.kind, &script.text, script.shown_on);
        self.active.iter_mut().for_each(|active| active.is_overlapped = true);
        self.active.push(Active {
            is_overlapped: is_overlapped || !self.active.is_empty(),
            fault,
            reserved: script.reserved,
            disturbed: script.disturbed,
            steps: script.steps,
            since: Instant::now(),
            target: None,
        });
    }

    /// Advances each active fault by running its steps until one has to wait. If `hurry` is set,
    /// `Step::Wait` is skipped.
    fn advance_faults(&mut self, hurry: bool) -> RunResult {
        let mut active = std::mem::take(&mut self.active);
        for fault in &mut active {
            while let Some(step) = fault.steps.front().cloned() {
                if !self.take_step(&step, fault, hurry)? {
                    break;
                }
                fault.steps.pop_front();
                fault.since = Instant::now();
                fault.target = None;
            }
            if fault.steps.is_empty() {
                self.timeline.end(fault.fault);
            }
        }
        active.retain(|fault| !fault.steps.is_empty());
        self.active = active;
        Ok(())
    }

    /// Runs or polls one step of a fault, and returns whether the step is complete.
    fn take_step(&mut self, step: &Step, fault: &mut Active, hurry: bool) -> Result<bool, Stop> {
        match step {
            Step::Kill(member_id) => self.cluster.nodes[*member_id].kill(),
            Step::Terminate(member_id) => self.cluster.nodes[*member_id].terminate(),
            Step::AwaitExit(member_id) => {
                let node = &self.cluster.nodes[*member_id];
                if node.state != ProcessState::Down && fault.since.elapsed() > STOPS_WITHIN {
                    let what = format!("{} did not stop on SIGTERM", node.name);
                    return Err(Stop::Violation(Violation { check: "process", what }));
                }
                return Ok(node.state == ProcessState::Down);
            }
            Step::Start(member_id) => self.start(*member_id)?,
            Step::Pause(member_id) => self.cluster.nodes[*member_id].pause(),
            Step::Resume(member_id) => self.cluster.nodes[*member_id].resume(),
            Step::Cut(links) => self.cluster.network.cut(links)?,
            Step::Restore(links) => self.cluster.network.restore(links)?,
            Step::DropLarge(links, drops) => self.cluster.network.drop_large(links, *drops)?,
            Step::Hang(member_id, hangs) => self.cluster.nodes[*member_id].hang_disk(*hangs)?,
            Step::Fill(member_id, left_bytes) => {
                self.cluster.nodes[*member_id].may_stop_for_disk = true;
                self.cluster.nodes[*member_id].disk.fill(*left_bytes)?;
            }
            Step::Free(member_id) => self.cluster.nodes[*member_id].disk.free()?,
            Step::SetWall(member_id, offset_ms) => {
                self.shared.record_wall_offset(*offset_ms);
                self.cluster.nodes[*member_id].clocks.set_wall(*offset_ms)?;
            }
            Step::Wipe(member_id) => {
                self.wiped.push(*member_id);
                let data = self.cluster.nodes[*member_id].data();
                std::fs::remove_dir_all(data).map_err(anyhow::Error::from)?;
            }
            Step::Release(member_id) => fault.reserved.retain(|reserved| reserved != member_id),
            Step::AwaitCurrent(member_id) => return self.await_current(*member_id, fault),
            Step::AwaitWrite if fault.is_overlapped => {}
            Step::AwaitWrite => {
                let writes = self.shared.writes();
                if writes > *fault.target.get_or_insert(writes) {
                    self.timeline.log("writes are acknowledged again".to_owned());
                } else if fault.since.elapsed() > CONTINUES_WITHIN {
                    let what = "no write was acknowledged, although a quorum works".to_owned();
                    return Err(Stop::Violation(Violation { check: "liveness", what }));
                } else {
                    return Ok(false);
                }
            }
            Step::AwaitAllZones => return Ok(self.cluster.monitor.requires_all_zones()),
            Step::Over => self.timeline.end(fault.fault),
            Step::Wait(time) => return Ok(hurry || fault.since.elapsed() >= *time),
            Step::Settle(time) => return Ok(fault.since.elapsed() >= *time),
        }
        Ok(true)
    }

    fn await_current(&mut self, member_id: usize, fault: &mut Active) -> Result<bool, Stop> {
        if !self.cluster.members.contains(&member_id) {
            return Ok(true);
        }
        let node = &self.cluster.nodes[member_id];
        if node.may_stop_for_disk && node.state == ProcessState::Down {
            self.start(member_id)?;
            // Restart the timer, so that status reports from the previous process are not used.
            fault.since = Instant::now();
            return Ok(false);
        }
        if fault.target.is_none() && fault.since.elapsed() > crate::monitor::REPORT_AGE_MAX {
            fault.target = self.cluster.monitor.chosen();
        }
        let current =
            fault.target.is_some_and(|index| self.cluster.monitor.is_current(member_id, index));
        if current {
            self.cluster.nodes[member_id].may_stop_for_disk = false;
            self.wiped.retain(|wiped| *wiped != member_id);
        }
        Ok(current)
    }

    /// Starts a node, unless it is running.
    pub fn start(&mut self, member_id: usize) -> RunResult {
        if self.cluster.nodes[member_id].state == ProcessState::Down {
            self.shared.record_start();
            let drift_ppm = self.cluster.start(member_id, &mut self.rng)?;
            self.timeline
                .log(format!("n{} started with clock drift {drift_ppm:+} ppm", member_id + 1));
        }
        Ok(())
    }

    /// Ends all faults, and checks that the cluster recovers within the time limits.
    pub fn heal(&mut self, why: &str) -> RunResult {
        self.schedule = None;
        let began = Instant::now();
        let deadline = began + ALL_CURRENT_WITHIN;
        // All faults are advanced together, because a node can only catch up once the other faults
        // have ended.
        while !self.active.is_empty() {
            self.supervise()?;
            self.advance_faults(true)?;
            if Instant::now() > deadline {
                let names: Vec<&str> = self
                    .active
                    .iter()
                    .map(|active| self.timeline.faults[active.fault].text.as_str())
                    .collect();
                return self.liveness_violation(&format!(
                    "a node did not catch up after {}",
                    names.join(", ")
                ));
            }
            std::thread::sleep(POLL_EVERY);
        }
        let healed = Instant::now();
        let before = self.shared.writes();
        while self.shared.writes() == before {
            self.supervise()?;
            if healed.elapsed() > SERVICE_BACK_WITHIN {
                return self.liveness_violation("no write was acknowledged");
            }
            std::thread::sleep(POLL_EVERY);
        }
        let writes = healed.elapsed();
        let mut target = None;
        let is_current = |cluster: &Cluster, target: Option<u64>| {
            let is = |member_id: usize| {
                target.is_some_and(|index| cluster.monitor.is_current(member_id, index))
            };
            cluster.members.iter().copied().all(is)
        };
        while !is_current(&self.cluster, target) {
            self.supervise()?;
            target = target.or_else(|| self.cluster.monitor.chosen());
            if healed.elapsed() > ALL_CURRENT_WITHIN {
                return self.liveness_violation("not all nodes are voting and up to date");
            }
            std::thread::sleep(POLL_EVERY);
        }
        self.timeline.log(format!(
            "{why}: first write after {:.2} s, all nodes up to date after {:.2} s",
            writes.as_secs_f64(),
            healed.elapsed().as_secs_f64()
        ));
        Ok(())
    }

    fn liveness_violation(&self, what: &str) -> RunResult {
        let what = format!("{what}, although all faults have ended");
        Err(Stop::Violation(Violation { check: "liveness", what }))
    }

    /// Checks for signals and violations, and prints master changes and progress. It must be called
    /// frequently.
    fn supervise(&mut self) -> RunResult {
        if self.interrupted.load(Ordering::Relaxed) {
            return Err(Stop::Interrupted);
        }
        let process = |what| Stop::Violation(Violation { check: "process", what });
        self.cluster.poll().map_err(process)?;
        if self.logs_read_at.elapsed() >= LOGS_READ_EVERY {
            self.logs_read_at = Instant::now();
            self.cluster.read_logs().map_err(process)?;
        }
        if let Some(violation) = self.shared.record().violation.clone() {
            return Err(Stop::Violation(violation));
        }
        let (master, writes) = (self.shared.master(), self.shared.writes());
        if writes > 0 && self.master != Some(master) {
            self.master = Some(master);
            self.timeline.log(format!("n{} is now acknowledging writes as master", master + 1));
        }
        let since = self.progress_at.elapsed();
        if since >= PROGRESS_EVERY {
            let per_second = (writes - self.writes_at_progress) as f64 / since.as_secs_f64();
            self.timeline.log(format!("{per_second:.0} writes/s, {writes} so far"));
            self.progress_at = Instant::now();
            self.writes_at_progress = writes;
        }
        Ok(())
    }
}

fn seconds(rng: &mut Rng, (from, to): (f64, f64)) -> Duration {
    Duration::from_secs_f64(from + (to - from) * rng.f64())
}
