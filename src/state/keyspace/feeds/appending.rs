//! Appends the recorded changes to the streams of their feeds.
//!
//! Appending many entries together is much cheaper than appending each alone. So the events wait
//! until a command could see a stream, or until the log entry ends, and no client can tell that they
//! waited.
//!
//! From cluster version 3 on, appending counts against the limits of the running command or
//! transaction, or else against the work of the entry. Below it, only the events are charged.

use std::mem::replace;

use super::recording::FeedEvent;
use super::{Feed, FeedPosition};
use crate::keyspace::{
    COUNTER_MAX, Collection, Keyspace, Meter, Published, Quota, ReadStream, StreamGroup, StreamId,
    StreamState, Type,
};
use crate::store::StoreError;

impl Keyspace<'_> {
    /// Returns whether any change waits for [`Keyspace::append_feed_events`].
    pub fn has_feed_events(&self) -> bool {
        !self.feeds.events.is_empty()
    }

    /// Appends all recorded changes to their streams. No change may have been waiting when an open
    /// savepoint began, because a rollback would lose it.
    pub fn append_feed_events(&mut self) -> Result<(), StoreError> {
        if !self.has_feed_events() {
            return Ok(());
        }
        debug_assert!(self.savepoints_of_feeds().all(|savepoint| savepoint.events == 0));
        let all = self.feeds.all.clone().expect("only feeds have events");
        let (event_bytes, mut events) = (self.feeds.event_bytes, self.feeds.take_events());
        events.sort_by_key(|event| event.feed);
        let command = (self.database, self.changes, self.effects.item.take());
        let unlimited = Meter::new(Quota::UNLIMITED);
        let suspended =
            (!self.rules().charges_feeds).then(|| replace(&mut self.rows.meter, unlimited));
        let script_rows = self.rows.script_rows.take();
        // The rows that replace the events are charged instead.
        self.meter().release(event_bytes);
        let mut events = events.into_iter().peekable();
        let appended = all.iter().enumerate().try_for_each(|(number, feed)| {
            let own = std::iter::from_fn(|| events.next_if(|event| event.feed == number));
            self.sharing_name(feed, |keyspace| keyspace.append_to_feed(feed, own.collect()))
        });
        (self.database, self.changes, self.effects.item) = command;
        self.rows.script_rows = script_rows;
        if let Some(meter) = suspended {
            self.rows.meter = meter;
        }
        appended
            .and_then(|()| if self.rules().charges_feeds { self.meter().check() } else { Ok(()) })
    }

    /// Calls `append`, and then frees the copies of the stream's name that it has left in the
    /// entry's effects. No budget counts them, and they can be much larger than the events.
    fn sharing_name<T>(&mut self, feed: &Feed, append: impl FnOnce(&mut Self) -> T) -> T {
        let (accessed, ready, published) = (
            self.effects.changed.keys.len(),
            self.effects.ready_keys.len(),
            self.effects.published.len(),
        );
        let result = append(self);
        let accessed = self.effects.changed.keys[accessed..].iter_mut().map(|it| &mut it.key);
        let ready = self.effects.ready_keys[ready..].iter_mut().map(|it| &mut it.key);
        let published = self.effects.published[published..].iter_mut().filter_map(|it| match it {
            Published::Event(event) => Some(&mut event.key),
            Published::Message(_) | Published::ScriptsFlushed => None,
        });
        let names = accessed.chain(ready).chain(published);
        names.filter(|name| **name == feed.stream).for_each(|name| *name = feed.stream.clone());
        result
    }

    /// Creates the stream of a feed of the selected database. If the stream exists, the feed's
    /// position moves behind its entries, so that a consumer that starts there does not read them.
    pub(super) fn prepare_feed_stream(&mut self, feed: &Feed) -> Result<(), StoreError> {
        let (position, stored) = (feed.read_position(&self.rows)?, self.find(&feed.stream)?);
        let mut stream = self.collection(&feed.stream, Type::Stream, stored.as_ref())?;
        if stored.is_none() {
            stream.put_state(StreamState::default())?;
            return stream.finish();
        }
        let last = stream.state()?.last;
        if last > position.last {
            feed.write_position(&mut self.rows, FeedPosition { last, ..position });
        }
        Ok(())
    }

    /// Appends events to one feed's stream, which is created if it is missing. If the key holds
    /// another type, the events are dropped but still numbered, so that consumers see the gap.
    fn append_to_feed(&mut self, feed: &Feed, events: Vec<FeedEvent>) -> Result<(), StoreError> {
        let Some(first) = events.first() else { return Ok(()) };
        self.select(feed.db);
        let (mut position, count) = (feed.read_position(&self.rows)?, events.len() as u64);
        let stored = self.find(&feed.stream)?;
        if stored.as_ref().map_or(!first.is_last, |it| it.header.kind == Type::Stream) {
            let now_ms = self.clock().real_ms(self.clock_ms());
            let mut stream = self.collection(&feed.stream, Type::Stream, stored.as_ref())?;
            position.last = append_all(&mut stream, events, position, now_ms)?;
            stream.trim(stream.entries().saturating_sub(feed.length_max.unwrap_or(u64::MAX)))?;
            stream.finish_as("xadd")?;
        }
        position.seq += count;
        feed.write_position(&mut self.rows, position);
        Ok(())
    }
}

/// Appends the events that follow `position`, and returns the id of the feed's latest entry.
fn append_all(
    stream: &mut Collection,
    events: Vec<FeedEvent>,
    FeedPosition { seq, mut last }: FeedPosition,
    now_ms: u64,
) -> Result<StreamId, StoreError> {
    let (mut state, mut entries) = (stream.state()?, Vec::with_capacity(events.len()));
    for (seq, event) in (seq + 1..).zip(events).filter(|(_, event)| !event.is_lost()) {
        for name in &event.groups {
            if stream.group(name)?.is_none()
                && let Some(next_group) = state.next_group.checked_add(1)
            {
                let (number, read) = (state.next_group, Some(state.added));
                stream.put_group(name, StreamGroup { number, last: state.last, read })?;
                state.next_group = next_group;
            }
        }
        // A client's XADD can use up all ids. The ids start over once that stream is deleted.
        let Some(next) = last.max(state.last).next().or(state.last.next()) else { break };
        last = next.max(StreamId { ms: now_ms, sequence: 0 });
        state = StreamState { last, added: (state.added + 1).min(COUNTER_MAX), ..state };
        entries.push((last, event.with("seq", itoa::Buffer::new().format(seq).as_bytes()).fields));
    }
    stream.append_encoded(entries)?;
    stream.put_state(state)?;
    Ok(last)
}
