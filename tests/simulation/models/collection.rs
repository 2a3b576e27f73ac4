//! The model of a string, list, set, sorted set or hash. All hold numbered elements in ascending order.

use fastrand::Rng;
use resp::Reply;

use super::Model;
use crate::link::{Request, words};
use crate::sizes::Sizes;

/// The number at the start of an element has this many digits. It is also its score and its field.
const DIGITS: usize = 8;

#[derive(Clone, Copy)]
enum Shape {
    String,
    List,
    Set,
    SortedSet,
    Hash,
}

/// The type follows from the key, which ends with a random number.
fn shape_of(key: &str) -> Shape {
    let shapes = [Shape::String, Shape::List, Shape::Set, Shape::SortedSet, Shape::Hash];
    shapes[key.bytes().last().map_or(0, usize::from) % shapes.len()]
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Collection {
    elements: Vec<String>,
    last_number: u64,
}

impl Collection {
    fn add(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request {
        let added = sizes.values(&mut self.last_number, rng);
        self.elements.extend(added.clone());
        let numbered = || added.iter().flat_map(|it| [it[..DIGITS].to_owned(), it.clone()]);
        let (command, arguments) = match shape_of(key) {
            Shape::String => ("APPEND", vec![added.concat()]),
            Shape::List => ("RPUSH", added),
            Shape::Set => ("SADD", added),
            Shape::SortedSet => ("ZADD", numbered().collect()),
            Shape::Hash => ("HSET", numbered().collect()),
        };
        [words(&format!("{command} {key}")), arguments].concat()
    }

    fn remove(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request {
        let (length, shape) = (self.elements.len(), shape_of(key));
        let count = if rng.u8(..4) == 0 { length / 2 } else { sizes.count(rng) };
        if count == 0 || count >= length {
            self.elements.clear();
            return words(&format!("DEL {key}"));
        }
        let first = match shape {
            Shape::List => [0, length - count][rng.usize(..2)],
            _ => rng.usize(..=length - count),
        };
        let removed: Vec<String> = self.elements.drain(first..first + count).collect();
        words(&match shape {
            Shape::String => format!("SET {key} {}", self.elements.concat()),
            Shape::List if first == 0 => format!("LTRIM {key} {count} -1"),
            Shape::List => format!("LTRIM {key} 0 {}", first - 1),
            Shape::Set => format!("SREM {key} {}", removed.join(" ")),
            Shape::SortedSet => format!("ZREMRANGEBYRANK {key} {first} {}", first + count - 1),
            Shape::Hash => {
                let fields: Vec<&str> = removed.iter().map(|it| &it[..DIGITS]).collect();
                format!("HDEL {key} {}", fields.join(" "))
            }
        })
    }
}

impl Model for Collection {
    const NAME: &str = "collection";
    const DATABASE_FROM_END: usize = 2;
    const FEED: &str = "MAXLEN 9999";
    const INDEX: &str = "ON HASH PREFIX 1 collection: SCHEMA 00000001 TAG 00000020 TEXT";

    fn edit(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request {
        match sizes.is_large(self.elements.iter().map(String::as_str)) || rng.u8(..3) == 0 {
            true => self.remove(key, sizes, rng),
            false => self.add(key, sizes, rng),
        }
    }

    fn read(key: &str) -> Request {
        words(&match shape_of(key) {
            Shape::String => format!("GET {key}"),
            Shape::List => format!("LRANGE {key} 0 -1"),
            Shape::Set => format!("SMEMBERS {key}"),
            Shape::SortedSet => format!("ZRANGE {key} 0 -1"),
            Shape::Hash => format!("HVALS {key}"),
        })
    }

    fn matches(&self, key: &str, reply: &Reply) -> bool {
        let parts = match reply {
            Reply::Null => return self.elements.is_empty(),
            Reply::Bulk(text) => return *text == self.elements.concat(),
            Reply::Array(parts) => parts,
            _ => return false,
        };
        let text = |it: &Reply| if let Reply::Bulk(text) = it { Some(text.clone()) } else { None };
        let Some(mut found) = parts.iter().map(text).collect::<Option<Vec<_>>>() else {
            return false;
        };
        if matches!(shape_of(key), Shape::Set | Shape::Hash) {
            found.sort();
        }
        found == self.elements
    }
}
