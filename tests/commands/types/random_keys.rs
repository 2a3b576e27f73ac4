//! The distribution of RANDOMKEY.

use std::collections::BTreeSet;

use test_support::text;

use crate::support::client::Client;
use crate::support::map::traffic_of;

fn with_keys(keys: impl Iterator<Item = String>) -> Client {
    let mut client = Client::new();
    client.run_with("MSET", &keys.flat_map(|key| [key, String::new()]).collect::<Vec<_>>());
    client
}

fn users(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|number| format!("user:{number}"))
}

#[test]
fn reads_and_writes_reach_most_keys() {
    let mut client = with_keys(users(500));
    let writing = "EVAL redis.call('set','user:0',1);return(redis.call('randomkey')) 0";
    for line in ["RANDOMKEY", writing] {
        let drawn: BTreeSet<String> = (0..2000).map(|_| text::of(&client.run(line))).collect();
        assert!(drawn.len() > 400, "{line}: only {} of 500 keys", drawn.len());
    }
}

#[test]
fn a_prefix_gets_about_its_share_of_the_draws() {
    let mut random = fastrand::Rng::with_seed(1);
    for (user_count, prefixes, keys_each, percent) in [
        (10_000, 20, 1, 97..=100),
        (9000, 10, 100, 80..=97),
        (1000, 1, 9000, 4..=20),
        (5000, 5, 1000, 35..=65),
    ] {
        let others = (0..prefixes * keys_each).map(|at: usize| {
            format!("{}:{:08x}", char::from(b'a' + (at % prefixes) as u8), random.u32(..))
        });
        let mut client = with_keys(users(user_count).chain(others));
        let lines = ["RANDOMKEY", "EVAL return(redis.call('randomkey')) 0"].repeat(150);
        let drawn = lines.iter().filter(|it| text::of(&client.run(it)).contains("user:")).count();
        assert!(percent.contains(&(drawn / 3)), "{drawn} of 300 for {user_count} users");
    }
}

#[test]
fn keys_that_are_prefixes_of_each_other_are_drawn() {
    let mut client = with_keys((0..300).map(|length| "a".repeat(length)));
    let drawn: BTreeSet<String> = (0..50).map(|_| text::of(&client.run("RANDOMKEY"))).collect();
    assert!(drawn.len() > 35, "{drawn:?}");
}

#[test]
fn most_draws_read_the_keys_of_one_descent() {
    let mut client = with_keys(users(10_000));
    let mut bytes: Vec<_> =
        (0..64).map(|_| traffic_of(|| client.run("RANDOMKEY")).1.read).collect();
    let first = bytes[0];
    bytes.sort_unstable();
    assert!(bytes[60] < 6000 && bytes[32] < first / 4, "{bytes:?}");
}

#[test]
fn a_draw_finds_a_key_after_all_of_them_were_replaced() {
    let mut client = with_keys(users(1000));
    client.run("RANDOMKEY");
    client.run_with("DEL", &Vec::from_iter(users(1000)));
    client.run_with("MSET", &Vec::from_iter((0..2000).map(|it| format!("zone:{}", it / 2))));
    assert!((0..40).all(|_| text::of(&client.run("RANDOMKEY")).contains("zone:")));
}
