//! SUBSCRIBE and its like, PUBSUB, and what a subscriber is sent and may say.
//!
//! Every node answers them, so that a subscription goes on when another node becomes the master.

use bytes::{Bytes, BytesMut};
use resp::{Protocol, Reply};

use super::administration::subcommand_syntax;
use super::help::{PUBSUB as PUBSUB_HELP, help};
use super::{Session, Taken};
use crate::command::connection::Connection;
use crate::command::spec::{self, Spec};
use crate::server::pubsub::subscriptions::Kind;
use crate::server::statistics::monitors::Monitor;

/// What a command changes, and the first word of its replies.
struct Change {
    kind: Kind,
    begins: bool,
    word: &'static str,
}

impl Change {
    fn of(command: Connection) -> Option<Change> {
        let (kind, begins, word) = match command {
            Connection::Subscribe => (Kind::Channel, true, "subscribe"),
            Connection::PSubscribe => (Kind::Pattern, true, "psubscribe"),
            Connection::SSubscribe => (Kind::ShardChannel, true, "ssubscribe"),
            Connection::Unsubscribe => (Kind::Channel, false, "unsubscribe"),
            Connection::PUnsubscribe => (Kind::Pattern, false, "punsubscribe"),
            Connection::SUnsubscribe => (Kind::ShardChannel, false, "sunsubscribe"),
            _ => return None,
        };
        Some(Change { kind, begins, word })
    }
}

impl Session {
    /// SUBSCRIBE and its like: one reply for each name.
    pub(super) fn subscription(
        &mut self,
        command: Connection,
        args: &[Bytes],
        out: &mut BytesMut,
    ) -> Taken {
        if !self.gathered.is_empty() {
            return Taken::Later;
        }
        let replies = self.change_subscriptions(command, &args[1..]);
        // No message may come behind the reply that ends its subscription.
        self.deliver(out);
        for reply in replies {
            self.emit(reply, out);
        }
        Taken::Done
    }

    /// The same in a transaction, with one name.
    pub(super) fn subscription_in_transaction(
        &mut self,
        command: Connection,
        args: &[Bytes],
    ) -> Reply {
        if command == Connection::SSubscribe {
            return Reply::error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
        }
        self.change_subscriptions(command, &args[1..]).swap_remove(0)
    }

    /// One reply for each name, or one in all if there is no name.
    fn change_subscriptions(&mut self, command: Connection, names: &[Bytes]) -> Vec<Reply> {
        let Change { kind, begins, word } =
            Change::of(command).expect("only subscriptions come here");
        let (subscriptions, mailbox) =
            (&self.shared.publishing.subscriptions, &self.signals.mailbox);
        let all = if names.is_empty() { mailbox.names(kind) } else { Vec::new() };
        let reply = |name: Reply| {
            let [channels, patterns, shard_channels] = mailbox.counts();
            let count = match kind {
                Kind::ShardChannel => shard_channels,
                Kind::Channel | Kind::Pattern => channels + patterns,
            };
            Reply::Push(vec![Reply::bulk(word), name, Reply::Integer(count as i64)])
        };
        let mut replies = Vec::with_capacity(names.len().max(1));
        for name in names.iter().chain(&all) {
            match begins {
                true => subscriptions.subscribe(kind, name, self.id, mailbox),
                false => subscriptions.unsubscribe(kind, name, self.id, mailbox),
            }
            replies.push(reply(Reply::Bulk(name.clone())));
        }
        if replies.is_empty() {
            replies.push(reply(Reply::Null));
        }
        replies
    }

    /// Ends all subscriptions. What still waits is not sent any more.
    pub(super) fn unsubscribe_all(&self) {
        let mailbox = &self.signals.mailbox;
        if mailbox.is_in_use() {
            self.shared.publishing.subscriptions.unsubscribe_all(self.id, mailbox);
        }
        mailbox.take();
    }

    /// PUBSUB. The table has checked the subcommand and its arity.
    pub(super) fn pubsub(&self, args: &[Bytes]) -> Reply {
        let rest = &args[2..];
        let subscriptions = &self.shared.publishing.subscriptions;
        let names = |kind| match rest {
            [] | [_] => {
                let names = subscriptions.names(kind, rest.first().map(|pattern| &pattern[..]));
                Reply::Array(names.into_iter().map(Reply::Bulk).collect())
            }
            _ => subcommand_syntax("PUBSUB", &args[1]),
        };
        let subscribers = |kind| {
            let count = |name: &Bytes| {
                let count = subscriptions.subscribers(kind, name) as i64;
                [Reply::Bulk(name.clone()), Reply::Integer(count)]
            };
            Reply::Array(rest.iter().flat_map(count).collect())
        };
        match String::from_utf8_lossy(&args[1]).to_ascii_lowercase().as_str() {
            "channels" => names(Kind::Channel),
            "shardchannels" => names(Kind::ShardChannel),
            "numsub" => subscribers(Kind::Channel),
            "shardnumsub" => subscribers(Kind::ShardChannel),
            "numpat" => Reply::Integer(subscriptions.count(Kind::Pattern) as i64),
            _ => help(PUBSUB_HELP),
        }
    }

    /// Whether it has subscribed to anything.
    pub fn is_subscribed(&self) -> bool {
        self.signals.mailbox.is_in_use()
    }

    /// In RESP2 a subscriber can do little else: it could not tell a reply from a message.
    pub(super) fn only_listens(&self) -> bool {
        self.protocol == Protocol::Resp2 && self.is_subscribed()
    }

    /// Encodes the messages and lines that wait. Nothing may be gathered.
    pub fn deliver(&mut self, out: &mut BytesMut) {
        if self.published.is_answered() && !self.owes_reply() {
            for push in self.signals.mailbox.take() {
                self.send(&push, out);
            }
        }
        for line in self.monitor.iter().flat_map(Monitor::take) {
            self.send(&line, out);
        }
    }
}

/// SUBSCRIBE and its like.
pub(super) fn is_subscription(spec: &Spec) -> bool {
    matches!(spec.kind, spec::Kind::Connection(command) if Change::of(command).is_some())
}

/// Why it cannot be part of a transaction.
pub(super) fn refused_in_transaction(spec: &Spec, args: &[Bytes]) -> Option<Reply> {
    (is_subscription(spec) && args.len() != 2).then(|| {
        Reply::error(format!(
            "ERR {} takes exactly one name in transactions: EXEC has one reply for each command",
            spec.name.to_uppercase()
        ))
    })
}

/// What a subscriber in RESP2 may say.
pub(super) fn may_listener_say(spec: &Spec) -> bool {
    use Connection::{Ping, Quit, Reset};
    is_subscription(spec) || matches!(spec.kind, spec::Kind::Connection(Ping | Quit | Reset))
}

/// What it hears if it says anything else.
pub(super) fn listener_may_not(spec: &Spec) -> Reply {
    Reply::error(format!(
        "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
         allowed in this context",
        spec.name
    ))
}
