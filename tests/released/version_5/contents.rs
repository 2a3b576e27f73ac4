//! What the commands in `cluster-version-5.txt` have left, and further writes on top of it.

use std::collections::BTreeMap;

use test_support::Cluster;

use crate::common::ask;
use crate::reopening::{Expected, assert_reply, words};

/// Commands with the words of their replies, which [`WRITES`] do not change.
const CONSTANT: &[(&str, &str)] = &[
    ("FT.SEARCH documents fox NOCONTENT", "2 doc:2 doc:1"),
    ("FT.SEARCH documents '@price:[3 3]' NOCONTENT", "1 doc:1"),
    // The stream's ids lie in the far future, so it still remembers these messages.
    ("XADD jobs IDMP shop early * job repeated", "4102444800000-1"),
    ("XADD jobs IDMPAUTO till * job 2", "4102444800000-2"),
    ("XADD jobs IDMP shop late * job repeated", "4102444800000-3"),
    ("MGET counter difference", "5 \""),
    ("EXISTS undone aborted garbage copy", "0"),
    ("LRANGE queue 0 -1", "second"),
    ("LRANGE answers 0 -1", "0 0 0 0 0"),
];
const WRITES: &[(&str, &str)] = &[
    ("BF.MADD small a h", "0 1"),
    ("BF.MADD large a e", "0 1"),
    ("SADD integers 8", "1"),
    // Only the entries that XNACK has released have been idle since 1970.
    ("XAUTOCLAIM jobs workers eve 1500000000000 0 JUSTID", "0-0 4102444800000-1 4102444800000-3"),
    ("XREADGROUP GROUP workers eve COUNT 1 CLAIM 0 STREAMS idle >\nXACK idle workers 1-0", "1"),
];
/// Commands with their replies before and after [`WRITES`].
const CHANGING: &[(&str, [&str; 2])] = &[
    ("BF.MEXISTS small a c d g h i", ["1 1 1 1 0 0", "1 1 1 1 1 0"]),
    ("BF.MEXISTS large a c d e f", ["1 1 1 0 0", "1 1 1 1 0"]),
    ("BF.CARD small", ["7", "8"]),
    ("SMEMBERS integers", ["-5 7 30 100", "-5 7 8 30 100"]),
    (
        "XPENDING jobs workers",
        [
            "4 4102444800000-0 4102444800000-3 ann 1 bob 1",
            "4 4102444800000-0 4102444800000-3 ann 1 bob 1 eve 2",
        ],
    ),
    ("XPENDING idle workers", ["2 1-0 2-0 ann 1 bob 1", "1 2-0 2-0 eve 1"]),
];
/// An article's body has this many words with consecutive numbers, such as `w10 w11 w12`.
const BODY_WORDS: u32 = 100;

/// The expected state of a node.
pub struct Contents {
    /// The number of each article, with that of the first word of its body.
    articles: BTreeMap<u32, u32>,
    is_changed: bool,
}

impl Contents {
    /// Asserts that a query finds the articles whose number and first word satisfy `matches`.
    fn search(&self, cluster: &Cluster, query: &str, matches: impl Fn(u32, u32) -> bool) {
        let found = self.articles.iter().filter(|(number, first)| matches(**number, **first));
        let keys: Vec<String> = found.map(|(number, _)| format!("article:{number}")).collect();
        let line = format!("FT.SEARCH articles '{query}' NOCONTENT SORTBY rank LIMIT 0 500");
        assert_reply(cluster, &line, &format!("{} {}", keys.len(), keys.join(" ")));
    }

    pub fn delete_articles(&mut self, cluster: &Cluster, matches: impl Fn(u32) -> bool) {
        let numbers: Vec<u32> = self.articles.keys().copied().filter(|it| matches(*it)).collect();
        let keys = words(numbers.iter().map(|it| format!("article:{it}")));
        assert_reply(cluster, &format!("DEL {keys}"), &numbers.len().to_string());
        self.articles.retain(|number, _| !matches(*number));
    }
}

impl Expected for Contents {
    fn released() -> Contents {
        let numbers = (1..=450_u32).filter(|it| ![2, 3, 399, 449].contains(it));
        let is_rewritten = |number: u32| number <= 400 && matches!(number % 50, 10 | 20);
        let articles = numbers.map(|it| (it, if is_rewritten(it) { 50 } else { it % 4 * 10 }));
        Contents { articles: articles.collect(), is_changed: false }
    }

    fn check(&self, cluster: &Cluster) {
        for word in (0..170_u32).step_by(7) {
            self.search(cluster, &format!("w{word}"), |_, first| {
                (first..first + BODY_WORDS).contains(&word)
            });
        }
        self.search(cluster, "@body:\"w19 w20\"", |_, first| first < 20);
        self.search(cluster, "@title:fox @kind:{kind1}", |number, _| number % 3 == 1);
        self.search(cluster, "@body:fox", |_, _| false);
        self.search(cluster, "only44* @rank:[0 445]", |number, _| matches!(number, 44 | 440..=445));

        for (line, reply) in CONSTANT {
            assert_reply(cluster, line, reply);
        }
        for (line, replies) in CHANGING {
            assert_reply(cluster, line, replies[usize::from(self.is_changed)]);
        }
        // Both collections exceed 2 KiB, and keep the order of their insertions.
        let names = words((u32::from(!self.is_changed)..=100).rev().map(|it| format!("{it:040}")));
        assert_reply(cluster, "HKEYS hash", &names);
        assert_reply(cluster, "SMEMBERS set", &names);
        for (name, rest) in [("early", "0 k4 k5 k6 k7 k8 k9"), ("late", "0 k7 k8 k9")] {
            let cursor = ask(cluster, &format!("GET cursor:{name}"));
            assert_reply(cluster, &format!("SELECT 1\nSCAN {cursor}"), rest);
        }
        let times = ask(cluster, "LRANGE times 0 -1");
        let times: Vec<&str> = times.lines().collect();
        assert!(times.len() == 3 && times[0] < times[1] && times[1] < times[2], "{times:?}");
    }

    fn change(&mut self, cluster: &Cluster) {
        // The release has written these articles once or twice, before or after its last flush.
        let body = words((60..60 + BODY_WORDS).map(|it| format!("w{it}")));
        for number in [1, 10, 20, 200, 400, 450] {
            assert_reply(cluster, &format!("HSET article:{number} body '{body}'"), "0");
            self.articles.insert(number, 60);
        }
        self.delete_articles(cluster, |number| number % 7 == 5);
        let fields = format!("title foxes body '{body}' kind kind1 rank 451");
        assert_reply(cluster, &format!("HSET article:451 {fields}"), "4");
        self.articles.insert(451, 60);

        for (lines, reply) in WRITES {
            assert_reply(cluster, lines, reply);
        }
        let name = "0".repeat(40);
        assert_reply(cluster, &format!("HSET hash {name} 0\nSADD set {name}"), "1");
        self.is_changed = true;
    }
}
