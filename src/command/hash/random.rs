//! Random fields, each with the same probability.

use std::collections::BTreeSet;

use crate::command::collection::random::Wanted;
use crate::keyspace::tree::Found;
use crate::keyspace::{Elements, Random, ReadError};

/// Calls `visit` with as many fields of a hash as are wanted.
pub fn random_fields(
    hash: &Elements,
    wanted: Wanted,
    visit: &mut dyn FnMut(Found) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let mut random = Random::new(hash.view().seed());
    let (count, places) = (hash.count(), hash.places());
    if count == places {
        for rank in wanted.ranks(count, &mut random) {
            hash.at(rank)?.map_or(Ok(()), &mut *visit)?;
        }
        return Ok(());
    }
    // Expired fields are still stored, until clock entries have deleted them. While they are the lesser part, and
    // no more than half of the others are wanted, few places have to be tried for each field.
    let few = match wanted {
        Wanted::Any(_) => true,
        Wanted::Different(wanted) => wanted <= count / 2,
    };
    if few && places / 2 <= count {
        return tried_places(hash, wanted, &mut random, visit);
    }
    let mut all = Vec::new();
    hash.scan(0, false, &mut |found| {
        all.push(found);
        Ok(true)
    })?;
    wanted.ranks(count, &mut random).try_for_each(|rank| visit(all[rank as usize].clone()))
}

fn tried_places(
    hash: &Elements,
    wanted: Wanted,
    random: &mut Random,
    visit: &mut dyn FnMut(Found) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let (mut left, different) = match wanted {
        Wanted::Any(wanted) => (wanted, false),
        Wanted::Different(wanted) => (wanted, true),
    };
    let mut tried = BTreeSet::new();
    while left > 0 {
        let place = random.below(hash.places());
        if different && !tried.insert(place) {
            continue;
        }
        if let Some(found) = hash.at_place(place)? {
            visit(found)?;
            left -= 1;
        }
    }
    Ok(())
}
