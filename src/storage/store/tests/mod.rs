//! Tests of the store's guarantees: recovery ends at an entry boundary after any kill, each view
//! shows one state, and an engine is reused only if it is valid.

mod failed_write_back;
mod files;
mod flush;
mod loading;
mod prefixes;
mod random;
mod recovery;
mod sorting;

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;

use super::*;

type Model = BTreeMap<Bytes, Bytes>;

/// The state that survives when a simulated process is killed.
#[derive(Clone, Default)]
struct Persistent {
    engine: MemoryEngine,
    control_file: MemoryFile,
}

impl Persistent {
    /// Returns empty simulated storage whose engine supports bulk ingestion of sorted rows.
    fn ingesting() -> Self {
        let persistent = Persistent::default();
        persistent.engine.set_ingests(Some(usize::MAX));
        persistent
    }

    fn place(&self, boot_id: &str) -> StoreLocation {
        StoreLocation {
            engine: EngineChoice::Memory(self.engine.clone()),
            journal: Box::new(MemoryFile::new()),
            control_file: Box::new(self.control_file.clone()),
            boot_id: boot_id.to_owned(),
            boot_clock_ms: || 0,
        }
    }

    fn open_with(&self, options: StoreOptions, boot_id: &str) -> (Store, Opened) {
        Store::open(options, self.place(boot_id)).expect("opens")
    }

    fn open_on(&self, boot_id: &str) -> (Store, Opened) {
        self.open_with(options(), boot_id)
    }

    fn open(&self) -> (Store, Opened) {
        self.open_on("boot 1")
    }

    /// Returns an independent copy.
    fn fork(&self) -> Self {
        let copy = |file: &MemoryFile| {
            let copy = MemoryFile::new();
            copy.set(file.bytes());
            copy
        };
        Persistent { engine: self.engine.fork(), control_file: copy(&self.control_file) }
    }
}

/// Returns small limits, so that a few rows fill a memtable.
fn options() -> StoreOptions {
    StoreOptions {
        memtable_bytes: 2_000,
        flush_batch_rows: 1,
        cache_bytes: 100_000,
        ..StoreOptions::default()
    }
}

fn row(space: u32, name: &str) -> Bytes {
    [&space.to_be_bytes(), name.as_bytes()].concat().into()
}

fn all(rows: &dyn Rows) -> Model {
    let mut found = Model::new();
    rows.scan(&[], None, false, &mut |row, value| {
        found.insert(Bytes::copy_from_slice(row), value.clone());
        true
    })
    .expect("scans");
    found
}

fn exported(view: &FrozenView) -> Model {
    let mut found = Model::new();
    view.export_rows(&[], &mut |row, value| {
        found.insert(Bytes::copy_from_slice(row), value.clone());
        true
    })
    .expect("exports");
    found
}

/// Applies an entry that sets each named row, under key prefix 1, to the entry's index.
fn apply(store: &Store, names: &[&str]) -> u64 {
    let index = store.applied() + 1;
    let mut entry = store.entry();
    for name in names {
        entry.put(&row(1, name), index.to_string().into());
    }
    entry.commit(index);
    index
}

fn flush(store: &Store) {
    store.freeze_for_flush();
    while store.flush_step(&|| u64::MAX).expect("flushes").worked() {}
}

/// Returns the state of a store that flushed and synced 5 entries of two rows each.
fn synced_state() -> Persistent {
    let persistent = Persistent::default();
    let (store, opened) = persistent.open();
    assert_eq!(opened, Opened { applied: 0, rebuild_reason: None });
    for _ in 0..5 {
        apply(&store, &["a", "b"]);
    }
    flush(&store);
    assert_eq!(store.sync().expect("syncs"), 5);
    persistent
}

fn assert_wiped(persistent: &Persistent, boot_id: &str, expected: &RebuildReason) {
    let (store, opened) = persistent.open_on(boot_id);
    assert_eq!(opened.rebuild_reason.as_ref(), Some(expected));
    assert_eq!((opened.applied, all(&store.read())), (0, Model::new()));
    // After the wipe, the engine must keep new data, and reopening it must not trigger another
    // rebuild.
    apply(&store, &["x"]);
    flush(&store);
    drop(store);
    assert_eq!(persistent.open_on(boot_id).1, Opened { applied: 1, rebuild_reason: None });
}

fn random_row(random: &mut fastrand::Rng) -> Bytes {
    let tag = ["D", "K", "K", "L"][random.usize(..4)];
    row(random.u32(1..3), &format!("{tag}{}", random.u8(b'a'..b'f').escape_ascii()))
}

/// Returns a random range bound: a row key or a prefix of one.
fn random_bound(random: &mut fastrand::Rng) -> Bytes {
    let row = random_row(random);
    let kept = if random.u8(..4) == 0 { random.usize(..row.len()) } else { row.len() };
    row.slice(..kept)
}

/// Compares a point read and a limited range scan in both directions with the model.
fn compare(rows: &dyn Rows, state: &Model, random: &mut fastrand::Rng, seed: u64) {
    let point = random_row(random);
    assert_eq!(rows.get(&point).expect("reads").as_ref(), state.get(&point), "seed {seed}");
    let (a, b) = (random_bound(random), random_bound(random));
    let end = random.bool().then_some(&b[..]);
    let limit = random.usize(1..30);
    let in_range = |row: &[u8]| row >= &a[..] && end.is_none_or(|end| row < end);
    for reverse in [false, true] {
        let mut found = Vec::new();
        rows.scan(&a, end, reverse, &mut |row, value| {
            found.push((Bytes::copy_from_slice(row), value.clone()));
            found.len() < limit
        })
        .expect("scans");
        let mut expected: Vec<_> = state
            .iter()
            .filter(|(row, _)| in_range(row))
            .map(|(r, v)| (r.clone(), v.clone()))
            .collect();
        if reverse {
            expected.reverse();
        }
        expected.truncate(limit);
        assert_eq!(found, expected, "seed {seed}, reverse {reverse}");
    }
}

#[test]
fn an_entry_scans_its_own_changes_and_rollbacks() {
    let (store, _) = Persistent::default().open();
    apply(&store, &["a", "d"]);
    let mut entry = store.entry();
    let shown = |entry: &EntryRows, reverse| {
        let mut names = String::new();
        entry
            .scan(&row(1, ""), Some(&row(2, "")), reverse, &mut |row, _| {
                names.push_str(&String::from_utf8_lossy(&row[4..]));
                true
            })
            .unwrap();
        names
    };
    entry.put(&row(1, "c"), Bytes::new());
    assert_eq!(shown(&entry, false), "acd");
    entry.put(&row(1, "b"), Bytes::new());
    entry.delete(&row(1, "d"));
    assert_eq!(shown(&entry, true), "cba");
    entry.begin_savepoint();
    entry.put(&row(1, "x"), Bytes::new());
    entry.put(&row(1, "d"), Bytes::new());
    entry.delete(&row(1, "c"));
    assert_eq!(shown(&entry, false), "abdx");
    entry.rollback_savepoint();
    assert_eq!(shown(&entry, false), "abc");
    entry.commit(store.applied() + 1);
}

#[test]
fn a_scan_can_report_tombstones() {
    let (store, _) = Persistent::default().open();
    apply(&store, &["a", "b", "c", "d"]);
    flush(&store);
    let mut entry = store.entry();
    entry.delete(&row(1, "b"));
    entry.delete(&row(1, "c"));
    entry.put(&row(1, "x"), Bytes::new());
    entry.commit(store.applied() + 1);
    for reverse in [false, true] {
        let (mut present, mut removed) = (String::new(), String::new());
        let (first, end) = (row(1, ""), row(2, ""));
        store
            .read()
            .scan_with_removed(&first, Some(&end), reverse, &mut |row, value| {
                let names = if value.is_some() { &mut present } else { &mut removed };
                names.push_str(&String::from_utf8_lossy(&row[4..]));
                true
            })
            .unwrap();
        let expected = if reverse { ("xda", "cb") } else { ("adx", "bc") };
        assert_eq!((&present[..], &removed[..]), expected);
    }
}

/// Prefetching has no effect on rows in memtables, rows in the engine, or absent rows.
#[test]
fn prefetching_rows_changes_nothing() {
    let persistent = Persistent::default();
    let (store, _) = persistent.open();
    apply(&store, &["engine", "both"]);
    flush(&store);
    apply(&store, &["frozen", "both"]);
    store.freeze_for_flush();
    apply(&store, &["active"]);
    let before = all(&store.read());
    let mut rows = RowList::default();
    for name in ["engine", "both", "frozen", "active", "none", ""] {
        rows.add(&[&1u32.to_be_bytes(), name.as_bytes()]);
    }
    let names: Vec<&[u8]> = rows.iter().map(|row| &row[4..]).collect();
    assert_eq!(names, [&b"engine"[..], b"both", b"frozen", b"active", b"none", b""]);
    let mut entry = store.entry();
    entry.expect(&rows);
    assert_eq!(all(&entry), before);
    entry.put(&row(1, "none"), "4".into());
    entry.expect(&rows);
    entry.commit(4);
    rows.clear();
    assert!(rows.is_empty());
    assert_eq!(all(&store.read()).len(), before.len() + 1);
}

#[test]
fn entries_skip_empty_ranges_and_views_do_not() {
    let (store, _) = Persistent::default().open();
    apply(&store, &["a", "b", "c", "d"]);
    let from = |rows: &dyn Rows, name: &str| -> usize {
        let mut found = 0;
        let count = &mut |_: &[u8], _: &Bytes| {
            found += 1;
            true
        };
        rows.scan(&row(1, name), None, false, count).expect("scans");
        found
    };
    // Declare a range empty although it has rows, so that the test can see whether a scan skips it.
    let mut entry = store.entry();
    entry.declare_empty(row(1, ""), row(1, "c"));
    assert_eq!(from(&entry, "a"), 2);
    drop(entry);
    assert_eq!(from(&store.entry(), "a"), 4);
    let mut entry = store.entry();
    entry.declare_empty(row(1, ""), row(1, "c"));
    entry.commit(2);
    assert_eq!(from(&store.entry(), "a"), 2);
    assert_eq!(from(&store.entry(), "d"), 1);
    assert_eq!(from(&store.read(), "a"), 4);

    let mut entry = store.entry();
    entry.retire_space(1);
    entry.commit(3);
    assert_eq!(from(&store.entry(), "a"), 4);
}
