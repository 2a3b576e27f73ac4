//! Compares scores and orders with plain implementations, which use no code of the search modules.

use std::collections::BTreeMap;

use fastrand::Rng;
use resp::Reply;

use crate::support::client::{Client, is_error};

/// Words and their English stems. The earlier ones are more common.
const WORDS: [(&str, &str); 8] = [
    ("candles", "candl"),
    ("wax", "wax"),
    ("candle", "candl"),
    ("lamp", "lamp"),
    ("lamps", "lamp"),
    ("wick", "wick"),
    ("lighting", "light"),
    ("lantern", "lantern"),
];
const TAGS: [&str; 3] = ["free", "paid", "trial"];
const SCHEMA: &str = "SCHEMA title TEXT WEIGHT 3 body TEXT plan TAG";

/// The weighted frequency of each term of a document. A stem begins with `+`, and a tag with `#`.
struct Document {
    frequencies: BTreeMap<String, f64>,
    length: f64,
}

fn word(rng: &mut Rng) -> (&'static str, &'static str) {
    WORDS[rng.usize(..WORDS.len()).min(rng.usize(..WORDS.len()))]
}

fn write(client: &mut Client, key: &str, title_weight: f64, rng: &mut Rng) -> Document {
    let tag = TAGS[rng.usize(..5).saturating_sub(2)];
    let mut document = Document { frequencies: [(format!("#{tag}"), 1.0)].into(), length: 0.0 };
    let [title, body] = [(title_weight, 3), (1.0, 12)].map(|(weight, most)| {
        let words: Vec<_> = (0..rng.usize(1..=most)).map(|_| word(rng)).collect();
        for (word, stem) in &words {
            document.length += weight;
            *document.frequencies.entry((*word).to_owned()).or_default() += weight;
            if word != stem {
                *document.frequencies.entry(format!("+{stem}")).or_default() += 1.0;
            }
        }
        words.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(" the ")
    });
    client.run_with("HSET", &[key, "title", &title, "body", &body, "plan", tag]);
    document
}

/// One condition of a query: its text, its weight, and the terms of which a document needs one.
type Part = (String, f64, Vec<String>);

fn part(rng: &mut Rng) -> Part {
    let weight = [1.0, 1.0, 0.5, 4.0][rng.usize(..4)];
    let (text, mut terms) = if rng.usize(..4) == 0 {
        let tag = TAGS[rng.usize(..TAGS.len())];
        (format!("@plan:{{{tag}}}"), vec![format!("#{tag}")])
    } else {
        let (word, stem) = word(rng);
        (word.to_owned(), vec![word.to_owned(), stem.to_owned(), format!("+{stem}")])
    };
    terms.dedup();
    (format!("(({text})=>{{$weight: {weight}}})"), weight, terms)
}

/// Returns the BM25 score of a part for each document that it matches.
fn scores<'d>(all: &'d BTreeMap<String, Document>, part: &Part) -> BTreeMap<&'d str, f64> {
    let (count, mut scores) = (all.len() as f64, BTreeMap::new());
    let mean = all.values().map(|document| document.length).sum::<f64>() / count;
    for term in &part.2 {
        let holders: Vec<_> = all.iter().filter(|it| it.1.frequencies.contains_key(term)).collect();
        let rarity =
            (1.0 + (count - holders.len() as f64 + 0.5) / (holders.len() as f64 + 0.5)).ln();
        for (key, Document { frequencies, length }) in holders {
            let (frequency, norm) = (frequencies[term], 0.25 + 0.75 * length / mean);
            *scores.entry(&key[..]).or_default() +=
                part.1 * rarity * frequency * 2.2 / (frequency + 1.2 * norm);
        }
    }
    scores
}

fn text(reply: &Reply) -> String {
    let Reply::Bulk(bytes) = reply else { panic!("{reply:?} is no string") };
    String::from_utf8(bytes.to_vec()).expect("UTF-8")
}

/// Returns the number of matches, and the keys and scores of the page.
fn search(client: &mut Client, query: &str, options: &str) -> (i64, Vec<(String, f64)>) {
    let options = format!("NOCONTENT WITHSCORES DIALECT 2 {options}");
    let words: Vec<_> = [query].into_iter().chain(options.split_whitespace()).collect();
    let reply = client.run_with("FT.SEARCH i", &words);
    let Reply::Array(parts) = &reply else { panic!("{query}: {reply:?}") };
    let [Reply::Integer(total), page @ ..] = &parts[..] else { panic!("{reply:?}") };
    (
        *total,
        page.chunks(2).map(|it| (text(&it[0]), text(&it[1]).parse().expect("a score"))).collect(),
    )
}

fn is_near(one: f64, other: f64) -> bool {
    (one - other).abs() <= 1e-6 * other.abs()
}

fn check(client: &mut Client, all: &BTreeMap<String, Document>, rng: &mut Rng) {
    let [one, other] = [(); 2].map(|()| part(rng));
    let (left, right, operator) = (scores(all, &one), scores(all, &other), rng.usize(..4));
    let query = format!("{} {}{}", one.0, ["", "| ", "~", "-"][operator], other.0);
    let score_of = |key: &str| match (left.get(key), right.get(key), operator) {
        (Some(left), Some(right), 0..3) => Some(left + right),
        (Some(only), None, 1..) | (None, Some(only), 1) => Some(*only),
        _ => None,
    };
    let mut expected: Vec<f64> = all.keys().filter_map(|key| score_of(key)).collect();
    expected.sort_by(|one, other| other.total_cmp(one));
    let (offset, count) = (rng.usize(..3), rng.usize(1..12));
    let (total, page) = search(client, &query, &format!("LIMIT {offset} {count}"));
    assert_eq!(total, expected.len() as i64, "{query}");
    assert_eq!(page.len(), expected.iter().skip(offset).take(count).count(), "{query}");
    for ((key, score), at_place) in page.iter().zip(expected.iter().skip(offset)) {
        let own = score_of(key).unwrap_or_else(|| panic!("{key} does not match {query}"));
        assert!(
            is_near(*score, own) && is_near(*score, *at_place),
            "{query}: {key} has {score}, not {own}"
        );
    }
    assert!(
        page.is_sorted_by(|one, other| (other.1, &one.0) < (one.1, &other.0)),
        "{query}: {page:?}"
    );
}

fn is_filling(client: &mut Client) -> bool {
    let Reply::Array(info) = client.run("FT.INFO i") else { panic!("FT.INFO failed") };
    info.chunks(2).any(|pair| pair == [Reply::bulk("indexing"), Reply::Integer(1)])
}

#[test]
fn the_order_is_that_of_bm25_in_every_state_of_an_index() {
    // Rows without posting lists do not count the weights of fields in the mean length.
    for (version, raised, weight) in
        [(3, 4, 1.0), (3, 5, 1.0), (4, 4, 3.0), (4, 5, 3.0), (5, 5, 3.0)]
    {
        let schema = SCHEMA.replace('3', &weight.to_string());
        let (mut client, rng, mut all) =
            (Client::new(), &mut Rng::with_seed(version.into()), BTreeMap::new());
        let mut change = |client: &mut Client, writes: usize| {
            for _ in 0..writes {
                let key = format!("d{}", rng.usize(..250));
                if rng.usize(..5) == 0 {
                    client.run(&format!("DEL {key}"));
                    all.remove(&key);
                } else {
                    all.insert(key.clone(), write(client, &key, weight, rng));
                }
            }
            (0..12).for_each(|_| check(client, &all, rng));
        };
        client.node.set_version(version);
        // These keys make filling take several entries.
        client.run_with("EVAL", &["for i = 1, 1100 do redis.call('SET', 'd1-' .. i, '') end", "0"]);
        client.run(&format!("FT.CREATE i PREFIX 1 d {schema}"));
        assert!(is_filling(&mut client));
        change(&mut client, 60);
        client.node.propose_clock();
        assert!(!is_filling(&mut client));
        change(&mut client, 300);
        if version < raised {
            client.node.set_version(raised);
            client.node.propose_clock();
        } else {
            client.run("FT.ALTER i SCHEMA ADD price NUMERIC");
        }
        assert!(is_filling(&mut client));
        while is_filling(&mut client) {
            change(&mut client, 20);
            client.node.propose_clock();
        }
        change(&mut client, 20);
        client.verify();
    }
}

/// Has three documents with the lengths 4, 2 and 3. Two have `red`, and two `fox`.
fn small_index(version: u16) -> Client {
    let mut client = Client::new();
    client.node.set_version(version);
    client.run("FT.CREATE i SCHEMA w TEXT t TAG n NUMERIC");
    for (key, words, number) in
        [("a", "red red old fox", "1"), ("b", "red dog", "2"), ("c", "fox fried rice", "3")]
    {
        client.run_with("HSET", &[key, "w", words, "t", key, "n", number]);
    }
    client
}

#[test]
fn each_scorer_has_the_formula_of_redis() {
    let mut client = small_index(4);
    let bm25 =
        |rarity: f64, count: f64, length: f64| rarity * count * 2.2 / (count + 0.3 + 0.3 * length);
    let (common, rare) = (1.6_f64.ln(), (8.0_f64 / 3.0).ln());
    let both = bm25(common, 2.0, 4.0) + bm25(common, 1.0, 4.0);
    for (query, scorer, key, score) in [
        ("red fox", "BM25STD", "a", both),
        ("red | fox", "BM25STD.NORM", "b", bm25(common, 1.0, 2.0) / both),
        // The words are two positions apart.
        ("red fox", "TFIDF", "a", 3.0 / 2.0 / 2.0),
        ("red fox", "TFIDF.DOCNORM", "a", 3.0 / 4.0 / 2.0),
        ("red fox", "BM25", "a", (2.0 / 4.4 + 1.0 / 3.4) / 2.0),
        ("red fox", "DISMAX", "a", 3.0),
        ("red | fox", "DISMAX", "a", 2.0),
        ("red fox", "DOCSCORE", "a", 1.0),
        ("\"old fox\"", "BM25STD", "a", bm25(rare, 1.0, 4.0) + bm25(common, 1.0, 4.0)),
        ("fry", "BM25STD", "c", bm25(rare, 1.0, 3.0)),
        ("r*", "BM25STD", "c", bm25(rare, 1.0, 3.0)),
        ("*", "BM25STD", "b", bm25(1.0, 1.0, 2.0)),
        ("@t:{b}", "BM25STD", "b", bm25(rare, 1.0, 2.0)),
        ("dog @n:[2 2]", "BM25STD", "b", bm25(rare, 1.0, 2.0)),
        ("dog @n:[2 2]", "TFIDF", "b", 2.0 + 1.0),
        ("(@n:[3 3])=>{$weight: 5} | red", "BM25STD", "c", 5.0 * bm25(1.0, 1.0, 3.0)),
        ("(red=>{$weight: 3} fox)=>{$slop: 1}", "DISMAX", "a", 7.0),
    ] {
        let (_, page) = search(&mut client, query, &format!("SCORER {scorer}"));
        let found = page.iter().find(|it| it.0 == key);
        assert!(
            found.is_some_and(|it| is_near(it.1, score)),
            "{query} {scorer}: {page:?}, not {score}"
        );
    }
    let unranked = [("a".to_owned(), 1.0), ("b".to_owned(), 1.0)];
    assert_eq!(search(&mut client, "@t:{b|a}", "").1, unranked);
}

#[test]
fn proximity_continues_through_arrays_and_fields_but_a_phrase_does_not() {
    let mut client = Client::new();
    client.run("FT.CREATE i ON JSON SCHEMA $.title AS title TEXT $.steps AS steps TEXT");
    client.run_with("JSON.SET r $", &[r#"{"title":"rye bread","steps":["knead dough","bake"]}"#]);
    for (query, options, total) in [
        ("knead bake", "INORDER", 1),
        ("bake knead", "INORDER", 0),
        ("bake dough", "SLOP 98", 0),
        ("bake dough", "SLOP 99", 1),
        ("rye dough", "SLOP 2 INORDER", 1),
        ("@steps:(rye dough)", "INORDER", 0),
        ("\"bread knead\"", "", 0),
        ("\"dough bake\"", "", 0),
    ] {
        assert_eq!(search(&mut client, query, options).0, total, "{query} {options}");
    }
}

/// The replies are those of the release 047b05e6.
#[test]
fn entries_of_version_3_keep_their_results() {
    let mut client = small_index(3);
    let script = "redis.call('SET', 'k', 1) return cjson.encode(redis.pcall('FT.SEARCH', 'i', unpack(ARGV)))";
    let mut logged = |query, scorer| {
        client.run_with("EVAL", &[script, "0", query, "NOCONTENT", "WITHSCORES", "SCORER", scorer])
    };
    assert_eq!(text(&logged("fry", "BM25STD")), "[0]");
    assert_eq!(text(&logged("red fox", "TFIDF")), r#"[1,"a","1.5"]"#);
    assert_eq!(text(&logged("red ~@t:{b}", "TFIDF")), r#"[2,"a","1","b","1"]"#);
    assert!(text(&logged("red", "DISMAX")).contains("is not supported"));
    assert!(!is_error(&client.run("FT.SEARCH i red SCORER DISMAX"), "ERR"));
}

#[test]
fn the_first_documents_by_a_field_are_those_of_a_sort_of_all() {
    let (mut client, mut rng, mut all) = (Client::new(), Rng::with_seed(1), Vec::new());
    let fields =
        "$.n AS n NUMERIC $.n AS m NUMERIC SORTABLE NOINDEX $.s AS s TAG SORTABLE $.t AS t TAG";
    client.run(&format!("FT.CREATE i ON JSON SCHEMA {fields}"));
    for key in (0..200).map(|number| format!("d{number:03}")) {
        let (numbers, tag) = ([rng.i8(-9..9), rng.i8(-20..20)], ["x", "y", "y"][rng.usize(..3)]);
        // An index keeps only the start of a long string.
        let start = ["a".repeat(100), "b".to_owned(), "b\0".to_owned(), "C".repeat(100)]
            [rng.usize(..4)]
        .clone();
        let values = (rng.usize(..8) > 0).then(|| (numbers[0], format!("{start}{}", rng.u8(..9))));
        let document = match &values {
            Some((_, string)) => serde_json::json!({"n": numbers, "s": string, "t": tag}),
            None => serde_json::json!({"t": tag}),
        };
        client.run_with("JSON.SET", &[&key[..], "$", &document.to_string()]);
        all.push((key, tag, values));
    }
    for _ in 0..60 {
        let (field, is_descending) = (["n", "m", "s"][rng.usize(..3)], rng.bool());
        let (query, offset, count) =
            (["*", "@t:{y}"][rng.usize(..2)], rng.usize(..9), rng.usize(1..90));
        let mut expected: Vec<_> = all.iter().filter(|it| query == "*" || it.1 == "y").collect();
        expected.sort_by(|one, other| match (&one.2, &other.2) {
            (Some(one), Some(other)) => {
                let (one, other) = if is_descending { (other, one) } else { (one, other) };
                if field == "s" { one.1.cmp(&other.1) } else { one.0.cmp(&other.0) }
            }
            (one, other) => one.is_none().cmp(&other.is_none()),
        });
        let (total, direction) =
            (expected.len() as i64, if is_descending { "DESC" } else { "ASC" });
        let keys: Vec<_> =
            expected.iter().skip(offset).take(count).map(|it| it.0.clone()).collect();
        let options = format!("SORTBY {field} {direction} LIMIT {offset} {count}");
        let (found, page) = search(&mut client, query, &options);
        assert_eq!(
            (found, page.into_iter().map(|it| it.0).collect()),
            (total, keys.clone()),
            "{options}"
        );
        let line = format!(
            "FT.AGGREGATE i {query} LOAD 1 __key SORTBY 2 @{field} {direction} LIMIT {offset} {count}"
        );
        let Reply::Array(rows) = client.run(&line) else { panic!("{line}") };
        let key_of = |row: &Reply| {
            if let Reply::Array(parts) = row { text(&parts[1]) } else { String::new() }
        };
        assert_eq!(
            (&rows[0], rows[1..].iter().map(key_of).collect()),
            (&Reply::Integer(total), keys),
            "{line}"
        );
    }
}
