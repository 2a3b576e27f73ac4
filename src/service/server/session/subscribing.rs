//! Holds the replies to a change of subscriptions until the log has it (`pubsub/registrar/`).
//!
//! Consecutive commands that all subscribe, or all unsubscribe, share that wait. Any other request waits
//! behind them.

use std::time::Duration;

use resp::Request;

use super::context::Context;
use super::respond::Responder;
use super::turn::Step;
use crate::command::connection::Connection;
use crate::command::spec::Kind;
use crate::command::table;
use crate::server::ClientRefusal;
use crate::server::clients::mailbox::Changing;
use crate::server::pubsub::registrar::Confirmation;

/// No further command joins a change whose replies have this size.
const HELD_BYTES_MAX: usize = 256 << 10;
/// How often a waiting client of a proxy checks that its node is still the master.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

fn change_of(request: &Request) -> Option<Changing> {
    use Connection::{PSubscribe, PUnsubscribe, SSubscribe, SUnsubscribe, Subscribe, Unsubscribe};
    match table::find_call(&request.arguments)?.kind {
        Kind::Connection(Subscribe | PSubscribe | SSubscribe) => Some(Changing::Subscribing),
        Kind::Connection(Unsubscribe | PUnsubscribe | SUnsubscribe) => {
            Some(Changing::Unsubscribing)
        }
        _ => None,
    }
}

/// Sends the held replies if their change has taken effect. Returns what the connection must do, unless
/// the session may go on to the request `next`.
#[inline]
pub fn settle(cx: Context, responder: &mut Responder, next: Option<&Request>) -> Option<Step> {
    cx.client.is_changing_subscriptions().then(|| confirm(cx, responder, next))?
}

fn confirm(cx: Context, responder: &mut Responder, next: Option<&Request>) -> Option<Step> {
    let (mailbox, state) = (cx.client.mailbox(), &mut *responder.state);
    let change = mailbox.changing()?;
    if next.and_then(change_of) == Some(change) && state.unconfirmed.len() < HELD_BYTES_MAX {
        return None;
    }
    let may_wait = !cx.is_closing() && (!cx.client.is_proxied() || cx.check_master().is_ok());
    match cx.shared.pubsub.with_registrar(|it, local| it.confirm(local, cx.client)) {
        Confirmation::Done => mailbox.end_change(),
        Confirmation::Pending if may_wait => return Some(Step::Park(Some(POLL_INTERVAL))),
        Confirmation::Pending | Confirmation::Failed => {
            state.attachment.iter_mut().for_each(|it| it.refuse(ClientRefusal::Uncertain));
            return Some(Step::Close);
        }
    }
    let replies = std::mem::take(&mut state.unconfirmed);
    if change == Changing::Unsubscribing {
        responder.deliver();
    }
    responder.out.extend_from_slice(&replies);
    responder.deliver();
    None
}
