//! INFO has every field that Redis has, because monitoring tools treat a missing field as a fault.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use resp::Reply;

use crate::support::client::Client;
use crate::support::compared::Redis;

/// The names of Redis' INFO fields, by section. The file contains no other text from Redis.
const FIELDS: &str = include_str!("redis_info_fields.txt");

type Sections = BTreeMap<String, BTreeSet<String>>;

fn sections(info: &Reply) -> Sections {
    let (Reply::Bulk(text) | Reply::Verbatim(_, text)) = info else { panic!("INFO: {info:?}") };
    let text = String::from_utf8_lossy(text);
    let (mut sections, mut section) = (Sections::new(), String::new());
    for line in text.lines() {
        match (line.strip_prefix("# "), line.split_once(':')) {
            (Some(title), _) => section = title.to_owned(),
            (None, Some((name, _))) => {
                sections.entry(section.clone()).or_default().insert(name.to_owned());
            }
            (None, None) => (),
        }
    }
    sections
}

fn listed() -> Sections {
    let (mut sections, mut section) = (Sections::new(), String::new());
    for line in FIELDS.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_suffix(':') {
            Some(title) => section = title.to_owned(),
            None => {
                let names = line.split_whitespace().map(str::to_owned);
                sections.entry(section.clone()).or_default().extend(names);
            }
        }
    }
    sections
}

#[test]
fn info_has_every_listed_field() {
    assert_info_has(listed());
}

#[test]
fn info_has_every_field_of_redis() {
    let Some(mut redis) = Redis::start() else { return };
    redis.ask(&["SET", "a", "1"].map(Bytes::from));
    assert_info_has(sections(&redis.ask(&["INFO", "everything"].map(Bytes::from))));
}

fn assert_info_has(expected: Sections) {
    assert!(expected.len() > 3, "{expected:?}");
    let mut client = Client::new();
    client.ask(&[b"SET", b"a", b"1"]);
    let ours = sections(&client.ask(&[b"INFO", b"everything"]));
    for (section, names) in expected {
        // The fields of these sections depend on which commands were called.
        if ["Commandstats", "Errorstats", "Latencystats"].contains(&section.as_str()) {
            continue;
        }
        let missing: Vec<&String> = names.difference(&ours[&section]).collect();
        assert!(missing.is_empty(), "{section}: {missing:?}");
    }
}
