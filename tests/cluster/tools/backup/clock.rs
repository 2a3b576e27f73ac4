//! A backup of a scripted node whose replicated clock is an hour ahead of the time of day.

use std::sync::Arc;

use arakoon::command::batch::{encode_command, encode_real_time, seal};
use arakoon::disk::RealDisk;
use arakoon::node::backup::{Archiver, ArchiverOptions};
use bytes::{BufMut, Bytes, BytesMut};
use resp::Reply;
use test_support::Cluster;

use super::arakoon;

/// 2031-05-17T14:00:00Z.
const START_MS: u64 = 1_936_792_800_000;
const AHEAD_MS: u64 = 3_600_000;

/// Returns the record of an entry with one item, as `docs/formats.md` specifies it.
fn record(index: u64, stamp_ms: u64, item: BytesMut) -> Reply {
    let (batch, mut body) = (seal(stamp_ms, 0, 1, &[item]), Vec::new());
    body.put_u32_le(batch.len() as u32);
    body.put_u64_le(index);
    body.put_bytes(0, 17);
    body.put_u8(1);
    body.put_slice(&batch);
    Reply::bulk([&crc32c::crc32c(&body).to_le_bytes()[..], &body].concat())
}

/// Replies as a master whose log corrects the clock at 14:00, and sets a key in each of the next
/// three minutes.
fn reply(command: &[String]) -> Reply {
    let (ballot, zero) = (Reply::bulk("0.0.0"), Reply::Integer(0));
    let entry = |minute: u64| {
        let mut item = BytesMut::new();
        match minute {
            0 => encode_real_time(&mut item, AHEAD_MS as i64),
            _ => encode_command(
                &mut item,
                0,
                &["set", &minute.to_string(), ""].map(|it| Bytes::from(it.to_owned())),
            ),
        }
        record(minute + 1, START_MS + AHEAD_MS + minute * 60_000, item)
    };
    Reply::Array(match command[1].as_str() {
        "STATUS" => {
            let (last, others) = (Reply::Integer(4), Reply::Array(Vec::new()));
            vec![
                Reply::bulk("id"),
                Reply::Null,
                Reply::Null,
                last.clone(),
                last,
                zero,
                Reply::Null,
                others,
            ]
        }
        "SNAPSHOT" => vec![zero.clone(), ballot, zero.clone(), zero, Reply::bulk("")],
        _ => std::iter::once(ballot).chain((0..4).map(entry)).collect(),
    })
}

#[test]
fn moments_are_times_of_day() {
    let cluster = Cluster::stopped(1, "");
    let directory = cluster.file().with_file_name("backup");
    std::fs::create_dir(&directory).expect("create the directory");
    let never = u64::MAX;
    let options = ArchiverOptions {
        snapshot_every_ms: never,
        snapshot_every_bytes: never,
        segment_bytes: never,
        keep_ms: None,
    };
    let mut archiver = Archiver::open(Arc::new(RealDisk), &directory, options).expect("opens");
    archiver.step(&mut |command| Ok(reply(command))).expect("fetches");
    archiver.commit().expect("commits");
    arakoon(&cluster, "backup --list backup").succeeds_with(&["T14:00:00.000Z", "T14:03:00.000Z"]);
    for (number, (until, keys)) in
        [("14:02Z", 2), ("16:01:59.999+02:00", 1)].into_iter().enumerate()
    {
        let restore = format!("restore --from backup --dir {number} --until 2031-05-17T{until}");
        arakoon(&cluster, &restore).succeeds_with(&[&format!("Restored {keys} keys")]);
    }
}
