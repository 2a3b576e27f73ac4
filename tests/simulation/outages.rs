//! All nodes stop, and a minority returns with wall clocks that are wrong.
//!
//! The replicated clock must never pass real time. Once all nodes have returned, it must reach real time
//! and stay there, so that every deadline holds.

use crate::features::Feature;
use crate::machine::WALL_START_MS;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::world::{Event, World};

const HOUR_MS: i64 = 3_600_000;
const OUTAGE_US: u64 = 30_000_000;
/// This long after the outage, a machine may restart with its clock set. The cluster serves by then.
const REPAIR_US: u64 = 13_000_000;
/// The clocks are up to 2 s off before the first outage.
const TOLERANCE_MS: i64 = 2_500;
/// In this time, a master that followed its wrong clock would gain or lose 600 ms.
const OBSERVED_US: u64 = 6_000_000;

pub fn plan(seed: u64) -> Plan {
    crate::partial_failures::plan(seed).with_features(&[Feature::Clients, Feature::Outage])
}

impl World {
    pub fn run_outages(&mut self) {
        let count = self.plan.member_count;
        for round in 0..3 {
            if !self.await_all_ready() {
                break;
            }
            let mut nodes: Vec<usize> = (0..count).collect();
            self.rng.shuffle(&mut nodes);
            // Only the witness keeps the doubtful time while the slow machine restarts. That is rare by chance.
            let is_staged = round == 0 && self.plan.has_witness && count == 3;
            if is_staged {
                nodes = vec![0, 2, 1];
            }
            // A slow clock resumes at the time of the outage. In the last round it is behind the log.
            let slow_ms = if round < 2 { OUTAGE_US as i64 / 1000 } else { 2 * HOUR_MS };
            let offset_ms = if !is_staged && self.rng.bool() { 2 * HOUR_MS } else { -slow_ms };
            // The election waits for the deciding voter only in the second case.
            let last_us =
                [0, 3_000_000, 14_000_000][if is_staged { 2 } else { self.rng.usize(..3) }];
            let is_repaired = is_staged || last_us > REPAIR_US && self.rng.bool();
            let (all_run_us, wrong) = (self.now_us + OUTAGE_US + last_us, nodes[0]);
            // No running clock is right then, but the median of all clocks still is.
            let has_both = round == 2 && offset_ms > 0 && count >= 3;
            for (position, node) in nodes.into_iter().enumerate() {
                self.crash(node, false);
                // This cancels the usual restart.
                let machine = &mut self.machines[node];
                machine.generation += 1;
                machine.wall_offset_ms = if position < count / 2 { offset_ms } else { 0 };
                if has_both && position == count / 2 {
                    machine.wall_offset_ms = -slow_ms;
                }
                let generation = machine.generation;
                let late_us = if position > count / 2 { last_us } else { 0 };
                self.after(OUTAGE_US + late_us, Event::Start { node, generation });
            }
            if last_us > REPAIR_US {
                self.run_until(self.now_us + OUTAGE_US + REPAIR_US);
                // Unless a clock is slow, the running majority needs no deciding voter.
                if offset_ms > 0 && !has_both {
                    self.check_time_of_majority();
                }
            }
            if is_repaired {
                self.crash(wrong, false);
                self.machines[wrong].wall_offset_ms = 0;
            }
            self.run_until(all_run_us + 1_000_000);
            if self.await_all_ready() {
                self.check_time_after_outage();
            }
        }
        self.machines.iter_mut().for_each(|machine| machine.wall_offset_ms = 0);
        self.plan.faults_us = self.now_us;
    }

    /// Returns how far the master's replicated clock is from real time.
    fn clock_error_ms(&self) -> Option<i64> {
        let machine = &self.machines[self.master()?];
        let floor = machine.process.as_ref()?.status.stamp_floor;
        let stamp_ms = floor.stamp_ms(machine.clock.now_us(self.now_us));
        Some((stamp_ms as i64 - (WALL_START_MS + self.now_us / 1000) as i64).abs())
    }

    fn check_time_of_majority(&mut self) {
        if let Some(error_ms) = self.clock_error_ms().filter(|ms| *ms > TOLERANCE_MS) {
            self.violate(
                "replicated clock",
                format!("it is {error_ms} ms off while a voter is down"),
            );
        }
    }

    fn check_time_after_outage(&mut self) {
        let Some(first_ms) = self.clock_error_ms() else { return };
        self.run_until(self.now_us + OBSERVED_US);
        let Some(later_ms) = self.clock_error_ms() else { return };
        if first_ms > TOLERANCE_MS || later_ms > first_ms + 400 {
            let what = format!("it is {first_ms} ms off after an outage, and then {later_ms} ms");
            self.violate("replicated clock", what);
        }
        self.tally("outages");
    }
}

#[test]
fn wrong_clocks_of_a_minority_do_not_set_the_time_after_an_outage() {
    let Some(counts) = run_seeds(16, plan) else { return };
    assert!(counts.contains_key("outages"), "{counts:?}");
}
