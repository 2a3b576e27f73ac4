//! Writes one key with its value.

use bytes::Bytes;

use super::{ExportError, Visits, streams};
use crate::keyspace::{Elements, Header, ReadError, Type, View};
use crate::rdb::save::{FileWriter, Key};
use crate::store::StoreError;

pub(super) fn write(
    file: &mut FileWriter,
    view: &View,
    name: &[u8],
    header: &Header,
    content: &Bytes,
) -> Result<(), ExportError> {
    let key = Key { name, deadline_ms: real_deadline_ms(view, header.deadline_ms) };
    let write_collection = match header.kind {
        Type::String => return Ok(file.string(key, &view.value_in(header, content.clone())?)?),
        Type::Json => return Ok(file.json(key, content)?),
        Type::List | Type::Set => list_or_set,
        Type::SortedSet => sorted_set,
        Type::Hash => hash,
        Type::Stream => streams::write,
    };
    write_collection(file, key, &open(view, name)?)
}

/// Opens the collection at a key that a scan has found.
pub(super) fn open<'v, 'a>(view: &'v View<'a>, name: &[u8]) -> Result<Elements<'v, 'a>, ReadError> {
    let missing = || StoreError::Damaged("a scan found a key that cannot be looked up".to_owned());
    view.elements(&view.find(name)?.ok_or_else(missing)?)
}

fn list_or_set(file: &mut FileWriter, key: Key, elements: &Elements) -> Result<(), ExportError> {
    match elements.kind() {
        Type::List => file.list(key, elements.count()),
        _ => file.set(key, elements.count()),
    }
    Visits::exactly(elements.count(), |visits| {
        elements.scan(0, false, &mut |found| Ok(visits.record(file.element(&found.name))))
    })
}

fn sorted_set(file: &mut FileWriter, key: Key, members: &Elements) -> Result<(), ExportError> {
    file.sorted_set(key, members.count());
    // Redis loads a sorted set fastest in descending order.
    Visits::exactly(members.count(), |visits| {
        members.scan_scored(
            0,
            true,
            &mut |name, score| Ok(visits.record(file.scored(&name, score))),
        )
    })
}

fn hash(file: &mut FileWriter, key: Key, fields: &Elements) -> Result<(), ExportError> {
    let real_ms = |deadline_ms| real_deadline_ms(fields.view(), deadline_ms);
    file.hash(key, fields.count(), fields.next_deadline_ms()?.map(real_ms));
    // Use `page`, because `scan` would first load names of expired fields.
    Visits::exactly(fields.count(), |visits| {
        fields.page(0, u64::MAX, &mut |field| {
            let deadline_ms = real_ms(fields.deadline_ms(&field.name)?);
            Ok(visits.record(file.field(&field.name, &field.value, deadline_ms)))
        })
    })
}

/// Converts an expiry time on the replicated clock to real time. In both, 0 means none.
fn real_deadline_ms(view: &View, deadline_ms: u64) -> u64 {
    if deadline_ms == 0 { 0 } else { view.clock().real_ms(deadline_ms).max(1) }
}
