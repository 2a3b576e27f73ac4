//! A scenario of its own, in which an importer copies two sources under faults, and is itself killed
//! and restarted.
//!
//! Each group of a source appends its number to the source's *journal*, and counts itself in a
//! second database, in a key that is past its expiry time, and in a hash field that is too. The last
//! group removes those expiry times. So a group that is lost, repeated or split, and a key or field
//! that expires, each leave the counts unequal.

mod importer;

use arakoon::keyspace::{ImportRecord, ImportState, ReadError, View};
use arakoon::store::Rows;

use self::importer::Importer;
use crate::features::{Feature, FeatureTest, Next};
use crate::panics::Panics;
use crate::plan::Plan;
use crate::runner::run_seeds;
use crate::users::read_list;
use crate::world::World;

const SOURCES: [&str; 2] = ["a", "b"];
/// How often the importer looks for replies.
const POLL_US: u64 = 2_000;

/// The state of the scenario.
#[derive(Default)]
pub struct Scenario {
    importer: Importer,
    /// The number of groups that each source has produced.
    produced: [u64; 2],
    /// Whether the sources have produced their last groups.
    is_cut_over: bool,
}

impl Scenario {
    /// Returns the commands of a source's group, each with its database.
    fn group(&self, source: usize, number: u64) -> Vec<(u32, String)> {
        let name = SOURCES[source];
        let mut commands = vec![
            (0, format!("RPUSH journal:{name} {number}")),
            (1, format!("INCR count:{name}")),
            (0, format!("INCR key:{name}")),
            (0, format!("HINCRBY hash:{name} field 1")),
        ];
        if number == 0 {
            commands.push((0, format!("PEXPIREAT key:{name} 1000")));
            commands.push((0, format!("HPEXPIREAT hash:{name} 1000 FIELDS 1 field")));
            commands.push((0, format!("SET overdue:{name} 1 PXAT 1000")));
        }
        if self.is_cut_over && number + 1 == self.produced[source] {
            commands.push((0, format!("PERSIST key:{name}")));
            commands.push((0, format!("HPERSIST hash:{name} FIELDS 1 field")));
        }
        commands
    }
}

/// Returns the parameters of the run `seed` of this scenario.
pub fn plan(seed: u64) -> Plan {
    let mut plan = Plan::new(seed).with_features(&[Feature::Import]);
    (plan.panics, plan.faults_us) = (Panics::Nowhere, 12_000_000);
    plan.lease_us = plan.lease_us.min(500_000);
    plan
}

/// What a store holds of one source.
#[derive(Debug)]
struct Copied {
    journal_length: u64,
    count: u64,
    key: u64,
    field: u64,
}

fn read_copied(rows: &dyn Rows, name: &str) -> Result<Copied, ReadError> {
    let number = |text: &[u8]| String::from_utf8_lossy(text).parse().expect("a counter");
    let find = |view: &View, kind: &str| view.find(format!("{kind}:{name}").as_bytes());
    let counter = |view, kind| find(view, kind).map(|it| it.map_or(0, |it| number(&it.content())));
    let (first, second) = (View::open(rows, 0, 0, 0)?, View::open(rows, 1, 0, 0)?);
    let mut field = 0;
    if let Some(hash) = find(&first, "hash")? {
        first.elements(&hash)?.scan(0, false, &mut |found| {
            field = number(&found.value);
            Ok(true)
        })?;
    }
    Ok(Copied {
        journal_length: find(&first, "journal")?.map_or(0, |list| list.header.size),
        count: counter(&second, "count")?,
        key: counter(&first, "key")?,
        field,
    })
}

/// Runs the importer while the faults last, and then until it has finished the import.
pub struct ImportTest;

impl FeatureTest for ImportTest {
    fn set_up(&mut self, world: &mut World) -> Next {
        world.advance_sources();
        world.poll_after(POLL_US)
    }

    fn poll(&mut self, world: &mut World) -> Next {
        if world.healed && !std::mem::replace(&mut world.import.is_cut_over, true) {
            world.import.produced.iter_mut().for_each(|produced| *produced += 1);
        }
        world.poll_importer();
        if world.rng.u8(..4) == 0 {
            SOURCES.iter().for_each(|name| world.check_counts(name));
        }
        if world.now_us < world.plan.faults_us {
            world.advance_sources();
        } else if world.has_deleted_overdue_keys() {
            return Next::Done;
        }
        world.require_progress(4, "the import has not ended");
        world.poll_after(POLL_US)
    }

    fn check(&mut self, world: &mut World) {
        (0..SOURCES.len()).for_each(|source| world.check_imported_journal(source));
    }
}

impl World {
    /// Sometimes lets a source produce a group, or restarts the importer.
    fn advance_sources(&mut self) {
        let source = self.rng.usize(..16);
        if let Some(produced) = self.import.produced.get_mut(source) {
            *produced += 1;
        }
        if self.rng.u32(..400) == 0 {
            self.restart_importer();
        }
    }

    /// Reads the master's store. A corrupt store makes the read fail, which other checks cover.
    fn read_master<T, E>(&self, read: impl FnOnce(&dyn Rows) -> Result<T, E>) -> Option<T> {
        read(&self.machines[self.master()?].process.as_ref()?.store.read()).ok()
    }

    /// Returns whether the import has finished, and only the three counting keys of each source are
    /// left in database 0.
    fn has_deleted_overdue_keys(&self) -> bool {
        let state = self.read_master(|rows| ImportRecord::read(rows)).map(|record| record.state);
        let keys = self.read_master(|rows| View::open(rows, 0, 0, 0).map(|view| view.keys()));
        self.import.importer.is_done() && state == Some(ImportState::Finished) && keys == Some(6)
    }

    fn check_counts(&mut self, name: &str) {
        let Some(copied) = self.read_master(|rows| read_copied(rows, name)) else { return };
        if copied.journal_length != copied.count {
            self.violate("groups are atomic", format!("source {name}: {copied:?}"));
        } else if (copied.key, copied.field) != (copied.count, copied.count) {
            self.violate("imported keys are kept", format!("source {name}: {copied:?}"));
        }
    }

    fn check_imported_journal(&mut self, source: usize) {
        let name = SOURCES[source];
        let journal = {
            let rows = self.machines[0].process.as_ref().expect("all nodes run").store.read();
            let view = View::open(&rows, 0, 0, 0).expect("the store has been verified");
            read_list(&view, &format!("journal:{name}")).expect("the store has been verified")
        };
        let expected: Vec<_> = (0..self.import.produced[source]).map(|it| it.to_string()).collect();
        if journal != expected {
            let what = format!("source {name} had {} groups, but got {journal:?}", expected.len());
            self.violate("groups are applied once", what);
        }
        self.check_counts(name);
    }
}

#[test]
fn an_import_applies_each_group_once() {
    let Some(counts) = run_seeds(20, plan) else { return };
    for what in ["import resumed", "duplicate request", "request split", "client refused"] {
        let count = counts.get(what).copied().unwrap_or(0);
        assert!(count >= 10, "only {count} times: {what}");
    }
}
