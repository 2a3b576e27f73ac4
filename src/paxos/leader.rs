//! The leader's side: sending entries, counting votes, holding the lease.
//!
//! Phase 2 ("Paxos Made Simple", 2.2) for a whole log: every entry leaves to all followers as it is
//! proposed, as far as each one's window allows. A follower that answers nothing gets heartbeats only; one
//! that misses something is probed with one chunk at a time; one whose entries are gone is told to take a head.

use super::message::Message;
use super::progress::{Flow, Progress};
use super::quorum::NodeSet;
use super::replica::{Deferred, Event, ReadRequest, Reader, Replica, Role};
use super::types::{Ballot, Entry, Incarnation, Index, NodeId, Position, Value};
use crate::planted::{Bug, plants};

/// A leader that hears a quorum and gets nothing chosen for so long, and for four leases, gives up: its
/// heartbeats pass, its entries do not.
const STUCK_US_MIN: u64 = 2_000_000;
/// The same span doubles with each reign that ended so, up to 32 times as long: where nobody gets
/// anything chosen, reads had better not stop every few seconds.
const STUCK_DOUBLINGS_MAX: u32 = 5;

/// Entries that a newcomer may lack when it is admitted; its votes still wait until it has them.
const CAUGHT_UP_WITHIN: u64 = 1000;

/// What a heartbeat's answer says about the lease.
pub(super) struct HeartbeatGrant {
    /// When we asked, by our own clock.
    pub sent_at_us: u64,
    pub granted: bool,
    /// The follower's disk syncs what it is given.
    pub disk_is_well: bool,
}

/// The leader's own state.
#[derive(Debug)]
pub(super) struct Leading {
    pub ballot: Ballot,
    /// The end of what was adopted.
    adopted: Index,
    progress: Vec<Progress>,
    pub lease_until_us: u64,
    /// Grants of earlier questions do not count.
    grants_from_us: u64,
    heartbeat_at_us: u64,
    elected_at_us: u64,
    /// When something was chosen last, or nothing waited to be.
    chosen_at_us: u64,
    /// Our own vote.
    own: Index,
    /// Bytes of the values proposed under this ballot.
    pub proposed_bytes: u64,
}

/// The part of the leader's state that sending entries needs.
#[derive(Clone, Copy)]
struct Sender {
    ballot: Ballot,
    adopted: Index,
    proposed_bytes: u64,
}

impl Leading {
    fn sender(&self) -> Sender {
        Sender { ballot: self.ballot, adopted: self.adopted, proposed_bytes: self.proposed_bytes }
    }

    /// The follower that should lead next: it answers, votes, and has the most.
    pub fn heir(&self, now_us: u64) -> Option<NodeId> {
        self.progress
            .iter()
            .filter(|progress| progress.votes && now_us < progress.heard_at_us + 1_000_000)
            .max_by_key(|progress| progress.matched)
            .map(|progress| progress.node)
    }
}

/// A follower as its leader sees it, for `INFO`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerStatus {
    /// Its seat.
    pub node: NodeId,
    /// Its log agrees with the leader's up to here, durably.
    pub matched: Index,
    /// It votes.
    pub votes: bool,
    /// Microseconds since it last answered.
    pub silent_us: u64,
    /// It lacks more than the log holds.
    pub behind: bool,
    /// Bytes of entries sent to it and not answered.
    pub in_flight_bytes: usize,
}

impl Replica {
    /// Becomes leader: a prepare quorum has promised, and the best of its logs is this one.
    /// All up to `chosen` is.
    pub(super) fn lead(
        &mut self,
        ballot: Ballot,
        promises: &[super::election::Promised],
        chosen: Index,
    ) {
        assert_eq!(ballot, self.state.promised, "leads a ballot that it has not promised");
        let (last, now_us) = (self.log.last(), self.now_us);
        let progress = self.others().map(|node| {
            let promise = promises.iter().find(|promise| promise.node == node);
            let next = match promise {
                Some(promise)
                    if self.log.ballot_at(promise.last.index) == Some(promise.last.ballot) =>
                {
                    promise.last.index.next()
                }
                Some(promise) => promise.chosen.next(),
                None => last.index.next(),
            };
            Progress::new(node, self.latest_incarnation(node), next, now_us)
        });
        let leading = Leading {
            ballot,
            adopted: last.index,
            progress: progress.collect(),
            lease_until_us: 0,
            grants_from_us: 0,
            heartbeat_at_us: now_us,
            elected_at_us: now_us,
            chosen_at_us: now_us,
            own: Index(0),
            proposed_bytes: 0,
        };
        self.role = Role::Leader(Box::new(leading));
        self.advance_chosen(chosen);
        // One record: the ballot may rank this log only together with all that was adopted.
        self.state.accepted = ballot;
        self.save_state();
        let establish = last.index.next();
        let members = self.state.members.clone();
        self.append(Entry { index: establish, ballot, value: Value::Establish { members } });
        let time_ms =
            promises.iter().map(|promise| promise.time_now_ms(now_us)).max().unwrap_or_default();
        self.event(Event::Elected { ballot, establish, time_ms });
        self.own_vote();
        self.tick_leader();
    }

    /// Counts this node's own vote once all appended so far is on disk.
    pub(super) fn own_vote(&mut self) {
        let Role::Leader(leading) = &self.role else { return };
        let (ballot, end) = (leading.ballot, self.log.last().index);
        if plants(Bug::VoteBeforeSync) {
            return self.on_own_vote(ballot, end);
        }
        self.after_saves(Deferred::OwnVote(ballot, end));
    }

    pub(super) fn on_own_vote(&mut self, ballot: Ballot, index: Index) {
        if let Role::Leader(leading) = &mut self.role
            && leading.ballot == ballot
        {
            leading.own = leading.own.max(index);
            self.count_votes();
        }
    }

    fn leading(&mut self) -> Option<&mut Leading> {
        match &mut self.role {
            Role::Leader(leading) => Some(leading),
            _ => None,
        }
    }

    fn progress(&mut self, node: NodeId, incarnation: Incarnation) -> Option<&mut Progress> {
        let now_us = self.now_us;
        let leading = self.leading()?;
        let last = leading.adopted;
        let progress = leading.progress.iter_mut().find(|progress| progress.node == node)?;
        if incarnation < progress.incarnation {
            return None;
        }
        if incarnation > progress.incarnation {
            // Another life: what the earlier one had does not count any more.
            progress.incarnation = incarnation;
            progress.matched = Index(0);
            progress.votes = false;
            progress.granted_us = None;
            progress.next = last.next();
            progress.restart(now_us);
        }
        progress.heard_at_us = now_us;
        Some(progress)
    }

    pub(super) fn tick_leader(&mut self) {
        let (now_us, lease_us) = (self.now_us, self.settings.lease_us);
        if self.disk_stall_us() > 2 * lease_us {
            return self.hand_over("its disk has stalled");
        }
        let Some(leading) = self.leading() else { return };
        let alive_at_us = leading.lease_until_us.max(leading.elected_at_us);
        if now_us > alive_at_us + 2 * lease_us {
            return self.step_down("it has lost its quorum");
        }
        if now_us >= leading.heartbeat_at_us {
            self.heartbeat();
        }
        if self.is_stuck() {
            self.stuck_reigns += 1;
            let patience_us = self.stuck_patience_us();
            self.hand_over("it gets nothing chosen, though a quorum answers its heartbeats");
            self.election_at_us = now_us + patience_us;
            return;
        }
        self.resend();
        self.admit_newcomers();
    }

    fn stuck_patience_us(&self) -> u64 {
        let least_us = STUCK_US_MIN.max(4 * self.settings.lease_us);
        least_us << self.stuck_reigns.min(STUCK_DOUBLINGS_MAX)
    }

    /// Whether entries have waited for long for votes of nodes that answer, and whose disks are well:
    /// then another leader may do better. Heartbeats are small and have a connection of their own, so
    /// they pass where the path drops large packets.
    fn is_stuck(&mut self) -> bool {
        let (now_us, lease_us) = (self.now_us, self.settings.lease_us);
        let waits = self.log.last().index > self.chosen;
        // A slow disk of its own is another matter, and what is large may take its time: 1 MB a second.
        let is_well = self.disk_stall_us() <= lease_us;
        let patience_us = self.stuck_patience_us();
        let Role::Leader(leading) = &mut self.role else { return false };
        if !waits || !is_well {
            leading.chosen_at_us = now_us;
        }
        let bytes = leading.progress.iter().map(|progress| progress.in_flight_bytes).max();
        if now_us <= leading.chosen_at_us + patience_us + bytes.unwrap_or_default() as u64 {
            return false;
        }
        let well = |progress: &Progress| {
            progress.disk_is_well && now_us <= progress.heard_at_us + lease_us
        };
        self.could_choose(well) && !plants(Bug::StuckLeaderStays)
    }

    /// For a leader: who has been silent for `span_us`, if nothing can be chosen without some of them.
    pub fn updates_lack(&self, span_us: u64) -> Vec<NodeId> {
        let Role::Leader(leading) = &self.role else { return Vec::new() };
        let heard = |progress: &Progress| self.now_us <= progress.heard_at_us + span_us;
        match self.could_choose(heard) {
            true => Vec::new(),
            false => {
                let silent = leading.progress.iter().filter(|progress| !heard(progress));
                silent.map(|progress| progress.node).collect()
            }
        }
    }

    /// Whether this leader and the followers that `fits` names could choose an entry.
    fn could_choose(&self, fits: impl Fn(&Progress) -> bool) -> bool {
        let Role::Leader(leading) = &self.role else { return false };
        let mut voting = NodeSet::from_iter([self.settings.node]);
        let mut holding = voting;
        for progress in leading.progress.iter().filter(|progress| fits(progress)) {
            holding.insert(progress.node);
            if self.is_member(progress.node, progress.incarnation) {
                voting.insert(progress.node);
            }
        }
        self.quorums.accept(voting, holding)
    }

    fn heartbeat(&mut self) {
        let (now_us, every_us) = (self.now_us, self.settings.heartbeat_us());
        let (lease_us, chosen, last) = (self.settings.lease_us, self.chosen, self.log.last().index);
        let Some(leading) = self.leading() else { return };
        leading.heartbeat_at_us = now_us + every_us;
        let ballot = leading.ballot;
        self.broadcast(&Message::Heartbeat { ballot, sent_at_us: now_us, lease_us, last, chosen });
        self.renew_lease();
    }

    /// What stays unanswered is sent again from its start, one message at a time. That includes a
    /// probe: when nothing else is proposed, nothing else would make up for its loss.
    fn resend(&mut self) {
        let now_us = self.now_us;
        let Role::Leader(leading) = &mut self.role else { return };
        if plants(Bug::UnansweredNotResent) {
            return;
        }
        for progress in &mut leading.progress {
            let Some(oldest) = progress.in_flight.front().copied() else { continue };
            let patience_us = progress.timeout_us(progress.in_flight_bytes, &self.settings);
            let due_at_us = match progress.flow {
                Flow::Stream => progress.moved_at_us + patience_us,
                Flow::Probe { waiting_until_us } => waiting_until_us,
                Flow::Reading { .. } => continue,
            };
            if now_us >= due_at_us {
                progress.time_out(oldest, now_us);
            }
        }
    }

    pub(super) fn on_heartbeat_reply(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        ballot: Ballot,
        grant: HeartbeatGrant,
        index: Index,
        vote: bool,
    ) {
        let HeartbeatGrant { sent_at_us, granted, disk_is_well } = grant;
        let last = self.log.last().index;
        let member = self.is_member(from, incarnation);
        let from_answer = plants(Bug::LeaseFromAnswer);
        let now_us = self.now_us;
        if !self.leads(ballot) || sent_at_us > now_us || index > self.log.last().index {
            return;
        }
        let grants_from_us = self.leading().map_or(0, |leading| leading.grants_from_us);
        let Some(progress) = self.progress(from, incarnation) else { return };
        if granted && member && sent_at_us >= grants_from_us {
            let at_us = if from_answer { now_us } else { sent_at_us };
            progress.granted_us = progress.granted_us.max(Some(at_us));
        }
        progress.disk_is_well = disk_is_well;
        progress.votes |= vote;
        progress.note_round_trip(now_us - sent_at_us);
        // It has started again, and no longer knows that its log agrees with ours: an Accept
        // without entries tells it.
        let forgot = index < progress.matched && progress.next > last;
        let matched = (forgot && progress.in_flight.is_empty()).then_some(progress.matched);
        if index > progress.matched {
            self.acknowledge(from, index);
        }
        if let Some(previous) = matched.and_then(|index| self.log.position_at(index)) {
            self.remind(from, ballot, previous);
        }
        self.renew_lease();
        self.count_votes();
    }

    fn remind(&mut self, to: NodeId, ballot: Ballot, previous: Position) {
        let chosen = self.chosen;
        let Role::Leader(leading) = &self.role else { return };
        let adopted = leading.adopted;
        let entries = Vec::new();
        self.send(to, Message::Accept { ballot, previous, entries, chosen, adopted });
    }

    /// The newest life of a seat that this node has heard from or knows to be admitted.
    pub(super) fn newest_heard(&self, node: NodeId) -> Incarnation {
        let known = self.latest_incarnation(node);
        let Role::Leader(leading) = &self.role else { return known };
        let progress = leading.progress.iter().find(|progress| progress.node == node);
        progress.map_or(known, |progress| progress.incarnation.max(known))
    }

    fn leads(&self, ballot: Ballot) -> bool {
        matches!(&self.role, Role::Leader(leading) if leading.ballot == ballot)
    }

    /// Whether this life's votes and grants count.
    fn is_member(&self, node: NodeId, incarnation: Incarnation) -> bool {
        self.state.members.get(usize::from(node.0)) == Some(&incarnation)
    }

    fn votes_for_us(&self, progress: &Progress) -> bool {
        progress.votes && self.is_member(progress.node, progress.incarnation)
    }

    /// The lease ends a lease's length after the question that the slowest of a quorum granted,
    /// less what our clock may be slower than theirs.
    fn renew_lease(&mut self) {
        let me = self.settings.node;
        let span_us = self.settings.shortened(self.settings.lease_us);
        let quorums = self.quorums.clone();
        let now_us = self.now_us;
        let Some(leading) = self.leading() else { return };
        let mut grants: Vec<(u64, NodeId)> = vec![(now_us, me)];
        let granted = |progress: &Progress| Some((progress.granted_us?, progress.node));
        grants.extend(leading.progress.iter().filter_map(granted));
        grants.sort_by(|a, b| b.cmp(a));
        let mut set = NodeSet::EMPTY;
        for (at_us, node) in grants {
            set.insert(node);
            if quorums.lease(set) {
                leading.lease_until_us = leading.lease_until_us.max(at_us + span_us);
                break;
            }
        }
    }

    /// This node's clock may have stood still: what was granted to it may be over, whatever the clock
    /// says. It asks for its lease anew.
    pub fn distrust_lease(&mut self, now_us: u64) {
        // Past the time of any question that has left.
        self.now_us = self.now_us.max(now_us) + 1;
        let now_us = self.now_us;
        let Some(leading) = self.leading() else { return };
        leading.lease_until_us = leading.lease_until_us.min(now_us - 1);
        leading.grants_from_us = now_us;
        leading.progress.iter_mut().for_each(|progress| progress.granted_us = None);
        self.heartbeat();
    }

    /// The end of this node's lease by its own clock; 0 when it does not lead.
    pub fn lease_until_us(&self) -> u64 {
        match &self.role {
            Role::Leader(leading) => leading.lease_until_us,
            _ => 0,
        }
    }

    pub(super) fn on_accepted(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        ballot: Ballot,
        index: Index,
        vote: bool,
    ) {
        if !self.leads(ballot) || index > self.log.last().index {
            return;
        }
        let Some(progress) = self.progress(from, incarnation) else { return };
        progress.votes |= vote;
        progress.behind = false;
        self.acknowledge(from, index);
        self.count_votes();
    }

    fn acknowledge(&mut self, node: NodeId, index: Index) {
        if let Role::Leader(leading) = &mut self.role
            && let Some(progress) = leading.progress.iter_mut().find(|it| it.node == node)
        {
            progress.acknowledge(index, self.now_us, &self.settings);
        }
    }

    pub(super) fn on_gap(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        ballot: Ballot,
        chosen: Index,
    ) {
        let last = self.log.last().index;
        let (now_us, resend_us) = (self.now_us, self.settings.resend_us());
        if !self.leads(ballot) {
            return;
        }
        if let Some(progress) = self.progress(from, incarnation) {
            // What is chosen is common to all logs: the surest place to begin.
            progress.next = chosen.max(progress.matched).min(last).next();
            progress.restart(now_us);
            // Asked for the same once more: logs that differ where none may would have both nodes answer
            // each other at the speed of the network.
            if progress.gap_at.replace(progress.next) == Some(progress.next) {
                progress.flow = Flow::Probe { waiting_until_us: now_us + resend_us };
            }
        }
    }

    /// An entry is chosen when the logs of an accept quorum hold it, each under this ballot. That
    /// counts for adopted entries too: logs are ranked by accepted ballot, not by their last entry.
    fn count_votes(&mut self) {
        let me = self.settings.node;
        let chosen = self.chosen;
        let Role::Leader(leading) = &self.role else { return };
        let mut holders: Vec<(Index, NodeId, bool)> = vec![(leading.own, me, true)];
        for progress in &leading.progress {
            let votes = self.votes_for_us(progress);
            holders.push((progress.matched, progress.node, votes));
        }
        holders.sort_by(|a, b| b.cmp(a));
        let (mut voting, mut holding) = (NodeSet::EMPTY, NodeSet::EMPTY);
        for (index, node, votes) in holders {
            holding.insert(node);
            if votes {
                voting.insert(node);
            }
            if self.quorums.accept(voting, holding) {
                if index > chosen {
                    self.advance_chosen(index);
                    self.stuck_reigns = 0;
                    if let Role::Leader(leading) = &mut self.role {
                        leading.chosen_at_us = self.now_us;
                    }
                }
                break;
            }
        }
    }

    /// Sends each follower what it lacks, as far as its window allows.
    pub(super) fn pump(&mut self) {
        if !self.is_leader() {
            return;
        }
        let Role::Leader(mut leading) = std::mem::replace(&mut self.role, Role::Follower) else {
            unreachable!("checked above")
        };
        let sender = leading.sender();
        for progress in &mut leading.progress {
            self.pump_one(sender, progress);
        }
        self.role = Role::Leader(leading);
    }

    fn pump_one(&mut self, sender: Sender, progress: &mut Progress) {
        let Sender { ballot, adopted, proposed_bytes } = sender;
        let last = self.log.last().index;
        // A follower that is silent for a lease costs heartbeats only.
        if self.now_us > progress.heard_at_us + self.settings.lease_us {
            return;
        }
        while progress.next <= last
            && progress.may_send(self.now_us, self.chosen, proposed_bytes, &self.settings)
        {
            if progress.next <= self.log.base().index {
                let until_us = self.now_us + self.settings.lease_us / 2;
                progress.flow = Flow::Probe { waiting_until_us: until_us };
                progress.behind = true;
                return self.send(progress.node, Message::Behind { ballot, adopted });
            }
            match self.log.cached(progress.next, self.settings.chunk_bytes_max) {
                Some(entries) => self.send_accept(sender, progress, entries),
                None => {
                    progress.flow = Flow::Reading { streams: progress.flow == Flow::Stream };
                    let reader = Reader::Follower(progress.node);
                    let from = progress.next;
                    return self.read(ReadRequest { reader, from, to: last });
                }
            }
        }
    }

    fn send_accept(&mut self, sender: Sender, progress: &mut Progress, entries: Vec<Entry>) {
        let Sender { ballot, adopted, proposed_bytes } = sender;
        let previous: Position = self
            .log
            .position_at(progress.next.previous())
            .expect("next is past the base and at most one past the end");
        let bytes: usize = entries.iter().map(|entry| entry.value.size_bytes()).sum();
        let end = Index(previous.index.0 + entries.len() as u64);
        progress.sent(end, bytes, proposed_bytes, self.now_us, &self.settings);
        let chosen = self.chosen;
        let accept = Message::Accept { ballot, previous, entries, chosen, adopted };
        self.send(progress.node, accept);
    }

    /// Entries came from the transaction log; empty: they are not there any more.
    pub fn entries_read(&mut self, now_us: u64, request: ReadRequest, entries: Vec<Entry>) {
        self.tick(now_us);
        let fits = entries.first().is_none_or(|entry| entry.index == request.from)
            && entries.iter().all(|e| self.log.ballot_at(e.index).is_none_or(|b| b == e.ballot));
        let entries = if fits { entries } else { Vec::new() };
        match request.reader {
            Reader::Candidate(node, ballot) => self.send_suffix(node, ballot, entries),
            Reader::Follower(node) => self.follower_read(node, request.from, entries),
        }
    }

    fn follower_read(&mut self, node: NodeId, from: Index, entries: Vec<Entry>) {
        if !self.is_leader() {
            return; // Asked for in an earlier reign; a campaign under way is not disturbed.
        }
        let Role::Leader(mut leading) = std::mem::replace(&mut self.role, Role::Follower) else {
            unreachable!("checked above")
        };
        let sender = leading.sender();
        let resend_us = self.settings.resend_us();
        if let Some(progress) = leading.progress.iter_mut().find(|progress| progress.node == node)
            && let Flow::Reading { streams } = progress.flow
        {
            // What the log has lost is tried again, but not at once.
            progress.flow = match (entries.is_empty(), streams) {
                (true, _) => Flow::Probe { waiting_until_us: self.now_us + resend_us },
                (false, true) => Flow::Stream,
                (false, false) => Flow::Probe { waiting_until_us: 0 },
            };
            let within = from > self.log.base().index && from <= self.log.last().index;
            if from == progress.next && !entries.is_empty() && within {
                self.send_accept(sender, progress, entries);
            }
        }
        self.role = Role::Leader(leading);
    }

    /// A life that does not vote and has caught up is admitted by an entry, one at a time.
    fn admit_newcomers(&mut self) {
        if self.log.admissions().iter().any(|(index, ..)| *index > self.chosen) {
            return;
        }
        let chosen = self.chosen;
        let Role::Leader(leading) = &self.role else { return };
        let ready = leading.progress.iter().find(|progress| {
            progress.incarnation > self.latest_incarnation(progress.node)
                && chosen > leading.adopted
                && progress.flow == Flow::Stream
                && progress.matched.0 + CAUGHT_UP_WITHIN >= chosen.0
        });
        if let Some(Progress { node, incarnation, .. }) = ready {
            let admit = Value::Admit { node: *node, incarnation: *incarnation };
            self.propose(admit).expect("this node leads");
        }
    }

    /// What the leader knows of the others; empty when this node does not lead.
    pub fn followers(&self) -> Vec<FollowerStatus> {
        let Role::Leader(leading) = &self.role else { return Vec::new() };
        let status = |progress: &Progress| FollowerStatus {
            node: progress.node,
            matched: progress.matched,
            votes: self.votes_for_us(progress),
            silent_us: self.now_us - progress.heard_at_us,
            behind: progress.behind,
            in_flight_bytes: progress.in_flight_bytes,
        };
        leading.progress.iter().map(status).collect()
    }
}
