//! Measures hashing a row with foldhash, which the store uses, and with SipHash, which resists
//! deliberate collisions. Applying a SET hashes its row about three times.

use std::hash::{BuildHasher, RandomState};
use std::hint::black_box;

use criterion::{Criterion, Throughput};

use super::{KEYS, key_name};

pub fn run(criterion: &mut Criterion) {
    let rows: Vec<Vec<u8>> =
        (0..KEYS).map(|key| [b"\0\0\0\x01K", key_name(key).as_bytes()].concat()).collect();
    let mut group = criterion.benchmark_group("hash");
    group.throughput(Throughput::Elements(1));
    let mut hash = |name: &str, hash: &dyn Fn(&[u8]) -> u64| {
        let mut next = rows.iter().cycle();
        group.bench_function(name, |bencher| {
            bencher.iter(|| black_box(hash(next.next().expect("a cycle has no end"))));
        });
    };
    let foldhash = foldhash::fast::RandomState::default();
    hash("foldhash", &|row| foldhash.hash_one(row));
    let siphash = RandomState::new();
    hash("SipHash-1-3", &|row| siphash.hash_one(row));
    group.finish();
}
