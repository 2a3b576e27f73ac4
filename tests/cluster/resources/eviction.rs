//! `maxmemory` with real nodes, and beside a real Redis.

use resp::Reply;
use test_support::{Client, Cluster, Redis, WAIT_TIMEOUT, env_number, eventually, text};

const VALUE: &str = "a value of fifty bytes that fills the cache slowly";

fn ask(client: &mut Client, line: &str) -> String {
    client.set_timeout(WAIT_TIMEOUT);
    text::of(&client.call(&line.split(' ').collect::<Vec<_>>()).expect("a reply"))
}

fn info(client: &mut Client, field: &str) -> u64 {
    let info = ask(client, "INFO");
    let value = info.split("\\r\\n").find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    value.and_then(|it| it.parse().ok()).unwrap_or_else(|| panic!("no {field} in {info}"))
}

/// Sends `command` for each key as one pipeline, with [`VALUE`] if it is SET.
fn for_each(client: &mut Client, command: &str, keys: &[String]) -> Vec<Reply> {
    let value = (command == "SET").then_some(VALUE);
    let commands: Vec<Vec<&str>> =
        keys.iter().map(|key| [command, key.as_str()].into_iter().chain(value).collect()).collect();
    client.set_timeout(WAIT_TIMEOUT);
    let replies = client.pipeline(&commands).expect("the server replies");
    assert!(!replies.iter().any(|it| matches!(it, Reply::Error(_))), "{replies:?}");
    replies
}

fn names(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number}")).collect()
}

#[test]
fn the_limit_holds_under_pipelines_and_after_a_failover_and_keys_in_use_stay() {
    const LIMIT: u64 = 200_000;
    let mut cluster = Cluster::start_with("lease = \"2s\"\n");
    let mut client = cluster.connect(cluster.master()).expect("connect");
    let setting = format!("CONFIG SET maxmemory {LIMIT} maxmemory-policy allkeys-lru");
    assert_eq!(ask(&mut client, &setting), "+OK");
    let hot = names("hot", 100);
    for_each(&mut client, "SET", &hot);
    for phase in 0..2 {
        let master = cluster.master();
        let [mut client, mut tracker] = [(); 2].map(|()| cluster.connect(master).expect("connect"));
        // A new master knows no earlier reads, so it must see these before the next write evicts.
        for_each(&mut client, "GET", &hot);
        for line in ["HELLO 3", "SET cached 1", "CLIENT TRACKING ON", "GET cached"] {
            ask(&mut tracker, line);
        }
        for round in 0..10 {
            assert!(!for_each(&mut client, "GET", &hot).contains(&Reply::Null), "{phase} {round}");
            for_each(&mut client, "SET", &names(&format!("cold{phase}:{round}:"), 500));
            assert!(info(&mut client, "maxmemory_used") <= LIMIT + LIMIT / 32 + 100);
        }
        eventually("the excess is evicted", || {
            (info(&mut client, "maxmemory_used") <= LIMIT).then_some(())
        });
        assert!(info(&mut client, "maxmemory_used") > LIMIT - 200);
        assert!(info(&mut client, "evicted_keys") > 2500);
        tracker.set_timeout(WAIT_TIMEOUT);
        assert!(text::of(&tracker.receive().expect("an invalidation")).contains("cached"));
        if phase == 0 {
            cluster.kill(master);
        }
    }

    let mut client = cluster.connect(cluster.master()).expect("connect");
    assert_eq!(ask(&mut client, "CONFIG SET maxmemory 80000"), "+OK");
    eventually("the excess is evicted", || {
        (info(&mut client, "maxmemory_used") <= 80_000).then_some(())
    });
    assert!(!for_each(&mut client, "GET", &hot).contains(&Reply::Null));
    assert_eq!(ask(&mut client, "CONFIG SET maxmemory 1000 maxmemory-policy noeviction"), "+OK");
    assert_eq!(ask(&mut client, "MULTI"), "+OK");
    assert!(ask(&mut client, "SET a 1").starts_with("-OOM"));
    assert!(ask(&mut client, "EXEC").starts_with("-EXECABORT"));
    assert_eq!(ask(&mut client, "CONFIG SET maxmemory 0"), "+OK");
    assert_eq!(ask(&mut client, "SET a 1"), "+OK");
}

#[test]
fn clients_whose_short_commands_add_much_cannot_outrun_eviction() {
    const LIMIT: u64 = 1_000_000;
    const VALUE_BYTES: u64 = 20_000;
    const CLIENTS: u64 = 4;
    let cluster = Cluster::single_node();
    let connect = || cluster.connect(cluster.master()).expect("connect");
    let mut client = connect();
    ask(&mut client, &format!("CONFIG SET maxmemory {LIMIT} maxmemory-policy allkeys-lru"));
    for_each(&mut client, "SET", &names("small", 12_000));
    let mut peak = 0;
    std::thread::scope(|scope| {
        let write = |(number, mut writer): (u64, Client)| {
            let command = |key| ["SETRANGE".into(), key, VALUE_BYTES.to_string(), "x".into()];
            let keys = names(&format!("large{number}:"), 200);
            let commands: Vec<Vec<String>> =
                keys.into_iter().map(|it| command(it).into()).collect();
            scope.spawn(move || {
                writer.set_timeout(WAIT_TIMEOUT);
                let replies = writer.pipeline(&commands).expect("the server replies");
                assert_eq!(replies.iter().find(|it| matches!(it, Reply::Error(_))), None);
            })
        };
        let writers: Vec<_> = (0..CLIENTS).map(|number| (number, connect())).map(write).collect();
        while !writers.iter().all(|writer| writer.is_finished()) {
            peak = peak.max(info(&mut client, "maxmemory_used"));
        }
    });
    assert!(peak <= LIMIT + LIMIT / 32 + (CLIENTS + 1) * (VALUE_BYTES + 100), "{peak} bytes");
    eventually("the excess is evicted", || {
        (info(&mut client, "maxmemory_used") <= LIMIT).then_some(())
    });
}

/// Reads keys with a Zipf distribution over ten times `capacity`, and stores those that are missing.
/// Returns the share of hits after a warm-up.
fn hit_rate(client: &mut Client, capacity: usize) -> f64 {
    let (mut random, batch) = (fastrand::Rng::with_seed(1), capacity.min(10_000) / 10);
    let (batches, mut hits) = (20 * capacity / batch, 0);
    for number in 0..batches {
        let mut rank = || (10.0 * capacity as f64).powf(random.f64()) as u64;
        let mut keys: Vec<String> = (0..batch).map(|_| format!("key:{:08}", rank())).collect();
        let mut replies = for_each(client, "GET", &keys).into_iter();
        keys.retain(|_| replies.next() == Some(Reply::Null));
        for_each(client, "SET", &keys);
        hits += if number < batches / 2 { 0 } else { batch - keys.len() };
    }
    hits as f64 / (batches / 2 * batch) as f64
}

/// `ARAKOON_CACHE_KEYS` sets the approximate number of keys that fit.
#[test]
fn the_hit_rate_is_close_to_that_of_redis() {
    let (cluster, capacity) = (Cluster::single_node(), env_number("ARAKOON_CACHE_KEYS", 1000));
    let mut ours = cluster.connect(cluster.master()).expect("connect");
    let keys = |client: &mut Client| ask(client, "DBSIZE")[1..].parse::<u64>().expect("a number");
    for policy in ["allkeys-lru", "allkeys-lfu", "allkeys-random"] {
        let redis = Redis::start(&format!("maxmemory-policy {policy}"));
        let mut theirs = redis.connect();
        // Redis' limit includes its own memory, so it is measured with the keys in place.
        let filling: Vec<String> = (0..capacity).map(|key| format!("old:{key:08}")).collect();
        for part in filling.chunks(100) {
            for_each(&mut theirs, "SET", part);
            for_each(&mut theirs, "GET", part);
        }
        info(&mut theirs, "used_memory");
        ask(&mut theirs, "CONFIG SET maxmemory 0");
        let used = info(&mut theirs, "used_memory");
        ask(&mut theirs, "FLUSHALL");
        ask(&mut theirs, &format!("CONFIG SET maxmemory {used}"));
        let expected = hit_rate(&mut theirs, capacity);

        let (count, key_bytes) = (keys(&mut theirs), (29 + 12 + VALUE.len()) as u64);
        ask(&mut ours, "FLUSHALL");
        let limit = count * key_bytes;
        ask(&mut ours, &format!("CONFIG SET maxmemory {limit} maxmemory-policy {policy}"));
        let found = hit_rate(&mut ours, capacity);
        println!("{policy} with {count} keys: Redis hits {expected:.3}, Arakoon {found:.3}");
        eventually("the excess is evicted", || (keys(&mut ours) == count).then_some(()));
        assert!(found >= 0.9 * expected, "{policy}: {found} against {expected}");
    }
}
