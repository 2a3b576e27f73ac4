//! The model of a JSON document, as serde_json's tree of values.

use fastrand::Rng;
use resp::Reply;
use serde_json::{Value, json};

use super::Model;
use crate::link::{Request, words};
use crate::sizes::Sizes;

/// `Value::Null` stands for a missing key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Document {
    root: Value,
    last_number: u64,
}

impl Document {
    /// Changes the array of items, and returns the command with its arguments after the key.
    fn edit_items(&mut self, sizes: &Sizes, rng: &mut Rng) -> (&'static str, String) {
        let items = self.root["items"].as_array_mut().expect("the document has this array");
        let (length, texts) = (items.len(), items.iter().map(|it| it.as_str().unwrap_or_default()));
        if sizes.is_large(texts) {
            items.drain(..length.div_ceil(2));
            return ("ARRTRIM", format!("$.items {} {length}", length.div_ceil(2)));
        }
        if length > 0 && rng.u8(..3) == 0 {
            let at = rng.usize(..length);
            items.remove(at);
            return ("ARRPOP", format!("$.items {at}"));
        }
        let (added, at) = (sizes.values(&mut self.last_number, rng), rng.usize(..=length));
        let quoted: Vec<String> = added.iter().map(|text| format!("\"{text}\"")).collect();
        items.splice(at..at, added.into_iter().map(Value::from));
        match at == length {
            true => ("ARRAPPEND", format!("$.items {}", quoted.join(" "))),
            false => ("ARRINSERT", format!("$.items {at} {}", quoted.join(" "))),
        }
    }
}

impl Model for Document {
    const NAME: &str = "json";
    const DATABASE_FROM_END: usize = 1;
    const FEED: &str = "VALUES MAXLEN 2";
    const INDEX: &str = "ON JSON PREFIX 1 json: SCHEMA $.count AS count NUMERIC $.tag AS tag TAG";

    fn edit(&mut self, key: &str, sizes: &Sizes, rng: &mut Rng) -> Request {
        let (root, name) = (&mut self.root, format!("k{}", rng.u8(..2)));
        let (command, arguments) = match rng.u8(..40) {
            choice if choice == 0 || root.is_null() => {
                *root = json!({ "count": 0, "tag": "t", "on": true, "items": [], "map": {} });
                ("SET", format!("$ {root}"))
            }
            1 => {
                *root = Value::Null;
                ("DEL", "$".to_owned())
            }
            2..8 => {
                root["count"] = json!(root["count"].as_i64().map(|count| count + 3));
                ("NUMINCRBY", "$.count 3".to_owned())
            }
            8..11 => {
                root["tag"] = json!(root["tag"].as_str().map(|tag| format!("{tag}é")));
                ("STRAPPEND", "$.tag \"\\u00e9\"".to_owned())
            }
            11..13 => {
                root["on"] = json!(root["on"] == false);
                ("TOGGLE", "$.on".to_owned())
            }
            13..18 => {
                root["map"][&name] = sizes.value("v", rng).into();
                ("SET", format!("$.map.{name} {}", root["map"][&name]))
            }
            18..22 => {
                root["map"].as_object_mut().expect("the document has this object").remove(&name);
                match rng.bool() {
                    true => ("DEL", format!("$..{name}")),
                    false => ("MERGE", format!("$.map {{\"{name}\":null}}")),
                }
            }
            _ => self.edit_items(sizes, rng),
        };
        words(&format!("JSON.{command} {key} {arguments}"))
    }

    fn read(key: &str) -> Request {
        words(&format!("JSON.GET {key}"))
    }

    fn matches(&self, _key: &str, reply: &Reply) -> bool {
        match reply {
            Reply::Bulk(text) => {
                serde_json::from_slice(text).is_ok_and(|it: Value| it == self.root)
            }
            other => *other == Reply::Null && self.root.is_null(),
        }
    }
}
