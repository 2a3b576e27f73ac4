//! Gives a relay that closes an abandoned round its connections to the master.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep_until;

use super::connection::Services;
use super::control::Origin;
use super::relay::{Action, Need, Relay};
use super::transport::Transport;

/// Runs `closer` on the runtime with the index `thread`. `origin` is that of the round's client, whose
/// certificate may be its login.
pub async fn run(mut closer: Box<Relay>, origin: Origin, services: Arc<Services>, thread: usize) {
    let (nodes, mut node) = (&services.nodes, None);
    loop {
        let route_changed = nodes.route_changed.notified();
        let outcome = match closer.advance(services.now_us(), nodes.route()) {
            Action::Close => return,
            Action::Disconnect => {
                node = None;
                Ok(())
            }
            Action::Connect => tokio::select! {
                attached = attach(&mut closer, &origin, &services, thread) => {
                    attached.map(|stream| node = Some(stream))
                }
                () = route_changed => Err(io::Error::other("the master has changed")),
            },
            Action::Wait(until_us) => {
                let until = until_us.map(|us| services.started + Duration::from_micros(us));
                tokio::select! {
                    Some(received) = async { Some(receive(node.as_mut()?, &mut closer).await) } => received,
                    Some(()) = async { sleep_until(until?.into()).await; Some(()) } => Ok(()),
                    () = route_changed => Ok(()),
                }
            }
        };
        if let Err(error) = outcome {
            node = None;
            closer.lose_node(services.now_us(), &error.to_string());
        }
    }
}

async fn attach(
    closer: &mut Relay,
    origin: &Origin,
    services: &Services,
    thread: usize,
) -> io::Result<Transport> {
    let mut opened = services.nodes.clone().connect(thread, Need::Nothing).await?;
    if let Transport::Shared(stream) = &opened.stream {
        stream.stay();
    }
    services.introduce(origin, &opened, closer);
    opened.stream.write_all(&closer.to_node().split()).await?;
    opened.stream.flush().await?;
    Ok(opened.stream)
}

async fn receive(stream: &mut Transport, closer: &mut Relay) -> io::Result<()> {
    let mut bytes = [0; 512];
    let count @ 1.. = stream.read(&mut bytes).await? else {
        return Err(io::ErrorKind::UnexpectedEof.into());
    };
    closer.receive_from_node(&bytes[..count]);
    Ok(())
}
