//! Compares the store with a plain map under random operations.

use super::*;

#[test]
fn random_use_matches_a_plain_map() {
    for seed in 0..90 {
        let mut random = fastrand::Rng::with_seed(seed);
        let persistent =
            if seed % 3 == 0 { Persistent::ingesting() } else { Persistent::default() };
        let (mut store, _) = persistent.open();
        // The expected state at each index, and each open view with the state that it must keep
        // showing.
        let mut states = vec![Model::new()];
        let mut views: Vec<(FrozenView, Model)> = Vec::new();
        for _ in 0..150 {
            match random.u8(0..20) {
                0..12 => random_entry(&store, &mut states, &mut random),
                12..15 => {
                    let durable = random.u64(0..=store.applied());
                    store.flush_step(&|| durable).expect("flushes");
                }
                15 => store.freeze_for_flush(),
                16 => views.push((store.freeze().for_client(), states[states.len() - 1].clone())),
                17 if !views.is_empty() => {
                    views.swap_remove(random.usize(0..views.len()));
                }
                18 => {
                    store.sync().expect("syncs");
                }
                19 => {
                    views.clear();
                    drop(store);
                    persistent.engine.lose_unflushed(random.usize(0..5));
                    let opened;
                    (store, opened) = persistent.open();
                    assert_eq!(opened.rebuild_reason, None, "seed {seed}");
                    states.truncate(opened.applied as usize + 1);
                }
                _ => {}
            }
            let state = &states[states.len() - 1];
            assert_eq!(store.applied() as usize, states.len() - 1, "seed {seed}");
            compare(&store.read(), state, &mut random, seed);
            for (view, state) in &views {
                compare(view, state, &mut random, seed);
            }
        }
    }
}

/// An entry could not even be committed here if a view held the lock.
#[test]
fn views_that_have_read_the_engine_keep_their_state_and_hold_no_lock() {
    for seed in 0..60 {
        let mut random = fastrand::Rng::with_seed(seed);
        let cache_bytes = [0, 500, 100_000][seed as usize % 3];
        let (store, _) =
            Persistent::ingesting().open_with(StoreOptions { cache_bytes, ..options() }, "1");
        let mut states = vec![Model::new()];
        let mut views: Vec<ReadView> = Vec::new();
        for step in 0..150 {
            match random.u8(..12) {
                0..4 => random_entry(&store, &mut states, &mut random),
                4 => drop(store.flush_step(&|| u64::MAX).expect("flushes")),
                5 => flush(&store),
                6..8 => {
                    let view = store.read();
                    assert_eq!(view.get(&row(3, &step.to_string())).expect("reads"), None);
                    assert!(!store.shared.memtables.is_locked());
                    views.push(view);
                }
                8..11 if !views.is_empty() => drop(views.swap_remove(random.usize(..views.len()))),
                _ => {}
            }
            compare(&store.read(), &states[states.len() - 1], &mut random, seed);
            for view in &views {
                assert_eq!(view.is_outdated(), view.applied() < store.applied());
                compare(view, &states[view.applied() as usize], &mut random, seed);
            }
        }
        views.clear();
        flush(&store);
        assert_eq!(store.flushed(), store.applied(), "seed {seed}");
    }
}

fn random_entry(store: &Store, states: &mut Vec<Model>, random: &mut fastrand::Rng) {
    let mut state = states[states.len() - 1].clone();
    let mut entry = store.entry();
    for _ in 0..random.usize(0..4) {
        let undone = random.u8(0..3) == 0;
        let before = state.clone();
        entry.begin_savepoint();
        for _ in 0..random.usize(0..6) {
            let row = random_row(random);
            if random.bool() {
                let value = Bytes::from(vec![random.u8(..); random.usize(0..60)]);
                entry.put(&row, value.clone());
                state.insert(row, value);
            } else {
                entry.delete(&row);
                state.remove(&row);
            }
            compare(&entry, &state, random, 0);
        }
        if undone {
            entry.rollback_savepoint();
            state = before;
        } else {
            entry.release_savepoint();
        }
    }
    compare(&entry, &state, random, 0);
    entry.commit(store.applied() + 1);
    states.push(state);
}
