//! Continues a subscriber where its last connection ended, and tells the proxy what the next connection
//! needs; see [`crate::proxy::resumption`].

use bytes::Bytes;

use crate::proxy::protocol::{Message, Note};
use crate::proxy::resumption::{InDoubt, Position, Progress};
use crate::server::clients::state::ClientState;
use crate::server::pubsub::sequence::NotResumed;
use crate::server::session::attachment::{Attachment, Resumption};
use crate::server::session::context::Context;
use crate::server::{ClientRefusal, Shared};

/// Handles the trailer of the message that ends a restoration. It may end the connection.
pub fn begin(cx: Context, attachment: &mut Attachment, args: &[Bytes]) {
    let trailer: Option<Option<Position>> = Message::trailer(args);
    let broker = &cx.shared.pubsub;
    let resumed = match trailer {
        None => broker.with_registrar(|it, _| it.resume_without_position(cx.client)),
        Some(from) => {
            attachment.resumption = Some(Resumption::default());
            attachment.paces_changes = Message::trailer::<(Option<Position>, InDoubt, bool)>(args)
                .is_some_and(|(.., is_paced)| is_paced);
            attachment.report(Progress::Welcome { process: cx.shared.seed });
            broker.resume(cx.client, from, InDoubt::of(args).subscribing_since)
        }
    };
    match resumed {
        Ok(()) => (),
        Err(NotResumed::Behind) => attachment.refuse(ClientRefusal::Loading),
        Err(NotResumed::Inexact(reason)) => {
            let (id, address) = (cx.client.id(), cx.client.address());
            let index = trailer.flatten().map_or(0, |from| from.entry);
            tracing::warn!(
                "closed subscriber {id} from {address}, which cannot continue after index {index}: {reason}"
            );
            attachment.end_with(Note::Goodbye);
        }
    }
}

/// Adds a note for the subscriber's position and for a SCRIPT FLUSH, if the proxy does not know them yet.
pub fn update(attachment: &mut Attachment, shared: &Shared, client: &ClientState) {
    let Attachment { resumption: Some(resumption), notes, .. } = attachment else { return };
    if client.is_subscribed() && resumption.served != resumption.reported {
        resumption.reported = resumption.served;
        notes.extend(resumption.served.map(|it| Note::Progress(Progress::Served(it))));
    }
    let flushed_at = shared.scripts.flushed_at();
    if std::mem::replace(&mut resumption.flushed_at, flushed_at) != flushed_at {
        notes.push(Note::Progress(Progress::ScriptsFlushed(flushed_at)));
    }
}
