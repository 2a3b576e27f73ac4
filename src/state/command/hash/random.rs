//! Chooses fields of a hash uniformly at random, skipping expired ones.

use std::collections::BTreeSet;

use crate::command::collection::random::Sample;
use crate::keyspace::tree::Found;
use crate::keyspace::{Candidate, Elements, Random, ReadError};

/// Calls `visit` with each field of the sample.
pub fn random_fields(
    hash: &Elements,
    wanted: Sample,
    visit: &mut dyn FnMut(Candidate<Found>) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let mut random = Random::new(hash.view().seed());
    let (count, places) = (hash.count(), hash.places());
    if count == places {
        for rank in wanted.ranks(count, &mut random) {
            hash.at(rank)?.map_or(Ok(()), &mut *visit)?;
        }
        return Ok(());
    }
    // Expired fields stay stored until background expiry deletes them, so a random position may
    // hold an expired field. Drawing again in that case (rejection sampling) needs few tries per
    // field, provided that at most half of the stored fields have expired and at most half of the
    // live fields are requested.
    let few = match wanted {
        Sample::WithRepeats(_) => true,
        Sample::Distinct(wanted) => wanted <= count / 2,
    };
    if few && places / 2 <= count {
        return sample_by_rejection(hash, wanted, &mut random, visit);
    }
    let all = hash.candidates()?;
    wanted.ranks(count, &mut random).try_for_each(|rank| visit(all[rank as usize].clone()))
}

fn sample_by_rejection(
    hash: &Elements,
    wanted: Sample,
    random: &mut Random,
    visit: &mut dyn FnMut(Candidate<Found>) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let (mut left, distinct) = match wanted {
        Sample::WithRepeats(wanted) => (wanted, false),
        Sample::Distinct(wanted) => (wanted, true),
    };
    let mut tried = BTreeSet::new();
    while left > 0 {
        let position = random.below(hash.places());
        if distinct && !tried.insert(position) {
            continue;
        }
        if let Some(found) = hash.stored_at(position)? {
            visit(found)?;
            left -= 1;
        }
    }
    Ok(())
}
