//! Runs commands on a private store, with the code that applies them on a node. That shows what the
//! cluster would refuse, without changing it, and fills the store of a node that replaces a Redis.

use std::path::Path;
use std::slice;

use anyhow::{Context, bail, ensure};
use bytes::{Bytes, BytesMut};
use resp::{Protocol, Reply, ReplyDecoder};

use super::group::{BATCH_BYTES, Group};
use super::scratch::Scratch;
use super::undetermined::Imported;
use crate::command::apply::{Ending, Mode, Options, Replies, apply_batch};
use crate::command::batch::{encode_command, seal};
use crate::keyspace::{CLUSTER_VERSION, DATABASES_MAX, DATABASES_MIN};
use crate::store::{
    EngineChoice, EntryRows, FlushProgress, RealFile, Store, StoreLocation, StoreOptions,
};

/// The time at which a trial runs. It is fixed, so that every run has the same results.
const STAMP_MS: u64 = 1;
const CACHE_BYTES: u64 = 16 << 20;
const MEMTABLES_BYTES: usize = 128 << 20;

/// A store that stays empty.
pub(super) struct EmptyStore(Store);

impl EmptyStore {
    pub fn open() -> anyhow::Result<EmptyStore> {
        Ok(EmptyStore(Store::open(StoreOptions::with_cache(0), StoreLocation::in_memory())?.0))
    }

    /// Returns the reply of a command and whether it has hit a limit. Its changes are discarded.
    pub fn reply_to(&self, args: &[Bytes]) -> anyhow::Result<(Reply, bool)> {
        let (reply, has_hit_limit, _) = apply(&self.0, STAMP_MS, 0, args)?;
        Ok((reply, has_hit_limit))
    }
}

/// An import into a temporary store on disk.
pub(super) struct TrialImport {
    import: StoreImport,
    /// The store's directory. It is the last field, so that it is removed after the store is closed.
    _scratch: Scratch,
}

impl TrialImport {
    /// Begins the import, with its files in a new directory below `dir`.
    pub fn begin(dir: &Path) -> anyhow::Result<TrialImport> {
        let scratch = Scratch::create_in(dir)?;
        let location = StoreLocation {
            engine: EngineChoice::Tables {
                directory: scratch.join("store"),
                cache_bytes: CACHE_BYTES,
            },
            journal: Box::new(RealFile::new(scratch.join("store.journal"))),
            ..StoreLocation::in_memory()
        };
        let options = StoreOptions::with_cache(CACHE_BYTES).with_memtables_at_most(MEMTABLES_BYTES);
        let store = Store::open(options, location)?.0;
        let import = StoreImport::begin(store, STAMP_MS, DATABASES_MAX as u32)?;
        Ok(TrialImport { import, _scratch: scratch })
    }

    /// Applies a group, or fails with the error that the cluster would reply.
    pub fn apply(&mut self, group: &Group) -> anyhow::Result<()> {
        if let Some(text) = self.import.attempt(slice::from_ref(group))? {
            bail!("the cluster would reply: {text}");
        }
        ensure!(self.import.flush()?, "the disk is full; pass another directory with --spool-dir");
        Ok(())
    }
}

impl Imported for TrialImport {
    fn read(&mut self, database: u32, args: &[&[u8]]) -> anyhow::Result<Reply> {
        self.import.read(database, args)
    }

    fn feed_streams(&mut self) -> anyhow::Result<Vec<(u32, Bytes)>> {
        self.import.feed_streams()
    }
}

/// An import into an empty store that no node is using.
pub(super) struct StoreImport {
    store: Store,
    stamp_ms: u64,
    /// The number of calls of AK.IMPORT APPLY that have succeeded.
    calls: u64,
    queued: Vec<Group>,
    queued_bytes: usize,
}

impl StoreImport {
    pub fn begin(store: Store, stamp_ms: u64, databases: u32) -> anyhow::Result<StoreImport> {
        let import = StoreImport { store, stamp_ms, calls: 0, queued: Vec::new(), queued_bytes: 0 };
        if databases as usize > DATABASES_MIN {
            import.run(&format!("CONFIG SET databases {databases}"))?;
        }
        import.run("AK.IMPORT BEGIN 1 file")?;
        Ok(import)
    }

    /// Adds a group. Small groups share an entry, which spreads its cost.
    pub fn queue(&mut self, group: Group) -> anyhow::Result<()> {
        self.queued_bytes += group.bytes();
        self.queued.push(group);
        if self.queued_bytes >= BATCH_BYTES { self.apply_queued() } else { Ok(()) }
    }

    pub fn finish(mut self) -> anyhow::Result<()> {
        self.apply_queued()?;
        self.run("AK.IMPORT FINISH")
    }

    fn apply_queued(&mut self) -> anyhow::Result<()> {
        let groups = std::mem::take(&mut self.queued);
        self.queued_bytes = 0;
        // Together, the groups may exceed the budget of one command.
        if groups.len() < 2 || self.attempt(&groups)?.is_some() {
            for group in groups.chunks(1) {
                if let Some(text) = self.attempt(group)? {
                    bail!("{text}");
                }
            }
        }
        ensure!(self.flush()?, "the disk is full; free some space");
        Ok(())
    }

    /// Applies all of `groups`, or none. Returns the error reply, if there is one.
    fn attempt(&mut self, groups: &[Group]) -> anyhow::Result<Option<String>> {
        let number = |number: u64| Bytes::from(number.to_string());
        let mut args = Vec::from(["AK.IMPORT", "APPLY", "1"].map(Bytes::from));
        args.extend([self.calls, self.calls + 1].map(number));
        args.extend(["file", "", "0", "0"].map(Bytes::from));
        for (database, command) in groups.iter().flat_map(Group::commands) {
            args.extend([database.into(), command.len() as u64].map(number));
            args.extend_from_slice(command);
        }
        let refusal = self.commit(&args)?;
        self.calls += u64::from(refusal.is_none());
        Ok(refusal)
    }

    fn run(&self, line: &str) -> anyhow::Result<()> {
        let args: Vec<Bytes> = line.split(' ').map(|word| word.to_owned().into()).collect();
        self.commit(&args)?.map_or(Ok(()), |text| bail!("{text}"))
    }

    fn commit(&self, args: &[Bytes]) -> anyhow::Result<Option<String>> {
        let (reply, _, rows) = apply(&self.store, self.stamp_ms, 0, args)?;
        if let Reply::Error(text) = reply {
            return Ok(Some(text.replace(char::is_control, " ")));
        }
        rows.commit(self.store.applied() + 1);
        Ok(None)
    }

    /// Writes the full memtables. Returns false if the disk is full.
    fn flush(&self) -> anyhow::Result<bool> {
        let index = self.store.applied();
        while self.store.frozen_memtables() > 0 {
            match self.store.flush_step(&|| index)? {
                FlushProgress::DiskFull => return Ok(false),
                step if step.worked() => {}
                _ => break,
            }
        }
        Ok(true)
    }
}

impl Imported for StoreImport {
    fn read(&mut self, database: u32, args: &[&[u8]]) -> anyhow::Result<Reply> {
        self.apply_queued()?;
        let args: Vec<Bytes> = args.iter().copied().map(Bytes::copy_from_slice).collect();
        let (reply, ..) = apply(&self.store, self.stamp_ms, database.try_into()?, &args)?;
        let mut bytes = BytesMut::new();
        reply.encode(Protocol::Resp2, &mut bytes);
        ReplyDecoder::new(bytes.len(), bytes.len())
            .decode(&mut bytes)?
            .context("a reply is incomplete")
    }

    fn feed_streams(&mut self) -> anyhow::Result<Vec<(u32, Bytes)>> {
        // The store was empty, and no imported command creates a feed.
        Ok(Vec::new())
    }
}

/// Applies a command as the next log entry. Returns its reply, whether it was rolled back, and its
/// uncommitted changes.
fn apply(
    store: &Store,
    stamp_ms: u64,
    database: u8,
    args: &[Bytes],
) -> anyhow::Result<(Reply, bool, EntryRows)> {
    let mut item = BytesMut::new();
    encode_command(&mut item, database, args);
    let (index, batch) = (store.applied() + 1, seal(stamp_ms, 0, 1, &[item]));
    let mut rows = store.entry();
    let mode = Mode { cluster_version: CLUSTER_VERSION, ..Mode::read(&rows, Replies::Wanted)? };
    let mut effects = apply_batch(index, &batch, &mut rows, mode, Options::default())?;
    match effects.outcomes.pop().map(|outcome| outcome.ending) {
        Some(Ending::Applied(reply)) => Ok((reply, false, rows)),
        ending => {
            Ok((ending.and_then(Ending::into_reply).context("a command has no reply")?, true, rows))
        }
    }
}
