//! What the commands in `cluster-version-4.txt` have left, and further writes on top of it.

use std::collections::BTreeMap;

use test_support::{Client, Cluster};

use crate::common::{ask, call, connect, plain};
use crate::reopening::Expected;

const FAR_FUTURE: &str = "4102444800000";
/// The script that the first snapshot has in a slot.
pub const EARLY_SCRIPT: &str = "local count = redis.call('incr', 'early') \
    redis.call('rpush', 'runs', 'early ' .. count) return count \
    -- This script gets its slot before the snapshot.";
/// The script that the log after that snapshot stores in a slot.
pub const LATE_SCRIPT: &str = "local count = redis.call('incr', 'late') \
    redis.call('rpush', 'runs', 'late ' .. count) return count \
    -- This script gets its slot after the snapshot.";
/// The entries of the two streams, as the release returned them.
const FEED: &str = "\
    1798684595144-0 key fed:key event set version 1798684565425389-0 type string value first seq 1798684565425001 \
    1798684598350-0 key fed:key event set version 1798684565425421-0 type string value second seq 1798684565425002";
const STREAM: &str = "1798684598351-0 field value";

/// The expected state of a node.
pub struct Contents {
    /// The elements of each key as lines, by database, type and name.
    keys: BTreeMap<String, String>,
    /// The numbers of the articles about a fox.
    foxes: Vec<u32>,
    is_changed: bool,
}

fn lines(elements: impl IntoIterator<Item = String>) -> String {
    elements.into_iter().collect::<Vec<_>>().join("\n")
}

fn article(number: u32, body: &str) -> (String, String) {
    let fields = format!("body\n{body}\nkind\nkind{}\nrank\n{number}", number % 3);
    (format!("0 hash article:{number}"), fields)
}

fn read_key(client: &mut Client, kind: &str, key: &str) -> String {
    let line = match kind {
        "string" => format!("GET {key}"),
        "list" => format!("LRANGE {key} 0 -1"),
        "hash" => format!("HGETALL {key}"),
        "zset" => format!("ZRANGE {key} 0 -1 WITHSCORES"),
        "stream" => format!("XRANGE {key} - +"),
        "ReJSON-RL" => format!("JSON.GET {key}"),
        other => panic!("{key} has the type {other}"),
    };
    plain(&call(client, &line))
}

/// Reads all keys of all databases. The name of a key with an expiry time ends with that time.
fn read_keys(cluster: &Cluster) -> BTreeMap<String, String> {
    let (mut client, mut keys) = (connect(cluster), BTreeMap::new());
    for db in 0..16 {
        assert_eq!(plain(&call(&mut client, &format!("SELECT {db}"))), "OK");
        for key in plain(&call(&mut client, "KEYS *")).lines() {
            let [kind, expiry] =
                ["TYPE", "PEXPIRETIME"].map(|it| plain(&call(&mut client, &format!("{it} {key}"))));
            let expiry = if expiry == "-1" { String::new() } else { format!(" {expiry}") };
            keys.insert(format!("{db} {kind} {key}{expiry}"), read_key(&mut client, &kind, key));
        }
    }
    keys
}

impl Contents {
    fn value(&mut self, name: &str) -> &mut String {
        self.keys.get_mut(name).expect("the key exists")
    }
}

impl Expected for Contents {
    fn released() -> Contents {
        let mut text: String = (0..200).map(|it| format!("{it:07},").repeat(128)).collect();
        text.replace_range(65530..65546, "across two pages");
        // Each bit that is set is the second of its byte.
        let bits = ["@"; 3].join(&"\0".repeat(49_999));
        let keys = [
            ("0 string restored", "yes"),
            ("0 string rounds", "191"),
            ("0 string proxied", "yes"),
            ("0 string fed:key", "second"),
            ("0 string once", "1"),
            ("0 string early", "3"),
            ("0 string late", "3"),
            ("0 string bits", &bits),
            (&format!("0 string text {FAR_FUTURE}"), &(text + "end")),
            ("0 string cached:1", &"c".repeat(1000)),
            ("0 hash fields", "lasting\n1\nexpiring\n2"),
            ("0 list runs", "early 1\nearly 2\nearly 3\nlate 1\nlate 2\nlate 3"),
            ("0 list list", &lines((11..=400).map(|it| format!("e{it}")))),
            ("0 zset zset", &lines((151..=400).map(|it| format!("m{it}\n{it}")))),
            ("0 stream changes", &FEED.replace(' ', "\n")),
            ("0 stream stream", &STREAM.replace(' ', "\n")),
            ("0 ReJSON-RL doc:1", r#"{"title":"The quick fox","numbers":[9223372036854775809]}"#),
            ("0 ReJSON-RL doc:2", r#"{"title":"Foxes chase foxes"}"#),
            ("3 string other", "database"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let articles = (3..=200).map(|it| {
            article(
                it,
                &format!("{} word{it}", ["the running foxes", "a lazy dog"][it as usize % 2]),
            )
        });
        Contents {
            keys: keys.into_iter().chain(articles).chain([article(1, "a quick fox")]).collect(),
            foxes: [1].into_iter().chain((4..=200).step_by(2)).collect(),
            is_changed: false,
        }
    }

    /// Compares all keys, the indexes and the settings.
    fn check(&self, cluster: &Cluster) {
        let found = read_keys(cluster);
        assert_eq!(Vec::from_iter(found.keys()), Vec::from_iter(self.keys.keys()));
        for (name, expected) in &self.keys {
            assert!(found[name] == *expected, "{name} is {:.500}", found[name]);
        }
        let ask = |line: &str| ask(cluster, line);
        let search = |query: &str, numbers: &[u32]| {
            let line = format!("FT.SEARCH articles '{query}' NOCONTENT SORTBY rank LIMIT 0 200");
            let keys = lines(numbers.iter().map(|it| format!("article:{it}")));
            assert_eq!(ask(&line), format!("{}\n{keys}", numbers.len()), "{query}");
        };
        search("fox", &self.foxes);
        let some = self.foxes.iter().copied().filter(|it| it % 3 == 1 && *it <= 100);
        search("fox @kind:{kind1} @rank:[0 100]", &some.collect::<Vec<_>>());
        search("\"lazy dog\" word19*", &[19, 191, 193, 195, 197, 199]);
        let (ranking, expected) = ("FT.SEARCH documents fox NOCONTENT", "2\ndoc:2\ndoc:1");
        assert_eq!(ask(ranking), if self.is_changed { "1\ndoc:1" } else { expected });
        assert_eq!(
            ask("HPEXPIRETIME fields FIELDS 2 lasting expiring"),
            format!("-1\n{FAR_FUTURE}")
        );
        assert_eq!(ask("CONFIG GET maxmemory"), "maxmemory\n67108864");
        assert_eq!(ask("CONFIG GET maxmemory-policy"), "maxmemory-policy\nvolatile-lru");
        assert!(ask("AK.FEED LIST").contains("fed:"));
        assert!(ask("AUTH reader secret\nGET text").starts_with("NOPERM"));
    }

    /// Runs both scripts, and changes pages of both sizes and the documents of both indexes.
    fn change(&mut self, cluster: &Cluster) {
        let ask = |line: &str| ask(cluster, line);
        // The second run of a script gives it a slot, and the third refers to that. In this order, each
        // script takes the slot that the other has in the fixture.
        for (name, script) in [("late", LATE_SCRIPT), ("early", EARLY_SCRIPT)] {
            for count in 4..=6 {
                assert_eq!(ask(&format!("EVAL \"{script}\" 0")), count.to_string());
                *self.value(&format!("0 string {name}")) = count.to_string();
                *self.value("0 list runs") += &format!("\n{name} {count}");
            }
        }

        assert_eq!(ask("SETRANGE text 131070 changed"), "204803");
        self.value(&format!("0 string text {FAR_FUTURE}"))
            .replace_range(131_070..131_077, "changed");
        // The first page has a row, and the third has none.
        assert_eq!([ask("SETBIT bits 1 0"), ask("SETBIT bits 160001 1")], ["1", "0"]);
        self.value("0 string bits").replace_range(..1, "\0");
        self.value("0 string bits").replace_range(20_000..20_001, "@");

        assert_eq!(ask("HSET article:7 body 'another fox'"), "0");
        assert_eq!(ask("HSET article:4 body 'a cat'"), "0");
        assert_eq!(ask("DEL article:100"), "1");
        self.keys.extend([article(7, "another fox"), article(4, "a cat")]);
        self.keys.remove("0 hash article:100");
        self.foxes.retain(|it| ![4, 100].contains(it));
        self.foxes.push(7);
        self.foxes.sort();
        assert_eq!(ask(r#"JSON.SET doc:2 $.title '"Dogs"'"#), "OK");
        *self.value("0 ReJSON-RL doc:2") = r#"{"title":"Dogs"}"#.to_owned();
        self.is_changed = true;
    }
}
