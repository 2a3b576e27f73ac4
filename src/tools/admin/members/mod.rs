//! Lists and changes the members of a running cluster, through `AK.MEMBER`.
//!
//! The cluster completes each change by itself, so interrupting the caller undoes nothing.

pub mod instructions;
pub mod listing;
pub mod setup;
pub mod sync;
pub mod tolerance;

use std::time::Duration;

use anyhow::bail;
use resp::Reply;

use self::listing::Listed;
use crate::client::{Cluster, Master};
use crate::terminal::progress::print_line;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// While a wait lasts, its progress is printed after this many polls.
const POLLS_PER_LINE: u32 = 20;
/// How long the cluster may be unavailable before a change fails.
const PATIENCE: Duration = Duration::from_secs(15);

/// A node has replied ERR to a change, with this reason.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Invalid(String);

/// Connects to `cluster`, to list the members or else to change them.
pub fn connect(cluster: &Cluster, only_lists: bool) -> anyhow::Result<Master> {
    let connect = if only_lists { Cluster::master } else { Cluster::master_to_change };
    Ok(connect(cluster)?.with_patience(PATIENCE))
}

/// Sends a change to the master. Every change can be repeated, so it is retried through a failover.
pub fn change(master: &mut Master, arguments: &[&str]) -> anyhow::Result<()> {
    match master.call(&[&["AK.MEMBER"], arguments].concat())? {
        Reply::Error(text) => match text.strip_prefix("ERR ") {
            Some(reason) => Err(Invalid(reason.to_owned()).into()),
            None => Err(master.explain(&text)),
        },
        _ => Ok(()),
    }
}

/// Removes the member `name`, and waits until it has left.
pub fn remove(master: &mut Master, name: &str) -> anyhow::Result<()> {
    match change(master, &["REMOVE", name]) {
        // If the member is gone, an earlier attempt has taken effect although its reply was lost.
        Err(error) if error.is::<Invalid>() => {
            let is_gone = listing::fetch(master)?.iter().all(|member| member.name != name);
            if is_gone { Ok(()) } else { Err(error) }
        }
        result => result.and_then(|()| wait_until(master, name, |member| member.is_none())),
    }
}

/// Polls the member `name` until `is_done` accepts it, and prints its progress meanwhile.
pub fn wait_until(
    master: &mut Master,
    name: &str,
    is_done: fn(Option<&Listed>) -> bool,
) -> anyhow::Result<()> {
    let mut was_listed = false;
    for poll in 1u32.. {
        let members = listing::fetch(master)?;
        let member = members.iter().find(|member| member.name == name);
        match member {
            _ if is_done(member) => break,
            None if was_listed => bail!("{name} was removed meanwhile"),
            Some(member) if poll.is_multiple_of(POLLS_PER_LINE) => {
                print_line(&format!("{name} is {}: {}", member.state, member.note(&members)));
            }
            _ => {}
        }
        was_listed |= member.is_some();
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
