//! An operator who uses the real tools during faults, and makes mistakes. What the tools report and
//! advise is checked against what the runner has done.
//!
//! Two phases alternate. In the first, faults come and go at random, and the operator takes the actions
//! that are right whatever has failed. In the second, one fault lasts until the operator is done, so the
//! state of every node is known. A restore and a recovery lose writes, so they end the run.
//!
//! The operator runs on the runner's main thread, and advances the faults whenever it waits.

mod actions;
mod advice;
mod copies;
mod failover;
mod import;
mod issued;
mod members;
mod mistakes;
mod recover;
mod reports;
mod restart;
mod restore;
mod tally;
mod tools;
mod users;
mod waiting;

use std::time::{Duration, Instant};

use fastrand::Rng;

pub use self::actions::Action;
use self::actions::{LASTING_FAULTS, Setting};
use self::tally::{Check, Tally};
use self::users::Logins;
use crate::arguments::Arguments;
use crate::checker::Violation;
use crate::cluster::Cluster;
use crate::faults::Kind;
use crate::injector::{FaultInjector, RunResult};
use crate::node::Node;

/// The database of the keys that only the operator uses.
const DATABASE: &str = "6";
/// A phase of random faults takes an eighth of the run, within these limits.
const PHASE: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));
/// The longest pause between two actions during random faults.
const PAUSE_MS_MAX: u64 = 1_500;
/// How many lasting faults a long run adds after its time, while an action or a check is missing.
const EXTRA_TURNS_MAX: usize = 2 * LASTING_FAULTS.len();

/// The fault that lasts while the operator works.
#[derive(Clone)]
struct Lasting {
    kind: Kind,
    victims: Vec<usize>,
}

pub struct Operator<'a> {
    pub injector: &'a mut FaultInjector,
    pub tally: Tally,
    arguments: &'a Arguments,
    rng: Rng,
    fault: Option<Lasting>,
    /// How often each group of [`LASTING_FAULTS`] was injected.
    turns: [u64; LASTING_FAULTS.len()],
    logins: Logins,
}

impl<'a> Operator<'a> {
    pub fn new(injector: &'a mut FaultInjector, arguments: &'a Arguments, rng: Rng) -> Self {
        let (tally, turns, logins) = Default::default();
        Operator { injector, tally, arguments, rng, fault: None, turns, logins }
    }

    /// Starts the cluster, works on it for the time of the run, and heals it.
    pub fn work(&mut self) -> RunResult {
        let upgrades = self.install_released_program()?;
        self.injector.start_cluster()?;
        let end = Instant::now() + self.arguments.duration();
        let phase = (self.arguments.duration() / 8).clamp(PHASE.0, PHASE.1);
        if upgrades {
            self.injector.begin_random_faults();
            self.pause(phase)?;
            self.injector.heal("healed")?;
            self.upgrade()?;
        }
        let has_turns =
            self.selected(Setting::Long).len() + self.selected(Setting::Short).len() > 0;
        while Instant::now() < end {
            self.work_during_random_faults(end.min(Instant::now() + phase))?;
            if has_turns && Instant::now() < end {
                self.work_during_a_lasting_fault(false)?;
            }
        }
        if self.arguments.must_cover_all() {
            self.catch_up()?;
        }
        self.injector.heal("finished")?;
        self.check_healthy()
    }

    /// Restores and recovers the cluster. The clients must have stopped.
    pub fn finish(&mut self) -> RunResult {
        for action in self.selected(Setting::End) {
            self.take(action)?;
        }
        let missing = self.tally.missing(self.arguments, true);
        if self.arguments.must_cover_all() && !missing.is_empty() {
            let what = format!("these have never run: {}", missing.join("; "));
            return Err(Violation { check: "coverage", what }.into());
        }
        Ok(())
    }

    fn work_during_random_faults(&mut self, end: Instant) -> RunResult {
        while Instant::now() < end {
            self.injector.begin_random_faults();
            let pause = Duration::from_millis(self.rng.u64(..=PAUSE_MS_MAX));
            self.pause(pause)?;
            if let Some(action) = self.least_taken(self.selected(Setting::AnyFault)) {
                self.take(action)?;
            }
        }
        Ok(())
    }

    /// Injects a lasting fault, and takes the short actions and one long one. If `is_late`, only
    /// `status` is repeated.
    fn work_during_a_lasting_fault(&mut self, is_late: bool) -> RunResult {
        self.injector.heal("healed")?;
        if let Some(kind) = self.choose_lasting_fault() {
            self.fault = Some(Lasting { kind, victims: self.injector.inject_lasting(kind)? });
        }
        let fitting = |operator: &Self, setting| -> Vec<Action> {
            let is_due = |it: &Action| *it == Action::Status || operator.tally.taken(*it) == 0;
            let kind = operator.fault.as_ref().map(|fault| fault.kind);
            let actions = operator.selected(setting).into_iter();
            actions.filter(|it| it.fits(kind) && (!is_late || is_due(it))).collect()
        };
        for action in fitting(self, Setting::Short) {
            self.take(action)?;
        }
        self.await_writes()?;
        if let Some(action) = self.least_taken(fitting(self, Setting::Long)) {
            self.take(action)?;
        }
        self.end_fault()?;
        self.check_healthy()
    }

    /// Takes the actions for which the time of the run was too short.
    fn catch_up(&mut self) -> RunResult {
        for action in self.selected(Setting::AnyFault) {
            if self.tally.taken(action) == 0 {
                self.injector.begin_random_faults();
                self.take(action)?;
            }
        }
        for _ in 0..EXTRA_TURNS_MAX {
            if !self.tally.missing(self.arguments, false).is_empty() {
                self.work_during_a_lasting_fault(true)?;
            }
        }
        Ok(())
    }

    /// Chooses a kind from one of the groups that have had the fewest turns.
    fn choose_lasting_fault(&mut self) -> Option<Kind> {
        let is_allowed = |kind: &Kind| {
            (*kind != Kind::LoseZone || self.arguments.zones)
                && self.arguments.only.as_ref().is_none_or(|only| only.0.contains(kind))
        };
        let groups = LASTING_FAULTS.iter().enumerate();
        let all = groups.flat_map(|(group, kinds)| kinds.iter().map(move |kind| (group, *kind)));
        let mut allowed: Vec<(usize, Kind)> = all.filter(|(_, kind)| is_allowed(kind)).collect();
        self.rng.shuffle(&mut allowed);
        // A short run with zones has few turns, and one of them should lose a zone.
        let order = |(group, kind): &(usize, Kind)| (self.turns[*group], *kind != Kind::LoseZone);
        let (group, kind) = allowed.into_iter().min_by_key(order)?;
        self.turns[group] += 1;
        Some(kind)
    }

    fn selected(&self, setting: Setting) -> Vec<Action> {
        let is_selected = |it: &Action| it.setting() == setting && it.is_possible(self.arguments);
        let mut actions: Vec<Action> =
            self.arguments.actions().into_iter().filter(is_selected).collect();
        actions.sort_unstable();
        actions
    }

    fn least_taken(&mut self, mut actions: Vec<Action>) -> Option<Action> {
        self.rng.shuffle(&mut actions);
        actions.into_iter().min_by_key(|action| self.tally.taken(*action))
    }

    fn take(&mut self, action: Action) -> RunResult {
        self.log(format!("begins {action}"));
        match action {
            Action::Status => self.check_reports(),
            Action::Failover => self.fail_over(),
            Action::Export => self.export(),
            Action::Backup => self.back_up(),
            Action::Users => self.revoke_a_login(),
            Action::Typos => self.mistype(),
            Action::Import => self.import(),
            Action::RiskyRemoval => self.remove_a_needed_member(),
            Action::WrongRepair => self.repair_wrongly(),
            Action::Replace => self.replace(),
            Action::AddRemove => self.add_and_remove(),
            Action::Restart => self.restart_all(),
            Action::Restore => self.restore(),
            Action::Recover => self.recover(),
        }?;
        self.tally.count_action(action);
        Ok(())
    }

    /// Ends the lasting fault, if there is one, and waits until all members are up to date.
    fn end_fault(&mut self) -> RunResult {
        self.fault.take().map_or(Ok(()), |_| self.injector.heal("healed"))
    }

    /// Checks a cluster without faults.
    fn check_healthy(&mut self) -> RunResult {
        if self.arguments.actions().contains(&Action::Status) {
            self.check_reports()?;
        }
        self.check_logins()
    }

    /// Counts a check if it `holds`, and otherwise ends the run.
    fn check(&mut self, check: Check, holds: bool, what: impl FnOnce() -> String) -> RunResult {
        if !holds {
            return Err(check.violation(what()));
        }
        self.tally.count_check(check);
        Ok(())
    }

    fn log(&mut self, text: String) {
        self.injector.timeline.log(format!("{:<22} {text}", "operator"));
    }

    fn cluster(&mut self) -> &mut Cluster {
        &mut self.injector.cluster
    }

    fn node(&mut self, member_id: usize) -> &mut Node {
        &mut self.injector.cluster.nodes[member_id]
    }

    fn victims(&self) -> Vec<usize> {
        self.fault.iter().flat_map(|fault| fault.victims.clone()).collect()
    }

    /// Returns the members with data that the lasting fault spares, in a random order.
    fn spared(&mut self) -> Vec<usize> {
        let (mut servers, victims) = (self.cluster().servers(), self.victims());
        servers.retain(|it| !victims.contains(it));
        self.rng.shuffle(&mut servers);
        servers
    }
}
