//! Races in which one request waits for long: for its client, for its rows, or for the replicas.

use resp::Reply;

use super::Races;

/// How long the first request waits.
const WAIT_US: u64 = 600_000;

/// Sends a write that must not depend on the request that waits.
fn expect_prompt_reply(races: &mut Races, client: usize, command: &str, what: &str) -> Option<()> {
    let began_us = races.world.now_us;
    let count = races.send_in_any_form(client, command);
    races.reply(client, count)?;
    races.expect(races.world.now_us < began_us + WAIT_US / 2, what)
}

/// The log returns the pop of a pipeline whose client has stopped reading.
pub fn stuck_reader(races: &mut Races, key: &str) -> Option<()> {
    let stuck = races.add_direct_client()?;
    races.world.stop_reading(races.links[stuck].connection, WAIT_US);
    races.send(stuck, &format!("GET {key};INCR {key};BLPOP {key}:queue 0.001"));
    races.pass(WAIT_US / 8);
    expect_prompt_reply(races, 0, &format!("INCRBY {key} 1"), "no wait for another's socket")?;
    let pop = races.reply(stuck, 3)?;
    let count = races.call(0, &format!("GET {key}"))?;
    let what = format!("that the stuck client goes on, not {pop:?} and {count:?}");
    races.expect(pop == Reply::NullArray && count == Reply::bulk("2"), &what)
}

/// A write waits for its rows, and neither a flush of another database nor the writes behind that wait for it.
pub fn flush_of_another_database(races: &mut Races, key: &str) -> Option<()> {
    races.call(1, "SELECT 1")?;
    races.world.next_wait_us = Some((key.to_owned(), WAIT_US));
    races.send(0, &format!("SET {key} 1"));
    races.send(1, "FLUSHDB");
    expect_prompt_reply(races, 2, &format!("SET {key}:other 1"), "no wait for another database")?;
    races.reply(1, 1)?;
    races.reply(0, 1).map(drop)
}

/// A write times out in the log. Its removal would change nothing in the master's view.
pub fn uncertain_write(races: &mut Races, key: &str) -> Option<()> {
    let client = races.add_direct_client()?;
    // A connection's first such removal enters the log anyway, for an undo.
    races.call(client, &format!("HDEL {key} field"))?;
    races.stall_replicas(races.world.plan.write_timeout_us() + 200_000)?;
    let count = races.send_in_any_form(client, &format!("HSET {key} field value"));
    let first = races.any_reply(client, count)?;
    let is_uncertain = matches!(&first, Reply::Error(text) if text.starts_with("UNCERTAIN"));
    races.expect(is_uncertain, &format!("UNCERTAIN, not {first:?}"))?;
    let count = races.send_in_any_form(client, &format!("HDEL {key} field"));
    let removal = races.any_reply(client, count)?;
    races.pass(2_000_000);
    let reader = races.add_direct_client()?;
    let left = races.call(reader, &format!("EXISTS {key}"))?;
    let is_settled = matches!(removal, Reply::Error(_)) || left == Reply::Integer(0);
    races.expect(is_settled, &format!("that the field stays removed after {removal:?}"))
}
