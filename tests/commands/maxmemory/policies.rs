//! Which keys are evicted, on a node that chooses them as a master does.

use resp::Reply;

use super::{expect, meta, reply, settle};
use crate::support::client::{Client, request};

const BY_USE: [&str; 4] = ["allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-lfu"];

fn names(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number}")).collect()
}

/// Runs `template` for each key in place of `KEY`, as one pipeline. No command may fail.
fn for_each(client: &mut Client, template: &str, keys: &[String]) {
    let replies =
        client.send(keys.iter().map(|it| request(&template.replace("KEY", it))).collect());
    assert_eq!(replies.1.iter().find(|it| matches!(it, Reply::Error(_))), None, "{template}");
    client.node.0.lock().stamp_ms += 10;
}

fn count(client: &mut Client, keys: &[String]) -> usize {
    let Reply::Integer(count) = client.run_with("EXISTS", keys) else { panic!("not a number") };
    count as usize
}

fn set(ttl_seconds: u32) -> String {
    format!("SET KEY {} EX {ttl_seconds}", "x".repeat(200))
}

/// Returns a full cache with 100 keys that are in use, 1000 idle ones, and their names. The keys in
/// use were written first and are the first in order. They expire first, except for `volatile-ttl`.
fn full_cache(policy: &str) -> (Client, Vec<String>, Vec<String>) {
    let (mut client, hot, idle) = (Client::evicting(), names("hot", 100), names("idle", 1000));
    expect(&mut client, &format!("CONFIG SET maxmemory-policy {policy}"), "+OK");
    for_each(&mut client, &set(if policy == "volatile-ttl" { 9000 } else { 600 }), &hot);
    for_each(&mut client, &set(5000), &idle);
    (0..5).for_each(|_| for_each(&mut client, "GET KEY", &hot));
    limit_to_present_size(&mut client);
    (client, hot, idle)
}

fn limit_to_present_size(client: &mut Client) {
    expect(client, "CONFIG SET maxmemory 1gb", "+OK");
    settle(client);
    expect(client, &format!("CONFIG SET maxmemory {}", meta(client).used_bytes()), "+OK");
    client.node.0.lock().peak_bytes = 0;
}

/// Checks that the excess goes away without a further write, and that little more is evicted.
#[track_caller]
fn assert_settles_at_limit(client: &Client, context: &str) {
    settle(client);
    let (used, limit) = (meta(client).used_bytes(), meta(client).maxmemory.limit_bytes);
    assert!((limit - 500..=limit).contains(&used), "{context}: {used} of {limit} bytes");
}

fn fail_over(client: &Client) {
    client.node.0.lock().eviction.as_ref().expect("the node evicts").set_leading(true);
    client.node.propose_clock();
    client.node.0.lock().stamp_ms += 10;
}

#[test]
fn a_short_command_that_adds_much_evicts_by_the_policy() {
    let writes = [
        "SETRANGE big 100000 x",
        "SETBIT a 400000 1; COPY a b",
        "MULTI; SETRANGE a 50000 x; BITOP NOT b a; EXEC",
        "EVAL \"for i = 1, 200 do redis.call('sadd', 's', i .. string.rep('x', 200)) end\" 0; \
         SUNIONSTORE union s",
        "EVAL \"redis.call('json.set', 'j', '$', cjson.encode({string.rep('x', 100000)}))\" 0",
    ];
    for policy in BY_USE.into_iter().chain(["volatile-ttl"]) {
        for write in writes {
            let (mut client, hot, idle) = full_cache(policy);
            let replies: Vec<String> = write.split("; ").map(|it| reply(&mut client, it)).collect();
            assert!(!replies.iter().any(|it| it.starts_with('-')), "{write}: {replies:?}");
            assert_settles_at_limit(&client, write);
            assert_eq!(count(&mut client, &hot), hot.len(), "{policy}, {write}");
            assert!(count(&mut client, &idle) < 700, "{policy}, {write}");
        }
    }
}

#[test]
fn random_eviction_prefers_neither_old_keys_nor_those_that_expire_first() {
    for policy in ["allkeys-random", "volatile-random"] {
        let (mut client, hot, _) = full_cache(policy);
        expect(&mut client, "SETRANGE big 10 x; SETRANGE big 80000 x", ":80001");
        settle(&client);
        assert!((50..=100).contains(&count(&mut client, &hot)), "{policy}");
        assert!(meta(&client).used_bytes() <= meta(&client).maxmemory.limit_bytes);
    }
}

#[test]
fn a_pipeline_of_such_commands_exceeds_the_limit_only_by_the_tolerance() {
    for policy in BY_USE.into_iter().chain(["allkeys-random", "volatile-ttl"]) {
        let (mut client, hot, _) = full_cache(policy);
        let script = "redis.call('set',ARGV[1],string.rep('x',5000),'ex',8000)";
        for round in 0..4 {
            for_each(&mut client, "GET KEY", &hot);
            let keys =
                names(&format!("new{round}:"), if policy.ends_with("lru") { 30 } else { 99 });
            for_each(&mut client, &format!("EVAL {script} 0 KEY"), &keys);
        }
        let (limit, peak) = (meta(&client).maxmemory.limit_bytes, client.node.0.lock().peak_bytes);
        assert!(peak <= limit + limit / 32 + 5100, "{policy}: {peak} of {limit} bytes");
        assert!(policy.ends_with("random") || count(&mut client, &hot) >= 90, "{policy}");
    }
}

#[test]
fn a_much_lower_limit_keeps_the_keys_in_use_and_accepts_writes() {
    for policy in BY_USE {
        let (mut client, hot, _) = full_cache(policy);
        expect(&mut client, "CONFIG SET maxmemory 30000; SET a 1; SETRANGE b 1000 x", ":1001");
        assert_settles_at_limit(&client, policy);
        assert_eq!(count(&mut client, &hot), hot.len(), "{policy}");
    }
}

#[test]
fn a_new_master_scans_before_it_evicts() {
    let client = &mut Client::evicting();
    // The keys in use fill more than the first scan, and the pool has no room for all keys.
    let (hot, idle) = (names("hot", 20_000), names("idle", 50_000));
    for keys in [&idle, &hot] {
        let pairs: Vec<&str> = keys.iter().flat_map(|key| [key.as_str(), "v"]).collect();
        client.run_with("MSET", &pairs);
    }
    expect(client, "CONFIG SET maxmemory-policy allkeys-lru", "+OK");
    limit_to_present_size(client);
    fail_over(client);
    expect(client, "SETRANGE big 1500000 x", ":1500001");
    assert_settles_at_limit(client, "after the failover");
    assert_eq!(count(client, &hot), hot.len());
}

#[test]
fn the_record_of_use_follows_a_key_to_another_name_or_database() {
    for policy in ["allkeys-lru", "allkeys-lfu"] {
        for (change, db, prefix) in
            [("SWAPDB 0 1", 1, "hot"), ("MOVE KEY 1", 1, "hot"), ("RENAME KEY re:KEY", 0, "re:hot")]
        {
            let (mut client, hot, idle) = full_cache(policy);
            // With LFU, the keys in use must outlast later ones that were used twice.
            for_each(&mut client, change, if change.contains("KEY") { &hot } else { &hot[..1] });
            if policy.ends_with("lfu") {
                let idle_db = u8::from(change.starts_with("SWAPDB"));
                expect(&mut client, &format!("SELECT {idle_db}"), "+OK");
                for_each(&mut client, "GET KEY", &idle);
            }
            for_each(&mut client, &set(600), &names("new", 900));
            expect(&mut client, &format!("SELECT 5; SET a 1; FLUSHDB; SELECT {db}"), "+OK");
            assert_eq!(count(&mut client, &names(prefix, 100)), 100, "{policy}, {change}");
        }
    }
}

#[test]
fn keys_that_a_script_reads_without_declaring_them_count_as_used() {
    for script in ["redis.call('get',ARGV[1])", "redis.call('del','x')redis.call('get',ARGV[1])"] {
        let (mut client, _, idle) = full_cache("allkeys-lru");
        for_each(&mut client, &format!("EVAL {script} 0 KEY"), &idle[..100]);
        for_each(&mut client, &set(600), &names("new", 950));
        assert_eq!(count(&mut client, &idle[..100]), 100, "{script}");
    }
}

#[test]
fn a_read_is_a_use_if_it_reaches_the_value() {
    let uses = ["SORT KEY ALPHA", "SORT_RO KEY ALPHA", "DUMP KEY", "LLEN KEY", "TOUCH KEY"];
    for read in uses.into_iter().chain(["EXISTS KEY", "TTL KEY", "TYPE KEY"]) {
        let (client, lists) = (&mut Client::evicting(), names("list", 20));
        expect(client, "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru", "+OK");
        for_each(client, "RPUSH KEY a", &lists);
        for_each(client, &set(600), &names("idle", 200));
        for_each(client, read, &lists);
        limit_to_present_size(client);
        for_each(client, &set(600), &names("new", 100));
        settle(client);
        assert_eq!(count(client, &lists), if uses.contains(&read) { 20 } else { 0 }, "{read}");
    }
}

#[test]
fn the_expiry_of_a_field_is_no_use_of_its_hash() {
    let (client, hashes) = (&mut Client::evicting(), names("hash", 20));
    expect(client, "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru", "+OK");
    for_each(client, "HSET KEY stays 1", &hashes);
    for_each(client, "HSETEX KEY EX 1 FIELDS 1 goes 1", &hashes);
    for_each(client, &set(600), &names("idle", 200));
    client.node.0.lock().stamp_ms += 2000;
    client.node.propose_clock();
    limit_to_present_size(client);
    for_each(client, &set(600), &names("new", 100));
    settle(client);
    assert_eq!(count(client, &hashes), 0);
}

#[test]
fn expired_keys_and_fields_make_room_before_any_key_is_evicted() {
    for policy in BY_USE.into_iter().chain(["allkeys-random", "volatile-ttl", "noeviction"]) {
        let (mut client, hot, idle) = full_cache(policy);
        expect(&mut client, "CONFIG SET maxmemory 1gb", "+OK");
        let brief = names("brief", 100);
        for_each(&mut client, &set(1), &brief);
        for_each(&mut client, &format!("HSETEX h EX 1 FIELDS 1 KEY {}", "x".repeat(200)), &brief);
        expect(&mut client, "HSET h stays 1", ":1");
        limit_to_present_size(&mut client);
        client.node.0.lock().stamp_ms += 1000;
        for_each(&mut client, &set(600), &names("new", 190));
        assert_eq!(count(&mut client, &[hot, idle].concat()), 1100, "{policy}");
        assert!(meta(&client).used_bytes() <= meta(&client).maxmemory.limit_bytes);
        client.verify();
    }
}

#[test]
fn volatile_ttl_sees_the_expiry_times_that_the_same_entry_sets() {
    let (mut client, hot, _) = full_cache("volatile-ttl");
    let lines = [set(7000), "EXPIRE hot0 10".into(), "EXPIRE idle10 9999".into()];
    let mut requests: Vec<_> = lines.iter().map(|line| request(line)).collect();
    requests.push(request("SETRANGE big 5000 x"));
    assert_eq!(client.send(requests).0.len(), 1);
    assert_eq!(count(&mut client, &hot[..1]), 0);
    expect(&mut client, "EXISTS idle10", ":1");
}

#[test]
fn a_key_with_a_very_long_name_is_evicted_in_its_turn() {
    let (client, long) = (&mut Client::evicting(), ["k".repeat(2 << 20)]);
    expect(client, "CONFIG SET maxmemory 3mb maxmemory-policy allkeys-lru", "+OK");
    for_each(client, "SET KEY 1", &long);
    expect(client, "SET later 1; SETRANGE big 2000000 x", ":2000001");
    settle(client);
    assert_eq!(count(client, &long), 0);
    expect(client, "EXISTS later big", ":2");
}
