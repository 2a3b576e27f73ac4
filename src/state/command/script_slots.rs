//! Keeps the texts of repeated scripts out of the log.
//!
//! A session logs a script that was not loaded with SCRIPT LOAD as an EVAL with its whole text. When
//! the leader builds an entry, it replaces a text that it has seen before by a reference to one of 256
//! slots, and the first such entry stores the text in that slot. Each node puts the text back as it
//! decodes the entry. Commands never see the slots, so rights do not concern them. An entry with
//! SCRIPT FLUSH empties the slots that it does not use.
//!
//! A reference always finds its script: an entry is applied only after all earlier entries of its
//! leader, and a new leader assumes nothing about the slots.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use bytes::{Bytes, BytesMut};
use xxhash_rust::xxh3::xxh3_64;

use super::admission::Resolved;
use super::batch::{Items, encode_reference, encode_scripts, range_of_argument};
use super::spec::Behaviour;
use crate::lua::name_of;

/// The lengths of the scripts that get a slot. A reference saves little on a shorter one.
const TEXT_BYTES: RangeInclusive<usize> = 128..=256 << 10;
const SLOTS: usize = 256;
/// The scripts that were seen only once are forgotten when there are this many.
const SEEN_MAX: usize = 4096;

/// A command among encoded items that concerns the slots.
#[derive(Clone, Debug)]
pub enum ScriptUse {
    /// It runs a script that may get a slot.
    Run(ScriptText),
    /// It is SCRIPT FLUSH.
    Flush,
}

/// The text of a script among encoded items.
#[derive(Clone, Debug)]
pub struct ScriptText {
    /// The offsets of its encoding.
    range: Range<usize>,
    text: TextKey,
}

/// A script's text as the key of an ordered map. A search usually reads only the text that it finds,
/// and not even that if both share their memory.
#[derive(Clone, Debug)]
pub struct TextKey(pub Bytes);

impl Ord for TextKey {
    fn cmp(&self, other: &TextKey) -> Ordering {
        let (one, other) = (&self.0[..], &other.0[..]);
        match std::ptr::eq(one, other) {
            true => Ordering::Equal,
            false => one.len().cmp(&other.len()).then_with(|| one.cmp(other)),
        }
    }
}

impl PartialOrd for TextKey {
    fn partial_cmp(&self, other: &TextKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for TextKey {
    fn eq(&self, other: &TextKey) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for TextKey {}

/// Finds the commands that concern the slots in `count` items that a session has encoded.
pub fn find_scripts(items: &Bytes, count: u32) -> Vec<ScriptUse> {
    let (mut decoder, mut found) = (Items::new(items.clone(), count), Vec::new());
    while let Ok(Some(mut item)) = decoder.next_item() {
        for call in item.calls_mut() {
            let Some(spec) = Resolved::find(&call.args).map(|it| it.spec()) else { continue };
            if spec.does(Behaviour::FlushesScripts) {
                found.push(ScriptUse::Flush);
            } else if spec.does(Behaviour::RunsScript)
                && let Some(text) = call.args.get(1).filter(|text| TEXT_BYTES.contains(&text.len()))
            {
                let (range, text) = (range_of_argument(items, text), TextKey(text.clone()));
                found.push(ScriptUse::Run(ScriptText { range, text }));
            }
        }
    }
    found
}

/// What one leader knows about the slots.
#[derive(Default)]
pub struct ScriptSlots {
    slots: Vec<Slot>,
    by_text: BTreeMap<TextKey, u8>,
    /// The hashes of the scripts that have been seen without a slot.
    seen: BTreeSet<u64>,
    /// The number of the entry that is being built.
    entry: u64,
    /// The scripts that this entry must store. An empty text empties its slot.
    new: Vec<(u8, Bytes)>,
    /// Whether this entry has SCRIPT FLUSH.
    flushes: bool,
}

struct Slot {
    text: TextKey,
    reference: Bytes,
    used_in_entry: u64,
}

impl ScriptSlots {
    /// Appends `items` to the pieces of an entry, with references in place of repeated `scripts`.
    pub fn shorten(&mut self, items: &Bytes, scripts: &[ScriptUse], pieces: &mut Vec<Bytes>) {
        let mut done = 0;
        for script in scripts {
            self.flushes |= matches!(script, ScriptUse::Flush);
            if let ScriptUse::Run(script) = script
                && let Some(reference) = self.reference_to(script)
            {
                pieces.extend([items.slice(done..script.range.start), reference]);
                done = script.range.end;
            }
        }
        pieces.push(items.slice(done..));
    }

    /// Completes the pieces of an entry, which the caller must then propose.
    pub fn finish_entry(&mut self, pieces: &mut Vec<Bytes>) {
        let mut new = std::mem::take(&mut self.new);
        if self.flushes {
            // Earlier leaders may have filled any slot.
            let is_used = |slot: &Slot| slot.used_in_entry == self.entry;
            let is_unused =
                |number: &u8| !self.slots.get(usize::from(*number)).is_some_and(is_used);
            new.extend((0..=u8::MAX).filter(is_unused).map(|number| (number, Bytes::new())));
            *self = ScriptSlots::default();
        }
        self.entry += 1;
        if !new.is_empty() {
            let mut scripts = BytesMut::new();
            encode_scripts(&mut scripts, &new);
            pieces.insert(0, scripts.freeze());
        }
    }

    fn reference_to(&mut self, script: &ScriptText) -> Option<Bytes> {
        let number = self.by_text.get(&script.text).copied().or_else(|| self.assign(script))?;
        let slot = &mut self.slots[usize::from(number)];
        slot.used_in_entry = self.entry;
        Some(slot.reference.clone())
    }

    /// Gives a script the slot that was used least recently, unless it is the script's first use.
    fn assign(&mut self, script: &ScriptText) -> Option<u8> {
        let hash = xxh3_64(&script.text.0);
        if !self.seen.contains(&hash) {
            if self.seen.len() == SEEN_MAX {
                self.seen.clear();
            }
            self.seen.insert(hash);
            return None;
        }
        let position = match self.slots.len() {
            SLOTS => (0..SLOTS).min_by_key(|position| self.slots[*position].used_in_entry)?,
            free => free,
        };
        // An entry stores its scripts before any of its items runs.
        if self.slots.get(position).is_some_and(|slot| slot.used_in_entry == self.entry) {
            return None;
        }
        let (number, text) = (position as u8, Bytes::copy_from_slice(&script.text.0));
        let mut reference = BytesMut::new();
        encode_reference(&mut reference, number, &name_of(&text));
        self.new.push((number, text.clone()));
        let (text, reference) = (TextKey(text), reference.freeze());
        let slot = Slot { text: text.clone(), reference, used_in_entry: self.entry };
        match self.slots.get_mut(position) {
            Some(old) => _ = self.by_text.remove(&std::mem::replace(old, slot).text),
            None => self.slots.push(slot),
        }
        self.by_text.insert(text, number);
        Some(number)
    }
}
