//! Damages every kind of file of both engines. The store must then have all its rows, or be rebuilt.
//!
//! Each case runs in a child process, because a damaged length can make an engine abort.
//! `ARAKOON_SEEDS=FROM..TO` selects other seeds.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use fastrand::Rng;

use super::*;

/// Passes the directory of the damaged store to the child process.
const DAMAGED: &str = "ARAKOON_TEST_DAMAGED_STORE";
/// The exit code of a child process whose store needed no rebuild.
const REUSED: i32 = 42;
const ENTRIES: u64 = 24;
/// The store is reopened after this entry.
const REOPENED_AFTER: u64 = 4;

/// Returns the changes of one entry: short and long rows, and keys with large values.
fn changes(index: u64) -> Vec<Change> {
    let mut random = Rng::with_seed(index);
    let count = if index.is_multiple_of(3) { 12 } else { 900 };
    let change = |_| {
        // Later entries leave most of the earlier rows as they are.
        let name = format!("{:05}", index * 200 + random.u64(..2000));
        if random.u8(..64) == 0 {
            return (row(1, &format!("K{name}")), Some(vec![index as u8; 5000].into()));
        }
        let row = row(1, &name.repeat(if random.u8(..) == 0 { 4000 } else { 1 }));
        let bytes = random.usize(1..700);
        (row, (random.u8(..8) > 0).then(|| vec![index as u8; bytes].into()))
    };
    (0..count).map(change).collect()
}

fn state_at(index: u64) -> Model {
    let all: BTreeMap<_, _> = (1..=index).flat_map(changes).collect();
    all.into_iter().filter_map(|(row, value)| Some((row, value?))).collect()
}

fn open_large(engine: Choice, directory: &Path) -> (Store, Opened) {
    let options = StoreOptions { flush_batch_rows: 256, ..options() };
    Store::open(options, place(engine, directory, "boot 1")).expect("opens")
}

/// Writes all entries, and leaves the files as a kill after the last flush would.
fn fill(engine: Choice, directory: &Path) {
    let (mut store, _) = open_large(engine, directory);
    for index in 1..=ENTRIES {
        let mut entry = store.entry();
        for (row, value) in changes(index) {
            match value {
                Some(value) => entry.put(&row, value),
                None => entry.delete(&row),
            }
        }
        entry.commit(index);
        if index == ENTRIES {
            store.freeze_for_flush();
            store.flush_step(&|| index).expect("flushes");
            break;
        }
        flush(&store);
        store.sync().expect("syncs");
        if index == REOPENED_AFTER {
            store.close(index).expect("closes");
            drop(store);
            store = open_large(engine, directory).0;
        }
    }
}

/// Returns the files below `directory` that are not empty, by their path without its numbers.
fn files_by_kind(directory: &Path) -> BTreeMap<String, Vec<PathBuf>> {
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    for path in BTreeSet::from_iter(files(directory)) {
        if fs::metadata(&path).expect("exists").len() > 0 {
            let path = path.strip_prefix(directory).expect("is inside").to_owned();
            let is_number = |it: char| it.is_ascii_digit() || it.is_ascii_uppercase();
            let kind = path.to_string_lossy().replace(is_number, "");
            kinds.entry(kind).or_default().push(path);
        }
    }
    kinds
}

/// Flips a bit in the file, truncates it or removes it, and says what it did.
fn damage(path: &Path, random: &mut Rng) -> String {
    let mut bytes = fs::read(path).expect("reads");
    let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
    let at = match random.u8(..8) {
        0 => return fs::remove_file(path).map(|()| "removed".into()).expect("removes"),
        1 => {
            let length = random.usize(..=used);
            return fs::write(path, &bytes[..length]).map(|()| format!("cut at {length}")).unwrap();
        }
        // Most structure is in the headers of files and of sled's segments, and in trailers.
        2..=4 => used.min((random.usize(..=used) >> 21 << 21) + random.usize(..20)),
        5 => used.saturating_sub(random.usize(..200)),
        _ => random.usize(..=used),
    };
    let bit = random.u8(..8);
    bytes[at] ^= 1 << bit;
    fs::write(path, bytes).expect("writes");
    format!("bit {bit} of byte {at}")
}

/// Opens the store and reads all rows, as a node would. A read that finds damage ends the process
/// like a crash.
fn check_in_child(engine: Choice, directory: &Path) -> ! {
    let (store, opened) = open_large(engine, directory);
    let mut found = Model::new();
    let scanned = store.read().scan(&[], None, false, &mut |row, value| {
        found.insert(Bytes::copy_from_slice(row), value.clone()).is_none()
    });
    let expected = state_at(opened.applied);
    let read = scanned.and_then(|()| {
        assert!(found == expected, "{} rows instead of {}", found.len(), expected.len());
        expected.iter().step_by(16).try_for_each(|(row, value)| {
            store.read().get(row).map(|found| assert_eq!(found.as_ref(), Some(value)))
        })
    });
    match (read, opened.rebuild_reason) {
        (Err(StoreError::Damaged(_)), _) => std::process::abort(),
        (Err(error), _) => panic!("{error}"),
        (Ok(()), Some(_)) => std::process::exit(0),
        (Ok(()), None) => assert!(opened.applied >= ENTRIES - 1),
    }
    std::process::exit(REUSED)
}

/// Returns the child's exit code, or `None` if it has aborted.
fn run_child(test: &str, directory: &Path, case: &str) -> Option<i32> {
    let mut child = Command::new(std::env::current_exe().expect("has a path"))
        .args(["--exact", &format!("store::tests::files::damage::{test}"), "--nocapture"])
        .env(DAMAGED, directory)
        .stdout(Stdio::null())
        .stderr(fs::File::create(directory.join("output")).expect("creates"))
        .spawn()
        .expect("starts");
    let deadline = Instant::now() + test_support::wait_timeout();
    while child.try_wait().expect("waits").is_none() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(5));
    }
    let hangs = child.try_wait().expect("waits").is_none();
    child.kill().expect("kills");
    let code = child.wait().expect("waits").code();
    let output = fs::read_to_string(directory.join("output")).expect("reads");
    assert!(!hangs && matches!(code, None | Some(0 | REUSED)), "{case}: {code:?} {output}");
    code
}

fn damage_every_kind(test: &str, engine: Choice, expected_kinds: &[&str]) {
    if let Some(directory) = std::env::var_os(DAMAGED) {
        check_in_child(engine, Path::new(&directory));
    }
    let intact = tempfile::tempdir().expect("a directory");
    fill(engine, intact.path());
    let kinds = files_by_kind(intact.path());
    let is_missing = |kind: &&&str| !kinds.contains_key(**kind);
    assert_eq!(expected_kinds.iter().find(is_missing), None, "{:?}", kinds.keys());
    let copy = || {
        let copy = tempfile::tempdir().expect("a directory");
        let mut command = Command::new("cp");
        command.arg("-a").arg(intact.path().join(".")).arg(copy.path());
        assert!(command.status().expect("copies").success());
        copy
    };
    assert_eq!(run_child(test, copy().path(), "no damage"), Some(REUSED));
    for seed in test_support::selected_seeds(5) {
        let mut random = Rng::with_seed(seed);
        for files in kinds.values() {
            let (copy, file) = (copy(), &files[random.usize(..files.len())]);
            let what = damage(&copy.path().join(file), &mut random);
            let case = format!("seed {seed}: {}, {what}", file.display());
            if run_child(test, copy.path(), &case).is_none() {
                assert_eq!(run_child(test, copy.path(), &case), Some(0), "{case}: no rebuild");
            }
        }
    }
}

#[test]
fn the_tables_have_all_rows_or_are_rebuilt() {
    let kinds = ["engine/.table", "engine/manifest", "engine/index/db", "store.trust"];
    damage_every_kind("the_tables_have_all_rows_or_are_rebuilt", tables, &kinds);
}

#[test]
fn sled_has_all_rows_or_is_rebuilt() {
    let kinds = ["engine//conf", "engine//db", "engine//snap."];
    damage_every_kind("sled_has_all_rows_or_is_rebuilt", sled_rows, &kinds);
}
