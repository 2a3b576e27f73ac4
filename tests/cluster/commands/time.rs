//! Tests the time that clients and scripts see, and running scripts in READONLY mode.

use resp::Reply;
use test_support::{Cluster, eventually};

use crate::wire::Wire;

const SCRIPT_TIME: &str = "EVAL \"return redis.call('time')\" 0";

/// Returns the times in a reply of TIME, XADD or EXEC, in ms.
fn times_ms(reply: &Reply) -> Vec<u64> {
    let number = |text: &[u8]| -> u64 {
        let text = String::from_utf8_lossy(text);
        text.split('-').next().and_then(|it| it.parse().ok()).expect("a number")
    };
    match reply {
        Reply::Bulk(id) => vec![number(id)],
        Reply::Array(parts) => match &parts[..] {
            [Reply::Bulk(s), Reply::Bulk(us)] => vec![number(s) * 1000 + number(us) / 1000],
            _ => parts.iter().flat_map(times_ms).collect(),
        },
        other => panic!("{other:?}"),
    }
}

#[test]
fn time_never_goes_back_between_commands() {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    let commands = [
        "TIME",
        "XADD stream * a b",
        SCRIPT_TIME,
        "EVAL \"redis.call('incr', 'count') return redis.call('time')\" 0",
        "MULTI; TIME; XADD stream * a b; TIME; EXEC",
    ];
    let (mut random, mut latest_ms) = (fastrand::Rng::with_seed(1), 0);
    for _ in 0..2000 {
        let command = commands[random.usize(..commands.len())];
        for ms in times_ms(&wire.ask(command)) {
            assert!(ms >= latest_ms, "{command}: {ms} after {latest_ms}");
            latest_ms = ms;
        }
    }
}

/// Returns the times in the replies of TIME that `reply` contains, in microseconds.
fn times_us(reply: &Reply) -> Vec<u64> {
    let number = |text: &[u8]| String::from_utf8_lossy(text).parse::<u64>().expect("a number");
    match reply {
        Reply::Array(parts) => match &parts[..] {
            [Reply::Bulk(s), Reply::Bulk(us)] => vec![number(s) * 1_000_000 + number(us)],
            _ => parts.iter().flat_map(times_us).collect(),
        },
        Reply::Error(text) => panic!("{text}"),
        _ => Vec::new(),
    }
}

#[test]
fn time_has_microseconds_and_rises_from_request_to_request_and_across_a_failover() {
    const WRITE: &str = "EVAL \"redis.call('incr', 'count') return redis.call('time')\" 0";
    const FORMS: [&str; 5] =
        ["TIME", SCRIPT_TIME, WRITE, "MULTI; TIME; EXEC", "MULTI; INCR count; TIME; EXEC"];
    let (mut cluster, mut random) = (Cluster::start(), fastrand::Rng::with_seed(1));
    let mut times = Vec::new();
    for _ in 0..2 {
        let mut wire = Wire::to_master(&cluster);
        times.extend(times_us(&wire.ask(WRITE)));
        for _ in 0..50 {
            let forms = (0..random.usize(1..10)).map(|_| FORMS[random.usize(..FORMS.len())]);
            let pipeline = forms.collect::<Vec<_>>().join("; ");
            wire.send(&pipeline);
            times.extend(pipeline.split("; ").flat_map(|_| times_us(&wire.reply())));
        }
        times.extend(times_us(&wire.ask(WRITE)));
        cluster.kill(cluster.master());
    }
    let wrong = times.windows(2).find(|pair| pair[0] >= pair[1]);
    assert_eq!(wrong, None);
    let fractions: std::collections::BTreeSet<u64> = times.iter().map(|us| us % 1000).collect();
    assert!(fractions.len() > 200, "{fractions:?}");
}

#[test]
fn a_key_that_expires_is_read_as_its_value_or_nil() {
    let cluster = Cluster::single_node();
    let mut wire = Wire::to_master(&cluster);
    for _ in 0..300 {
        assert_eq!(wire.ask("SET key value PX 3"), Reply::OK);
        let changed = std::iter::repeat_with(|| wire.ask("GET key"));
        let changed = changed.take(100_000).find(|reply| *reply != Reply::bulk("value"));
        assert_eq!(changed, Some(Reply::Null));
    }
}

#[test]
fn in_readonly_mode_a_script_sees_the_current_time_and_writes_only_on_the_master() {
    let cluster = Cluster::start();
    let mut master = Wire::to_master(&cluster);
    let mut replica = Wire::connect(&cluster, cluster.replica());
    assert_eq!(master.ask("SET key value"), Reply::OK);
    let written_ms = times_ms(&master.ask("TIME"))[0];
    for wire in [&mut master, &mut replica] {
        eventually("the node has the key", || {
            (wire.ask("READONLY; GET key") == Reply::bulk("value")).then_some(())
        });
        eventually("time passes without an entry", || {
            (times_ms(&wire.ask(SCRIPT_TIME))[0] > written_ms + 200).then_some(())
        });
    }
    let remove = "EVAL \"return redis.call('srem', KEYS[1], 'alice')\" 1 grants";
    assert_eq!(master.ask(remove), Reply::Integer(0));
    for commands in [remove, &format!("MULTI; {remove}; EXEC")] {
        let reply = replica.ask(commands);
        assert!(matches!(&reply, Reply::Error(text) if text.starts_with("MOVED")), "{reply:?}");
    }
}
