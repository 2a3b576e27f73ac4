//! The limits of queries, and the cluster version that the search commands need.

use resp::Reply;

use crate::support::client::{Client, is_error};

fn with_index() -> Client {
    let mut client = Client::new();
    assert_eq!(client.run("FT.CREATE i SCHEMA w TEXT n NUMERIC"), Reply::OK);
    client.run("HSET k w word n 1");
    client
}

#[test]
fn a_query_works_up_to_each_limit_and_is_refused_beyond_it() {
    let mut client = with_index();
    let nested = |depth, inner: &str, end: &str| "(".repeat(depth) + inner + &end.repeat(depth);
    let (numbers, slop) = ("@n:[1 1] ".repeat(2000), ")=>{$slop: 1}");
    for (allowed, refused, limit) in [
        (nested(127, "word", ")"), nested(128, "word", ")"), "128 levels"),
        ("*|".repeat(124_999) + "*", "*|".repeat(125_000) + "*", "250000 words"),
        (nested(1, &numbers, slop), nested(100, &numbers, slop), "64 MiB"),
        ("word | $long".to_owned(), "$long ".repeat(65), "64 MiB"),
    ] {
        let mut search = |query: &str| {
            let long = "x".repeat(1 << 20);
            let options = ["LIMIT", "0", "0", "DIALECT", "2", "PARAMS", "2", "long", &long];
            client.run_with("FT.SEARCH i", &[&[query][..], &options].concat())
        };
        assert_eq!(search(&allowed), Reply::Array(vec![Reply::Integer(1)]), "{limit}");
        let reply = search(&refused);
        assert!(is_error(&reply, "limit exceeded") && is_error(&reply, limit), "{reply:?}");
    }
}

#[test]
fn a_result_that_repeats_a_large_value_is_refused_and_rolls_back() {
    let mut client = with_index();
    client.run_with("HSET k large", &["x".repeat(8 << 20)]);
    let names: Vec<String> = (0..100).map(|number| format!("large AS name{number}")).collect();
    for start in ["FT.SEARCH i * RETURN", "FT.AGGREGATE i * LOAD"] {
        let line = format!("{start} 300 {}", names.join(" "));
        assert!(is_error(&client.run(&line), "limit exceeded"), "{start}");
        for line in ["MULTI", "HSET k n 2", &line] {
            client.run(line);
        }
        assert!(is_error(&client.run("EXEC"), "limit exceeded"), "{start}");
        assert_eq!(client.run("HGET k n"), Reply::bulk("1"));
    }
}

#[test]
fn no_index_is_created_below_cluster_version_3() {
    let mut client = Client::new();
    client.node.set_version(2);
    assert!(is_error(&client.run("FT.CREATE i SCHEMA w TEXT"), "version"));
    client.node.set_version(3);
    assert_eq!(client.run("FT._LIST"), Reply::Array(Vec::new()));
    assert_eq!(client.run("FT.CREATE i SCHEMA w TEXT"), Reply::OK);
}
