//! Writes the data directory of the first node of a new cluster from a backup. This file prepares the
//! directory and replays the backup, and `node.rs` writes the node's files.

mod node;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail, ensure};

pub use self::node::{Destination, begin, finish, reached, write};
use super::{BackupState, Location, Moment, PrivateKeys, Replay, Until};
use crate::directory::ServerOptions;
use crate::directory::{data_directory, expect_users, open};
use crate::disk::{Disk, RealDisk};
use crate::keyspace::{ClusterOrigin, Meta};
use crate::node::disaster_recovery::{self, NewCluster};
use crate::node::startup::{CLUSTER_FILE, KEPT, RESTORE_MARKER, STAGING};
use crate::paxos::Index;
use crate::terminal::progress::{Progress, Unit};
use crate::terminal::temporary::Temporary;

/// The subdirectory for the store into which the backup is replayed.
const SCRATCH: &str = "restoring";
/// The subdirectories that a restore needs only while it runs.
const TEMPORARY: [&str; 3] = [SCRATCH, STAGING, KEPT];
/// The files and directories that a restore writes for the node.
const WRITTEN: [&str; 4] = ["log", "heads", CLUSTER_FILE, "has-users"];
/// The names that an empty data directory may hold.
const HARMLESS: [&str; 2] = ["lock", "lost+found"];

/// What a restore has written.
pub struct Restored {
    /// The number of keys in all databases.
    pub keys: u64,
    /// The moment of the data.
    pub moment: Moment,
    /// The `id` of the cluster that was backed up.
    pub cluster_id: String,
    /// Where the new cluster begins.
    pub origin: ClusterOrigin,
    /// Whether the cluster had users at that moment.
    pub has_users: bool,
    /// Whether an import was open at that moment.
    pub is_importing: bool,
}

/// Restores the backup at `from` into the empty directory of the node that `options` selects.
pub fn run(
    from: &Location,
    keys: &PrivateKeys,
    options: &ServerOptions,
    until: Option<Until>,
    skips_failed_commands: bool,
    accepts_wrong_snapshot: bool,
    resets_users: bool,
) -> anyhow::Result<Restored> {
    if options.membership.own().is_witness() {
        bail!(
            "{} is a witness, which holds no data; restore into another node",
            options.node().name
        );
    }
    let mut backup = BackupState::open_backup(from, keys, until)?;
    backup.accept_wrong_snapshot(accepts_wrong_snapshot);
    let (disk, directory): (Arc<dyn Disk>, _) = (Arc::new(RealDisk), &options.node().dir);
    data_directory::create(&*disk, directory)?;
    check_empty(directory)?;
    let _lock = data_directory::lock(directory)?;
    check_empty(directory)?;
    remove(directory, TEMPORARY.iter().chain(&WRITTEN))?;
    begin(&*disk, directory)?;
    let own = TEMPORARY.iter().chain(&WRITTEN).filter(|name| **name != SCRATCH);
    let unfinished: Vec<_> = own.map(|name| Temporary::adopt(directory.join(name))).collect();

    let (scratch, memory_bytes) = (directory.join(SCRATCH), open::memory_bytes(options));
    let replay = Replay { until, skips_failed_commands, memory_bytes };
    let state = BackupState::replay(&mut backup, replay, &scratch)?;
    let (moment, has_users) = (state.replayed.moment(), state.replayed.applied.has_users);
    let meta = Meta::read(&state.replayed.store.read())?;
    let destination = Destination {
        cluster_id: options.config.cluster.id.clone(),
        reached: reached(&backup, &state.replayed),
        cluster: NewCluster { resets_users, ..open::new_cluster(options) },
    };
    let progress = Progress::start("writing the snapshot", Unit::Bytes, None);
    let origin = write(&disk, directory, &state.replayed, &destination, &mut |step| {
        if let disaster_recovery::Progress::Written(bytes) = step {
            progress.set(bytes);
        }
    })?;
    drop((progress, state));
    if has_users && !resets_users {
        expect_users(directory, Index(origin.index))
            .context("cannot write the file `has-users`")?;
    }
    remove(directory, TEMPORARY.iter())?;
    unfinished.into_iter().for_each(Temporary::keep);
    finish(&*disk, directory)?;
    let keys = meta.databases.iter().map(|database| database.keys).sum();
    let cluster_id = backup.manifest.cluster_id.clone();
    Ok(Restored { keys, moment, cluster_id, origin, has_users, is_importing: meta.is_importing })
}

/// Fails unless `directory` holds nothing, or only what an interrupted restore has left.
fn check_empty(directory: &Path) -> anyhow::Result<()> {
    let context = || format!("cannot read {}; this user must own it", directory.display());
    let was_interrupted = directory.join(RESTORE_MARKER).exists();
    for entry in std::fs::read_dir(directory).with_context(context)? {
        let name = entry.with_context(context)?.file_name();
        let text = name.to_string_lossy();
        if data_directory::is_unused_mount(&directory.join(&name)) {
            ensure!(
                TEMPORARY.iter().chain(&WRITTEN).all(|own| *own != text),
                "{} is a mount point, but a restore writes to one file system; restore into another node, or \
                 unmount it first. Nothing was changed",
                directory.join(&name).display()
            );
            continue;
        }
        // A file that is replaced atomically has a temporary name with a suffix.
        let mut own = TEMPORARY.iter().chain(&WRITTEN).chain(&[RESTORE_MARKER]);
        let is_left_over = was_interrupted && own.any(|own| text.split('.').next() == Some(own));
        if !is_left_over && !HARMLESS.contains(&&*text) && !data_directory::is_set_aside(&text) {
            bail!(
                "{} is not empty (it holds {name:?}), and a restore never overwrites data; stop the node, and \
                 move that directory away, or all its contents if it is a mount point. Keep them until the \
                 restored cluster serves your data. Nothing was changed",
                directory.display()
            );
        }
    }
    Ok(())
}

fn remove<'a>(directory: &Path, names: impl Iterator<Item = &'a &'a str>) -> anyhow::Result<()> {
    for path in names.map(|name| directory.join(name)).filter(|path| path.exists()) {
        let removed = match path.is_dir() {
            true => std::fs::remove_dir_all(&path),
            false => std::fs::remove_file(&path),
        };
        removed.with_context(|| format!("cannot remove {}", path.display()))?;
    }
    Ok(())
}
