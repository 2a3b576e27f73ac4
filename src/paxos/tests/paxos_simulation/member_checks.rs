//! The invariants of member changes. The quorums are counted here without the protocol's own code.

use arakoon_paxos::{
    Entry, Index, Member, MemberList, MemberState, NodeId, Position, Replica, Value,
};

use crate::node::{Lease, Node};
use crate::runner::Failure;

/// All member lists of a run.
pub struct MemberChecks {
    /// The chosen lists with their indexes, oldest first. The first is that of the config file.
    chosen: Vec<(Index, MemberList)>,
    proposed: Vec<(Position, MemberList)>,
    admissions: Vec<Position>,
    /// The highest index that any node has known to be chosen.
    chosen_to: Index,
}

impl MemberChecks {
    pub fn new(founders: Vec<Member>) -> MemberChecks {
        let chosen = vec![(Index(0), MemberList { members: founders, ..MemberList::default() })];
        MemberChecks { chosen, proposed: Vec::new(), admissions: Vec::new(), chosen_to: Index(0) }
    }

    /// Returns the list of the config file.
    pub fn founders(&self) -> &MemberList {
        &self.chosen[0].1
    }

    pub fn chosen_lists(&self) -> impl DoubleEndedIterator<Item = &MemberList> {
        self.chosen.iter().map(|(_, list)| list)
    }

    /// Returns the newest chosen list.
    pub fn chosen(&self) -> &MemberList {
        self.chosen_lists().next_back().expect("the founders are always there")
    }

    /// Returns the list that a snapshot at `index` holds.
    pub fn chosen_at(&self, index: Index) -> Option<&MemberList> {
        self.chosen[1..].iter().rev().find(|(at, _)| *at <= index).map(|(_, list)| list)
    }

    /// Returns the newest chosen list, and the lists that may still be chosen.
    pub fn possible_lists(&self) -> impl Iterator<Item = &MemberList> {
        let proposed = self.proposed.iter().map(|(_, list)| list);
        proposed.filter(|list| list.epoch > self.chosen().epoch).chain([self.chosen()])
    }

    /// Returns whether no member is joining or leaving, and no zone is suspended.
    pub fn is_settled(&self) -> bool {
        let list = self.chosen();
        list.iter().all(|(_, it)| it.state == MemberState::Active)
            && list.suspended_zones.is_empty()
    }

    /// Records an entry that `replica` writes to its log. A new admission, or a new list that changes
    /// a vote, must not follow one that is not chosen, and must follow a chosen entry of its ballot.
    pub fn written(&mut self, replica: &Replica, entry: &Entry) -> Result<(), Failure> {
        let position = entry.position();
        let lists = || self.proposed.iter().map(|(at, _)| at);
        let is_known = || lists().chain(&self.admissions).any(|at| *at == position);
        if matches!(entry.value, Value::Batch(_) | Value::Establish { .. }) || is_known() {
            return Ok(());
        }
        let is_pending = |at: &&Position| {
            at.index > replica.chosen() && replica.position_at(at.index) == Some(**at)
        };
        // A list may have been chosen in this same event, and is then not among `self.chosen` yet.
        let is_recent = |at: &Position| {
            at.index > replica.chosen().min(self.chosen_to)
                && replica.position_at(at.index) == Some(*at)
        };
        let previous = self.proposed.iter().rev().find(|(at, _)| is_recent(at));
        let voters = previous.map_or(self.chosen(), |(_, list)| list).voters();
        let overlaps = lists().chain(&self.admissions).any(|at| is_pending(&at));
        let is_established =
            replica.position_at(replica.chosen()).is_some_and(|at| at.ballot == entry.ballot);
        // An outdated leader's entry follows an older list, and can never be chosen.
        let is_outdated = replica.chosen() < self.chosen.last().map_or(Index(0), |(at, _)| *at);
        let changes_votes = match &entry.value {
            Value::Members(list) => {
                self.proposed.push((position, (**list).clone()));
                list.voters() != voters && !is_outdated
            }
            _ => {
                self.admissions.push(position);
                true
            }
        };
        match (changes_votes, is_established, overlaps) {
            (true, false, _) => Err(("change before Establish", format!("{position:?}"))),
            (true, _, true) => Err(("one change at a time", format!("{position:?}"))),
            _ => Ok(()),
        }
    }

    /// Checks the invariants after an event on `node`.
    pub fn after(
        &mut self,
        nodes: &[Node],
        node: usize,
        now_us: u64,
        lease: Lease,
    ) -> Result<(), Failure> {
        let Some(replica) = &nodes[node].replica else { return Ok(()) };
        if replica.chosen() > self.chosen_to {
            self.note_chosen(replica)?;
            self.check_durable(nodes, replica)?;
        }
        let epoch = |list: Option<&MemberList>| list.map_or(0, |list| list.epoch);
        if epoch(replica.state().member_list.as_ref()) < epoch(self.chosen_at(replica.chosen())) {
            let what = format!("n{} lacks the list at {}", node + 1, replica.chosen());
            return Err(("chosen list is known", what));
        }
        if !nodes[node].holds(lease, now_us) {
            return Ok(());
        }
        if let Some(other) =
            (0..nodes.len()).find(|it| *it != node && nodes[*it].holds(lease, now_us))
        {
            return Err(("one lease", format!("n{} and n{} hold a lease", node + 1, other + 1)));
        }
        let voters = replica.members().voters();
        let is_free = |id: &NodeId| {
            let voter = &nodes[usize::from(id.0)];
            let until_us = match lease {
                Lease::Whole => voter.granted_until_us,
                Lease::Read => voter.read_granted_until_us,
            };
            usize::from(id.0) != node && until_us < now_us
        };
        match 2 * voters.iter().filter(is_free).count() > voters.len() {
            true => Err(("lease is granted", format!("a majority could replace n{}", node + 1))),
            false => Ok(()),
        }
    }

    fn note_chosen(&mut self, replica: &Replica) -> Result<(), Failure> {
        let indexes = self.chosen_to.next()..=replica.chosen();
        self.chosen_to = replica.chosen();
        for (at, list) in &self.proposed {
            if !indexes.contains(&at.index) || replica.position_at(at.index) != Some(*at) {
                continue;
            }
            let before = self.chosen();
            let mut pairs = before.members.iter().zip(&list.members);
            if let Some((old, _)) = pairs.find(|(old, new)| old.is_removed() && old != new) {
                return Err(("removed for ever", format!("the id of {} returns", old.name)));
            }
            if list.epoch != before.epoch + 1 {
                return Err(("lists in order", format!("{} follows {}", list.epoch, before.epoch)));
            }
            self.chosen.push((at.index, list.clone()));
        }
        Ok(())
    }

    /// Checks that the entry that `leader` has just chosen was on the disks of a quorum. That may be
    /// a quorum of the list at that entry, or of a later list in the leader's log.
    fn check_durable(&self, nodes: &[Node], leader: &Replica) -> Result<(), Failure> {
        let Some(position) = leader.position_at(leader.chosen()) else { return Ok(()) };
        let holds = |id: &NodeId| nodes[usize::from(id.0)].disk.has_written(position);
        let has_quorum = |list: &MemberList| {
            let is_covered = |zone: &&str| {
                list.is_suspended(zone) || list.holders_in(zone).iter().any(|it| holds(&it))
            };
            2 * list.voters().iter().filter(holds).count() > list.voters().len()
                && list.data_zones().iter().all(is_covered)
        };
        let mut later = self.proposed.iter().filter(|(at, _)| {
            at.index > position.index && leader.position_at(at.index) == Some(*at)
        });
        match has_quorum(self.chosen()) || later.any(|(_, list)| has_quorum(list)) {
            true => Ok(()),
            false => Err(("durable", format!("no quorum has written {position:?}"))),
        }
    }
}
