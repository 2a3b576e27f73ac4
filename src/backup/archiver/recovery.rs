//! Opens a backup whatever state its files are in, and notices when they change behind its back.
//!
//! There is one way to recover from any failure of the storage: the archiver drops what it has not
//! committed, and opens the backup again. The later steps then fetch what is lost.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Archiver, ArchiverOptions, Fetching};
use crate::backup::error::{BackupError, at};
use crate::backup::files::Files;
use crate::backup::losses::{Audit, Listing};
use crate::backup::manifest::{Manifest, is_data_file};
use crate::backup::manifest_file::{Found, Stored};
use crate::backup::reader::{Backup, length_of};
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
    let foreign = names.into_iter().find(|name| !is_ours && ![LOCK, "lost+found"].contains(name));
    match foreign {
        None => Ok((listing, found)),
        Some(name) => Err(BackupError::Refused(format!(
            "{} is not a backup, but holds other files such as {name:?}; choose an empty {}",
            storage.location().display(),
            storage.medium().place()
        ))),
    }
}

impl Archiver {
    /// Fails unless `storage` is empty, or holds a backup or the remains of one.
    pub fn check_storage(storage: &dyn Storage) -> Result<(), BackupError> {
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
            fetching: Fetching::default(),
        }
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
        let names: Vec<String> =
            listing.names().into_iter().filter(|it| is_data_file(it)).map(str::to_owned).collect();
        let is_first_run = stored.file.is_none() && listing.contains(INCOMPLETE);
        // The manifest in memory may lack the files of another writer.
        let salvages = !is_intact && !is_first_run && !names.iter().all(|it| self.files.knows(it));
        if salvages {
            stored.manifest = salvage(&*storage, &listing.names(), None)?.manifest;
        } else if !is_intact {
            stored.manifest = self.committed.manifest.clone();
        }
        let has_backup = is_intact || !stored.manifest.chains.is_empty();
        let before = stored.manifest.clone();
        let reader = Backup::with_manifest(storage.clone(), &Manifest::default());
        let lost = Audit { reader, listing: &mut listing, damaged: &mut self.damaged_files }
            .run(&mut stored.manifest)?;
        storage.prepare(has_backup).map_err(at(storage.location()))?;
        let mut manifest = stored.manifest.clone();
        let mut is_stored = is_intact && manifest == before;
        if writer.is_some() {
            // After this write, no earlier writer can commit. All of `names` come from this writer
            // or from those, so the ones that the manifest does not list can be removed.
            manifest.writer = writer;
            stored.replace(manifest.clone(), &mut self.files, u64::MAX, self.options.items_max)?;
            is_stored = true;
        }
        self.knows_cluster &= manifest.cluster_identity == self.manifest.cluster_identity;
        self.files.adopt(names.into_iter().chain(manifest.files().map(|(name, _)| name)));
        (self.manifest, self.committed, self.was_open) = (manifest, stored, true);
        (self.is_stored, self.has_news) = (is_stored, !is_stored);
        // The remains of another cluster's backup must stay as they are.
        if !salvages {
            self.remove_unlisted(usize::MAX)?;
        }
        Ok(Findings { rebuilt_because: rebuilt_because.filter(|_| has_backup || salvages), lost })
    }

    /// Makes the next [`Archiver::reopen`] treat these files as lost.
    pub fn distrust(&mut self, names: impl Iterator<Item = String>) {
        self.damaged_files.extend(names);
    }

    /// Removes the files that are too old before the manifest drops them, because a full disk has no
    /// room for that manifest. After a crash in between, they count as lost until the next commit.
    pub fn make_room(&mut self, now_ms: u64) -> Result<(), BackupError> {
        self.expire(now_ms);
        self.remove_unlisted(usize::MAX)?;
        self.commit(now_ms)
    }

    /// Fails with [`BackupError::Changed`] if the manifest, the snapshot that the last moment needs,
    /// or one of a few other new files is lost. It needs no listing, which an object store bills
    /// like a write.
    pub fn check_some(&mut self) -> Result<(), BackupError> {
        self.check_manifest()?;
        let files = self.watched_files();
        let newest = &files[..files.len().min(NEWEST_FILES)];
        self.checks += 1;
        let turn = self.checks % newest.len().div_ceil(SAMPLED_FILES).max(1);
        for (number, (name, bytes)) in newest.iter().enumerate() {
            let is_sampled = number == 0 || number / SAMPLED_FILES == turn;
            if is_sampled && length_of(&*self.files.storage, name)? < Some(*bytes) {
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
        for (name, bytes) in self.manifest.lost_files().filter(|_| self.transfer().is_none()) {
            let is_known = !listing.contains(&name) || self.damaged_files.contains(&name);
            if !is_known && listing.has(storage, &name, bytes)? {
                return Err(BackupError::Changed(self.files.path(&name)));
            }
        }
        Ok(())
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
        }
        files
    }
}
