//! Lists and changes the members of a running cluster, through `AK.MEMBER`.
//!
//! The cluster completes each change by itself, so interrupting the caller undoes nothing.

pub mod instructions;
pub mod listing;
pub mod setup;
pub mod sync;
pub mod tolerance;

use std::time::Duration;

use anyhow::{anyhow, bail};
use resp::Reply;

use self::listing::Listed;
use crate::client::{Cluster, Master, Report};
use crate::status::NodeInfo;
use crate::terminal::progress::print_line;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// While a wait lasts, its progress is printed after this many polls.
const POLLS_PER_LINE: u32 = 20;
/// How long the cluster may be unavailable before a change fails.
const PATIENCE: Duration = Duration::from_secs(15);
/// The cluster version from which the members can change.
const MEMBERS_VERSION: u16 = 2;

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
    let reply = master.call(&[&["AK.MEMBER"], arguments].concat());
    match reply.map_err(|error| with_upgrade_advice(error, master.first_status()))? {
        Reply::Error(text) => match text.strip_prefix("ERR ") {
            Some(_) if runs_old_release(master) => {
                bail!(
                    "the cluster runs a release that cannot change members; upgrade all nodes first"
                )
            }
            Some(reason) => Err(Invalid(reason.to_owned()).into()),
            None => Err(master.explain(&text)),
        },
        _ => Ok(()),
    }
}

/// Returns whether the node that has replied last lacks AK.MEMBER.
fn runs_old_release(master: &mut Master) -> bool {
    let Ok(Reply::Bulk(text)) = master.call(&["INFO", "arakoon"]) else { return false };
    let status = Report::parse(&String::from_utf8_lossy(&text)).status;
    status.has_opened_log() && status.versions.supported < MEMBERS_VERSION
}

/// Adds the remedy to the error of a change if a member keeps the cluster version too low for it.
fn with_upgrade_advice(error: anyhow::Error, status: &NodeInfo) -> anyhow::Error {
    // A cluster has no version before it bootstraps.
    let (versions, has_bootstrapped) = (&status.versions, status.last_index > 0);
    let is_too_low = |version: Option<u16>| version < Some(MEMBERS_VERSION);
    let is_blocked = versions.supported < MEMBERS_VERSION
        || versions.members.iter().any(|(_, supported)| is_too_low(*supported));
    match has_bootstrapped && is_too_low(versions.current) && is_blocked {
        true => anyhow!(
            "{error}. Every member must run the new release first. In place of a lost machine, start an \
             empty node under its name; if that has other addresses, put them into all config files and \
             restart the other nodes one at a time"
        ),
        false => error,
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

#[test]
fn only_a_cluster_of_an_old_version_gets_the_advice_to_upgrade() {
    let is_advised = |last_index, current| {
        let mut status = NodeInfo { last_index, ..NodeInfo::default() };
        (status.versions.current, status.versions.supported) = (Some(current), MEMBERS_VERSION);
        status.versions.members.push(("n2".to_owned(), None));
        with_upgrade_advice(anyhow!("refused"), &status).to_string().contains("new release")
    };
    assert!(is_advised(5, 1));
    assert!(!is_advised(5, MEMBERS_VERSION));
    assert!(!is_advised(0, 0));
}
