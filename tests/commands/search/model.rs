//! Compares random queries with a plain scan of the documents, under writes, rollbacks, expiry and
//! indexes that are still being filled, altered or converted.
//!
//! The scan uses no code of the search modules. It reads the keys with ordinary commands, and
//! evaluates a query's tree, from which the text for the server is written.

use std::collections::BTreeMap;

use fastrand::Rng;
use resp::Reply;
use serde_json::{Value, json};
use test_support::env_number;

use crate::support::client::{Client, is_error};

const TAGS: [&str; 5] = ["red", "Red", "green", "grey", "new-york"];
/// No two of these words have the same stem, and none is a stop word.
const WORDS: [&str; 6] = ["ant", "anchor", "Bird", "bison", "cat", "dog"];
const FIELDS: [&str; 4] = ["t", "n", "w", "v"];
const KEYS: usize = 24;
/// So many documents cannot be indexed by one log entry.
const BULK_KEYS: usize = 1200;
const VECTOR: &str = "VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2";

#[derive(Debug, Default)]
struct Document {
    tags: Vec<String>,
    number: Option<i64>,
    words: Vec<String>,
    vector: Option<[i64; 2]>,
}

impl Document {
    fn distance(&self, centre: [u8; 2]) -> Option<i64> {
        let square = |one: i64, other: u8| (one - i64::from(other)).pow(2);
        self.vector.map(|[x, y]| square(x, centre[0]) + square(y, centre[1]))
    }
}

#[derive(Debug)]
enum Query {
    And(Box<[Query; 2]>),
    Or(Box<[Query; 2]>),
    Not(Box<Query>),
    Tags([&'static str; 2]),
    TagPrefix(&'static str),
    TagSuffix(&'static str),
    NoTags,
    /// Each bound comes with whether it is excluded.
    Range([(i64, bool); 2]),
    Word(&'static str),
    WordPrefix(&'static str),
    Phrase([&'static str; 2]),
    Near(i64),
}

fn pick(rng: &mut Rng, all: &[&'static str]) -> &'static str {
    all[rng.usize(..all.len())]
}

impl Query {
    fn random(rng: &mut Rng, depth: usize) -> Query {
        let mut part = || Query::random(&mut rng.fork(), depth.saturating_sub(1));
        let parts = (depth > 0).then(|| Box::new([part(), part()]));
        match (rng.usize(..4), parts) {
            (0, Some(parts)) => return Query::And(parts),
            (1, Some(parts)) => return Query::Or(parts),
            (2, Some(_)) => return Query::Not(Box::new(Query::random(rng, depth - 1))),
            _ => {}
        }
        match rng.usize(..10) {
            0 => Query::Tags([pick(rng, &TAGS), pick(rng, &TAGS)]),
            1 => Query::TagPrefix(pick(rng, &["gre", "re", "ne"])),
            2 => Query::TagSuffix(pick(rng, &["ed", "york"])),
            3 => Query::NoTags,
            4 | 5 => Query::Range([(rng.i64(-6..3), rng.bool()), (rng.i64(-2..6), rng.bool())]),
            6 => Query::Word(pick(rng, &WORDS)),
            7 => Query::WordPrefix(pick(rng, &["an", "bi", "cat"])),
            8 => Query::Phrase([pick(rng, &WORDS), pick(rng, &WORDS)]),
            _ => Query::Near(rng.i64(0..30)),
        }
    }

    fn text(&self) -> String {
        let bound = |(number, excluded)| format!("{}{number}", if excluded { "(" } else { "" });
        match self {
            Query::And(parts) => format!("({} {})", parts[0].text(), parts[1].text()),
            Query::Or(parts) => format!("({} | {})", parts[0].text(), parts[1].text()),
            Query::Not(part) => format!("(-{})", part.text()),
            Query::Tags(tags) => format!("@t:{{{}}}", tags.join("|").replace('-', "\\-")),
            Query::TagPrefix(prefix) => format!("@t:{{{prefix}*}}"),
            Query::TagSuffix(suffix) => format!("@t:{{*{suffix}}}"),
            Query::NoTags => "ismissing(@t)".to_owned(),
            Query::Range([low, high]) => format!("@n:[{} {}]", bound(*low), bound(*high)),
            Query::Word(word) => format!("@w:{word}"),
            Query::WordPrefix(prefix) => format!("{prefix}*"),
            Query::Phrase([one, other]) => format!("@w:\"{one} {other}\""),
            Query::Near(radius) => format!("@v:[VECTOR_RANGE {radius} $centre]"),
        }
    }

    fn holds(&self, document: &Document, centre: [u8; 2]) -> bool {
        let Document { tags, number, words, .. } = document;
        match self {
            Query::And(parts) => parts.iter().all(|part| part.holds(document, centre)),
            Query::Or(parts) => parts.iter().any(|part| part.holds(document, centre)),
            Query::Not(part) => !part.holds(document, centre),
            Query::Tags(wanted) => wanted.iter().any(|tag| tags.contains(&tag.to_lowercase())),
            Query::TagPrefix(prefix) => tags.iter().any(|tag| tag.starts_with(prefix)),
            Query::TagSuffix(suffix) => tags.iter().any(|tag| tag.ends_with(suffix)),
            Query::NoTags => tags.is_empty(),
            Query::Range([low, high]) => number.is_some_and(|number| {
                (low.0 + i64::from(low.1)..=high.0 - i64::from(high.1)).contains(&number)
            }),
            Query::Word(word) => words.contains(&word.to_lowercase()),
            Query::WordPrefix(prefix) => words.iter().any(|word| word.starts_with(prefix)),
            Query::Phrase(phrase) => {
                words.windows(2).any(|pair| pair == phrase.map(str::to_lowercase))
            }
            Query::Near(radius) => document.distance(centre).is_some_and(|it| it <= *radius),
        }
    }
}

fn string(reply: &Reply) -> String {
    let Reply::Bulk(bytes) = reply else { panic!("{reply:?} is no string") };
    String::from_utf8(bytes.to_vec()).expect("UTF-8")
}

fn array(reply: Reply) -> Vec<Reply> {
    let Reply::Array(parts) = reply else { panic!("{reply:?} is no array") };
    parts
}

struct Run {
    client: Client,
    rng: Rng,
    is_json: bool,
}

impl Run {
    fn create_index(&mut self) {
        self.create_without_number();
        self.add_number();
    }

    fn create_without_number(&mut self) {
        let (source, path) = if self.is_json { ("JSON", "$.") } else { ("HASH", "") };
        let every = if self.is_json { "[*]" } else { "" };
        let create = format!(
            "FT.CREATE i ON {source} PREFIX 2 a: b: SCHEMA {path}t{every} AS t TAG INDEXMISSING \
             {path}w AS w TEXT {path}v AS v {VECTOR}"
        );
        assert_eq!(self.client.run(&create), Reply::OK);
    }

    fn add_number(&mut self) {
        let path = if self.is_json { "$." } else { "" };
        let alter = format!("FT.ALTER i SCHEMA ADD {path}n AS n NUMERIC");
        assert_eq!(self.client.run(&alter), Reply::OK);
    }

    /// Returns a key. The index does not cover the prefix `c:`.
    fn key(&mut self) -> String {
        format!("{}:{}", pick(&mut self.rng, &["a", "a", "b", "c"]), self.rng.usize(..KEYS / 3))
    }

    fn value(&mut self, field: &str) -> Value {
        let rng = &mut self.rng;
        let mut some = |all, most| (0..rng.usize(1..=most)).map(|_| pick(rng, all)).collect();
        let (tags, words): (Vec<_>, Vec<_>) = (some(&TAGS, 2), some(&WORDS, 5));
        let vector = [rng.u8(..8), rng.u8(..8)];
        match (field, self.is_json) {
            ("t", true) => json!(tags),
            ("t", false) => json!(tags.join(", ")),
            ("n", true) => json!(rng.i64(-5..=5)),
            ("n", false) => json!(rng.i64(-5..=5).to_string()),
            ("w", _) => json!(words.join(pick(rng, &[" ", ", "]))),
            (_, true) => json!(vector),
            (_, false) => json!(String::from_utf8_lossy(&vector)),
        }
    }

    /// Returns a command that writes some fields of a document.
    fn store(&mut self, key: String) -> Vec<String> {
        let fields: Vec<&str> = FIELDS.into_iter().filter(|_| self.rng.usize(..5) > 0).collect();
        let mut values: BTreeMap<_, _> = fields.iter().map(|it| (*it, self.value(it))).collect();
        values.insert("other", json!("x"));
        if self.is_json {
            let name = pick(&mut self.rng, &["JSON.SET", "JSON.MERGE"]);
            return vec![name.into(), key, "$".into(), json!(values).to_string()];
        }
        let pairs = values.iter().flat_map(|(name, it)| [*name, it.as_str().expect("a string")]);
        ["HSET", &key].into_iter().chain(pairs).map(str::to_owned).collect()
    }

    fn write(&mut self) -> Vec<String> {
        let (key, other, field) = (self.key(), self.key(), pick(&mut self.rng, &FIELDS));
        let ms = self.rng.usize(1..200);
        let line = match (self.rng.usize(..20), self.is_json) {
            (0, _) => format!("DEL {key}"),
            (1, _) => format!("RENAME {key} {other}"),
            (2, _) => format!("COPY {key} {other} REPLACE"),
            (3, _) => format!("SET {key} string PX {ms}"),
            (4 | 5, _) => format!("PEXPIRE {key} {ms}"),
            (6, _) => format!("PERSIST {key}"),
            (7, _) => format!("MOVE {key} 1"),
            (8, true) => format!("JSON.DEL {key} $.{field}"),
            (8, false) => format!("HDEL {key} {field}"),
            (9, true) => format!("JSON.NUMINCRBY {key} $.n 1"),
            (9, false) => format!("HINCRBY {key} n 1"),
            (10, true) => format!("JSON.ARRAPPEND {key} $.t \"grey\""),
            (10, false) => format!("HPEXPIRE {key} {ms} FIELDS 1 {field}"),
            _ => return self.store(key),
        };
        line.split(' ').map(str::to_owned).collect()
    }

    fn send(&mut self, words: &[String]) -> Reply {
        self.client.run_with(&words[0], &words[1..])
    }

    fn step(&mut self) {
        match self.rng.usize(..20) {
            0..=2 => self.client.node.0.lock().stamp_ms += self.rng.u64(..100),
            3 | 4 => self.client.node.propose_clock(),
            5..=7 => {
                let rolls_back = self.rng.bool();
                self.client.run("MULTI");
                for _ in 0..3 {
                    let write = self.write();
                    self.send(&write);
                }
                self.client.run(if rolls_back { "AK.ASSERT never PRESENT" } else { "PING" });
                assert_eq!(is_error(&self.client.run("EXEC"), "ASSERTFAILED"), rolls_back);
            }
            8 if self.rng.usize(..4) == 0 => {
                self.client.run("FT.DROPINDEX i");
                self.create_index();
            }
            _ => {
                let write = self.write();
                self.send(&write);
            }
        }
    }

    fn read(&mut self, key: &str) -> Option<Document> {
        let lower = |text: &str, separators: &[char]| {
            let parts = text.split(separators).filter(|part| !part.is_empty());
            parts.map(str::to_lowercase).collect::<Vec<_>>()
        };
        let reply = self.client.run_with(if self.is_json { "JSON.GET" } else { "HGETALL" }, &[key]);
        let mut document = Document::default();
        match reply {
            Reply::Bulk(text) => {
                let json: Value = serde_json::from_slice(&text).expect("JSON");
                let tags = json["t"].as_array().into_iter().flatten();
                document.tags = tags.filter_map(Value::as_str).map(str::to_lowercase).collect();
                document.number = json["n"].as_i64();
                document.words = lower(json["w"].as_str().unwrap_or(""), &[' ', ',']);
                document.vector = serde_json::from_value(json["v"].clone()).ok();
            }
            Reply::Array(pairs) if !pairs.is_empty() => {
                for pair in pairs.chunks(2) {
                    let value = string(&pair[1]);
                    match string(&pair[0]).as_str() {
                        "t" => document.tags = lower(&value, &[' ', ',']),
                        "n" => document.number = value.parse().ok(),
                        "w" => document.words = lower(&value, &[' ', ',']),
                        "v" => document.vector = Some([0, 1].map(|at| value.as_bytes()[at].into())),
                        _ => {}
                    }
                }
            }
            _ => return None,
        }
        Some(document)
    }

    fn scan(&mut self) -> BTreeMap<String, Document> {
        let keys = array(self.client.run("KEYS [ab]:*"));
        keys.iter().map(string).filter_map(|key| Some((key.clone(), self.read(&key)?))).collect()
    }

    fn is_filling(&mut self) -> bool {
        let info = array(self.client.run("FT.INFO i"));
        info.chunks(2).any(|pair| pair == [Reply::bulk("indexing"), Reply::Integer(1)])
    }

    /// Compares one query with the scan. Returns whether some documents match, and others do not.
    fn check(&mut self, documents: &BTreeMap<String, Document>) -> bool {
        let (query, centre) = (Query::random(&mut self.rng, 3), [self.rng.u8(..8), 3]);
        let mut found: Vec<_> = documents.iter().filter(|it| query.holds(it.1, centre)).collect();
        let is_selective = (1..documents.len()).contains(&found.len());
        let (mut text, mut command) = (query.text(), "FT.SEARCH");
        let (offset, count) = (self.rng.usize(..3), self.rng.usize(1..KEYS));
        let page = format!("NOCONTENT LIMIT {offset} {count}");
        // Sorting is stable, so equal documents stay in the order of their keys.
        let options = match self.rng.usize(..5) {
            0 => format!("SCORER DOCSCORE {page}"),
            1 => {
                found.sort_by_key(|it| it.1.number.unwrap_or(i64::MAX));
                format!("SORTBY n {page}")
            }
            2 => {
                found.sort_by_key(|it| it.1.number.map_or(i64::MAX, |number| -number));
                format!("SORTBY n DESC {page}")
            }
            3 => {
                let nearest = self.rng.usize(1..8);
                found.retain(|it| it.1.vector.is_some());
                found.sort_by_key(|it| it.1.distance(centre));
                found.truncate(nearest);
                text = format!("({text})=>[KNN {nearest} @v $centre]");
                page
            }
            _ => {
                command = "FT.AGGREGATE";
                "GROUPBY 1 @n REDUCE COUNT 0 AS count".to_owned()
            }
        };
        let total = |count: usize| [Reply::Integer(count as i64)].into_iter();
        let expected: Vec<Reply> = if command == "FT.SEARCH" {
            let keys = found.iter().skip(offset).take(count).map(|it| Reply::bulk(it.0.clone()));
            total(found.len()).chain(keys).collect()
        } else {
            let mut groups = BTreeMap::<_, usize>::new();
            for (_, document) in found {
                *groups.entry((document.number.is_none(), document.number)).or_default() += 1;
            }
            let rows = groups.iter().map(|((_, number), count)| {
                let number = number.map_or(Reply::Null, |number| Reply::bulk(number.to_string()));
                let count = Reply::bulk(count.to_string());
                Reply::Array(vec![Reply::bulk("n"), number, Reply::bulk("count"), count])
            });
            total(groups.len()).chain(rows).collect()
        };
        let mut words: Vec<&[u8]> = vec![command.as_bytes(), b"i", text.as_bytes()];
        words.extend(options.split(' ').map(str::as_bytes));
        words.extend([&b"DIALECT"[..], b"2", b"PARAMS", b"2", b"centre", &centre]);
        let (reply, expected) = (self.client.ask(&words), Reply::Array(expected));
        assert_eq!(reply, expected, "{command} i {text} {options}, centre {centre:?}");
        is_selective
    }
}

fn start(seed: u64) -> Run {
    println!("ARAKOON_SEED={seed}");
    Run { client: Client::new(), rng: Rng::with_seed(seed), is_json: seed.is_multiple_of(2) }
}

/// The seeds from `ARAKOON_SEED` on. `ARAKOON_SEARCH_SEEDS` is their number.
fn seeds(default: usize) -> impl Iterator<Item = u64> {
    (env_number("ARAKOON_SEED", 1) as u64..).take(env_number("ARAKOON_SEARCH_SEEDS", default))
}

#[test]
fn queries_agree_with_a_scan() {
    for mut run in seeds(4).map(start) {
        run.create_index();
        let mut selective = 0;
        for _ in 0..150 {
            run.step();
            let documents = run.scan();
            selective += (0..2).filter(|_| run.check(&documents)).count();
        }
        assert!(selective > 60, "only {selective} queries told documents apart");
        run.client.verify();
    }
}

/// Checks queries between writes, from the moment when `begin` makes the index incomplete until it is
/// complete again. `begin` finds the index as `create` has left it.
fn check_while_incomplete(create: fn(&mut Run), begin: fn(&mut Run)) {
    for mut run in seeds(2).map(start) {
        create(&mut run);
        // These keys lie between the others, so writes fall on both sides of the filled part.
        for number in 0..BULK_KEYS {
            let key = format!("a:4-{number}");
            let write = if number % 6 == 0 { run.store(key) } else { vec!["INCR".to_owned(), key] };
            run.send(&write);
        }
        begin(&mut run);
        assert!(run.is_filling(), "the test needs more documents");
        for round in 0.. {
            let was_filling = run.is_filling();
            for _ in 0..3 {
                for _ in 0..8 {
                    let write = run.write();
                    run.send(&write);
                }
                let documents = run.scan();
                (0..4).for_each(|_| _ = run.check(&documents));
            }
            run.client.verify();
            if !was_filling {
                break;
            }
            assert!(round < 100, "the index is never complete");
            run.client.node.propose_clock();
        }
    }
}

#[test]
fn queries_agree_with_a_scan_while_the_index_is_filled() {
    check_while_incomplete(|_| (), Run::create_index);
}

#[test]
fn queries_agree_with_a_scan_while_a_field_is_added() {
    check_while_incomplete(Run::create_without_number, Run::add_number);
}

#[test]
fn queries_agree_with_a_scan_while_the_index_is_converted() {
    check_conversion::<3, 4>();
    check_conversion::<3, 5>();
    check_conversion::<4, 5>();
}

fn check_conversion<const FROM: u16, const TO: u16>() {
    let create = |run: &mut Run| {
        run.client.node.set_version(FROM);
        run.create_without_number();
        // With an even seed, FT.ALTER adds this field in the middle of the conversion.
        if !run.is_json {
            run.add_number();
        }
    };
    check_while_incomplete(create, |run| {
        run.client.node.set_version(TO);
        run.client.node.propose_clock();
        if run.is_json {
            run.add_number();
        }
    });
}

/// A query with few candidates finds the leaves of a long list from its root, and not by a scan.
#[test]
fn a_rare_tag_agrees_with_a_scan_beside_a_long_list_with_gaps() {
    const DOCUMENTS: usize = 4000;
    const RARE_TAGS: usize = 1000;
    for Run { mut client, mut rng, .. } in seeds(2).map(start) {
        client.run("FT.CREATE i SCHEMA common TAG rare TAG");
        // Long keys give the list several levels.
        let key = |number: usize| format!("{number:04}").repeat(10);
        for number in 0..DOCUMENTS {
            client.run(&format!("HSET {} common yes rare r{}", key(number), number % RARE_TAGS));
        }
        // Whole leaves become empty, among them the first and the last.
        let mut has_common = vec![true; DOCUMENTS];
        for first in [0, DOCUMENTS - 300, rng.usize(..3000), rng.usize(..3000)] {
            for (number, has) in has_common.iter_mut().enumerate().skip(first).take(300) {
                client.run(&format!("HDEL {} common", key(number)));
                *has = false;
            }
        }
        for tag in 0..RARE_TAGS {
            for (sign, wanted) in [("", true), ("-", false)] {
                let query = format!("{sign}@common:{{yes}} @rare:{{r{tag}}}");
                let reply = client.run_with("FT.SEARCH i", &[&query, "NOCONTENT", "DIALECT", "2"]);
                let mut found: Vec<String> = array(reply)[1..].iter().map(string).collect();
                found.sort();
                let numbers = (tag..DOCUMENTS).step_by(RARE_TAGS);
                let expected = numbers.filter(|it| has_common[*it] == wanted).map(key);
                assert_eq!(found, expected.collect::<Vec<_>>(), "{query}");
            }
        }
    }
}
