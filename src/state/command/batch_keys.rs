//! Lists the keys that the commands of a log entry name, without applying it.

use bytes::Bytes;

use super::admission::Resolved;
use super::batch::{Batch, Item};

/// Returns up to `count_max` keys, each with its database. The list ends where `batch` is damaged.
pub fn first_keys(mut batch: Batch, count_max: usize) -> Vec<(u8, Bytes)> {
    let mut keys = Vec::new();
    while keys.len() < count_max
        && let Ok(Some(item)) = batch.next_item()
    {
        let calls = match item {
            Item::Command(call) => vec![call],
            Item::Transaction { calls, .. } => calls,
            _ => continue,
        };
        for call in &calls {
            let Some(resolved) = Resolved::find(&call.args) else { continue };
            let named = resolved.spec().keys_of(&call.args).take(count_max - keys.len());
            keys.extend(named.map(|key| (call.db, key.clone())));
        }
    }
    keys
}

#[test]
fn keys_are_listed_in_order_up_to_the_limit() {
    let mut items = bytes::BytesMut::new();
    for (database, command) in [(0, "SET a 1"), (3, "MSET b 1 c 2"), (0, "DEL d")] {
        let args: Vec<Bytes> = command.split(' ').map(Bytes::from).collect();
        super::batch::encode_command(&mut items, database, &args);
    }
    let entry = super::batch::seal(0, 0, 3, &[items]);
    let first = |count_max| first_keys(Batch::open(&entry).expect("opens"), count_max);
    let all = [(0, "a"), (3, "b"), (3, "c"), (0, "d")].map(|(db, key)| (db, Bytes::from(key)));
    assert_eq!(first(10), all);
    assert_eq!(first(2), all[..2]);
}
