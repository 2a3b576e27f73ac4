//! Reads all data of a server with ordinary commands, so that a node and a real Redis can be compared.

use std::collections::BTreeMap;
use std::io;

use resp::Reply;

use crate::{Client, text};

/// The expiry time and the value of each key, by database and name. A key without an expiry time has -1.
pub type Content = BTreeMap<(u32, String), (i64, String)>;

/// Returns the content of the first 16 databases, which must not change meanwhile.
pub fn read(client: &mut Client) -> io::Result<Content> {
    let mut content = Content::new();
    // The connection ends up in database 0.
    for db in (0..16).rev() {
        client.call(&["SELECT", &db.to_string()])?;
        for key in elements(client.call(&["KEYS", "*"])?)? {
            let Reply::Bulk(name) = &key else { return Err(unexpected(&key)) };
            content.insert((db, text::of(&key)), read_key(client, name)?);
        }
    }
    Ok(content)
}

/// Describes the first key in which two contents differ.
pub fn difference(ours: &Content, theirs: &Content) -> Option<String> {
    let key = ours.keys().chain(theirs.keys()).find(|key| ours.get(*key) != theirs.get(*key))?;
    let [ours, theirs] = [ours, theirs].map(|content| format!("{:?}", content.get(key)));
    Some(format!("{key:?} is {ours:.1000} on the node, but {theirs:.1000} on the other server"))
}

fn read_key(client: &mut Client, key: &[u8]) -> io::Result<(i64, String)> {
    // Each command gets the key in place of `#`.
    let mut call = |line: &str| {
        let words = line.split(' ').map(|word| if word == "#" { key } else { word.as_bytes() });
        client.call(&Vec::from_iter(words))
    };
    let sorted = |reply: Reply, width: usize| -> io::Result<String> {
        let groups = elements(reply)?;
        let mut groups = Vec::from_iter(groups.chunks(width).map(|it| Reply::Array(it.to_vec())));
        groups.sort_by_cached_key(text::of);
        Ok(text::of(&Reply::Array(groups)))
    };
    let value = match &*text::of(&call("TYPE #")?) {
        "+string" => text::of(&call("GET #")?),
        "+list" => text::of(&call("LRANGE # 0 -1")?),
        "+zset" => text::of(&call("ZRANGE # 0 -1 WITHSCORES")?),
        "+set" => sorted(call("SMEMBERS #")?, 1)?,
        "+hash" => sorted(call("HGETALL #")?, 2)?,
        "+stream" => {
            let mut parts = vec![call("XRANGE # - +")?];
            for group in elements(call("XINFO GROUPS #")?)? {
                let fields = elements(group)?;
                let name = text::of(&fields[1]);
                // These are the name, the number of consumers and of pending entries, and the last id.
                parts.extend_from_slice(&fields[..8]);
                parts.push(call(&format!("XPENDING # {}", name.trim_matches('"')))?);
            }
            text::of(&Reply::Array(parts))
        }
        other => other.to_owned(),
    };
    match call("PEXPIRETIME #")? {
        Reply::Integer(deadline_ms) => Ok((deadline_ms, value)),
        other => Err(unexpected(&other)),
    }
}

fn elements(reply: Reply) -> io::Result<Vec<Reply>> {
    match reply {
        Reply::Array(elements) => Ok(elements),
        other => Err(unexpected(&other)),
    }
}

fn unexpected(reply: &Reply) -> io::Error {
    io::Error::other(format!("unexpected reply: {reply:?}"))
}
