//! A consistency check of the keyspace for tests. It reads all rows.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{Database, Meta, PREFIX_BYTES, Stored, TAG_KEY, Type, prefix};
use crate::keyspace::tree::{Content, NODE_TAG, Place, read_node, sum_of_elements};
use crate::store::{Rows, StoreError};

/// Checks the key counts, the element counts of all collections, and that no tree node is missing
/// or leaked.
pub fn verify(rows: &dyn Rows) -> Result<(), StoreError> {
    let meta = Meta::read(rows)?;
    let mut dead = meta.dead.nodes(rows)?;
    for database in &meta.databases {
        verify_database(rows, &meta, database, &mut dead)?;
    }
    Ok(())
}

fn wrong(what: String) -> StoreError {
    StoreError::Damaged(what)
}

fn verify_database(
    rows: &dyn Rows,
    meta: &Meta,
    database: &Database,
    dead: &mut BTreeSet<Bytes>,
) -> Result<(), StoreError> {
    let (first, end) = (prefix(database.space, TAG_KEY), prefix(database.space, TAG_KEY + 1));
    let mut keys = Vec::new();
    rows.scan(&first, Some(&end), false, &mut |row, value| {
        keys.push((Bytes::copy_from_slice(&row[PREFIX_BYTES..]), value.clone()));
        true
    })?;
    if keys.len() as u64 != database.keys {
        return Err(wrong(format!("{} keys in a database of {}", keys.len(), database.keys)));
    }
    let mut nodes = BTreeSet::new();
    for (key, row) in keys {
        let stored = Stored::decode(row)?;
        if !stored.header.kind.is_collection() {
            continue;
        }
        let content = Content::decode(&stored.content())?;
        let id = content.rooted.map(|rooted| rooted.id).unwrap_or_default();
        let place = Place { space: database.space, id };
        content.all_nodes(rows, place, &mut |node, _| {
            nodes.insert(Bytes::copy_from_slice(&place.row(node)));
        })?;
        if let Some(stale) = content.stale
            && !meta.dead.purges(rows, stale.queue_number, database.space, &key)?
        {
            return Err(wrong(format!("no purge is queued for the stale entries of {key:?}")));
        }
        let forms = super::elements::forms_of(stored.header.kind, content.trees.len());
        for (at, (root, form)) in content.trees.iter().zip(forms).enumerate() {
            let is_first = at == 0;
            let read = |node| read_node(rows, place, node);
            let found = sum_of_elements(root.level, &root.node, form, &read)?;
            let stale = content.stale.filter(|_| !is_first).map_or(0, |stale| stale.count);
            let size = stored.header.size + stale;
            let counts = is_first || stored.header.kind != Type::Stream;
            if counts && found != size {
                return Err(wrong(format!("{found} elements in a tree of {size} at {key:?}")));
            }
        }
    }
    let (first, end) = (prefix(database.space, NODE_TAG), prefix(database.space, NODE_TAG + 1));
    let mut extra = None;
    rows.scan(&first, Some(&end), false, &mut |row, _| {
        if !nodes.contains(row) && !dead.remove(row) {
            extra = Some(row.to_vec());
        }
        extra.is_none()
    })?;
    match extra {
        Some(row) => Err(wrong(format!("node {} belongs to no collection", row.escape_ascii()))),
        None => Ok(()),
    }
}
