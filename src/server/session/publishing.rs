//! PUBLISH and SPUBLISH, which only the master takes: another node may be cut off from the cluster and not know it.
//!
//! The answer needs the other nodes. So that a pipeline does not wait for them once for each message, those that
//! follow each other in the queue leave together.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use resp::{Reply, Request};

use super::{Session, Taken, for_a_read};
use crate::command::connection::Connection;
use crate::command::parse::{check_command, command_bytes};
use crate::command::spec::{Kind, Spec};
use crate::command::table;
use crate::keyspace::ChannelMessage;
use crate::server::pubsub::broker::{InFlight, Received};
use crate::server::{Backend, Refusal};

/// Messages of one client that may leave together.
const RUN_MAX: usize = 1000;

/// Messages that have left and are not answered yet: those of the first requests in the queue, in order.
#[derive(Default)]
pub(super) struct Published {
    messages: VecDeque<InFlight>,
}

impl Published {
    /// Until then a client that hears its own messages is sent none: they come behind the replies, as in Redis.
    pub(super) fn is_answered(&self) -> bool {
        self.messages.is_empty()
    }
}

impl Session {
    /// Publishes what the first request says.
    pub(super) fn publish(
        &mut self,
        spec: &Spec,
        requests: &VecDeque<Request>,
        out: &mut BytesMut,
        backend: &dyn Backend,
    ) -> Taken {
        // Whoever hears of an update must find it.
        if !self.gathered.is_empty() {
            return Taken::Later;
        }
        let now_us = self.shared.now_us();
        let left = |until_us: u64| Some(Duration::from_micros(until_us.saturating_sub(now_us)));
        if self.published.is_answered() {
            let args = &requests[0].arguments;
            if let Err(reply) = self.may_publish(spec, args, backend) {
                return self.emit(reply, out);
            }
            for message in requests.iter().map_while(message_of).take(RUN_MAX) {
                match self.shared.publishing.publish(&message, self.connection.clone(), now_us) {
                    Ok(in_flight) => self.published.messages.push_back(in_flight),
                    Err(at_us) if self.published.is_answered() => {
                        return Taken::Park(None, left(at_us));
                    }
                    Err(_) => break,
                }
            }
        }
        let first = self.published.messages.front().expect("the first request publishes");
        let InFlight { number, until_us, .. } = *first;
        let reply = match self.shared.publishing.received(number, until_us <= now_us) {
            Received::Waits => return Taken::Park(None, left(until_us)),
            Received::Unconfirmed(_) if backend.lease(u64::MAX).is_err() => {
                Refusal::Uncertain.reply(None)
            }
            Received::By(count) | Received::Unconfirmed(count) => Reply::Integer(count as i64),
        };
        self.shared.publishing.forget(number);
        self.published.messages.pop_front();
        self.emit(reply, out);
        if self.published.is_answered() && self.is_subscribed() {
            self.deliver(out);
        }
        Taken::Done
    }

    fn may_publish(&self, spec: &Spec, args: &[Bytes], backend: &dyn Backend) -> Result<(), Reply> {
        check_command(command_bytes(args))?;
        let key = spec.keys_of(args).next().map(|key| &key[..]);
        backend.lease(u64::MAX).map_err(|refusal| self.refuse(&for_a_read(refusal), key))
    }

    /// In a transaction that needs no log. Answers how many of this node's subscribers got it.
    pub(super) fn publish_in_transaction(
        &self,
        message: &ChannelMessage,
        backend: &dyn Backend,
    ) -> Reply {
        match backend.lease(u64::MAX) {
            Ok(()) => {
                let messages = std::slice::from_ref(message);
                Reply::Integer(self.shared.publishing.publish_all(messages) as i64)
            }
            Err(refusal) => self.refuse(&for_a_read(refusal), None),
        }
    }

    /// Nobody waits for answers any more.
    pub(super) fn forget_published(&mut self) {
        for message in self.published.messages.drain(..) {
            self.shared.publishing.forget(message.number);
        }
    }
}

/// What a request publishes, if it may be taken up together with one before it.
fn message_of(request: &Request) -> Option<ChannelMessage> {
    let args = &request.arguments;
    let spec = table::find(args.first()?)?;
    let Kind::Connection(command @ (Connection::Publish | Connection::SPublish)) = spec.kind else {
        return None;
    };
    spec.check_arity(args).ok()?;
    check_command(command_bytes(args)).ok()?;
    command.message(args)
}
