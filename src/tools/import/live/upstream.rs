//! Proves that a source which is itself a replica has all writes of its master.
//!
//! Neither an open link nor silence proves that, because writes can wait in a slow link or in a
//! paused server. The proof is that the source reaches an offset which the master at the top of its
//! chain has reported after the question arose.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};

use super::server::{Info, Server, for_source};

/// How long a server above the source may take to reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the source may receive nothing while it is behind its master.
const STALL_MAX: Duration = Duration::from_secs(10);
/// The same limit while a link of the chain is down. A replica reconnects once a second.
const RECONNECT_MAX: Duration = Duration::from_secs(3);
const POLL_PAUSE: Duration = Duration::from_millis(20);
/// The longest chain of replicas that is followed, which also ends a cycle.
const CHAIN_MAX: usize = 16;

const ADVICE: &str = "Let it catch up, or import from its master. If the master is lost, promote the \
    replica with REPLICAOF NO ONE";

/// Where the writes of a source come from.
pub(super) enum Origin {
    /// The source is a master.
    Source,
    Master(TopMaster),
    /// The source is a replica whose master cannot be asked, for this reason.
    Unknown(String),
}

/// The master at the top of a chain of replicas, at the moment of its reply.
pub(super) struct TopMaster {
    pub address: String,
    replication_id: String,
    offset: u64,
    /// Whether a replica of the chain had no link to its master.
    is_cut_off: bool,
}

/// Follows the chain of replicas from `source` to its master, with the source's credentials. Fails
/// if the master cannot be asked and a link is known to be down.
pub(super) fn find_origin(source: &mut Server) -> anyhow::Result<Origin> {
    let (mut info, mut address) = (source.info()?, source.address.clone());
    if !info.is_replica() {
        return Ok(Origin::Source);
    }
    // Before Redis 4, the servers of a chain share neither an id nor their offsets.
    let replication_id = info.text("master_replid").map(str::to_owned);
    let (mut cut_off, mut links) = (None, 0..CHAIN_MAX);
    let obstacle = loop {
        if info.text("master_link_status") != Some("up") {
            cut_off.get_or_insert_with(|| address.clone());
        }
        let Some(master) = links.next().and_then(|_| master_address(&address, &info)) else {
            break format!("the master of {address} is unknown");
        };
        address = master;
        info = match source.at(&address).info_within(REPLY_TIMEOUT) {
            Ok(info) => info,
            Err(error) => {
                break format!(
                    "its master {address} cannot be asked ({})",
                    for_source(&error.to_string())
                );
            }
        };
        if info.is_replica() {
            continue;
        }
        let shared_id = replication_id.filter(|id| info.text("master_replid") == Some(id));
        let Some((replication_id, offset)) = shared_id.zip(info.number("master_repl_offset"))
        else {
            break format!("its master {address} does not report the same replication id");
        };
        let is_cut_off = cut_off.is_some();
        return Ok(Origin::Master(TopMaster { address, replication_id, offset, is_cut_off }));
    };
    match cut_off {
        Some(replica) => bail!(
            "the replica {replica} has no link to its master, so the source may lack writes. {ADVICE}"
        ),
        None => Ok(Origin::Unknown(obstacle)),
    }
}

/// Returns why it cannot be proved that the replica at `address` is current.
pub(super) fn unproven(address: &str, obstacle: &str) -> String {
    format!(
        "the source {address} is a replica, and {obstacle}, so the copy may lack writes; import from its master, or \
         promote the replica with REPLICAOF NO ONE once the writers have stopped"
    )
}

/// Waits until `source` has every write that its master had acknowledged when this call began, and returns the
/// address of that master. Fails if that cannot be proved.
pub(super) fn wait_until_current(source: &mut Server) -> anyhow::Result<String> {
    let master = match find_origin(source)? {
        Origin::Source => return Ok(source.address.clone()),
        Origin::Master(master) => master,
        Origin::Unknown(obstacle) => bail!(unproven(&source.address, &obstacle)),
    };
    let patience = if master.is_cut_off { RECONNECT_MAX } else { STALL_MAX };
    let (mut reached, mut since) = (0, Instant::now());
    loop {
        let info = source.info()?;
        let is_same_history = info.text("master_replid") == Some(&master.replication_id);
        match info.number("master_repl_offset").filter(|_| is_same_history) {
            Some(offset) if offset >= master.offset => return Ok(master.address),
            Some(offset) if offset > reached => (reached, since) = (offset, Instant::now()),
            _ => {}
        }
        ensure!(
            since.elapsed() < patience,
            "the source {} is a replica that is {} bytes behind its master {}, and has received \
             nothing for {}. {ADVICE}",
            source.address,
            master.offset - reached,
            master.address,
            humantime::format_duration(patience)
        );
        std::thread::sleep(POLL_PAUSE);
    }
}

/// Returns the address of the master that the replica at `address` names in its INFO.
fn master_address(address: &str, info: &Info) -> Option<String> {
    let (host, port) = (info.text("master_host")?, info.number("master_port")?);
    let ip = host.parse::<IpAddr>().ok();
    let is_local = |host: &str| {
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
    };
    let (replica_host, _) = address.rsplit_once(':')?;
    Some(match ip {
        // A loopback address means the replica's machine, which may not be this one.
        _ if is_local(host) && !is_local(replica_host) => format!("{replica_host}:{port}"),
        Some(IpAddr::V6(ip)) => format!("[{ip}]:{port}"),
        _ => format!("{}:{port}", host.replace(char::is_control, " ")),
    })
}
