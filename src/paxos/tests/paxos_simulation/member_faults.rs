//! The faults that only runs with member changes have, and which losses a cluster must survive.

use arakoon_paxos::{Member, MemberList, MemberState, NodeId};

use crate::cluster::Cluster;
use crate::network::{CHANNELS, Cut};
use crate::plan::Loss;

impl Cluster {
    /// Sometimes injects a fault just after `leader` has proposed a list, before it is sent.
    pub fn disturb_change(&mut self, leader: usize) {
        if self.plan.members.as_ref().is_some_and(|it| self.rng.f64() < it.disturbed_changes) {
            self.split(leader);
        }
    }

    /// Cuts off the zone of `node`, or `node` and some random others, from the remaining nodes. The
    /// cut may affect only heartbeats, or everything else.
    pub fn split(&mut self, node: usize) {
        let members = &self.checks.members.chosen().members;
        let zone = members[node].zone.as_ref().filter(|_| self.rng.bool());
        let share = self.rng.f64() * 0.7;
        let is_inside = |other: &usize| match zone {
            Some(zone) => members[*other].zone.as_ref() == Some(zone),
            None => *other == node || self.rng.f64() < share,
        };
        let (inside, outside): (Vec<_>, Vec<_>) = (0..self.nodes.len()).partition(is_inside);
        let channels = [0..CHANNELS, 0..CHANNELS, 0..1, 1..CHANNELS][self.rng.usize(..4)].clone();
        let until_us = self.now_us + self.rng.u64(..8 * self.plan.lease_us);
        let cut = if self.rng.u8(..4) == 0 { Cut::Delays } else { Cut::Drops };
        self.note(|| {
            let names: Vec<_> = inside.iter().map(|node| format!("n{}", node + 1)).collect();
            format!("FAULT {names:?} are cut off on channels {channels:?} until {until_us}")
        });
        for (one, other) in inside.iter().flat_map(|one| outside.iter().map(move |it| (*one, *it)))
        {
            for channel in channels.clone() {
                self.links.cut(one, other, channel, cut, until_us);
                self.links.cut(other, one, channel, cut, until_us);
            }
        }
    }

    /// Destroys machines for good, as many as the plan asks for and the cluster must survive.
    pub fn destroy_machines(&mut self) {
        let Some(plan) = &self.plan.members else { return };
        let mut nodes: Vec<usize> = (0..self.nodes.len()).collect();
        self.rng.shuffle(&mut nodes);
        // The loss of a leader is the hardest case, so it goes first.
        nodes.sort_by_key(|node| {
            !self.nodes[*node].replica.as_ref().is_some_and(|it| it.is_leader())
        });
        let members = &self.checks.members.chosen().members;
        let groups: Vec<Vec<usize>> = match plan.loss {
            Loss::None => Vec::new(),
            Loss::Minority => nodes.iter().map(|node| vec![*node]).collect(),
            Loss::Zone => {
                let zone = &members[nodes[self.rng.usize(..nodes.len().min(2))]].zone;
                vec![nodes.iter().copied().filter(|node| members[*node].zone == *zone).collect()]
            }
        };
        for group in groups {
            if self.survives(&group, true) {
                self.has_losses = true;
                for node in group {
                    self.note(|| format!("n{} is destroyed", node + 1));
                    self.nodes[node].end(0);
                    self.nodes[node].is_destroyed = true;
                }
            }
        }
    }

    /// Returns whether the cluster must make progress after the nodes in `lost` have lost their
    /// disks. They return empty unless the loss is `for_good`.
    ///
    /// It must if each list that is or may become chosen keeps an admitted majority, a copy of the
    /// data outside its suspended zones, and a machine in each zone that it cannot suspend. While
    /// an old and a new witness both vote, the same must hold without the old one.
    pub fn survives(&self, lost: &[usize], for_good: bool) -> bool {
        let continues = self.plan.members.as_ref().is_some_and(|it| it.continues_after_zone_loss);
        let runs = |id: NodeId| {
            let node = usize::from(id.0);
            !(self.nodes[node].is_destroyed || for_good && lost.contains(&node))
        };
        let is_admitted = |id: &NodeId| {
            let node = usize::from(id.0);
            runs(*id) && !lost.contains(&node) && self.nodes[node].disk.state.voting
        };
        let has_quorum = |list: &MemberList| {
            let voters = list.voters();
            let admitted = || voters.iter().filter(is_admitted).filter_map(|id| list.get(id));
            let is_suspended = |zone: &str| {
                list.is_suspended(zone) && self.checks.members.chosen().is_suspended(zone)
            };
            let has_data = |member: &Member| {
                member.is_data_voter() && !member.zone.as_deref().is_some_and(is_suspended)
            };
            let has_witness = list.members.iter().any(|it| it.is_witness() && it.votes());
            let suspends = continues && has_witness && list.epoch > 0;
            let is_there = |zone: &&str| suspends || list.holders_in(zone).iter().any(runs);
            2 * admitted().count() > voters.len()
                && admitted().any(has_data)
                && list.data_zones().iter().all(is_there)
        };
        let mut lists = self.checks.members.possible_lists();
        lists.all(|list| has_quorum(list) && has_quorum(&without_leaving_witness(list)))
    }
}

fn without_leaving_witness(list: &MemberList) -> MemberList {
    let mut list = list.clone();
    let leaves = |member: &&mut Member| member.is_witness() && member.state == MemberState::Leaving;
    list.members.iter_mut().filter(leaves).for_each(|it| it.state = MemberState::Removed);
    list
}
