//! Streams as DUMP writes them and RESTORE takes them.

use bytes::Bytes;

use crate::command::collection::{Work, check_elements};
use crate::command::outcome::Failure;
use crate::keyspace::{
    Collection, Consumer, Elements, Keyspace, Pending, ReadError, ReadStream, StreamGroup,
    StreamId, StreamState, Type, View,
};
use crate::rdb;

/// All that there is to know of a stream.
pub fn value_of(view: &View, stream: &Elements) -> Result<rdb::Stream, Failure> {
    let (state, mut entries) = (stream.state()?, Vec::new());
    stream.range(StreamId::MIN..=StreamId::MAX, false, &mut |(id, fields)| {
        view.answer(bytes_of(&fields))?;
        entries.push((id.number(), fields));
        Ok(true)
    })?;
    let mut groups = Vec::new();
    for (name, group) in stream.groups()? {
        view.answer(name.len())?;
        let consumers = stream.consumers(group)?.into_iter();
        let consumers = consumers.map(|found| consumer_of(view, stream, group, found));
        groups.push(rdb::Group {
            name,
            last: group.last.number(),
            read: group.read,
            consumers: consumers.collect::<Result<_, ReadError>>()?,
        });
    }
    Ok(rdb::Stream {
        entries,
        last: state.last.number(),
        deleted: state.deleted.number(),
        added: state.added,
        groups,
    })
}

fn bytes_of(fields: &[Bytes]) -> usize {
    fields.iter().map(Bytes::len).sum()
}

fn consumer_of(
    view: &View,
    stream: &Elements,
    group: StreamGroup,
    (name, Consumer { seen_ms, active_ms }): (Bytes, Consumer),
) -> Result<rdb::Consumer, ReadError> {
    view.answer(name.len())?;
    let mut all = Vec::new();
    stream.all_pending(group, Some(&name), StreamId::MIN, &mut |pending| {
        view.answer(0)?;
        let Pending { id, delivered_ms, deliveries, .. } = pending;
        all.push(rdb::Pending { id: id.number(), delivered_ms, deliveries });
        Ok(true)
    })?;
    Ok(rdb::Consumer { name, seen_ms, active_ms, pending: all })
}

/// Sets a key to a stream. Few bytes of a dump can stand for many here: names of fields are there once for many
/// entries, those of consumers for all that is pending.
pub fn put(keyspace: &mut Keyspace, key: &[u8], value: &rdb::Stream) -> Result<(), Failure> {
    let mut work = Work::new();
    let mut stream = keyspace.replacement(key, Type::Stream)?;
    for (id, fields) in &value.entries {
        check_elements(fields)?;
        work.change(bytes_of(fields))?;
        stream.append(StreamId::of_number(*id), fields)?;
    }
    stream.put_state(StreamState {
        last: StreamId::of_number(value.last),
        deleted: StreamId::of_number(value.deleted),
        added: value.added,
        next_group: value.groups.len() as u32,
    })?;
    for (number, group) in (0..).zip(&value.groups) {
        put_group(&mut stream, number, group, &mut work)?;
    }
    stream.tell_groups();
    Ok(stream.finish()?)
}

fn put_group(
    stream: &mut Collection,
    number: u32,
    value: &rdb::Group,
    work: &mut Work,
) -> Result<(), Failure> {
    let group = StreamGroup { number, last: StreamId::of_number(value.last), read: value.read };
    check_elements([&value.name])?;
    work.change(value.name.len())?;
    stream.put_group(&value.name, group)?;
    for rdb::Consumer { name, seen_ms, active_ms, pending } in &value.consumers {
        check_elements([name])?;
        work.change(name.len())?;
        let consumer = Consumer { seen_ms: *seen_ms, active_ms: *active_ms };
        stream.put_consumer(group, name, consumer)?;
        for rdb::Pending { id, delivered_ms, deliveries } in pending {
            work.change(name.len())?;
            let pending = Pending {
                id: StreamId::of_number(*id),
                consumer: name.clone(),
                delivered_ms: *delivered_ms,
                deliveries: *deliveries,
            };
            stream.put_pending(group, &pending, None)?;
        }
    }
    Ok(())
}
