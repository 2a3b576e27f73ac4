//! Member changes: the operator's requests, the machines that join, and the part that the real
//! node's event loop plays in them.

use arakoon_paxos::{Member, MemberChange, MemberList, MemberRole, NodeId, Settings};

use crate::cluster::Cluster;
use crate::disk::Disk;
use crate::network::Event;
use crate::node::Node;

/// The most member ids that one run uses.
pub const IDS_MAX: usize = 12;

impl Cluster {
    /// Adds the zones and witnesses to the settings of `node`.
    pub fn configure_members(&self, node: usize, settings: &mut Settings) {
        let Some(plan) = &self.plan.members else { return };
        let list = self.checks.members.chosen();
        settings.zones = plan.founders.iter().filter_map(|it| it.zone.clone()).collect();
        let is_witness = |id: &usize| list.members[*id].is_witness();
        let known = (0..plan.founders.len()).chain([node]);
        settings.witnesses = known.filter(is_witness).map(|id| NodeId(id as u8)).collect();
        settings.continues_after_zone_loss = plan.continues_after_zone_loss;
    }

    /// Asks each leader for `change`, or else for a random change. The request does not wait for
    /// earlier changes or for the lease, so that the protocol's own rules are tested.
    pub fn request_change(&mut self, change: Option<&MemberChange>) {
        for node in 0..self.nodes.len() {
            let Some(replica) = self.running(node).filter(|it| it.is_leader()) else { continue };
            let list = replica.members().clone();
            let list = if list.epoch == 0 { self.checks.members.founders().clone() } else { list };
            let change = change.cloned().unwrap_or_else(|| self.random_change(&list));
            if self.propose_change(node, &list, &change) {
                self.disturb_change(node);
            }
            self.flush(node);
        }
    }

    fn propose_change(&mut self, node: usize, list: &MemberList, change: &MemberChange) -> bool {
        let Ok(next) = list.changed(change, NodeId(node as u8)) else { return false };
        let Some(replica) = self.running(node) else { return false };
        let is_new = next != *replica.members() && next.members.len() <= IDS_MAX;
        let is_proposed = is_new && replica.propose_members(next).is_ok();
        if is_proposed {
            self.note(|| format!("n{} proposes {change:?}", node + 1));
        }
        is_proposed
    }

    fn random_change(&mut self, list: &MemberList) -> MemberChange {
        let plan = self.plan.members.as_ref().expect("only such plans change members");
        let present: Vec<&Member> = list.iter().map(|(_, member)| member).collect();
        let old = present[self.rng.usize(..present.len())].name.clone();
        let role = plan.roles[self.rng.usize(..plan.roles.len())];
        let zone = present[0].zone.as_ref().map(|_| match role {
            MemberRole::Witness => "w".to_owned(),
            _ => ["a", "b", "a", "b", "c"][self.rng.usize(..5)].to_owned(),
        });
        let new = Member { name: format!("n{}", list.members.len() + 1), ..Member::default() };
        match self.rng.u8(..9) {
            0..3 => MemberChange::Add(Member { role, zone, ..new }),
            3 => MemberChange::Replace { old, new },
            4 => MemberChange::Promote(old),
            5 if zone.is_some() => {
                MemberChange::Update { name: old, client_address: None, peer_address: None, zone }
            }
            // A cluster that shrinks faster than it grows would soon have one member.
            _ if self.rng.usize(..5) >= present.len() => MemberChange::Record,
            _ => MemberChange::Remove(old),
        }
    }

    /// Does what the real node does on each tick: a leaving leader hands over, a leader with
    /// witnesses writes the first list, and a witness compacts its log.
    pub fn advance_members(&mut self, node: usize) {
        if self.rng.u8(..4) == 0 {
            self.dial_peers(node);
            self.compact_as_witness(node);
        }
        let (serves, lease_us) = (self.nodes[node].serves(self.now_us), self.plan.lease_us);
        let Some(replica) = self.running(node).filter(|_| serves) else { return };
        if replica.must_hand_over() {
            let followers = replica.followers().into_iter();
            let eligible = followers.filter(|it| it.may_lead && it.silent_us < lease_us);
            if let Some(successor) = eligible.max_by_key(|it| it.matched) {
                replica.hand_over_to(successor.node, "it is leaving");
            }
        } else if replica.members().epoch == 0
            && replica.members().members.iter().any(Member::is_witness)
        {
            let founders = self.checks.members.founders().clone();
            self.propose_change(node, &founders, &MemberChange::Record);
        }
    }

    /// Starts an empty machine for each member that a chosen list has added.
    pub fn start_new_members(&mut self) {
        while self.nodes.len() < self.checks.members.chosen().members.len() {
            let node = self.nodes.len();
            let clocks = self.plan.clocks(&mut self.rng);
            self.nodes.push(Node::new(clocks, Disk::default()));
            self.new_incarnation(node);
            let after_us = self.rng.u64(..self.plan.lease_us);
            self.queue.add(self.now_us + after_us, Event::Start { node, process: 0 });
        }
    }

    /// Gives an empty disk the list that `--join` would fetch, which may be outdated. A founder
    /// may start from its config file instead, unless that file would let it bootstrap alone.
    pub fn join(&mut self, node: usize) {
        let Some(plan) = &self.plan.members else { return };
        if node < plan.founders.len() && plan.founders.len() > 1 && self.rng.bool() {
            return;
        }
        let chosen = self.checks.members.chosen_lists();
        let lists: Vec<_> = chosen.filter(|it| it.epoch > 0 && node < it.members.len()).collect();
        if !lists.is_empty() {
            self.nodes[node].disk.note_list(Some(lists[self.rng.usize(..lists.len())]));
        }
    }

    fn compact_as_witness(&mut self, node: usize) {
        let Node { replica: Some(replica), disk, unsynced, .. } = &mut self.nodes[node] else {
            return;
        };
        if replica.is_witness()
            && unsynced.is_empty()
            && let Some(base) = disk.compact_to(replica.witness_may_compact_to())
        {
            replica.compact(base);
        }
    }
}
