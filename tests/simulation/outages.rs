//! All nodes stop, and a minority returns with wall clocks that are hours wrong.
//!
//! The replicated clock must never pass real time. If all nodes return together, it must reach real time.

use crate::features::Feature;
use crate::machine::WALL_START_MS;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::world::{Event, World};

const HOUR_MS: i64 = 3_600_000;
const OUTAGE_US: u64 = 30_000_000;
/// The right clocks are up to 2 s off, and a master with a wrong one slews by a tenth.
const TOLERANCE_MS: i64 = 8_000;

pub fn plan(seed: u64) -> Plan {
    crate::partial_failures::plan(seed).with_features(&[Feature::Clients, Feature::Outage])
}

impl World {
    pub fn run_outages(&mut self) {
        let count = self.plan.member_count;
        for _ in 0..3 {
            if !self.await_all_ready() {
                break;
            }
            let mut nodes: Vec<usize> = (0..count).collect();
            self.rng.shuffle(&mut nodes);
            let offset_ms = [2 * HOUR_MS, 2 * HOUR_MS, -2 * HOUR_MS][self.rng.usize(..3)];
            let is_staggered = self.rng.bool();
            for (position, node) in nodes.into_iter().enumerate() {
                self.crash(node, false);
                // This cancels the usual restart.
                let machine = &mut self.machines[node];
                machine.generation += 1;
                machine.wall_offset_ms = if position < count / 2 { offset_ms } else { 0 };
                let generation = machine.generation;
                // With a slow clock and a late node, the time lags until it is corrected.
                let late_us =
                    if is_staggered && offset_ms > 0 { self.rng.u64(..3_000_000) } else { 0 };
                self.after(OUTAGE_US + late_us, Event::Start { node, generation });
            }
            self.run_until(self.now_us + OUTAGE_US + 3_000_000);
            if self.await_all_ready() {
                self.check_time_after_outage();
            }
        }
        self.machines.iter_mut().for_each(|machine| machine.wall_offset_ms = 0);
        self.plan.faults_us = self.now_us;
    }

    fn check_time_after_outage(&mut self) {
        let Some(machine) = self.master().map(|master| &self.machines[master]) else { return };
        let Some(process) = &machine.process else { return };
        let stamp_ms = process.status.stamp_floor.stamp_ms(machine.clock.now_us(self.now_us));
        let off_ms = stamp_ms as i64 - (WALL_START_MS + self.now_us / 1000) as i64;
        if off_ms.abs() > TOLERANCE_MS {
            self.violate("replicated clock", format!("it is {off_ms} ms off after an outage"));
        }
        self.tally("outages");
    }
}

#[test]
fn wrong_clocks_of_a_minority_do_not_set_the_time_after_an_outage() {
    let Some(counts) = run_seeds(14, plan) else { return };
    assert!(counts.contains_key("outages"), "{counts:?}");
}
