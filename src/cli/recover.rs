//! `arakoon recover`: starts a new cluster from one surviving node after a majority is permanently
//! lost.
//!
//! This file reports to the operator, `server::startup::survivors` compares the nodes, and
//! `node::disaster_recovery` rewrites the directory.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use anyhow::{Context, bail};

use super::client::{ClientError, Connector};
use super::progress::Unit;
use super::status::query;
use super::{RecoverArgs, print};
use crate::config::Config;
use crate::disk::{Disk, RealDisk};
use crate::keyspace::Identity;
use crate::node::disaster_recovery::{self, NewCluster, Progress, Survivor};
use crate::node::startup::STAGING;
use crate::paxos::Index;
use crate::server::NodeInfo;
use crate::server::startup::survivors::{self, Others};
use crate::server::startup::{ClusterIdentity, ServerOptions, data_directory, open};
use crate::server::status::MemberInfo;
use crate::transaction_log;

/// How long a node may take to accept the connection and reply. It is long, so that a busy node is
/// not taken for a lost one.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// How often progress is logged.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// The last second that RFC 3339 can express, in ms since the epoch.
const TIME_MS_MAX: u64 = 253_402_300_799_000;

/// Compares the logs of the surviving nodes. With `--yes`, recovers the cluster from this node,
/// unless another node may have later writes.
pub fn run(args: &RecoverArgs) -> anyhow::Result<ExitCode> {
    let options = ServerOptions::for_node(Config::load(&args.config)?, &args.node, &args.config)?;
    let (config, name) = (&options.config, &args.node);
    let members = options.membership.names();
    let names = members.join(", ");
    if let Some(unknown) = args.without.iter().find(|it| *it == name || !members.contains(it)) {
        bail!(
            "--without {unknown}: expected a node in {} other than {name}",
            args.config.display()
        );
    }
    let (reports, all_known) = query_all(&args.client.for_config(config)?, config, args);
    let no_master = survivors::refuse_master(config, &reports).and(all_known);
    let dir = &options.node().dir;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    let no_data = || format!("{}: this directory has no data to recover", dir.display());
    let surveyed = dir.is_dir().then_some(()).with_context(no_data).and_then(|()| {
        let lock = data_directory::lock(dir)?;
        let usable = disaster_recovery::salvage(&disk, dir, &config.cluster.id, name)
            .map_err(survivors::explain)?;
        let own = disaster_recovery::survey(&usable.disk, dir, &config.cluster.id, name)?;
        Ok(((lock, usable), own.with_context(no_data)?))
    });
    if let (Err(_), Ok((_, own))) = (&no_master, &surveyed) {
        // A master may be running, so recovery is refused. Still show where this node's log ends,
        // so that the operator can assess an old node that has reappeared after a recovery.
        print(&describe(name, own))?;
    }
    no_master?;
    let ((_lock, usable), own) = surveyed?;
    if let Some((file, offset)) = &usable.ends_at {
        print(&format!(
            "The log of {name} is damaged in {} at byte {offset}. Only the entries before that are recovered; later writes \
             are lost unless another survivor has them.\n",
            file.display()
        ))?;
    }
    let stored = ClusterIdentity::read(dir)?;
    if survivors::is_witness(options.node(), stored.as_ref())
        || options.membership.own().is_witness()
    {
        bail!("{name} is a witness, which has no data; recover another node");
    }
    refuse_unlisted_survivors(&args.client.for_config(config)?, config, stored.as_ref())?;
    let next = format!(
        "Next, start {name}, and start the other nodes with empty directories. They copy the data from {name}, \
         and the cluster serves clients once all of them are running.\n"
    );
    let is_recovered =
        own.member_count == 0 && stored.as_ref().is_some_and(|it| it.members == members);
    if is_recovered && !args.reset_users {
        print(&format!("{name} is already the first node of a new cluster of {names}.\n{next}"))?;
        return Ok(ExitCode::SUCCESS);
    }
    let others = Others::find(&options, reports, &own, stored.as_ref(), &args.without);
    print(&format!("{}{}", describe(name, &own), others.describe()))?;
    if let Some(objection) = others.objection(name) {
        bail!("{objection}. Nothing was changed");
    }
    print(&format!(
        "Recovery loses every write that the other nodes acknowledged and {name} had not received. If {name} \
         was up to date, nothing is lost.\n"
    ))?;
    if args.reset_users {
        print(
            "Recovery removes all users. Only an [auth] table in the config protects the new cluster.\n",
        )?;
    }
    if !args.yes {
        print(&format!(
            "Nothing was changed. Add --yes to make {name} the first node of a new cluster of {names}. Nodes of \
             the old cluster cannot join it with their data.\n"
        ))?;
        return Ok(ExitCode::FAILURE);
    }
    let opened = open::open_offline(&options, &usable.disk)?;
    let cluster = NewCluster {
        skips_failed_commands: args.skip_failed_commands,
        resets_users: args.reset_users,
        ..new_cluster(&options)
    };
    let kept =
        disaster_recovery::recover(&disk, dir, opened, &cluster, &mut log_progress(own.rank.index))
            .context("the recovery failed, but no data was lost; fix the cause and run it again")?;
    // The staging directory now contains only empty directories, so a failure to remove it is
    // harmless.
    let _ = std::fs::remove_dir_all(dir.join(STAGING));
    print(&format!(
        "{name} is now the first node of a new cluster of {names}. The old data is kept in {}.\n{next}",
        kept.display()
    ))?;
    Ok(ExitCode::SUCCESS)
}

/// Fails if a member that the config does not list may be running, because it could be the master
/// or hold later writes.
fn refuse_unlisted_survivors(
    connector: &Connector,
    config: &Config,
    stored: Option<&ClusterIdentity>,
) -> anyhow::Result<()> {
    let Some((list, _)) = stored.and_then(|stored| stored.list.as_ref()) else { return Ok(()) };
    let unlisted = list
        .iter()
        .map(|(_, it)| it)
        .filter(|it| !it.is_witness() && config.node(&it.name).is_none());
    let unlisted: Vec<MemberInfo> = unlisted
        .map(|it| MemberInfo {
            name: it.name.clone(),
            client: it.client_address.clone(),
            ..MemberInfo::default()
        })
        .collect();
    let reports = query::fetch_all(connector, &unlisted, REPLY_TIMEOUT);
    match unlisted
        .iter()
        .zip(reports)
        .find(|(_, report)| !matches!(report, Err(ClientError::Unreachable(_))))
    {
        Some((MemberInfo { name, client, .. }, _)) => bail!(
            "the member {name} is running at {client}, but the config does not list it; add it, so that \
             its log is compared. Nothing was changed"
        ),
        None => Ok(()),
    }
}

/// Queries every node of the config. Returns each node's status, or `None` if it gave none, and an
/// error if such a node may be running.
fn query_all(
    connector: &Connector,
    config: &Config,
    args: &RecoverArgs,
) -> (Vec<Option<NodeInfo>>, anyhow::Result<()>) {
    let reports = query::fetch_all(connector, &query::config_members(config), REPLY_TIMEOUT);
    let all_known = config.nodes.iter().zip(&reports).try_for_each(|(node, report)| {
        let (name, address) = (&node.name, node.advertised());
        // The lock on its directory shows whether the node to recover is running.
        let is_given_up = *name == args.node || args.without.contains(name);
        let Err(cause) = report else { return Ok(()) };
        let advice = match cause {
            ClientError::Unreachable(_) | ClientError::Loading(_) => return Ok(()),
            ClientError::Closed if is_given_up => return Ok(()),
            ClientError::Closed => {
                format!(". If that is a proxy and {name} is lost, add --without {name}")
            }
            ClientError::Silent(_) => {
                ". Try again, or stop the process that listens there".to_owned()
            }
            _ => String::new(),
        };
        bail!(
            "{name} accepts connections at {address}, so its cluster may still be running, but it \
             cannot be queried: {cause}{advice}. Nothing was changed"
        )
    });
    let statuses = reports.into_iter().map(|report| match report {
        Ok(report) => Some(report.status),
        // A node that does not know the users yet reports nothing, but it is not a master.
        Err(ClientError::Loading(_)) => Some(NodeInfo { loading: true, ..NodeInfo::default() }),
        Err(_) => None,
    });
    (statuses.collect(), all_known)
}

fn describe(name: &str, own: &Survivor) -> String {
    let updated = own.updated_ms.map_or(String::new(), |ms| {
        let time = UNIX_EPOCH + Duration::from_millis(ms.min(TIME_MS_MAX));
        format!("; its last write was at {}", humantime::format_rfc3339_seconds(time))
    });
    format!(
        "{name} has {} in its log that it knows to be committed, and {}{updated}.\n{name}: {}\n",
        Unit::Items("entries").amount(own.chosen.0),
        Unit::Items("further entries").amount(own.rank.index.0 - own.chosen.0),
        survivors::rank_text(own.rank),
    )
}

/// Returns a cluster with a new identity, the nodes of the config, and all users.
pub(super) fn new_cluster(options: &ServerOptions) -> NewCluster {
    let (identity, members) = (Identity(fastrand::u128(..)), options.membership.names());
    NewCluster {
        identity,
        cluster_file: ClusterIdentity::new(identity, members.clone()).encode(),
        members,
        member_id: options.membership.own_id(),
        skips_failed_commands: false,
        resets_users: false,
        incarnation: open::new_incarnation(),
        log: transaction_log::Options::with_segment_bytes(options.config.cluster.log_segment_bytes),
    }
}

/// Logs the start of each phase, and its progress every [`PROGRESS_EVERY`].
fn log_progress(last: Index) -> impl FnMut(Progress) {
    let mut logged = None;
    move |progress| {
        let phase = std::mem::discriminant(&progress);
        if logged.is_some_and(|(of, at): (_, Instant)| of == phase && at.elapsed() < PROGRESS_EVERY)
        {
            return;
        }
        logged = Some((phase, Instant::now()));
        match progress {
            Progress::Replayed(index) => tracing::info!(%index, %last, "replaying the log"),
            Progress::Written(bytes) => tracing::info!(bytes, "writing the snapshot"),
        }
    }
}
