//! Checks that subscriptions, counts of subscribers and idle times fit into one serial order.
//!
//! Each call increments one counter, which gives its place among the calls. The messages that a
//! subscription has received place its SUBSCRIBE and its UNSUBSCRIBE among them, and the graph checks that
//! order against real time. A channel belongs to one connection, so every count is 0 or 1.

use std::collections::BTreeMap;

use crate::checker::graph::{Access, Graph};
use crate::checker::{Checked, violation};

/// When an operation was invoked, and when it got its reply.
pub type Times = (u64, Option<u64>);

/// A script or transaction.
#[derive(Debug)]
pub struct Call {
    pub action: Action,
    pub times: Times,
    /// The counter's new value and the call's answer, if it was acknowledged.
    pub result: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Publishes the call's number on this channel, and returns the count.
    Publish(usize),
    /// Returns the idle time of one key in seconds, perhaps after writing that key.
    IdleTime { writes: bool },
}

/// One subscription.
#[derive(Debug)]
pub struct Subscription {
    pub channel: usize,
    pub subscribe: Times,
    /// It has no reply if the connection has ended first.
    pub unsubscribe: Option<Times>,
    /// The numbers of the calls whose messages arrived between the two replies.
    pub received: Vec<usize>,
}

impl Subscription {
    pub fn has_ended(&self) -> bool {
        matches!(self.unsubscribe, Some((_, Some(_))))
    }
}

#[derive(Default)]
pub struct CountHistory {
    pub calls: Vec<Call>,
    pub subscriptions: Vec<Subscription>,
}

impl CountHistory {
    pub fn check(&self) -> Checked<()> {
        let (mut graph, mut order) = (Graph::default(), BTreeMap::new());
        for (number, call) in self.calls.iter().enumerate() {
            graph.time(number, call.times.0, call.times.1);
            if let Some((place, answer)) = call.result {
                graph.access(number, ('n', 0), Access::Write(place))?;
                order.insert(place, (number, answer));
            }
        }
        let order: Vec<(usize, u64)> = order.into_values().collect();
        self.check_answers(&order)?;
        for (position, subscription) in self.subscriptions.iter().enumerate() {
            self.place(&mut graph, self.calls.len() + 2 * position, subscription, &order)?;
        }
        graph.check(|op| match op.checked_sub(self.calls.len()) {
            None => format!("{op}: {:?}", self.calls[op]),
            Some(at) => format!("{} of {:?}", ["start", "end"][at % 2], self.subscriptions[at / 2]),
        })
    }

    fn check_answers(&self, order: &[(usize, u64)]) -> Checked<()> {
        let mut written_us = 0;
        for &(number, answer) in order {
            let call = &self.calls[number];
            let completed_us = call.times.1.expect("the call was acknowledged");
            match call.action {
                Action::IdleTime { writes } => {
                    written_us = if writes { call.times.0 } else { written_us };
                    // The clocks of nodes drift.
                    if answer * 800_000 > completed_us.saturating_sub(written_us) {
                        return violation(
                            "idle times",
                            format!("{call:?} follows a write at {written_us}"),
                        );
                    }
                }
                Action::Publish(channel) => {
                    let own = self.subscriptions.iter().filter(|it| it.channel == channel);
                    let all = own.clone().flat_map(|it| &it.received);
                    let received = all.filter(|it| **it == number).count() as u64;
                    let is_excused =
                        own.clone().any(|it| !it.has_ended() && it.subscribe.0 < completed_us);
                    if answer != received && !(is_excused && (answer, received) == (1, 0)) {
                        return violation(
                            "counts",
                            format!("{number}: {call:?} arrived {received} times"),
                        );
                    }
                }
            }
        }
        Ok(())
    }

    /// Adds a subscription's start as the operation `start`, and its end as the next.
    fn place(
        &self,
        graph: &mut Graph,
        start: usize,
        subscription: &Subscription,
        order: &[(usize, u64)],
    ) -> Checked<()> {
        let Subscription { channel, subscribe, unsubscribe, received } = subscription;
        let Some(confirmed_us) = subscribe.1 else { return Ok(()) };
        // A connection that ends can lose any of its last messages.
        let ended = unsubscribe.filter(|_| subscription.has_ended()).unwrap_or((0, None));
        graph.time(start, subscribe.0, subscribe.1);
        graph.time(start + 1, ended.0, ended.1);
        let chain = [&[start][..], &received[..], &[start + 1][..]].concat();
        chain.windows(2).for_each(|pair| graph.order(pair[0], pair[1]));
        let published = order.iter().map(|it| it.0);
        let published: Vec<usize> =
            published.filter(|it| self.calls[*it].action == Action::Publish(*channel)).collect();
        let first = published.iter().position(|it| received.contains(it));
        for (at, number) in published.iter().enumerate().filter(|it| !received.contains(it.1)) {
            let (invoked_us, completed_us) = self.calls[*number].times;
            match first {
                Some(first) if at < first => graph.order(*number, start),
                Some(_) => graph.order(start + 1, *number),
                None if invoked_us > confirmed_us && completed_us < Some(ended.0) => {
                    return violation("counts", format!("{subscription:?} has missed {number}"));
                }
                None => (),
            }
        }
        Ok(())
    }
}
