//! The released decoders of a log entry. Programs match [`Item`] exhaustively, so a later kind of
//! item appears as a clock item that deletes no key.

use arakoon_state::command::batch::{
    self, BatchError, Call, OnceMark, RoundMark, ScriptReference, Watch,
};
use arakoon_state::command::scripting::questions::Answers;
use arakoon_state::command::table::find_call;
use arakoon_state::keyspace::{ClusterRecord, JobOrder, Round, UserRow};
use bytes::Bytes;

/// One operation in a log entry: a command, a transaction or an internal operation. It is applied
/// atomically and has one reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// One command.
    Command(Call),
    /// MULTI/EXEC.
    Transaction {
        /// The transaction runs only if all of these keys are unchanged.
        watches: Vec<Watch>,
        /// The commands, which run in order without interleaving.
        calls: Vec<Call>,
    },
    /// Advances the replicated clock (the time by which keys expire) to the entry's timestamp, and
    /// deletes expired keys.
    Clock {
        /// The maximum number of keys to delete.
        expired_keys_max: u16,
    },
    /// Requests a snapshot of the data as of the end of the log entry that contains this request.
    Snapshot,
    /// Sets the cluster's identity, members and version.
    Cluster(ClusterRecord),
    /// Records the offset between real time and the replicated clock, the time by which keys
    /// expire.
    RealTime {
        /// The milliseconds by which the replicated clock is ahead of real time; negative if it is
        /// behind.
        ahead_ms: i64,
    },
    /// Confirms that a majority of nodes skipped the same commands after those commands panicked.
    /// It also requests a snapshot, so that later log replays do not run the commands again.
    ConfirmSkips {
        /// A hash that identifies the commands that were skipped because they panicked.
        digest: u64,
    },
    /// Copies the users of the master's config file into the rows.
    SeedUsers(Vec<UserRow>),
    /// Prevents further items of a round from running, and returns the replies of those that have run.
    CloseRound(Round),
    /// Like [`Item::Clock`], but hurries the background jobs or leaves some out.
    Jobs(JobOrder),
}

impl Item {
    fn of(item: batch::Item) -> Item {
        match item {
            batch::Item::Command(call) => Item::Command(call),
            batch::Item::Transaction { watches, calls } => Item::Transaction { watches, calls },
            batch::Item::Clock { expired_keys_max } => Item::Clock { expired_keys_max },
            batch::Item::Snapshot => Item::Snapshot,
            batch::Item::Cluster(record) => Item::Cluster(record),
            batch::Item::RealTime { ahead_ms } => Item::RealTime { ahead_ms },
            batch::Item::ConfirmSkips { digest } => Item::ConfirmSkips { digest },
            batch::Item::SeedUsers(users) => Item::SeedUsers(users),
            batch::Item::CloseRound(round) => Item::CloseRound(round),
            batch::Item::Jobs(order) => Item::Jobs(order),
            batch::Item::Subscriptions(_) => Item::Clock { expired_keys_max: 0 },
        }
    }

    /// Returns the commands of a command or a transaction.
    pub fn calls_mut(&mut self) -> &mut [Call] {
        match self {
            Item::Command(call) => std::slice::from_mut(call),
            Item::Transaction { calls, .. } => calls,
            _ => &mut [],
        }
    }
}

/// A decoder for a batch, which is the payload of one log entry.
#[derive(Debug)]
pub struct Batch {
    /// The master's time when it proposed the log entry, as Unix time in milliseconds.
    pub stamp_ms: u64,
    /// The seed of all random choices that the entry's commands make.
    pub seed: u64,
    /// The number of items in the entry.
    pub count: u32,
    /// The encoded keys to evict, if the master has named any.
    pub victims: Option<Bytes>,
    /// The texts of the scripts that the entry stores before its first item, with their slots.
    pub scripts: Vec<(u8, Bytes)>,
    decoder: batch::Batch,
}

impl Batch {
    /// Decodes the header of a log entry's payload.
    pub fn open(batch: &Bytes) -> Result<Batch, BatchError> {
        let decoder = batch::Batch::open(batch)?;
        let batch::Batch { stamp_ms, seed, count, .. } = decoder;
        let (victims, scripts) = (decoder.victims.clone(), decoder.scripts.clone());
        Ok(Batch { stamp_ms, seed, count, victims, scripts, decoder })
    }

    /// Decodes the next item, or returns `None` after the last.
    pub fn next_item(&mut self) -> Result<Option<Item>, BatchError> {
        Ok(self.decoder.next_item()?.map(Item::of))
    }

    /// Returns the user that the last decoded item names. `batch` must be the opened payload.
    pub fn user<'a>(&self, batch: &'a [u8]) -> Option<&'a [u8]> {
        self.decoder.user(batch)
    }

    /// Returns the version of the command semantics of the last decoded item.
    pub fn level(&self) -> u8 {
        self.decoder.level()
    }

    /// Returns the random seed for the scripts of the last decoded item.
    pub fn script_seed(&self) -> Option<u64> {
        self.decoder.script_seed()
    }

    /// If the last decoded item can be returned, returns how many items of its pipeline follow it.
    pub fn following(&self) -> Option<u16> {
        self.decoder.following()
    }

    /// Returns the mark of the last decoded item, if it was sent with AK.ONCE.
    pub fn once(&self) -> Option<OnceMark> {
        self.decoder.once()
    }

    /// Returns the commands of the last decoded item whose scripts are in slots.
    pub fn references(&self) -> &[ScriptReference] {
        self.decoder.references()
    }

    /// Takes the round of the last decoded item, if it came through a proxy.
    pub fn take_round(&mut self) -> Option<RoundMark> {
        self.decoder.take_round()
    }

    /// Takes the answers for the scripts of the last decoded item.
    pub fn take_answers(&mut self) -> Option<Answers> {
        self.decoder.take_answers()
    }
}

/// A decoder for items without the header of a log entry.
#[derive(Debug)]
pub struct Items(batch::Items);

impl Items {
    /// Starts decoding `count` items.
    pub fn new(items: Bytes, count: u32) -> Items {
        Items(batch::Items::new(items, count))
    }

    /// Decodes the next item, or returns `None` after the last.
    pub fn next_item(&mut self) -> Result<Option<Item>, BatchError> {
        Ok(self.0.next_item()?.map(Item::of))
    }

    /// Skips `count` items and returns the remaining ones, still encoded.
    pub fn skip(self, count: u32) -> Result<Bytes, BatchError> {
        self.0.skip(count)
    }

    /// Returns the number of items before the first one at or after position `from` that can be
    /// returned, and their encoding.
    pub fn before_tentative(self, from: u32) -> Result<(u32, Bytes), BatchError> {
        self.0.before_tentative(from)
    }
}

/// Returns up to `count_max` of the keys that a batch names, each with its database.
pub fn first_keys(mut batch: Batch, count_max: usize) -> Vec<(u8, Bytes)> {
    let mut keys = Vec::new();
    while keys.len() < count_max
        && let Ok(Some(mut item)) = batch.decoder.next_item()
    {
        for call in &*item.calls_mut() {
            let Some(spec) = find_call(&call.args) else { continue };
            let named = spec.keys_of(&call.args).take(count_max - keys.len());
            keys.extend(named.map(|key| (call.db, key.clone())));
        }
    }
    keys
}

#[test]
fn keys_are_listed_in_order_up_to_the_limit() {
    let mut items = bytes::BytesMut::new();
    for (database, command) in [(0, "SET a 1"), (3, "MSET b 1 c 2"), (0, "DEL d")] {
        let args: Vec<Bytes> = command.split(' ').map(Bytes::from).collect();
        batch::encode_command(&mut items, database, &args);
    }
    let entry = batch::seal(0, 0, 3, &[items]);
    let first = |count_max| first_keys(Batch::open(&entry).expect("opens"), count_max);
    let all = [(0, "a"), (3, "b"), (3, "c"), (0, "d")].map(|(db, key)| (db, Bytes::from(key)));
    assert_eq!(first(10), all);
    assert_eq!(first(2), all[..2]);
}
