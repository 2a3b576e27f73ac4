//! Applies chosen entries to the store, in order, and answers those who wait for them.
//!
//! Synchronous; the real node runs it on a thread of its own, so that a slow store holds up neither
//! heartbeats nor the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use resp::Reply;

use super::counts::AppliedCounts;
use super::deferred;
use crate::command::apply::{
    ApplyError, CountedLater, Effects, Mode, Progress, Replies, apply_batch_observed,
};
use crate::keyspace::{Changed, ClusterRecord, EventClasses, Identity, Meta, Published, Skipped};
use crate::node::environment::{Applied, ApplyJob};
use crate::node::event::{News, OnNews};
use crate::node::members_row::change_members;
use crate::node::message::HeadName;
use crate::node::panics;
use crate::node::refusal::Refusal;
use crate::node::snapshot::{Frozen, HeadDirectory, HeadFileError, HeadInfo};
use crate::node::submission::{Answers, Submission, Waiter};
use crate::node::tracking::Keepers;
use crate::paxos::{Entry, Position, Value};
use crate::planted::{Bug, plants};
use crate::store::{RowsMut, Store, StoreError};

/// Told which cluster this is, when an entry or a head says so.
pub type ClusterKnown = Arc<dyn Fn(&ClusterRecord) + Send + Sync>;

/// The only writer of a store.
pub struct Applier {
    store: Store,
    applied: Applied,
    counts: Arc<AppliedCounts>,
    cluster_known: Option<ClusterKnown>,
    on_news: Option<OnNews>,
    /// Which events subscribers are told of until the cluster says otherwise.
    events_at_first: EventClasses,
    /// Which they are told of now.
    events: EventClasses,
    /// Events up to here are old: whoever subscribed when they happened has lost this node since.
    /// An entry of a later ballot is new at any index: it has replaced the end of the log.
    old: Position,
    deferred: Vec<Submission>,
}

impl Applier {
    /// `applied` is where the store is.
    pub fn new(store: Store, applied: Applied) -> Applier {
        let is_unconfirmed = AtomicBool::new(applied.skipped.is_some());
        Applier {
            store,
            applied,
            deferred: Vec::new(),
            counts: Arc::new(AppliedCounts { is_unconfirmed, ..AppliedCounts::default() }),
            cluster_known: None,
            on_news: None,
            events_at_first: EventClasses::NONE,
            events: EventClasses::NONE,
            old: Position::default(),
        }
    }

    /// Subscribers are told of events behind `old`: of `at_first`, until the cluster says otherwise.
    pub fn tell_events(&mut self, at_first: EventClasses, old: Position) -> Result<(), StoreError> {
        (self.events_at_first, self.old) = (at_first, old);
        self.read_events()
    }

    fn read_events(&mut self) -> Result<(), StoreError> {
        let said = EventClasses::read(&self.store.read())?;
        self.note_events(said.unwrap_or(self.events_at_first));
        Ok(())
    }

    fn note_events(&mut self, events: EventClasses) {
        if self.events != events {
            self.events = events;
            *self.counts.events.lock() = events;
        }
    }

    /// `known` is told when an entry or a head says which cluster this is.
    pub fn tell_cluster(&mut self, known: ClusterKnown) {
        self.cluster_known = Some(known);
    }

    /// `on_news` is told what sessions may wait for.
    pub fn tell_news(&mut self, on_news: OnNews) {
        self.on_news = Some(on_news);
    }

    fn tell(&self, news: News) {
        if let Some(on_news) = &self.on_news {
            on_news(news);
        }
    }

    /// As the store has it now.
    fn read_cluster(&self) -> Result<Option<(Identity, u16)>, StoreError> {
        let record = ClusterRecord::read(&self.store.read())?;
        if let (Some(known), Some(record)) = (&self.cluster_known, &record) {
            known(record);
        }
        Ok(record.map(|record| (record.identity, record.version)))
    }

    /// Kept up to date while it applies.
    pub fn counts(&self) -> Arc<AppliedCounts> {
        self.counts.clone()
    }

    /// How far the store is.
    pub fn applied(&self) -> Applied {
        self.applied
    }

    /// Returns the submissions that must be proposed again, as [`crate::node::Input::Deferred`].
    pub fn take_deferred(&mut self) -> Vec<Submission> {
        std::mem::take(&mut self.deferred)
    }

    /// An entry that deleted expired keys took so long.
    pub fn note_expiry(&mut self, us: u64) {
        self.applied.expiry_us += us;
    }

    /// The present state, which is that after the entry at `position`; `None` while it is unconfirmed.
    pub fn freeze(&self, position: Position) -> Option<Frozen> {
        let Applied { index, stamp_ms, changes, .. } = self.applied;
        assert_eq!(index, position.index, "the store is at another entry");
        let frozen = || Frozen { position, stamp_ms, changes, view: self.store.freeze() };
        self.applied.skipped.is_none().then(frozen)
    }

    /// Checks a fetched head and replaces the store's state by it. `None`: it is damaged, or the
    /// store is further already.
    pub fn install(
        &mut self,
        heads: &HeadDirectory,
        name: HeadName,
    ) -> Result<Option<HeadInfo>, HeadFileError> {
        if name.index <= self.applied.index {
            heads.discard(name)?;
            return Ok(None);
        }
        let Some(head) = heads.adopt(name)? else { return Ok(None) };
        heads.load(head.name, &self.store)?;
        let meta = Meta::read(&self.store.read())?;
        self.applied = Applied {
            index: head.name.index,
            stamp_ms: meta.clock_ms,
            ahead_ms: meta.ahead_ms,
            earliest_deadline_ms: meta.earliest_deadline_ms(),
            expired_keys: self.applied.expired_keys,
            expired_fields: self.applied.expired_fields,
            expiry_us: self.applied.expiry_us,
            changes: self.applied.changes,
            cluster: self.read_cluster()?,
            skipped: Skipped::read(&self.store.read())?,
        };
        self.counts.is_unconfirmed.store(self.applied.skipped.is_some(), Ordering::SeqCst);
        self.read_events()?;
        heads.note_saved(self.applied.changes);
        self.tell(News::Changed(Changed::ALL, Keepers::default()));
        self.tell(News::Swapped);
        Ok(Some(head))
    }

    /// Applies, makes each entry visible as a whole, then answers. Returns the states that heads
    /// were asked of.
    ///
    /// # Errors
    /// The node must stop.
    pub fn apply(&mut self, job: ApplyJob) -> Result<Vec<Frozen>, ApplyError> {
        let mut frozen = Vec::new();
        for (entry, mut waiters) in job.entries {
            if entry.index <= self.applied.index {
                continue; // A head brought the store further than the job knew.
            }
            assert_eq!(entry.index, self.applied.index.next(), "applies out of order");
            let wanted = wanted(&waiters);
            let keepers = keepers(&waiters);
            let mut effects = self.apply_entry(&entry, wanted, keepers.keep_reads())?;
            if self.applied.skipped.is_some() {
                // Nothing of an unconfirmed state may leave the node.
                waiters.iter_mut().for_each(|waiter| waiter.answer(Err(Refusal::Uncertain)));
                continue;
            }
            if effects.changes_skips {
                // The entries since the first skip have not notified any session.
                (effects.changed, effects.swapped, effects.removal_ended) =
                    (Changed::ALL, true, true);
            }
            let head_requested = effects.head_requested;
            if effects.removal_ended {
                self.tell(News::RemovalEnded);
            }
            if effects.swapped {
                self.tell(News::Swapped);
            }
            if !effects.changed.is_empty() {
                self.tell(News::Changed(std::mem::take(&mut effects.changed), keepers));
            }
            let mut published = std::mem::take(&mut effects.published);
            published.retain(|it| match it {
                Published::Message(_) => wanted == Replies::Wanted,
                Published::Event(_) => {
                    entry.index > self.old.index || entry.ballot > self.old.ballot
                }
            });
            if !published.is_empty() {
                self.tell(News::Published(published));
            }
            let filled = std::mem::take(&mut effects.filled);
            let answers = self.distribute(effects, waiters);
            let then = move || {
                answers.into_iter().for_each(|(mut waiter, answers)| waiter.answer(Ok(answers)));
            };
            match &self.on_news {
                Some(on_news) if !filled.is_empty() => {
                    on_news(News::Filled(filled, Box::new(then)))
                }
                _ => then(),
            }
            if head_requested {
                frozen.extend(self.freeze(entry.position()));
            }
        }
        Ok(frozen)
    }

    fn apply_entry(
        &mut self,
        entry: &Entry,
        wanted: Replies,
        notes_reads: bool,
    ) -> Result<Effects, ApplyError> {
        let (mut mode, mut progress) = (self.mode(wanted, notes_reads), Progress::default());
        // Each failed attempt is dropped whole, and changes how the next one runs.
        let (rows, effects) = loop {
            let mut rows = self.store.entry();
            match panics::contain(|| self.run(entry, &mut rows, mode, &progress)) {
                Ok(Err(error @ ApplyError::HalfDone(_))) if !mode.in_parts => {
                    tracing::error!(index = %entry.index, "{error}; it is undone, as on all nodes");
                    mode.in_parts = true;
                }
                Ok(effects) => break (rows, effects?),
                Err(_) => {
                    let item = progress.running.take().filter(|it| !progress.skipped.contains(it));
                    let item = item.ok_or(ApplyError::Panicked(entry.index.0))?;
                    tracing::error!(
                        index = %entry.index, item,
                        "a command panicked and is skipped; this node serves no client until the cluster has \
                         confirmed its state. Please report this bug"
                    );
                    self.tell(News::Script(None));
                    progress.skipped.push(item);
                }
            }
        };
        if effects.changes_skips && !plants(Bug::SkipNotConfirmed) {
            self.applied.skipped = Skipped::read(&rows)?;
            self.counts.is_unconfirmed.store(true, Ordering::SeqCst);
        }
        rows.commit(entry.index.0);
        if effects.changes_skips {
            self.counts.is_unconfirmed.store(self.applied.skipped.is_some(), Ordering::SeqCst);
        }
        self.note(entry, &effects)?;
        Ok(effects)
    }

    /// Gives each waiter its part of an entry's replies. A waiter with deferred items is not returned.
    fn distribute(&mut self, effects: Effects, waiters: Vec<Waiter>) -> Vec<(Waiter, Answers)> {
        let time_ms = effects.stamp_ms.saturating_add_signed(-effects.ahead_ms);
        let Effects { mut replies, counted_later, .. } = effects;
        if plants(Bug::RepliesSwapped) {
            replies.reverse();
        }
        let (mut replies, mut counted_later) =
            (replies.into_iter(), counted_later.into_iter().peekable());
        let (mut first, mut complete) = (0, Vec::with_capacity(waiters.len()));
        for waiter in waiters {
            let count = waiter.count as usize;
            let part: Vec<Reply> = replies.by_ref().take(count).collect();
            let mut answers = Answers { replies: part, counted_later: Vec::new(), time_ms };
            while let Some(later) = counted_later.next_if(|later| later.item < first + count) {
                answers.counted_later.push(CountedLater { item: later.item - first, ..later });
            }
            first += count;
            match waiter.is_finished_by(answers.replies.len()) {
                true => complete.push((waiter, answers)),
                false => self.deferred.extend(deferred::next_piece(waiter, answers)),
            }
        }
        complete
    }

    fn mode(&self, replies: Replies, notes_reads: bool) -> Mode {
        let cluster_version = self.applied.cluster.map_or(0, |(_, version)| version);
        Mode { replies, cluster_version, events: self.events, notes_reads, in_parts: false }
    }

    /// Changes the rows as the entry says, and nothing else.
    fn run(
        &self,
        entry: &Entry,
        rows: &mut dyn RowsMut,
        mode: Mode,
        progress: &Progress,
    ) -> Result<Effects, ApplyError> {
        match &entry.value {
            Value::Batch(batch) => {
                let on_script = |call| self.tell(News::Script(call));
                return apply_batch_observed(
                    entry.index.0,
                    batch,
                    rows,
                    mode,
                    &on_script,
                    progress,
                );
            }
            Value::Establish { members } => change_members(rows, |known| {
                known.resize(known.len().max(members.len()), 0);
                for (known, new) in known.iter_mut().zip(members) {
                    *known = new.0.max(*known);
                }
            })?,
            Value::Admit { node, incarnation } => change_members(rows, |known| {
                if let Some(known) = known.get_mut(usize::from(node.0)) {
                    *known = incarnation.0.max(*known);
                }
            })?,
        }
        Ok(Effects {
            replies: Vec::new(),
            counted_later: Vec::new(),
            removal_ended: false,
            head_requested: false,
            stamp_ms: self.applied.stamp_ms,
            ahead_ms: self.applied.ahead_ms,
            earliest_deadline_ms: self.applied.earliest_deadline_ms,
            expired_keys: 0,
            expired_fields: 0,
            changes: 0,
            names_cluster: false,
            changes_skips: false,
            filled: Vec::new(),
            swapped: false,
            published: Vec::new(),
            events: self.events,
            changed: Changed::default(),
        })
    }

    /// The entry's rows are visible.
    fn note(&mut self, entry: &Entry, effects: &Effects) -> Result<(), StoreError> {
        let cluster = match effects.names_cluster {
            true => self.read_cluster()?,
            false => self.applied.cluster,
        };
        self.note_events(effects.events);
        self.applied = Applied {
            index: entry.index,
            stamp_ms: effects.stamp_ms,
            ahead_ms: effects.ahead_ms,
            earliest_deadline_ms: effects.earliest_deadline_ms,
            expired_keys: self.applied.expired_keys + effects.expired_keys as u64,
            expired_fields: self.applied.expired_fields + effects.expired_fields as u64,
            expiry_us: self.applied.expiry_us,
            changes: self.applied.changes + effects.changes,
            cluster,
            skipped: self.applied.skipped,
        };
        self.counts.expired_keys.store(self.applied.expired_keys, Ordering::Relaxed);
        self.counts.changes.store(self.applied.changes, Ordering::Relaxed);
        Ok(())
    }
}

/// Whose the entry's items are.
fn keepers(waiters: &[Waiter]) -> Keepers {
    let (mut keepers, mut before) = (Keepers::default(), 0);
    for waiter in waiters {
        // Who was told that nobody knows has to hear of it like everybody else.
        if waiter.respond.is_some() {
            keepers.append(before, &waiter.keepers);
        }
        before += waiter.count;
    }
    keepers
}

/// Whether anybody waits for replies.
fn wanted(waiters: &[Waiter]) -> Replies {
    match waiters.iter().any(|waiter| waiter.respond.is_some()) {
        true => Replies::Wanted,
        false => Replies::Unwanted,
    }
}

#[cfg(test)]
mod tests {
    use bytes::{Bytes, BytesMut};

    use super::*;
    use crate::command::batch::{encode_command, seal};
    use crate::keyspace::View;
    use crate::paxos::{Ballot, Index};
    use crate::store::{StoreOptions, StorePlace};

    /// It would end every node, at each start again.
    #[test]
    fn an_entry_with_a_command_that_fails_half_way_is_passed() {
        let (store, _) =
            Store::open(StoreOptions::default(), StorePlace::in_memory()).expect("opens");
        let mut applier = Applier::new(store.clone(), Applied::default());
        let entry = |index: u64, lines: &[&str]| {
            let mut items = BytesMut::new();
            for line in lines {
                let args: Vec<Bytes> = line.split(' ').map(|word| word.to_owned().into()).collect();
                encode_command(&mut items, 0, &args);
            }
            let value = Value::Batch(seal(1, 0, lines.len() as u32, &[items]));
            Entry { index: Index(index), ballot: Ballot::ZERO, value }
        };
        let job = ApplyJob { entries: vec![(entry(1, &["set a 0", "set b 0"]), Vec::new())] };
        applier.apply(job).expect("applies");
        let entry = entry(2, &["set a 1", "halfdone a", "set b 1"]);
        let job = ApplyJob { entries: vec![(entry, Vec::new())] };
        applier.apply(job).expect("the node goes on");
        let rows = store.read();
        let view = View::open(&rows, 0, 0, 0).expect("opens");
        for key in [b"a", b"b"] {
            let value = view.find(key).expect("reads").expect("is there").content();
            assert_eq!(value, "1");
        }
    }
}
