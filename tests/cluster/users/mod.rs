//! Users on real clusters: logging in, every way in which a client could get around its rules, and
//! failures of nodes.

mod audit;
mod failures;
mod login;
mod messages;
mod revocation;
mod secrets;

use resp::Reply;
use test_support::{Cluster, eventually, text};

use crate::wire::Wire;

/// The rules of the user `app` at the start of a test.
const APP: &str = "reset on >app-secret ~app:* &news:* +@all -@admin";

/// Starts three nodes with the users `admin` and `app`, and returns a connection of `admin` to the
/// master. The user `default` keeps only INFO, through which the test watches the nodes.
fn start() -> (Cluster, Wire) {
    let cluster = Cluster::start();
    let mut admin = Wire::to_master(&cluster);
    expect(&mut admin, "ACL SETUSER admin on >admin-secret ~* &* +@all", "+OK");
    expect(&mut admin, "AUTH admin admin-secret", "+OK");
    expect(&mut admin, "ACL SETUSER default reset on nopass +info", "+OK");
    reset_app(&mut admin);
    cluster.wait_until_healthy();
    (cluster, admin)
}

fn reset_app(admin: &mut Wire) {
    expect(admin, &format!("ACL SETUSER app {APP}"), "+OK");
}

/// Opens a connection of `user`, whose password is `USER-secret`, once the node knows that user.
fn log_in(cluster: &Cluster, member: usize, user: &str) -> Wire {
    eventually(&format!("{user} can log in"), || {
        std::net::TcpStream::connect(cluster.address(member)).ok()?;
        let mut wire = Wire::connect(cluster, member);
        wire.send(&format!("AUTH {user} {user}-secret"));
        (wire.try_reply()? == Reply::OK).then_some(wire)
    })
}

/// Sends commands as one pipeline, and asserts that each reply, in the notation of the golden
/// scripts, starts with the expected text. Both lists are separated by semicolons.
#[track_caller]
fn expect(wire: &mut Wire, commands: &str, replies: &str) {
    wire.send(commands);
    receive(wire, replies);
}

/// Asserts what the next replies or messages start with, as [`expect`] does.
#[track_caller]
fn receive(wire: &mut Wire, replies: &str) {
    for (position, expected) in replies.split("; ").enumerate() {
        let reply = text::of(&wire.reply());
        assert!(reply.starts_with(expected), "reply {position} is {reply}, not {expected}");
    }
}

/// Asserts that the node closes the connection without sending anything more.
#[track_caller]
fn assert_closed(wire: &mut Wire) {
    assert_eq!(wire.try_reply(), None);
}

/// Polls until the reply to a command starts with the expected text.
#[track_caller]
fn await_reply(wire: &mut Wire, command: &str, expected: &str) {
    eventually(&format!("{command} returns {expected}"), || {
        text::of(&wire.ask(command)).starts_with(expected).then_some(())
    });
}
