//! The loss of a whole zone, in a cluster with a witness in a third one.

use crate::plan::Plan;
use crate::world::{CHANNELS, World};

impl World {
    /// Cuts a zone off from the others, often for long enough that it is suspended. Sometimes the zone
    /// also loses as many of its disks as the cluster can survive.
    pub(super) fn lose_zone(&mut self) {
        let zone = if self.rng.bool() { "west" } else { "east" };
        let until_us = self.now_us + self.rng.u64(..8 * self.plan.lease_us + 500_000);
        let inside = self.cut_off_zone(zone, until_us);
        if self.rng.u8(..4) == 0 {
            inside.into_iter().for_each(|node| self.wipe_if_survivable(node));
        }
    }

    /// Drops all messages into and out of `zone`, and returns its machines.
    fn cut_off_zone(&mut self, zone: &str, until_us: u64) -> Vec<usize> {
        self.note(255, "FAULT zone cut off", (u64::from(zone == "east"), until_us));
        let members = &self.lists.chosen().members;
        let is_inside = |node: usize| members[node].zone.as_deref() == Some(zone);
        for (from, row) in self.blocked_until_us.iter_mut().enumerate() {
            let cut =
                row.iter_mut().enumerate().filter(|(to, _)| is_inside(from) != is_inside(*to));
            cut.for_each(|(_, blocked)| *blocked = [until_us; CHANNELS]);
        }
        (0..members.len()).filter(|node| is_inside(*node)).collect()
    }
}

#[test]
fn either_zone_can_be_destroyed() {
    for (seed, zone) in [(3, "west"), (11, "east")] {
        let mut plan =
            Plan { lease_us: 500_000, faults_us: 8_000_000, ..super::plan(seed) }.only(&[]);
        (plan.member_change_us_max, plan.preferred_zone) = (None, None);
        (plan.promise_interrupts, plan.late_prepares, plan.write_stall_us_max) = (0.0, 0.0, 0);
        let mut world = World::new(plan);
        world.run_until(3_000_000);
        for node in world.cut_off_zone(zone, u64::MAX) {
            world.wipe_if_survivable(node);
            assert!(!world.machines[node].durable.voting, "n{} was not wiped", node + 1);
        }
        world.run_until(8_000_000);
        assert_eq!(world.lists.chosen().suspended_zones, [zone], "{}", world.describe_nodes());
        assert!(world.master().is_some(), "{}", world.describe_nodes());
        // The run ends only once the zone is required again and has every acknowledged write.
        world.run();
        assert!(world.violation.is_none(), "{zone}: {:?}", world.violation);
    }
}
