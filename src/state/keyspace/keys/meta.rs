//! The keyspace's metadata row, which holds the replicated clock, and each database's row key
//! prefix and key counts.
//!
//! These values share one row because every log entry rewrites it anyway to advance the clock.
//! Reading a key then takes only this row and the key's own row.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::databases::{DATABASES_MIN, Databases};
use super::header::Version;
use crate::keyspace::collections::garbage_queue::GarbageQueue;
use crate::keyspace::{IndexState, Maxmemory, OnceQueue, SessionQueue};
use crate::store::{Rows, StoreError};

const ROW: [u8; 5] = [0, 0, 0, 0, b'M'];
/// The base format of the keyspace's metadata row, written while there are no background range
/// deletions. Every release can read it.
const FORMAT: u8 = 1;
/// The format of the keyspace's metadata row while background range deletions exist. It extends the
/// base format with the number of these deletions and the time when they are next due to continue.
const FORMAT_DELETIONS: u8 = 2;
const DELETIONS_BYTES: usize = 4 + 8;
/// A format of the keyspace's metadata row. It extends `FORMAT_DELETIONS` with the version (log
/// position) of each background range deletion. It is written only while some deletion is stored in
/// record format 2 (see `deletion_record.rs`).
///
/// The list lets reads fetch the deletion records with point lookups. A scan for them would go to
/// the storage engine each time and wait for any running flush.
const FORMAT_LISTED: u8 = 3;
const VERSION_BYTES: usize = 8 + 4;
/// The metadata row's format that extends `FORMAT_LISTED` with the offset of the replicated clock
/// from real time. It is written only while that offset is not 0.
const FORMAT_AHEAD: u8 = 4;
const AHEAD_BYTES: usize = 8;
/// A format with the layout of `FORMAT_AHEAD`, written while `databases`, `maxmemory` or its policy
/// differs from its default. Only then are the rows of those settings read.
const FORMAT_CONFIGURED: u8 = 5;
/// A format like `FORMAT_CONFIGURED`, written while there are indexes. Only then is their list read.
const FORMAT_INDEXED: u8 = 6;
/// A format like `FORMAT_INDEXED`, written while an index is being filled.
const FORMAT_FILLING: u8 = 7;
/// A flag in the meta row's format byte, set while hashes have expiring fields. The row then ends
/// with the number of such hashes in each database.
const WITH_EXPIRING_HASHES: u8 = 0x80;
const EXPIRING_HASHES_BYTES: usize = DATABASES_MIN * 8;
/// A flag in the meta row's format byte, set while an import is open.
const IMPORTING: u8 = 0x40;
/// A flag in the meta row's format byte, set while there are feeds.
const WITH_FEEDS: u8 = 0x20;
/// A flag in the meta row's format byte, set while the queue of AK.ONCE has a row.
const WITH_ONCE_QUEUE: u8 = 0x10;
/// A flag in the meta row's format byte, set once a proxy has had a session.
const WITH_SESSIONS: u8 = 0x08;
pub(super) const DATABASE_BYTES: usize = 4 + 8 + 8 + 8;
const DATABASES_AT: usize = 1 + 8 + 4;
const ROW_BYTES: usize = DATABASES_AT + DATABASES_MIN * DATABASE_BYTES;

/// One logical database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Database {
    /// The numeric prefix of the database's row keys. Flushing the database assigns a new one.
    pub space: u32,
    /// The number of keys. Expired keys count until their rows are deleted.
    pub keys: u64,
    /// The number of keys that have an expiry time.
    pub keys_with_deadline: u64,
    /// A lower bound on the expiry times of all keys and fields, in ms since the epoch, or
    /// `u64::MAX` if there are none. It can be too low after an expiry time was removed, until
    /// active expiry corrects it.
    pub earliest_ms: u64,
    /// The number of hashes that have expiring fields.
    pub expiring_hashes: u64,
    /// The size that counts towards `maxmemory`, which is stored with that setting.
    pub bytes: u64,
}

impl Database {
    pub(in crate::keyspace) const fn empty(space: u32) -> Database {
        let (keys, keys_with_deadline, expiring_hashes, bytes) = (0, 0, 0, 0);
        Database { space, keys, keys_with_deadline, earliest_ms: u64::MAX, expiring_hashes, bytes }
    }

    /// Resets `earliest_ms`, the earliest expiry time, if no key or hash field has a TTL any more.
    /// Call this after removing a TTL.
    pub(in crate::keyspace) fn reset_earliest(&mut self) {
        if self.keys_with_deadline == 0 && self.expiring_hashes == 0 {
            self.earliest_ms = u64::MAX;
        }
    }

    pub(super) fn decode(mut bytes: &[u8], expiring_hashes: u64) -> Database {
        Database {
            space: bytes.get_u32(),
            keys: bytes.get_u64(),
            keys_with_deadline: bytes.get_u64(),
            earliest_ms: bytes.get_u64(),
            expiring_hashes,
            bytes: 0,
        }
    }

    pub(super) fn encode(&self, out: &mut impl BufMut) {
        out.put_u32(self.space);
        out.put_u64(self.keys);
        out.put_u64(self.keys_with_deadline);
        out.put_u64(self.earliest_ms);
    }
}

/// The replicated clock, by which keys expire. It advances with the timestamps of applied log
/// entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicatedClock {
    /// The time in ms since the epoch. It never goes back, and expiry times refer to it.
    pub now_ms: u64,
    /// How many milliseconds the replicated clock, by which keys expire, is ahead of real time.
    pub ahead_ms: i64,
}

impl ReplicatedClock {
    /// Converts real time to the replicated clock, by which keys expire. A result before the epoch
    /// becomes 0.
    pub fn at_real_ms(self, real_ms: u64) -> u64 {
        real_ms.saturating_add_signed(self.ahead_ms)
    }

    /// Converts a time on the replicated clock, by which keys expire, to real time.
    pub fn real_ms(self, shown_ms: u64) -> u64 {
        shown_ms.saturating_add_signed(-self.ahead_ms)
    }
}

/// The state of the keyspace that does not belong to a single key. A field that a command can change
/// must also be in the savepoint (`savepoint.rs`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    /// The replicated clock: the highest timestamp of any applied entry, in ms since the epoch.
    pub clock_ms: u64,
    /// The row key prefix that the next FLUSHDB assigns to the emptied database.
    pub next_space: u32,
    /// The databases.
    pub databases: Databases,
    /// The number of background range deletions. A finished deletion still counts while its record
    /// is kept to tell the client how many keys were deleted.
    pub deletions: u32,
    /// When the next background work on a range deletion is due, in ms since the epoch. It is
    /// unused if `deletions` is 0.
    pub deletions_due_ms: u64,
    /// The offset by which the replicated clock is ahead of real time. That clock cannot go back,
    /// so a wrong time is corrected through this offset. Expiry times still refer to the replicated
    /// clock.
    pub ahead_ms: i64,
    /// The bounds of the garbage collection queue, which are stored in a separate row.
    pub garbage: GarbageQueue,
    /// Whether an import is open. Clients cannot write then, and nothing expires.
    pub is_importing: bool,
    /// Whether there are feeds.
    pub has_feeds: bool,
    /// Whether there are indexes.
    pub indexes: IndexState,
    /// The queue of the ids of AK.ONCE, which is stored in a separate row.
    pub once: OnceQueue,
    /// The queue of the sessions of proxies, which is stored in a separate row.
    pub sessions: SessionQueue,
    /// The limit on the size of the data, which is stored in a separate row.
    pub maxmemory: Maxmemory,
}

impl Meta {
    /// The key of the row that stores the metadata.
    pub const ROW: &[u8] = &ROW;

    /// Returns [`Meta::ahead_ms`] from the row's encoded value.
    pub fn ahead_ms_in(value: &[u8]) -> Result<i64, StoreError> {
        Ok(Checked::new(value)?.ahead_ms())
    }

    /// Reads the keyspace's metadata row. Returns the initial state if no log entry has been
    /// applied yet.
    pub fn read(rows: &(impl Rows + ?Sized)) -> Result<Meta, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(Meta::initial()) };
        let (checked, garbage) = (Checked::new(&row)?, GarbageQueue::read(rows)?);
        let (clock_ms, ahead_ms) = (checked.clock_ms(), checked.ahead_ms());
        let next_space = (&row[9..]).get_u32();
        let mut databases = Databases::new(std::array::from_fn(|db| checked.database(db)));
        let mut maxmemory = Maxmemory::default();
        if checked.format >= FORMAT_CONFIGURED {
            databases.read_all_further(rows)?;
            maxmemory = Maxmemory::read(rows, &mut databases)?;
        }
        let mut rest = &checked.row[ROW_BYTES..];
        let (deletions, deletions_due_ms) = match rest.is_empty() {
            true => (0, 0),
            false => (rest.get_u32(), rest.get_u64()),
        };
        let (is_importing, has_feeds) = (checked.is_importing, row[0] & WITH_FEEDS != 0);
        let has_once_queue = row[0] & WITH_ONCE_QUEUE != 0;
        let once = if has_once_queue { OnceQueue::read(rows)? } else { OnceQueue::default() };
        let has_sessions = row[0] & WITH_SESSIONS != 0;
        let sessions =
            if has_sessions { SessionQueue::read(rows)? } else { SessionQueue::default() };
        Ok(Meta {
            clock_ms,
            next_space,
            databases,
            deletions,
            deletions_due_ms,
            ahead_ms,
            garbage,
            is_importing,
            has_feeds,
            indexes: match checked.format {
                FORMAT_INDEXED => IndexState::Complete,
                FORMAT_FILLING => IndexState::Filling,
                _ => IndexState::None,
            },
            once,
            sessions,
            maxmemory,
        })
    }

    /// Decodes only what a read of one database needs.
    pub(in crate::keyspace) fn read_for_view(
        rows: &(impl Rows + ?Sized),
        database: u8,
    ) -> Result<ViewMeta, StoreError> {
        match rows.get(&ROW)? {
            Some(row) => {
                let row = Checked::new(&row)?;
                let database = match usize::from(database) {
                    number @ ..DATABASES_MIN => row.database(number),
                    number => Databases::read_further(rows, number)?,
                };
                let clock = ReplicatedClock { now_ms: row.clock_ms(), ahead_ms: row.ahead_ms() };
                let (is_importing, deletions) = (row.is_importing, row.deletions());
                let is_configured = row.format >= FORMAT_CONFIGURED;
                Ok(ViewMeta { clock, is_importing, is_configured, database, deletions })
            }
            None => Ok(ViewMeta {
                clock: ReplicatedClock { now_ms: 0, ahead_ms: 0 },
                is_importing: false,
                is_configured: false,
                database: Meta::initial().databases[usize::from(database)],
                deletions: DeletionRows::None,
            }),
        }
    }

    /// Returns how to find the records of background range deletions.
    pub(in crate::keyspace) fn read_deletions(
        rows: &(impl Rows + ?Sized),
    ) -> Result<DeletionRows, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(DeletionRows::None) };
        Ok(Checked::new(&row)?.deletions())
    }

    fn initial() -> Meta {
        let databases = Databases::new(std::array::from_fn(|db| Database::empty(1 + db as u32)));
        let next_space = 1 + DATABASES_MIN as u32;
        let (deletions, deletions_due_ms, ahead_ms) = (0, 0, 0);
        let garbage = GarbageQueue::default();
        Meta {
            clock_ms: 0,
            next_space,
            databases,
            deletions,
            deletions_due_ms,
            ahead_ms,
            garbage,
            is_importing: false,
            has_feeds: false,
            indexes: IndexState::None,
            once: OnceQueue::default(),
            sessions: SessionQueue::default(),
            maxmemory: Maxmemory::default(),
        }
    }

    pub(in crate::keyspace) fn row() -> Bytes {
        Bytes::from_static(&ROW)
    }

    /// Returns whether `databases`, `maxmemory` or its policy differs from its default.
    fn is_configured(&self) -> bool {
        self.databases.count() > DATABASES_MIN || self.maxmemory != Maxmemory::default()
    }

    /// Returns whether the row has a format that must list the range deletions.
    pub(in crate::keyspace) fn lists_deletions(&self) -> bool {
        self.ahead_ms != 0 || self.is_configured() || self.indexes != IndexState::None
    }

    /// Encodes the keyspace's metadata row. If `listed` is set, the row includes it as the list of
    /// all background range deletions, each identified by its log position. The list is required
    /// if [`Meta::lists_deletions`] says so.
    pub(in crate::keyspace) fn encode(&self, listed: Option<&[Version]>) -> Bytes {
        let with_offset = self.lists_deletions();
        let databases = self.databases.first();
        let with_hashes = databases.iter().any(|database| database.expiring_hashes > 0);
        let mut row = BytesMut::with_capacity(ROW_BYTES + DELETIONS_BYTES);
        let format = match (self.deletions, listed) {
            _ if self.indexes == IndexState::Filling => FORMAT_FILLING,
            _ if self.indexes == IndexState::Complete => FORMAT_INDEXED,
            _ if self.is_configured() => FORMAT_CONFIGURED,
            _ if with_offset => FORMAT_AHEAD,
            (0, _) => FORMAT,
            (_, None) => FORMAT_DELETIONS,
            (_, Some(_)) => FORMAT_LISTED,
        };
        let format = format | if self.is_importing { IMPORTING } else { 0 };
        let format = format | if self.has_feeds { WITH_FEEDS } else { 0 };
        let format = format | if self.once != OnceQueue::default() { WITH_ONCE_QUEUE } else { 0 };
        let format =
            format | if self.sessions != SessionQueue::default() { WITH_SESSIONS } else { 0 };
        row.put_u8(format | if with_hashes { WITH_EXPIRING_HASHES } else { 0 });
        row.put_u64(self.clock_ms);
        row.put_u32(self.next_space);
        databases.iter().for_each(|database| database.encode(&mut row));
        if self.deletions > 0 || with_offset {
            row.put_u32(self.deletions);
            row.put_u64(self.deletions_due_ms);
            for version in listed.unwrap_or_default() {
                row.put_u64(version.index);
                row.put_u32(version.position);
            }
        }
        if with_offset {
            row.put_i64(self.ahead_ms);
        }
        if with_hashes {
            databases.iter().for_each(|database| row.put_u64(database.expiring_hashes));
        }
        row.freeze()
    }

    /// Allocates a row key prefix for a database. The prefix has never been used before.
    pub(in crate::keyspace) fn take_space(&mut self) -> u32 {
        let space = self.next_space;
        assert!(space < u32::MAX - 1, "space {space} is reserved");
        self.next_space += 1;
        space
    }
}

/// The part of [`Meta`] that a read of one database needs.
pub(in crate::keyspace) struct ViewMeta {
    pub clock: ReplicatedClock,
    pub is_importing: bool,
    /// Whether the rows of `databases` and `maxmemory` may exist.
    pub is_configured: bool,
    pub database: Database,
    pub deletions: DeletionRows,
}

/// A row of keyspace metadata whose format and length have been validated.
struct Checked<'a> {
    format: u8,
    is_importing: bool,
    /// The metadata row, without the counts of hashes with expiring fields that are stored at its
    /// end.
    row: &'a [u8],
    /// The number of hashes with expiring fields in each database. Empty if there are none.
    expiring_hashes: &'a [u8],
}

impl<'a> Checked<'a> {
    fn new(whole: &'a [u8]) -> Result<Checked<'a>, StoreError> {
        let damaged = || {
            let text =
                format!("invalid meta row of {} bytes, format {:?}", whole.len(), whole.first());
            StoreError::Damaged(text)
        };
        let first = *whole.first().ok_or_else(damaged)?;
        let hashes_bytes =
            if first & WITH_EXPIRING_HASHES == 0 { 0 } else { EXPIRING_HASHES_BYTES };
        let row_bytes = whole.len().checked_sub(hashes_bytes).ok_or_else(damaged)?;
        let (row, expiring_hashes) = whole.split_at(row_bytes);
        let format = first
            & !(WITH_EXPIRING_HASHES | IMPORTING | WITH_FEEDS | WITH_ONCE_QUEUE | WITH_SESSIONS);
        let checked =
            Checked { format, is_importing: first & IMPORTING != 0, row, expiring_hashes };
        if checked.is_well_formed() { Ok(checked) } else { Err(damaged()) }
    }

    fn is_well_formed(&self) -> bool {
        let length = self.row.len();
        match self.format {
            FORMAT => length == ROW_BYTES,
            FORMAT_DELETIONS => length == ROW_BYTES + DELETIONS_BYTES,
            FORMAT_LISTED..=FORMAT_FILLING => {
                let rest_bytes = ROW_BYTES + DELETIONS_BYTES + self.ahead_bytes();
                length >= rest_bytes && {
                    let deletions = (&self.row[ROW_BYTES..]).get_u32();
                    (length - rest_bytes) as u64 == u64::from(deletions) * VERSION_BYTES as u64
                }
            }
            _ => false,
        }
    }

    fn ahead_bytes(&self) -> usize {
        if self.format >= FORMAT_AHEAD { AHEAD_BYTES } else { 0 }
    }

    fn clock_ms(&self) -> u64 {
        (&self.row[1..]).get_u64()
    }

    fn ahead_ms(&self) -> i64 {
        match self.ahead_bytes() {
            0 => 0,
            bytes => (&self.row[self.row.len() - bytes..]).get_i64(),
        }
    }

    fn database(&self, database: usize) -> Database {
        let expiring_hashes = self.expiring_hashes.get(database * 8..);
        let expiring_hashes = expiring_hashes.filter(|rest| !rest.is_empty());
        Database::decode(
            &self.row[DATABASES_AT + database * DATABASE_BYTES..],
            expiring_hashes.map_or(0, |mut rest| rest.get_u64()),
        )
    }

    fn deletions(&self) -> DeletionRows {
        match self.format {
            FORMAT => DeletionRows::None,
            FORMAT_DELETIONS => DeletionRows::Unlisted,
            _ => {
                let end = self.row.len() - self.ahead_bytes();
                let listed = self.row[ROW_BYTES + DELETIONS_BYTES..end].chunks_exact(VERSION_BYTES);
                let version = |mut bytes: &[u8]| Version {
                    index: bytes.get_u64(),
                    position: bytes.get_u32(),
                };
                DeletionRows::Listed(listed.map(version).collect())
            }
        }
    }
}

/// How to find the rows that store the state of background range deletions.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::keyspace) enum DeletionRows {
    None,
    /// The records of the range deletions are not listed in the metadata row, so a scan must find
    /// them.
    Unlisted,
    /// The metadata row lists the version (log position) of each range deletion, which determines
    /// the row key of its record.
    Listed(Vec<Version>),
}
