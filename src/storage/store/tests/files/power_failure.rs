//! Tests that a store has the exact state at one index after a power failure, or is rebuilt.

use std::path::PathBuf;
use std::process::Command;

use fastrand::Rng;

use super::*;

/// Applies an entry of up to `rows_max` changes, and appends the resulting state to `states`.
fn change(store: &Store, states: &mut Vec<Model>, random: &mut Rng, rows_max: usize) {
    let (mut entry, mut state) = (store.entry(), states.last().expect("has index 0").clone());
    for _ in 0..random.usize(1..=rows_max) {
        let row = row(1, &random.u8(..40).to_string());
        if random.u8(..4) == 0 {
            entry.delete(&row);
            state.remove(&row);
        } else {
            let value = Bytes::from(vec![states.len() as u8; random.usize(1..1500)]);
            entry.put(&row, value.clone());
            state.insert(row, value);
        }
    }
    entry.commit(states.len() as u64);
    states.push(state);
}

/// Opens a store after a reboot, checks its state, and returns whether it needed no rebuild.
fn is_reused(engine: Choice, directory: &Path, states: &[Model], synced: u64) -> bool {
    let (store, opened) =
        Store::open(options(), place(engine, directory, "boot 2")).expect("opens");
    assert!(all(&store.read()) == states[opened.applied as usize], "{opened:?}");
    assert!(opened.rebuild_reason.is_some() || opened.applied >= synced, "{opened:?}");
    opened.rebuild_reason.is_none()
}

/// An ext4 file system in a file. That file lacks whatever is only in the file system's cache.
struct Mounted(PathBuf);

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}

impl Mounted {
    fn new(image: &Path) -> Option<Mounted> {
        let path = image.with_extension("mounted");
        fs::create_dir_all(&path).expect("creates");
        let mounted = succeeds(Command::new("mount").args(["-o", "loop"]).arg(image).arg(&path));
        mounted.then(|| Mounted(path))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let unmounted = succeeds(Command::new("umount").arg("--lazy").arg(&self.0));
        assert!(unmounted || std::thread::panicking());
    }
}

#[test]
fn what_reached_the_disk_is_a_whole_state_with_all_synced_entries() {
    BOTH.into_iter().for_each(cut_the_power);
}

fn cut_the_power(engine: Choice) {
    let directory = tempfile::tempdir().expect("a directory");
    let image = directory.path().join("disk");
    fs::File::create(&image).and_then(|file| file.set_len(32 << 20)).expect("creates");
    let is_formatted = succeeds(Command::new("mkfs.ext4").args(["-q", "-b", "4096"]).arg(&image));
    let Some(disk) = is_formatted.then(|| Mounted::new(&image)).flatten() else {
        return test_support::report_skipped("cannot mount a loop device; this needs root");
    };
    let (store, _) = Store::open(options(), place(engine, &disk.0, "boot 1")).expect("opens");
    let (mut random, mut states, mut reused) = (Rng::with_seed(1), vec![Model::new()], 0);
    for round in 0..12 {
        for _ in 0..4 {
            change(&store, &mut states, &mut random, 20);
            store.freeze_for_flush();
            for _ in 0..random.u8(1..8) {
                store.flush_step(&|| u64::MAX).expect("flushes");
            }
            if random.u8(..4) == 0 {
                store.sync().expect("syncs");
            }
        }
        // Compactions continue meanwhile, so only two equal reads show the disk at one moment.
        let read = || fs::read(&image).expect("reads");
        let mut reads = std::iter::repeat_with(|| (read(), read()));
        let (contents, _) = reads.find(|(one, other)| one == other).expect("the disk gets idle");
        let copy = directory.path().join(format!("copy-{round}"));
        fs::write(&copy, contents).expect("writes");
        let rebooted = Mounted::new(&copy).expect("mounts");
        reused += usize::from(is_reused(engine, &rebooted.0, &states, store.synced()));
        fs::remove_file(copy).expect("removes");
    }
    // sled's writes after its last sync may have reached the disk in part.
    let is_tables = matches!(engine(&disk.0), EngineChoice::Tables { .. });
    assert!(if is_tables { reused == 12 } else { reused > 0 }, "{reused} were reused");
}
