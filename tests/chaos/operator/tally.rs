//! The operator's checks, and how often each check and each action has run.

use std::collections::BTreeMap;

use super::actions::{Action, Setting};
use crate::arguments::Arguments;
use crate::checker::Violation;
use crate::injector::Stop;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    Healthy,
    DeadNode,
    PausedNode,
    CutOffNode,
    FullDisk,
    LostZone,
    NoQuorum,
    Service,
    Refusal,
    Effect,
    Advice,
    OnlyCopy,
    RemovedNode,
    RevokedLogin,
    NoRecurrence,
}

const NAMES: [(Check, &str); 15] = [
    (Check::Healthy, "the reports on a healthy cluster"),
    (Check::DeadNode, "the reports on a dead node"),
    (Check::PausedNode, "the reports on a paused node"),
    (Check::CutOffNode, "the reports on a node that is cut off"),
    (Check::FullDisk, "the reports on a full disk"),
    (Check::LostZone, "the reports on a lost zone"),
    (Check::NoQuorum, "the reports on a lost quorum"),
    (Check::Service, "service without a minority"),
    (Check::Refusal, "a refusal without changes"),
    (Check::Effect, "the effect of a tool"),
    (Check::Advice, "advice that works"),
    (Check::OnlyCopy, "advice that keeps the only copy"),
    (Check::RemovedNode, "the exit of a removed node"),
    (Check::RevokedLogin, "a revoked login"),
    (Check::NoRecurrence, "values that never recur"),
];

impl Check {
    fn name(self) -> &'static str {
        NAMES.iter().find(|(check, _)| *check == self).expect("every check has a name").1
    }

    pub fn violation(self, what: String) -> Stop {
        Stop::Violation(Violation { check: self.name(), what })
    }

    fn is_at_the_end(self) -> bool {
        matches!(self, Check::NoQuorum | Check::OnlyCopy | Check::NoRecurrence)
    }
}

#[derive(Default)]
pub struct Tally {
    actions: BTreeMap<Action, u64>,
    checks: BTreeMap<Check, u64>,
}

impl Tally {
    pub fn count_action(&mut self, action: Action) {
        *self.actions.entry(action).or_default() += 1;
    }

    pub fn count_check(&mut self, check: Check) {
        *self.checks.entry(check).or_default() += 1;
    }

    pub fn taken(&self, action: Action) -> u64 {
        self.actions.get(&action).copied().unwrap_or_default()
    }

    /// Names the actions and checks that are possible in this run, but have not run. Those of the run's
    /// end count only if it `has_ended`.
    pub fn missing(&self, arguments: &Arguments, has_ended: bool) -> Vec<String> {
        let actions = arguments.actions().into_iter().filter(|action| {
            action.is_possible(arguments)
                && (has_ended || action.setting() != Setting::End)
                && self.taken(*action) == 0
        });
        let checks = NAMES.iter().filter(|(check, _)| {
            (*check != Check::LostZone || arguments.zones)
                && (has_ended || !check.is_at_the_end())
                && !self.checks.contains_key(check)
        });
        actions.map(|it| it.to_string()).chain(checks.map(|it| it.1.to_owned())).collect()
    }

    pub fn print(&self) {
        let actions: Vec<String> =
            self.actions.iter().map(|(action, count)| format!("{action} {count}")).collect();
        if actions.is_empty() {
            return;
        }
        println!(
            "\nThe operator's actions: {}\n\n{:<40}{:>6}",
            actions.join(", "),
            "check",
            "count"
        );
        for (check, name) in NAMES {
            println!("{name:<40}{:>6}", self.checks.get(&check).unwrap_or(&0));
        }
    }
}
