//! The replies of an EXEC whose transaction went through the log: some are the log's, others the session's own.

use bytes::Bytes;
use resp::Reply;

use super::super::own_replies::{OwnReplies, TOO_LONG};
use super::super::{Session, local, subscribing};
use super::{Queued, Transaction};
use crate::command::connection::Connection;
use crate::command::limits::reposition;
use crate::command::spec::{Behaviour, Kind};
use crate::keyspace::ChannelMessage;
use crate::server::Backend;

/// Where each reply of an EXEC comes from.
pub(in super::super) struct Layout {
    /// In order; empty: all from the log.
    sources: Vec<Source>,
    db_before: u8,
    /// Where the commands from the log are counted, in order.
    places: Vec<usize>,
}

impl Layout {
    /// All replies are the log's; the commands are counted at these places.
    pub(super) fn of_log(db_before: u8, places: Vec<usize>) -> Layout {
        Layout { sources: Vec::new(), db_before, places }
    }

    /// See `places`.
    pub(in super::super) fn applied_places(&self) -> impl Iterator<Item = usize> {
        self.places.iter().copied()
    }

    /// Whether the session refused one of its own replies for their size.
    pub(super) fn is_too_long(&self) -> bool {
        self.sources
            .iter()
            .any(|source| matches!(source, Source::Known(reply) if *reply == TOO_LONG))
    }

    /// Whether the transaction begins or ends subscriptions.
    pub(in super::super) fn subscribes(&self) -> bool {
        self.sources.iter().any(|source| matches!(source, Source::Subscription { .. }))
    }
}

enum Source {
    Applied,
    /// SCAN's place has to become a cursor.
    AppliedScan,
    /// How many of this node's subscribers got such a message.
    Received(ChannelMessage),
    /// It begins or ends a subscription once the transaction has happened. Its place is where it is counted.
    Subscription {
        command: Connection,
        args: Vec<Bytes>,
        place: usize,
    },
    /// TIME, which is the time of the entry so that it agrees with the stream ids and scripts around it.
    Time,
    Known(Reply),
}

impl Session {
    /// Separates what the log runs from what the session answers.
    pub(super) fn lay_out(
        &mut self,
        transaction: Transaction,
        backend: &dyn Backend,
    ) -> (Layout, Vec<(u8, Vec<Bytes>)>) {
        let mut layout = Layout { sources: Vec::new(), db_before: self.db, places: Vec::new() };
        let mut calls = Vec::new();
        let mut own = OwnReplies::default();
        for Queued { spec, place, args } in transaction.queue {
            layout.sources.push(match spec.kind {
                Kind::Connection(command) if subscribing::is_subscription(spec) => {
                    Source::Subscription { command, args, place }
                }
                Kind::Connection(command) => match command.message(&args) {
                    Some(message) => {
                        layout.places.push(place);
                        calls.push((self.db, args));
                        Source::Received(ChannelMessage { payload: Bytes::new(), ..message })
                    }
                    None => {
                        let reply = own.bound(self.local_reply(command, &args, backend));
                        self.count_in_transaction(place, &reply);
                        if command == Connection::Time {
                            Source::Time
                        } else {
                            Source::Known(reply)
                        }
                    }
                },
                Kind::Read(_) if spec.does(Behaviour::HasCursor) => match self.with_place(&args) {
                    Ok(args) => {
                        layout.places.push(place);
                        calls.push((self.db, args));
                        Source::AppliedScan
                    }
                    Err(reply) => Source::Known(reply),
                },
                Kind::Read(_) | Kind::Write { .. } => {
                    layout.places.push(place);
                    calls.push((self.db, args));
                    Source::Applied
                }
            });
        }
        (layout, calls)
    }

    /// Nothing of the transaction was run, so nothing was selected. One that only writes holds no
    /// SELECT, and a later one may have been answered already.
    pub(in super::super) fn unselect(&mut self, layout: &Layout) {
        if !layout.sources.is_empty() {
            self.select(layout.db_before);
        }
    }

    /// The reply of an EXEC whose transaction was applied.
    pub(in super::super) fn finish_transaction(&mut self, layout: Layout, reply: Reply) -> Reply {
        let Reply::Array(applied) = reply else {
            // A watched key had changed, or an assertion failed: nothing was run or selected.
            self.unselect(&layout);
            // The log numbers only its own commands.
            let mut logged = layout.sources.iter().enumerate().filter(|(_, source)| {
                matches!(source, Source::Applied | Source::AppliedScan | Source::Received(_))
            });
            return reposition(reply, |position| logged.nth(position).map(|(queued, _)| queued));
        };
        if layout.sources.is_empty() {
            return Reply::Array(applied);
        }
        let mut applied = applied.into_iter();
        let mut next = || applied.next().expect("one reply for each command of the transaction");
        let replies = layout.sources.into_iter().map(|source| match source {
            Source::Known(reply) => reply,
            Source::Time => local::time(self.entry_time_ms),
            Source::Applied => next(),
            Source::AppliedScan => self.with_cursor(next()),
            Source::Received(message) => {
                next();
                let count = self.shared.publishing.subscriptions.count_receivers(&message);
                Reply::Integer(count as i64)
            }
            Source::Subscription { command, args, place } => {
                let reply = self.subscription_in_transaction(command, &args);
                self.count_in_transaction(place, &reply);
                reply
            }
        });
        Reply::Array(replies.collect())
    }
}
