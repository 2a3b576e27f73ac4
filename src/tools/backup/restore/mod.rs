//! Writes the data directory of the first node of a new cluster from a backup. This file prepares the
//! directory and replays the backup into the node's store, and `node.rs` writes the node's other files. So
//! the data is written twice, as a store and as a snapshot. [`trial`] tests a backup with a restore.

mod node;
pub mod trial;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};

pub use self::node::{Destination, begin, finish, reached, write};
use super::state::replay_showing_progress;
use super::{Backup, Moment, Replay};
use crate::directory::ServerOptions;
use crate::directory::{data_directory, expect_users, open};
use crate::disk::{Disk, RealDisk};
use crate::keyspace::{ClusterOrigin, Meta};
use crate::node::disaster_recovery::{self, NewCluster};
use crate::node::startup::{CLUSTER_FILE, KEPT, RESTORE_MARKER, STAGING};
use crate::paxos::Index;
use crate::terminal::progress::{Progress, Unit};
use crate::terminal::temporary::Temporary;

/// The files and directories that a restore writes for the node. They are removed in this order, because
/// only a file in `log` shows that the store may be removed.
const WRITTEN: [&str; 5] = ["store", "log", "heads", CLUSTER_FILE, "has-users"];
/// The further subdirectories that an interrupted restore of an earlier release leaves.
const EARLIER: [&str; 3] = ["restoring", STAGING, KEPT];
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
    /// Whether an older snapshot had to stand in for a damaged one.
    pub has_skipped_snapshot: bool,
}

/// Restores `backup` into the empty directory of the node that `options` selects. The store gets the
/// memory of that node.
pub fn run(
    backup: &mut Backup,
    options: &ServerOptions,
    replay: Replay,
    resets_users: bool,
) -> anyhow::Result<Restored> {
    if options.membership.own().is_witness() {
        bail!(
            "{} is a witness, which holds no data; restore into another node",
            options.node().name
        );
    }
    let (disk, directory): (Arc<dyn Disk>, _) = (Arc::new(RealDisk), &options.node().dir);
    data_directory::create(&*disk, directory)?;
    check_empty(directory)?;
    let _lock = data_directory::lock(directory)?;
    check_empty(directory)?;
    for path in WRITTEN.iter().chain(&EARLIER).map(|name| directory.join(name)) {
        remove(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    begin(&*disk, directory)?;
    let unfinished = WRITTEN.map(|name| Temporary::adopt(directory.join(name)));

    let store = open::store_to_restore(options)?;
    let (replayed, has_skipped_snapshot) = backup.with_fallbacks(replay.until, |backup| {
        Ok(replay_showing_progress(backup, replay, store.clone())?)
    })?;
    let (moment, has_users) = (replayed.moment(), replayed.applied.has_users);
    let meta = Meta::read(&store.read())?;
    let destination = Destination {
        cluster_id: options.config.cluster.id.clone(),
        reached: reached(backup, &replayed),
        cluster: NewCluster { resets_users, ..open::new_cluster(options) },
    };
    let progress = Progress::start("writing the snapshot", Unit::Bytes, None);
    let mut shown_bytes = 0;
    let origin = write(&disk, directory, &replayed, &destination, &mut |step| {
        if let disaster_recovery::Progress::Written(bytes) = step
            && bytes >> 20 > shown_bytes >> 20
        {
            shown_bytes = bytes;
            progress.set(bytes);
        }
    })?;
    drop((progress, replayed, store));
    if has_users && !resets_users {
        expect_users(directory, Index(origin.index))
            .context("cannot write the file `has-users`")?;
    }
    unfinished.into_iter().for_each(Temporary::keep);
    finish(&*disk, directory)?;
    Ok(Restored {
        keys: meta.databases.iter().map(|database| database.keys).sum(),
        moment,
        cluster_id: backup.manifest.cluster_id.clone(),
        origin,
        has_users,
        is_importing: meta.is_importing,
        has_skipped_snapshot,
    })
}

/// Fails unless `directory` holds nothing, or only what an interrupted restore has left.
fn check_empty(directory: &Path) -> anyhow::Result<()> {
    let context = || format!("cannot read {}; this user must own it", directory.display());
    let was_interrupted = directory.join(RESTORE_MARKER).exists();
    let owns_store = directory.join("log").join(RESTORE_MARKER).exists();
    for entry in std::fs::read_dir(directory).with_context(context)? {
        let name = entry.with_context(context)?.file_name();
        let text = name.to_string_lossy();
        if data_directory::is_unused_mount(&directory.join(&name)) {
            continue;
        }
        // A file that is replaced atomically has a temporary name with a suffix.
        let mut own = WRITTEN.iter().chain(&EARLIER).chain(&[RESTORE_MARKER]);
        let is_left_over = was_interrupted
            && (owns_store || text != "store")
            && own.any(|own| text.split('.').next() == Some(own));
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

/// Removes a file or a directory, if it exists. A mount point is only emptied.
fn remove(path: &Path) -> std::io::Result<()> {
    if !path.is_dir() || path.is_symlink() {
        return if path.exists() { std::fs::remove_file(path) } else { Ok(()) };
    }
    for entry in std::fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_name() != "lost+found" {
            remove(&entry.path())?;
        }
    }
    if data_directory::is_unused_mount(path) { Ok(()) } else { std::fs::remove_dir_all(path) }
}
