//! Sends the same commands to a session and to a real Redis, and compares every reply.
//!
//! `DIFFERENTIAL_SEED=N` replays one seed, and
//! `DIFFERENTIAL_COMMANDS=N` runs longer. The comparison ignores intended differences (the order of
//! KEYS, cursor values) and values that depend on timing (remaining TTLs, and DBSIZE, which in
//! Redis counts expired keys until they are accessed).

use bytes::Bytes;
use resp::Reply;
use test_support::differential::comparison::{Comparison, same};
use test_support::differential::random::random_command;
use test_support::text;

use crate::support::compared::{Ours, Redis};

#[test]
fn string_dumps_are_interchangeable_with_redis() {
    let Some(mut redis) = Redis::start() else { return };
    let mut ours = Ours::new();
    let mut random = fastrand::Rng::with_seed(7);
    let mut values: Vec<Bytes> =
        ["", "0", "-129", "32768", "-2147483648", "2147483648", "007"].map(Bytes::from).to_vec();
    for length in [1, 63, 64, 300, 16_383, 16_384, 100_000] {
        // Redis stores random bytes uncompressed, and compresses text from a small alphabet.
        values.push((0..length).map(|_| random.u8(..)).collect());
        values.push((0..length).map(|_| random.u8(b'a'..b'd')).collect());
    }
    let call = |words: &[&[u8]]| words.iter().map(|word| Bytes::copy_from_slice(word)).collect();
    for value in values {
        let set: Vec<Bytes> = call(&[b"set", b"from", &value]);
        assert_eq!((redis.ask(&set), ours.ask(&set)), (Reply::OK, Reply::OK));
        let dump: Vec<Bytes> = call(&[b"dump", b"from"]);
        let (Reply::Bulk(theirs), Reply::Bulk(mine)) = (redis.ask(&dump), ours.ask(&dump)) else {
            panic!("DUMP did not return a string");
        };
        let restore = |dump: &[u8]| call(&[b"restore", b"to", b"0", dump, b"replace"]);
        assert_eq!(ours.ask(&restore(&theirs)), Reply::OK, "{}", theirs.escape_ascii());
        assert_eq!(redis.ask(&restore(&mine)), Reply::OK, "{}", mine.escape_ascii());
        let get: Vec<Bytes> = call(&[b"get", b"to"]);
        let value = Reply::Bulk(value);
        assert_eq!((redis.ask(&get), ours.ask(&get)), (value.clone(), value));
    }
}

fn call(line: &str) -> Vec<Bytes> {
    line.split(' ').map(|word| Bytes::copy_from_slice(word.as_bytes())).collect()
}

/// Returns XADD commands with repeated field names, and with values near the lengths at which the
/// listpack encoding changes.
fn additions(random: &mut fastrand::Rng) -> Vec<Vec<Bytes>> {
    let mut values = call("0 -1 127 128 -4097 32768 2147483647 -2147483648 2147483648 007 ");
    for length in [63, 64, 125, 126, 4095, 4096, 16_377, 16_378, 16_379, 100_000, 2_097_146] {
        values.push((0..length).map(|_| random.u8(b'a'..b'd')).collect());
    }
    values.extend((0..300).map(|_| Bytes::from(random.u32(..1000).to_string())));
    let (mut ms, mut sequence) = (1, 9);
    let addition = |value| {
        match random.bool() {
            true => sequence += random.u64(1..300),
            false => (ms, sequence) = (ms + random.u64(1..1 << 33), random.u64(..3)),
        }
        let more = if random.u8(..4) == 0 { call("b c") } else { Vec::new() };
        [call(&format!("xadd from {ms}-{sequence} a")), vec![value], more].concat()
    };
    values.into_iter().map(addition).collect()
}

/// Returns the replies that describe a stream, except for values that depend on timing.
fn about_stream(key: &str, mut ask: impl FnMut(&[Bytes]) -> Reply) -> Vec<Reply> {
    let questions = ["xrange KEY - +", "xrevrange KEY + -", "xinfo groups KEY", "xpending KEY all"]
        .into_iter()
        .chain(["xpending KEY all idle 100000000 - + 1000", "xpending KEY none"]);
    let mut replies: Vec<_> =
        questions.map(|question| ask(&call(&question.replace("KEY", key)))).collect();
    let Reply::Array(mut about) = ask(&call(&format!("xinfo stream {key}"))) else {
        panic!("XINFO did not return an array");
    };
    // Drop the radix tree statistics, which depend on the implementation.
    about.drain(2..6);
    replies.extend(about);
    replies
}

#[test]
fn stream_dumps_are_interchangeable_with_redis() {
    let Some(mut redis) = Redis::start() else { return };
    let mut ours = Ours::new();
    // Make Redis validate the whole payload.
    assert_eq!(redis.ask(&call("config set sanitize-dump-payload yes")), Reply::OK);
    let without_entries =
        ["xgroup create from all $ mkstream", "xgroup create from none 0"].map(call).to_vec();
    let mut with_many = additions(&mut fastrand::Rng::with_seed(5));
    let [third, last] = [2, with_many.len() - 1]
        .map(|at| String::from_utf8(with_many[at][2].to_vec()).expect("an id"));
    with_many.insert(0, call("del from"));
    for line in [
        "xgroup create from all 0",
        "xgroup create from none $ entriesread 7",
        "xreadgroup group all c count 5 streams from >",
        "xreadgroup group all d count 200 streams from >",
        // Set a delivery time in the distant past, so that it does not matter exactly when each
        // server is queried.
        &format!("xclaim from all d 0 {third} time 1000 retrycount 300 justid"),
        &format!("xdel from {third} {last}"),
        "xtrim from maxlen 318",
    ] {
        with_many.push(call(line));
    }
    for lines in [without_entries, with_many] {
        for line in lines {
            assert!(same(&redis.ask(&line), &ours.ask(&line)), "{line:?}");
        }
        let dump = call("dump from");
        let (Reply::Bulk(theirs), Reply::Bulk(mine)) = (redis.ask(&dump), ours.ask(&dump)) else {
            panic!("DUMP did not return a string");
        };
        let restore = |dump| [call("restore to 0"), vec![dump], call("replace")].concat();
        assert_eq!(ours.ask(&restore(theirs)), Reply::OK);
        assert_eq!(redis.ask(&restore(mine)), Reply::OK);
        let expected = about_stream("from", |args| redis.ask(args));
        let replies =
            [about_stream("to", |args| redis.ask(args)), about_stream("to", |args| ours.ask(args))];
        for (expected, reply) in expected.iter().cycle().zip(replies.concat()) {
            assert!(same(expected, &reply), "{} and {}", text::of(expected), text::of(&reply));
        }
    }
}

/// Redis stores repeated field names once, so a small payload can expand to a very large stream.
#[test]
fn a_dump_that_expands_beyond_the_limit_is_refused_and_changes_nothing() {
    let Some(mut redis) = Redis::start() else { return };
    let mut ours = Ours::new();
    assert_eq!(redis.ask(&call("config set stream-node-max-bytes 0")), Reply::OK);
    let name = "n".repeat(1 << 20);
    for id in 1..=128 {
        redis.ask(&call(&format!("xadd from {id} {name} value")));
    }
    let Reply::Bulk(dump) = redis.ask(&call("dump from")) else {
        panic!("DUMP did not return a string")
    };
    assert!(dump.len() < 200_000, "{} bytes", dump.len());
    ours.ask(&call("set to 1"));
    let reply = ours.ask(&[call("restore to 0"), vec![dump], call("replace")].concat());
    assert!(text::of(&reply).starts_with("-ERR limit exceeded"), "{}", text::of(&reply));
    assert_eq!(ours.ask(&call("get to")), Reply::bulk("1"));
}

#[test]
fn hyperloglogs_are_byte_identical_to_those_of_redis() {
    let Some(mut redis) = Redis::start() else { return };
    let mut ours = Ours::new();
    let mut random = fastrand::Rng::with_seed(11);
    let both = |redis: &mut Redis, ours: &mut Ours, words: &[String]| {
        let args: Vec<Bytes> = words.iter().map(|word| Bytes::from(word.clone())).collect();
        let (theirs, mine) = (redis.ask(&args), ours.ask(&args));
        assert!(theirs == mine, "{words:?}: {} and {}", text::of(&theirs), text::of(&mine));
    };
    let call = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    // Small HyperLogLogs use the sparse encoding. 1,600 elements come close to its limit, and more
    // exceed it.
    for elements in [5, 50, 700, 1600, 1700, 20_000] {
        both(&mut redis, &mut ours, &call("del a b"));
        for key in ["a", "b"] {
            let mut added = 0;
            while added < elements {
                let count = random.usize(1..=100);
                let mut words = call(&format!("pfadd {key}"));
                words.extend((0..count).map(|_| random.u32(..).to_string()));
                both(&mut redis, &mut ours, &words);
                both(&mut redis, &mut ours, &call(&format!("get {key}")));
                added += count;
            }
        }
        for line in ["pfcount a b", "pfmerge c a b", "get c", "pfmerge a b", "get a", "pfcount a"] {
            both(&mut redis, &mut ours, &call(line));
        }
        // Redis has cached the HyperLogLog's count in the value. Arakoon must read such a value,
        // and update it in the same way.
        let Reply::Bulk(counted) = redis.ask(&[Bytes::from("get"), Bytes::from("a")]) else {
            panic!("GET did not return a string");
        };
        let set = [Bytes::from("set"), Bytes::from("a"), counted];
        assert_eq!(ours.ask(&set), Reply::OK);
        for line in ["pfcount a", "pfadd a x y z", "get a", "pfcount a", "pfcount c", "del c"] {
            both(&mut redis, &mut ours, &call(line));
        }
    }
}

#[test]
fn replies_to_random_commands_match_redis() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let seeds = match number("DIFFERENTIAL_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..20,
    };
    let commands = number("DIFFERENTIAL_COMMANDS").unwrap_or(1000);
    let Some(mut redis) = Redis::start() else { return };
    for seed in seeds {
        let mut random = fastrand::Rng::with_seed(seed);
        let (mut ours, mut comparison) = (Ours::new(), Comparison::default());
        for line in ["reset", "flushall"] {
            redis.ask(&[Bytes::from_static(line.as_bytes())]);
        }
        let (mut history, mut watches) = (Vec::new(), false);
        for _ in 0..commands {
            let args = random_command(&mut random);
            let name = args[0].to_ascii_lowercase();
            // Here, any swap aborts a transaction that watches a missing key.
            if watches && name == b"swapdb" {
                continue;
            }
            let (theirs, mine) = (redis.ask(&args), ours.ask(&args));
            match (&name[..], &theirs) {
                (b"watch", Reply::Simple(_)) => watches = true,
                (b"exec", Reply::Array(_) | Reply::NullArray) => watches = false,
                (b"unwatch" | b"discard", reply) if *reply == Reply::OK => watches = false,
                _ => (),
            }
            let shown: Vec<String> =
                args.iter().map(|arg| format!("\"{}\"", arg.escape_ascii())).collect();
            history.push(format!("{}  ->  {}", shown.join(" "), text::of(&theirs)));
            assert!(
                comparison.same(&args, &theirs, &mine),
                "seed {seed}, after\n{}\nRedis:   {}\nArakoon: {}",
                history[history.len().saturating_sub(60)..].join("\n"),
                text::of(&theirs),
                text::of(&mine),
            );
        }
    }
}
