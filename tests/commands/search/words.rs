//! The words of an index from cluster version 5 on: their results beside those of version 4, the work of
//! their queries, and their size.

use fastrand::Rng;
use resp::Reply;
use test_support::{env_number, text};

use crate::support::client::Client;

fn at_version(version: u16, schema: &str) -> Client {
    let mut client = Client::new();
    client.node.set_version(version);
    assert_eq!(client.run(&format!("FT.CREATE i PREFIX 1 d: SCHEMA {schema}")), Reply::OK);
    client
}

fn info(client: &mut Client, name: &'static str) -> f64 {
    let Reply::Array(parts) = client.run("FT.INFO i") else { panic!("FT.INFO failed") };
    let pair = parts.chunks(2).find(|pair| pair[0] == Reply::bulk(name)).expect("the field");
    text::of(&pair[1]).trim_matches([':', '"']).parse().expect("a number")
}

/// Returns a word, of which few are common. Some share a stem, and some are too long for a term.
fn word(rng: &mut Rng) -> String {
    let bits = rng.u32(..11);
    let start: String =
        rng.u32(..1 << bits).to_string().bytes().map(|it| char::from(it + 50)).collect();
    let padding = if rng.u16(..300) == 0 { 100 } else { 0 };
    format!("{start}{}ark{}", "x".repeat(padding), ["", "", "s", "ing"][rng.usize(..4)])
}

fn words(rng: &mut Rng, most: usize) -> String {
    (0..rng.usize(..most)).map(|_| word(rng)).collect::<Vec<_>>().join(" ")
}

/// Returns a command whose arguments are separated by `;`. A long body gives its hash tree nodes.
fn write(rng: &mut Rng) -> String {
    let [key, other] =
        [(); 2].map(|()| format!("d:{:x}", rng.u64(..700).wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    let (most, number) = (if rng.u8(..12) == 0 { 1200 } else { 60 }, rng.u8(..100));
    let (title, body, code) = (words(rng, 5), words(rng, most), words(rng, 3));
    match rng.u8(..40) {
        0..2 => format!("DEL;{key}"),
        2..5 => format!("HSET;{key};title;{title}"),
        5 => format!("HDEL;{key};body"),
        6 => format!("HDEL;{key};title;body;code;tag;n;v"),
        7 => format!("RENAME;{key};{other}"),
        8 => format!("COPY;{key};{other};REPLACE"),
        9 => format!("SET;{key};{};PX;1", body.repeat(usize::from(number))),
        10 => format!("HSET;{key};n;invalid"),
        11 => format!("HINCRBY;{key};n;1"),
        12 => format!("EXPIRE;{key};100000"),
        13 => format!(
            "EVAL;#!lua flags=atomic\nredis.call('HSET', KEYS[1], 'body', ARGV[1]) error('no');1;{key};{body}"
        ),
        _ => format!(
            "HSET;{key};title;{title};body;{body};code;{code};tag;{},all;n;{number};v;{number:02}",
            word(rng)
        ),
    }
}

fn condition(rng: &mut Rng, depth: u8) -> String {
    let field = ["", "", "@title:", "@body:", "@title|code:"][rng.usize(..5)];
    let (one, other, low) = (word(rng), word(rng), rng.u8(..100));
    let part = |rng: &mut Rng| condition(rng, depth - 1);
    match rng.u8(..if depth == 0 { 13 } else { 32 }) {
        0..4 => format!("({field}{one})"),
        4 => format!("({field}{}*)", &one[..2]),
        5 => format!("({field}*{})", &one[1..]),
        6 => format!("({field}\"{one} {other}\")"),
        7 => format!("(({one} {other})=>{{$slop: 3}})"),
        8 => format!("@tag:{{{one} | {other}}}"),
        9 => format!("@tag:{{{}*}}", &one[..2]),
        10 => "@tag:{all}".to_owned(),
        11 => format!("@n:[{low} {}]", low + [0, 50][rng.usize(..2)]),
        12 => "@v:[VECTOR_RANGE 4 $v]".to_owned(),
        13..22 => format!("({} {})", part(rng), part(rng)),
        22..27 => format!("({} | {})", part(rng), part(rng)),
        27..30 => format!("(-{})", part(rng)),
        _ => format!("(~{})", part(rng)),
    }
}

fn query(rng: &mut Rng) -> String {
    let query = condition(rng, 2);
    let scorer =
        ["BM25STD", "BM25STD.NORM", "TFIDF", "TFIDF.DOCNORM", "BM25", "DISMAX", "DOCSCORE"]
            [rng.usize(..7)];
    let command = match rng.u8(..10) {
        0 => format!("FT.SEARCH;i;{query};LIMIT;0;0"),
        1 => format!(
            "FT.SEARCH;i;{query};NOCONTENT;SORTBY;{}",
            ["n", "body", "title"][rng.usize(..3)]
        ),
        2 => format!("FT.AGGREGATE;i;{query};ADDSCORES;LOAD;1;__key;LIMIT;3;5"),
        3 => format!("FT.AGGREGATE;i;{query};GROUPBY;1;@code;REDUCE;FIRST_VALUE;1;@title"),
        4 => format!("FT.SEARCH;i;({query})=>[KNN 5 @v $v];NOCONTENT;WITHSCORES"),
        _ => format!("FT.SEARCH;i;{query};NOCONTENT;WITHSCORES;SCORER;{scorer}"),
    };
    command + ";DIALECT;2;PARAMS;2;v;55"
}

fn ask_both(clients: &mut [Client; 2], line: &str) -> Reply {
    let words: Vec<&[u8]> = line.split(';').map(str::as_bytes).collect();
    let [old, new] = clients.each_mut().map(|client| client.ask(&words));
    assert_eq!(text::of(&old), text::of(&new), "{line}");
    new
}

#[test]
fn results_and_scores_are_those_of_version_4_during_and_after_a_conversion() {
    const SCHEMA: &str = "title TEXT WEIGHT 10 body TEXT SORTABLE code TEXT NOSTEM tag TAG n NUMERIC \
                          v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2";
    for seed in (env_number("ARAKOON_SEED", 1)..).take(env_number("ARAKOON_SEARCH_SEEDS", 2)) {
        println!("ARAKOON_SEED={seed}");
        // With so many fields, the index has a dictionary, and some names of lists are longer.
        let unused: String = (0..seed % 2 * 127).map(|field| format!("f{field} TEXT ")).collect();
        let schema = unused + SCHEMA;
        let (clients, rng) =
            (&mut [(); 2].map(|()| at_version(4, &schema)), &mut Rng::with_seed(seed as u64));
        (0..900).for_each(|_| drop(ask_both(clients, &write(rng))));
        clients[1].node.set_version(5);
        let (mut converting, mut found) = (0, 0);
        for round in 0..20 {
            clients.iter().for_each(|client| client.node.propose_clock());
            converting += info(&mut clients[1], "indexing") as u32;
            for _ in 0..50 {
                ask_both(clients, &write(rng));
                let line = query(rng);
                let Reply::Array(parts) = ask_both(clients, &line) else { panic!("{line}") };
                found += u32::from(parts.len() > 1);
            }
            if round % 6 == 1 {
                clients[1].verify();
            }
        }
        assert!((2..16).contains(&converting) && found > 500, "{converting}, {found}");
    }
}

#[test]
fn results_stay_while_a_fourth_text_field_adds_the_dictionary() {
    const SCHEMA: &str = "title TEXT body TEXT SORTABLE code TEXT tag TAG n NUMERIC \
                          v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2";
    let (clients, rng) = (&mut [4, 5].map(|it| at_version(it, SCHEMA)), &mut Rng::with_seed(1));
    (0..600).for_each(|_| drop(ask_both(clients, &write(rng))));
    assert_eq!(clients[1].run("FT.ALTER i SCHEMA ADD unused TEXT"), Reply::OK);
    for _ in 0..20 {
        for _ in 0..15 {
            ask_both(clients, &write(rng));
            ask_both(clients, &query(rng));
        }
        clients.iter().for_each(|client| client.node.propose_clock());
    }
    assert_eq!(info(&mut clients[1], "indexing") as u32, 0);
    clients[1].verify();
}

#[test]
fn matches_that_need_several_passes_come_in_the_order_of_their_keys() {
    let mut clients = [4, 5].map(|version| at_version(version, "w TEXT"));
    for number in 0..600_u32 {
        ask_both(&mut clients, &format!("HSET;d:{:02000};w;word", number * 7919 % 600));
    }
    // The deleted numbers leave a gap of several rows in the tables.
    for number in 100..300_u32 {
        ask_both(&mut clients, &format!("DEL;d:{:02000}", number * 7919 % 600));
    }
    // An oversized document has no number.
    ask_both(&mut clients, &format!("HSET;d:0;w;word{}", " ".repeat(3 << 20)));
    for query in ["word", "-other"] {
        let reply =
            ask_both(&mut clients, &format!("FT.AGGREGATE;i;{query};LOAD;1;__key;LIMIT;0;390"));
        assert!(matches!(reply, Reply::Array(rows) if rows.len() == 391));
    }
}

/// Returns whether a query with one match takes at most so many steps in a script that writes.
fn fits(client: &mut Client, query: &str, steps: usize) -> bool {
    // A step counts as 25 instructions.
    assert_eq!(client.run("CONFIG SET script-max-instructions 10000000"), Reply::OK);
    let script = "redis.call('INCR', 'written') local found for _ = 1, 400000 / ARGV[2] do
        found = redis.call('FT.SEARCH', 'i', ARGV[1], 'NOCONTENT', 'DIALECT', 2) end return found[1]";
    client.run_with("EVAL", &[script, "0", query, &steps.to_string()]) == Reply::Integer(1)
}

#[test]
fn a_selective_query_costs_no_more_with_many_other_documents() {
    let mut client = at_version(5, "title TEXT body TEXT tag TAG");
    client.run_with(
        "HSET d:one tag rare,common title invoice body",
        &["invoices ".to_owned() + &"other ".repeat(300)],
    );
    for number in 0..20_000 {
        client.run_with(
            &format!("HSET d:{number} tag common body"),
            &[format!("invoice in{number}")],
        );
    }
    for query in [
        "@title:invoice",
        "@title:in*",
        "@title:*ice",
        "@title:invoice @tag:{common}",
        "@tag:{rare} in*",
        "@tag:{rare} invoice",
    ] {
        assert!(fits(&mut client, query, 100), "{query}");
    }
}

/// Returns whether a script that writes can repeat a command so often within 400,000 steps.
fn repeats(client: &mut Client, command: &str, times: usize) -> bool {
    assert_eq!(client.run("CONFIG SET script-max-instructions 10000000"), Reply::OK);
    let script = format!(
        "redis.call('INCR', 'written') for _ = 1, {times} do redis.call(unpack(ARGV)) end return 1"
    );
    let words: Vec<&str> = [script.as_str(), "0"].into_iter().chain(command.split(' ')).collect();
    client.run_with("EVAL", &words[..]) == Reply::Integer(1)
}

#[test]
fn reading_a_text_from_its_key_is_charged_for_the_whole_row() {
    let mut client = Client::new();
    assert_eq!(client.run("FT.CREATE i ON JSON SCHEMA $.title AS title TEXT"), Reply::OK);
    // The record of a large document has a copy of a short text.
    for (title_bytes, bytes, is_allowed) in
        [(300, 1, true), (300, 8 << 20, false), (4, 8 << 20, true)]
    {
        let document =
            format!(r#"{{"title":"{:title_bytes$}","other":"{}"}}"#, "word", "x".repeat(bytes));
        assert_eq!(client.run_with("JSON.SET d $", &[document]), Reply::OK);
        assert_eq!(
            repeats(&mut client, "FT.SEARCH i word SORTBY title NOCONTENT", 1000),
            is_allowed
        );
    }
}

#[test]
fn the_first_matches_of_a_common_word_need_no_pass_over_all() {
    let mut clients = [4, 5].map(|version| at_version(version, "w TEXT"));
    for number in 0..6000_usize {
        let words = ["common", "common other", "other"][number % 3];
        ask_both(&mut clients, &format!("HSET;d:{};w;{words}", number * 7919 % 6000));
    }
    // The longer page begins with tested documents, and ends with those of a pass.
    for query in ["common", "common other", "-other"] {
        for rows in [2, 500] {
            let line = format!("FT.AGGREGATE;i;{query};ADDSCORES;LOAD;1;__key;LIMIT;0;{rows}");
            assert!(
                matches!(ask_both(&mut clients, &line), Reply::Array(all) if all.len() == rows + 1)
            );
        }
    }
    assert!(repeats(&mut clients[1], "FT.AGGREGATE i common LIMIT 0 1", 2000));
}

#[test]
fn a_word_is_not_looked_up_in_the_fields_that_lack_it() {
    let fields: Vec<String> = (0..100).map(|field| format!("f{field} TEXT")).collect();
    let mut client = at_version(5, &fields.join(" "));
    for number in 0..5000 {
        client.run(&format!("HSET d:{number} f{} w{number}", number % 100));
    }
    assert!(fits(&mut client, "w77 | lacking | missing", 100));
    client.verify();
    (0..5000).for_each(|number| drop(client.run(&format!("DEL d:{number}"))));
    assert_eq!(info(&mut client, "total_index_memory_sz_mb"), 0.0);
}

#[test]
fn the_size_follows_the_texts_whatever_their_keys_and_however_often_they_change() {
    let sizes = [4, 64].map(|key_bytes| {
        let (mut client, rng) = (at_version(5, "body TEXT"), &mut Rng::with_seed(1));
        let sizes = [0, 0, 300, 600, 900].map(|first| {
            for number in first..first + 300 {
                client.run(&format!("DEL d:{:0key_bytes$}", number - 300));
                client.run_with(&format!("HSET d:{number:0key_bytes$} body"), &[words(rng, 600)]);
            }
            info(&mut client, "total_index_memory_sz_mb")
        });
        assert!(sizes.iter().all(|size| *size < 1.4 * sizes[0]), "{sizes:?}");
        // This also compares the reported size with that of the rows.
        client.verify();
        (900..1200).for_each(|number| drop(client.run(&format!("DEL d:{number:0key_bytes$}"))));
        assert_eq!(info(&mut client, "total_index_memory_sz_mb"), 0.0);
        sizes[0]
    });
    assert!(0.1 < sizes[0] && sizes[1] < 1.15 * sizes[0], "{sizes:?}");
}
