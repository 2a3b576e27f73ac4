//! Compares fjall with the in-memory engine, also across reopening, and checks its disk usage.

use super::*;
use crate::store::engine::memory::MemoryEngine;

/// Returns a random key, often with a shared prefix and near the length above which keys are
/// hashed.
fn random_row(random: &mut fastrand::Rng) -> Bytes {
    let length = match random.u8(..4) {
        0 => random.usize(1..4),
        1 => PLAIN_BYTES - 1 + random.usize(..2),
        _ => PLAIN_BYTES + 1 + random.usize(..3),
    };
    let mut row = vec![b'a'; length];
    row[0] = b'a' + random.u8(..2);
    for offset in [PLAIN_BYTES - 2, PLAIN_BYTES - 1, PLAIN_BYTES, PLAIN_BYTES + 1] {
        if let Some(byte) = row.get_mut(offset) {
            *byte = [0, b'a', 255][random.usize(..3)];
        }
    }
    row.into()
}

fn rows(
    engine: &dyn EngineRows,
    (first, end): (&[u8], Option<&[u8]>),
    reverse: bool,
    most: usize,
) -> Vec<(Bytes, Bytes)> {
    let mut rows = Vec::new();
    let mut visit = |row: &[u8], value| {
        rows.push((Bytes::copy_from_slice(row), value));
        rows.len() < most
    };
    engine.scan(first, end, reverse, &mut visit).expect("scans");
    rows
}

#[test]
fn rows_of_any_length_match_the_memory_engine() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let mut fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let memory = MemoryEngine::new();
    let mut random = fastrand::Rng::with_seed(1);
    for step in 0..300_u32 {
        let mut changes: Vec<Change> = Vec::new();
        for _ in 0..random.usize(1..4) {
            let row = random_row(&mut random);
            if changes.iter().all(|(other, _)| *other != row) {
                let value = Bytes::copy_from_slice(&step.to_le_bytes());
                changes.push((row, random.bool().then_some(value)));
            }
        }
        fjall.apply(&changes).expect("applies");
        memory.apply(&changes).expect("applies");
        if step % 100 == 99 {
            fjall.close().expect("closes");
            fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens again");
        }
        let (first, end) = (random_row(&mut random), random_row(&mut random));
        let end = random.bool().then_some(&end[..]);
        let (reverse, most) = (random.bool(), random.usize(1..100));
        let range = (&first[..], end);
        let (ours, theirs) =
            (rows(&fjall, range, reverse, most), rows(&memory, range, reverse, most));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        let row = random_row(&mut random);
        assert_eq!(fjall.get(&row).expect("reads"), memory.get(&row).expect("reads"));
    }
    fjall.wipe().expect("wipes");
    assert_eq!(rows(&fjall, (b"", None), false, 10), []);
}

/// Ingested changes shadow older ones and are shadowed by newer ones, also after compaction and
/// reopening.
#[test]
fn ingested_rows_replace_older_ones() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let mut fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let memory = MemoryEngine::new();
    memory.set_ingests(Some(PLAIN_BYTES));
    let mut random = fastrand::Rng::with_seed(7);
    for step in 0..120 {
        let numbers = 0..random.usize(1..400);
        let mut changes: Vec<Change> = numbers
            .map(|_| {
                let row = Bytes::from(format!("row {:04}", random.u16(0..2000)));
                let value = format!("{step} {}", "v".repeat(random.usize(0..200)));
                (row, (random.u8(0..4) > 0).then(|| Bytes::from(value)))
            })
            .collect();
        changes.sort_by(|one, other| one.0.cmp(&other.0));
        changes.dedup_by(|one, other| one.0 == other.0);
        for engine in [&fjall as &dyn Engine, &memory] {
            match step % 3 {
                0 => engine.apply(&changes).expect("applies"),
                _ => {
                    let ingest = engine.ingest().expect("supports ingestion");
                    ingest.ingest(&mut changes.iter().cloned()).expect("ingests");
                }
            }
        }
        if step % 20 == 19 {
            fjall.flush().expect("flushes");
            drop(fjall);
            fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
        }
        let all = (&b""[..], None);
        let (ours, theirs) = (rows(&fjall, all, false, 5000), rows(&memory, all, false, 5000));
        assert!(ours == theirs, "step {step}: {} rows, {}", ours.len(), theirs.len());
        for _ in 0..20 {
            let row = format!("row {:04}", random.u16(0..2000));
            let row = row.as_bytes();
            assert_eq!(fjall.get(row).expect("reads"), memory.get(row).expect("reads"));
        }
    }
}

/// With alternating batches and ingestions, old journals and compacted tables are still deleted.
#[test]
fn obsolete_files_are_deleted_after_ingestion() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let changes = |rows: usize| {
        let row = |row: usize| Bytes::from(format!("row {row:06}"));
        let value = Bytes::from(vec![7; 10_000]);
        (0..rows).map(move |number| (row(number), Some(value.clone()))).collect::<Vec<Change>>()
    };
    let (many, few) = (changes(2_000), changes(1));
    let mut most_tables = 0;
    for _ in 0..16 {
        many.chunks(100).for_each(|batch| fjall.apply(batch).expect("applies"));
        Ingest::ingest(&fjall, &mut few.iter().cloned()).expect("ingests");
        let rows = fjall.files().expect("is open").rows;
        most_tables = most_tables.max(rows.l0_table_count());
    }
    let Files { database, rows: _open } = fjall.files().expect("is open");
    let journal_bytes = || database.journal_disk_space().expect("exists");
    assert!(most_tables <= L0_STALL_TRIGGER + 4, "{most_tables} tables overlap");
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    let until = |what: &str, done: &dyn Fn() -> bool| {
        while !done() {
            assert!(
                std::time::Instant::now() < deadline,
                "{what}, {} of journals",
                journal_bytes()
            );
            thread::sleep(Duration::from_millis(20));
        }
    };
    until("old journals are deleted", &|| journal_bytes() <= JOURNAL_BYTES_MAX + (64 << 20));
    // Wait for the running flushes and compactions to end before each attempt to reclaim disk
    // space.
    let ends = || database.outstanding_flushes() == 0 && database.active_compactions() == 0;
    for _ in 0..RECLAIM_ROUNDS {
        until("background work ends", &ends);
        let before = database.compactions_completed();
        // A queued compaction can start at any moment, and then reclaiming must wait for it.
        until("reclaiming starts", &|| fjall.reclaim_space().expect("starts reclaiming"));
        until("compactions are scheduled", &|| {
            database.compactions_completed() >= before + WORKERS - 1
        });
    }
    until("old tables are deleted", &|| {
        let bytes = database.disk_space().expect("exists") - journal_bytes();
        bytes < 60_000_000
    });
}

/// Overwrites the middle of every table file.
fn damage_tables(directory: &Path) {
    for keyspace in fs::read_dir(directory.join("keyspaces")).expect("it has keyspaces") {
        let tables = keyspace.expect("is listed").path().join("tables");
        for table in fs::read_dir(tables).expect("it has tables") {
            let path = table.expect("is listed").path();
            let mut bytes = fs::read(&path).expect("is read");
            let length = bytes.len();
            bytes[length / 4..length / 2].fill(0xa5);
            fs::write(&path, bytes).expect("is written");
        }
    }
}

/// Only a background compaction reads the corrupt blocks.
#[test]
fn corruption_found_by_a_compaction_is_reported() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("fjall");
    let fjall = FjallEngine::open(path.clone(), 1 << 20).expect("opens");
    let row = |row: usize| (Bytes::from(format!("row {row:06}")), Some(Bytes::from(vec![7; 100])));
    let ingest = |times: u8| {
        for _ in 0..times {
            Ingest::ingest(&fjall, &mut (0..10_000).map(row)).expect("ingests");
        }
    };
    ingest(L0_COMPACTION_TRIGGER / 2);
    fjall.check().expect("no corruption yet");
    damage_tables(&path);
    // Ingest enough tables to trigger a compaction even if the first table was moved directly to
    // the last level.
    ingest(L0_COMPACTION_TRIGGER / 2 + 1);
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    let error = loop {
        match fjall.check() {
            Err(error) => break error,
            Ok(()) => {
                assert!(std::time::Instant::now() < deadline, "the corruption was not reported")
            }
        }
        thread::sleep(Duration::from_millis(10));
    };
    assert!(matches!(error, StoreError::Damaged(_)), "{error}");
    assert!(matches!(fjall.apply(&[row(1)]), Err(StoreError::Damaged(_))));
}

#[test]
fn a_snapshot_keeps_its_rows_and_only_its_own_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = FjallEngine::open(directory.path().into(), 1 << 20).expect("opens");
    let (memory, mut random) = (MemoryEngine::new(), fastrand::Rng::with_seed(1));
    let keyspace = fjall.files().expect("is open").rows;
    let mut snapshots = Vec::new();
    for step in 0..60_u8 {
        let mut change = |row: Bytes| (row, (random.u8(..4) > 0).then(|| vec![step].into()));
        let short: Vec<Change> = (0..20).map(|row| change(vec![row].into())).collect();
        let long = [1, 2].map(|last| change([&[9; PLAIN_BYTES][..], &[last]].concat().into()));
        match step % 2 {
            0 => Ingest::ingest(&fjall, &mut short.iter().cloned()).expect("ingests"),
            _ => fjall.apply(&short).expect("applies"),
        }
        fjall.apply(&long).expect("applies");
        let changes = [&short[..], &long].concat();
        memory.apply(&changes).expect("applies");
        if [2, 9].contains(&step) {
            snapshots.push((fjall.snapshot().expect("has snapshots"), memory.fork()));
        }
        for (snapshot, expected) in &snapshots {
            let scan = |engine| rows(engine, (b"", None), step % 3 == 0, 100);
            assert!(scan(&**snapshot) == scan(expected), "step {step}");
            for (row, _) in &changes {
                assert_eq!(snapshot.get(row).expect("reads"), expected.get(row).expect("reads"));
            }
        }
    }
    // The steps wrote 60 tables. The snapshots and the current version have fewer than 30.
    test_support::eventually("the tables of other moments are deleted", || {
        FjallEngine::request_compactions(&keyspace).expect("flushes");
        (fs::read_dir(keyspace.path().join("tables")).expect("lists").count() < 30).then_some(())
    });
    for (snapshot, expected) in &snapshots {
        assert!(
            rows(&**snapshot, (b"", None), false, 100) == rows(expected, (b"", None), false, 100)
        );
    }
}

/// Returns the number of bytes that this thread has read from files.
fn bytes_read() -> u64 {
    let counts = fs::read_to_string("/proc/thread-self/io").expect("reads");
    counts.lines().find_map(|line| line.strip_prefix("rchar: ")?.parse().ok()).expect("has rchar")
}

#[test]
fn a_read_that_misses_the_cache_loads_only_a_few_blocks() {
    if !Path::new("/proc/thread-self/io").exists() {
        return test_support::report_skipped("this kernel does not count the bytes read");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let fjall = FjallEngine::open(directory.path().into(), 16 << 10).expect("opens");
    let row = |number: u32| Bytes::copy_from_slice(&number.to_be_bytes());
    let mut changes = (0..100_000).map(|number| (row(number), Some(row(number))));
    Ingest::ingest(&fjall, &mut changes).expect("ingests");
    let before = bytes_read();
    for number in (0..100_000).step_by(1000) {
        assert_eq!(fjall.get(&row(number)).expect("reads"), Some(row(number)));
    }
    let bytes = (bytes_read() - before) / 100;
    assert!(bytes < 20 << 10, "each read loaded {bytes} bytes");
}

#[test]
fn only_deletions_of_much_of_the_data_rewrite_all_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let open = || FjallEngine::open(directory.path().into(), 1 << 20).expect("opens");
    let compacts_after = |prefix: &str, value: Option<Bytes>| {
        let row = |number: u32| Bytes::from(format!("{prefix} {number:05}"));
        let mut changes = (0..11_000).map(|number| (row(number), value.clone()));
        let fjall = open();
        Ingest::ingest(&fjall, &mut changes).expect("ingests");
        // A restart comes before the decision.
        fjall.close().expect("closes");
        let fjall = open();
        fjall.compact_tombstones(u64::MAX).expect("decides");
        let is_running = fjall.compactor.lock().is_running();
        fjall.close().expect("closes");
        is_running
    };
    assert!(!compacts_after("document", Some(vec![1; 3000].into())));
    assert!(!compacts_after("session", Some(vec![1; 100].into())));
    assert!(!compacts_after("session", None));
    assert!(compacts_after("document", None));
}
