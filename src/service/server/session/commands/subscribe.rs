//! SUBSCRIBE, UNSUBSCRIBE, their pattern and shard variants, and PUBSUB.
//!
//! Every node accepts them, so a subscription survives a change of master.

use bytes::Bytes;
use resp::Reply;

use super::help::{self, help, subcommand_syntax};
use crate::command::admission::{Action, Admitted};
use crate::command::connection::Connection;
use crate::server::clients::mailbox::Kind;
use crate::server::clients::state::ClientState;
use crate::server::pubsub::broker::Broker;
use crate::server::pubsub::subscriptions::Subscriptions;

/// Implements SUBSCRIBE, UNSUBSCRIBE and their variants. Returns one reply for each channel or
/// pattern, or a single reply if there are none.
pub fn change(broker: &Broker, client: &ClientState, call: Admitted) -> Vec<Reply> {
    let (kind, subscribes) = match call.action() {
        Action::Connection(Connection::Subscribe) => (Kind::Channel, true),
        Action::Connection(Connection::PSubscribe) => (Kind::Pattern, true),
        Action::Connection(Connection::SSubscribe) => (Kind::ShardChannel, true),
        Action::Connection(Connection::Unsubscribe) => (Kind::Channel, false),
        Action::Connection(Connection::PUnsubscribe) => (Kind::Pattern, false),
        Action::Connection(Connection::SUnsubscribe) => (Kind::ShardChannel, false),
        _ => unreachable!("{} does not change subscriptions", call.spec().name),
    };
    let (subscriptions, mailbox, names) =
        (broker.subscriptions(), client.mailbox_for_subscribing(), &call.args()[1..]);
    // UNSUBSCRIBE without names ends all subscriptions of its kind.
    let all = if names.is_empty() { mailbox.names(kind) } else { Vec::new() };
    let reply = |name: Reply| {
        let [channels, patterns, shard_channels] = mailbox.counts();
        let count = match kind {
            Kind::ShardChannel => shard_channels,
            Kind::Channel | Kind::Pattern => channels + patterns,
        };
        Reply::Push(vec![Reply::bulk(call.spec().name), name, Reply::Integer(count as i64)])
    };
    let mut replies = Vec::with_capacity(names.len().max(1));
    for name in names.iter().chain(&all) {
        match subscribes {
            true => subscriptions.subscribe(kind, name, client.id(), mailbox),
            false => subscriptions.unsubscribe(kind, name, client.id(), mailbox),
        }
        replies.push(reply(Reply::Bulk(name.clone())));
    }
    broker.report_subscribers(false);
    if replies.is_empty() {
        replies.push(reply(Reply::Null));
    }
    replies
}

/// Like [`change`], but inside a transaction, where the command must name exactly one channel or
/// pattern.
pub fn change_in_transaction(broker: &Broker, client: &ClientState, call: Admitted) -> Reply {
    if matches!(call.action(), Action::Connection(Connection::SSubscribe)) {
        return Reply::error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
    }
    change(broker, client, call).swap_remove(0)
}

/// Ends all subscriptions of a client and drops its pending messages.
pub fn unsubscribe_all(broker: &Broker, client: &ClientState) {
    if client.is_subscribed() {
        broker.subscriptions().unsubscribe_all(client.id(), client.mailbox());
    }
    client.mailbox().take();
}

/// Implements PUBSUB.
pub fn pubsub(subscriptions: &Subscriptions, args: &[Bytes]) -> Reply {
    let rest = &args[2..];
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
        _ => help(help::PUBSUB),
    }
}
