//! Opens a backup whatever state its files are in, and notices when they change behind its back.
//!
//! There is one way to recover from any failure of the storage: the archiver drops what it has not
//! committed, and opens the backup again. The later steps then fetch what is lost.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use super::gaps::known_gaps;
use super::retention::marked_keep_ms;
use super::{Archiver, ArchiverOptions, Fetching, strays};
use crate::backup::encryption::{Recipients, is_encrypted};
use crate::backup::error::{BackupError, at};
use crate::backup::files::Files;
use crate::backup::losses::{Audit, Listing, readable_length};
use crate::backup::manifest::{Manifest, is_data_file};
use crate::backup::manifest_file::{Found, Stored};
use crate::backup::reader::Backup;
use crate::backup::salvage::salvage;
use crate::backup::storage::{INCOMPLETE, LOCK, MANIFEST, Medium, Storage};

/// [`Archiver::check_some`] takes turns among this many of the newest files.
const NEWEST_FILES: usize = 48;
/// The most of those that it looks up in one call.
const SAMPLED_FILES: usize = 12;

/// What [`Archiver::reopen`] has found wrong.
#[derive(Debug, Default)]
pub struct Findings {
    /// Why the manifest had to be rebuilt, if it had to.
    pub rebuilt_because: Option<String>,
    /// The files that have newly turned out to be missing, truncated or damaged.
    pub lost: Vec<String>,
}

/// Reads the manifest after the listing, and fails if the storage holds something else than a backup.
fn read_contents(storage: &dyn Storage) -> Result<(Listing, Found), BackupError> {
    let (listing, found) = (Listing::read(storage)?, Stored::read(storage)?);
    let names = listing.names();
    let is_ours = names.iter().any(|name| *name == INCOMPLETE || is_data_file(name))
        || match &found {
            Found::Absent => false,
            Found::Damaged(stored, _) => stored.has_heading(),
            Found::Intact(_) => true,
        };
    let is_harmless = |name| [LOCK, "lost+found"].contains(&name) || marked_keep_ms(name).is_some();
    let foreign = names.into_iter().find(|name| !is_ours && !is_harmless(*name));
    match foreign {
        None => Ok((listing, found)),
        Some(name) => Err(BackupError::Refused(format!(
            "{} is not a backup, but holds other files such as {name:?}; choose an empty {}",
            storage.location().display(),
            storage.medium().place()
        ))),
    }
}

/// Returns the names of the files whose content `manifest` describes.
fn listed_names(manifest: &Manifest) -> BTreeSet<String> {
    manifest.files().filter(|(_, bytes)| *bytes > 0).map(|(name, _)| name).collect()
}

/// Makes the files of a rebuilt manifest durable, which a killed process may have left unsaved. It rewrites
/// only those at the end, where a failed sync is likely to have ended that process.
fn sync_salvaged(storage: &dyn Storage, manifest: &Manifest) -> Result<(), BackupError> {
    let chain = manifest.chains.last();
    let newest = [
        chain.and_then(|chain| Some(chain.snapshots.last()?.name())),
        chain.and_then(|chain| Some(chain.segments.last()?.name())),
    ];
    for name in listed_names(manifest) {
        let is_newest = newest.iter().flatten().any(|it| *it == name);
        let synced = if is_newest { storage.sync_again(&name) } else { storage.sync(&name) };
        synced.map_err(at(&storage.location().join(&name)))?;
    }
    Ok(())
}

impl Archiver {
    /// Fails unless `storage` is empty, or holds a backup or the remains of one.
    pub(crate) fn check_storage(storage: &dyn Storage) -> Result<(), BackupError> {
        read_contents(storage).map(drop)
    }

    /// Returns an archiver that needs [`Archiver::reopen`] before any other use.
    pub fn closed(storage: Arc<dyn Storage>, options: ArchiverOptions) -> Archiver {
        Archiver {
            files: Files::new(storage),
            options,
            manifest: Manifest::default(),
            committed: Stored::default(),
            is_stored: false,
            has_news: false,
            was_open: false,
            knows_cluster: false,
            damaged_files: BTreeSet::new(),
            checks: 0,
            pauses_snapshots: false,
            warnings: Vec::new(),
            chosen_keep_ms: None,
            marked_keeps_ms: BTreeSet::new(),
            known_gaps: None,
            uses_masterless_nodes: false,
            fetching: Fetching::default(),
        }
    }

    /// Makes a closed archiver encrypt its files. It then refuses a backup with other recipients.
    pub(crate) fn encrypting_to(mut self, recipients: Recipients) -> Archiver {
        self.files.recipients = recipients;
        self
    }

    /// Begins a backup in `storage`, or continues the one that it holds.
    pub fn open(
        storage: Arc<dyn Storage>,
        options: ArchiverOptions,
    ) -> Result<Archiver, BackupError> {
        let mut archiver = Archiver::closed(storage, options);
        archiver.reopen().map(|_| archiver)
    }

    /// Drops what is not committed, and continues from what the storage holds. After an error, only
    /// this method may be called.
    pub fn reopen(&mut self) -> Result<Findings, BackupError> {
        self.fetching = Fetching::default();
        let storage = self.files.storage.clone();
        let (mut listing, found) = read_contents(&*storage)?;
        let writer = match storage.medium() {
            Medium::Objects { writer } => Some(writer.clone()),
            Medium::Files => None,
        };
        let (mut stored, rebuilt_because) = match found {
            Found::Intact(stored) => (stored, None),
            Found::Damaged(stored, error) => (stored, Some(error.cause())),
            Found::Absent => (Stored::default(), Some("the manifest is missing".to_owned())),
        };
        let is_intact = rebuilt_because.is_none();
        if is_intact && self.was_open && writer.is_some() && stored.manifest.writer != writer {
            return Err(BackupError::Refused(format!(
                "{}: another backup has taken over this prefix, or its manifest was changed; run \
                 only one backup for each prefix",
                storage.location().display()
            )));
        }
        self.marked_keeps_ms = listing.names().into_iter().filter_map(marked_keep_ms).collect();
        let names: Vec<String> =
            listing.names().into_iter().filter(|it| is_data_file(it)).map(str::to_owned).collect();
        let is_first_run = stored.file.is_none() && listing.contains(INCOMPLETE);
        // The manifest in memory may lack the files of another writer.
        let salvages = !is_intact && !is_first_run && !names.iter().all(|it| self.files.knows(it));
        // These files are left over from this archiver's own work, or from a backup that never was one.
        let committed = listed_names(&self.committed.manifest);
        let is_scrap = |name: &str| {
            let is_own = self.files.knows(name) && !self.files.strays.contains_key(name);
            is_own && !committed.contains(name) || is_first_run && !self.was_open
        };
        let mut valuable: BTreeSet<&str> =
            names.iter().map(String::as_str).filter(|name| !is_scrap(name)).collect();
        if salvages {
            stored.manifest = salvage(&*storage, &listing.names(), None)?;
            sync_salvaged(&*storage, &stored.manifest)?;
        } else if !is_intact {
            stored.manifest = self.committed.manifest.clone();
        }
        self.known_gaps.get_or_insert_with(|| known_gaps(&stored.manifest, is_intact));
        self.check_recipients(&stored.manifest, &names)?;
        stored.manifest.recipients.clone_from(&self.files.recipients);
        let has_backup = is_intact || !stored.manifest.chains.is_empty();
        let before = stored.manifest.clone();
        let reader = Backup::with_manifest(storage.clone(), &Manifest::default());
        let lost = Audit { reader, listing: &mut listing, damaged: &mut self.damaged_files }
            .run(&mut stored.manifest)?;
        storage.prepare(has_backup).map_err(at(storage.location()))?;
        let listed = listed_names(&stored.manifest);
        let mut merged = stored.manifest.clone();
        if !salvages {
            let is_new =
                |name: &&str| !listed.contains(*name) && !self.files.strays.contains_key(*name);
            let new = valuable.iter().copied().filter(is_new).collect();
            strays::merge(&*storage, &mut merged, &new, &names)?;
        }
        self.knows_cluster &= merged.cluster_identity == self.manifest.cluster_identity
            && merged.cluster_id == self.manifest.cluster_id;
        let mut is_stored = is_intact && stored.manifest == before;
        if writer.is_some() {
            merged.writer.clone_from(&writer);
            // After this write, no earlier writer can commit, so all of `names` come from this writer
            // or from those. A rebuilt manifest waits for the first commit, which knows the cluster.
            if is_intact || self.knows_cluster || !has_backup {
                let manifest = Manifest { writer, ..stored.manifest.clone() };
                stored.replace(manifest, &mut self.files, u64::MAX, self.options.items_max)?;
                is_stored = true;
            }
        }
        is_stored &= merged == stored.manifest;
        valuable.extend(names.iter().map(String::as_str).filter(|name| listed.contains(*name)));
        let mut needed = listed_names(&merged);
        needed.extend(stored.lists().map(|(name, _)| name));
        let strays = valuable.into_iter().filter(|name| !needed.contains(*name));
        self.files.strays = strays.map(|name| (name.to_owned(), None)).collect();
        self.files.adopt(names.into_iter().chain(needed));
        stored.manifest = merged.clone();
        (self.manifest, self.committed, self.was_open) = (merged, stored, true);
        (self.is_stored, self.has_news) = (is_stored, !is_stored);
        self.remove_unlisted(usize::MAX)?;
        Ok(Findings { rebuilt_because: rebuilt_because.filter(|_| has_backup || salvages), lost })
    }

    /// Fails if this archiver would mix keys in a backup, or add plaintext to one that is encrypted.
    /// `names` are the files in the storage, which an interrupted first run has left without a manifest.
    fn check_recipients(&self, stored: &Manifest, names: &[String]) -> Result<(), BackupError> {
        let (own, storage) = (&self.files.recipients, &*self.files.storage);
        if stored.has_content() || own.is_empty() {
            own.check_continue(&stored.recipients, storage.location())?;
        }
        let is_unknown = own.is_empty() && !stored.has_content();
        match is_unknown && names.iter().any(|name| is_encrypted(storage, name)) {
            false => Ok(()),
            true => Err(BackupError::Refused(format!(
                "{} holds files of an encrypted backup, but no public key was given; pass yours with \
                 --encrypt-to. Nothing was changed",
                storage.location().display()
            ))),
        }
    }

    /// Makes the next [`Archiver::reopen`] treat these files as lost.
    pub fn distrust(&mut self, names: impl Iterator<Item = String>) {
        self.damaged_files.extend(names);
    }

    /// Fails with [`BackupError::Changed`] if the manifest, the snapshot that the last moment needs,
    /// or one of a few other new files is lost. It needs no listing, which an object store bills
    /// like a write.
    pub(crate) fn check_some(&mut self) -> Result<(), BackupError> {
        self.check_manifest()?;
        let files = self.watched_files();
        let newest = &files[..files.len().min(NEWEST_FILES)];
        self.checks += 1;
        let turn = self.checks % newest.len().div_ceil(SAMPLED_FILES).max(1);
        for (number, (name, bytes)) in newest.iter().enumerate() {
            let is_sampled = number == 0 || number / SAMPLED_FILES == turn;
            if is_sampled && readable_length(&*self.files.storage, name)? < Some(*bytes) {
                return Err(BackupError::Changed(self.files.path(name)));
            }
        }
        Ok(())
    }

    /// Fails with [`BackupError::Changed`] if any file is lost, or if a lost one is back.
    pub fn check_all(&mut self) -> Result<(), BackupError> {
        self.check_manifest()?;
        let storage = &*self.files.storage;
        let mut listing = Listing::read(storage)?;
        for (name, bytes) in self.watched_files() {
            if !listing.has(storage, &name, bytes)? {
                return Err(BackupError::Changed(self.files.path(&name)));
            }
        }
        let lost: Vec<_> =
            self.manifest.lost_files().filter(|_| self.transfer().is_none()).collect();
        for (name, bytes) in lost {
            let is_back = listing.contains(&name)
                && match bytes {
                    0 => !self.files.knows(&name),
                    _ => {
                        listing.has(storage, &name, bytes)?
                            && (!self.damaged_files.contains(&name) || self.was_replaced(&name))
                    }
                };
            if is_back {
                self.damaged_files.remove(&name);
                return Err(BackupError::Changed(self.files.path(&name)));
            }
        }
        Ok(())
    }

    /// Returns whether a file that was damaged is intact now. A snapshot can be large, so it is read
    /// only if its moment depends on it.
    fn was_replaced(&self, name: &str) -> bool {
        let reader = Backup::with_manifest(self.files.storage.clone(), &self.manifest);
        self.manifest.chains.iter().any(|chain| {
            let snapshot = chain.snapshots.iter().find(|it| it.lost && it.name() == name);
            let segment = chain.segments.iter().find(|it| it.lost && it.name() == name);
            snapshot.is_some_and(|it| {
                !reader.manifest.covers(it.index, it.index) && reader.verified_snapshot(it).is_ok()
            }) || segment.is_some_and(|it| {
                reader.read_segment(it, &mut |_| Ok(ControlFlow::Continue(()))).is_ok()
            })
        })
    }

    fn check_manifest(&self) -> Result<(), BackupError> {
        let path = self.files.path(MANIFEST);
        let found = self.files.storage.read_manifest().map_err(at(&path))?;
        match found.as_ref().map(|it| &it.0) == self.committed.file.as_ref().map(|it| &it.0) {
            true => Ok(()),
            false => Err(BackupError::Changed(path)),
        }
    }

    /// Returns the committed files that must exist, with their sizes. Those that the last moment
    /// needs come first. The others are left out while a snapshot is fetched, which a lifecycle rule
    /// could otherwise interrupt again and again.
    fn watched_files(&self) -> Vec<(String, u64)> {
        let manifest = &self.committed.manifest;
        let mut files = Vec::new();
        if let Some((chain, base)) = manifest.chains.last().and_then(|it| Some((it, it.base()?))) {
            files.push((base.name(), base.bytes));
            files.extend(self.committed.lists());
            let later = chain.segments.iter().rev().take_while(|it| it.last_index > base.index);
            files.extend(later.map(|it| (it.name(), it.bytes)));
        }
        if self.transfer().is_none() {
            let skipped: BTreeSet<_> = manifest.lost_files().chain(files.clone()).collect();
            let others = manifest.files().chain(self.committed.lists());
            files.extend(others.filter(|file| !skipped.contains(file)));
            let segments = manifest.chains.iter().flat_map(|chain| &chain.segments);
            files.extend(segments.filter_map(|it| Some((it.name(), it.intact?.bytes))));
        }
        files
    }
}
