//! Undoes random writes that move money, jobs and members, beside clients that do the same. No reader may
//! ever see anything lost or doubled.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use resp::Reply;
use test_support::{Client, Cluster, WAIT_TIMEOUT, selected_seeds};

use super::super::procedure::SetOnDrop;
use super::{Follower, arakoon, ask, finish, last_index, run, undo_of};

/// The number of keys of each type.
const KEYS: usize = 30;
const TRANSFER: &str = "redis.call('decrby',KEYS[1],ARGV[1]);redis.call('incrby',KEYS[2],ARGV[1])";
/// Returns the sum of the balances, the number of elements, and the number of different elements.
const TOTALS: &str = "
    local sum, count, different, seen = 0, 0, 0, {}
    for db = 0, 1 do
        redis.call('select', db)
        for _, key in ipairs(redis.call('keys', 'n*')) do sum = sum + redis.call('get', key) end
        for _, key in ipairs(redis.call('keys', '[ls]*')) do
            local is_list = key:sub(1, 1) == 'l'
            for _, it in ipairs(is_list and redis.call('lrange', key, 0, -1) or redis.call('smembers', key)) do
                count, different, seen[it] = count + 1, different + (seen[it] and 0 or 1), true
            end
        end
    end
    return {sum, count, different}";

/// Sends a random write that keeps the totals.
fn move_something(random: &mut Rng, client: &mut Client) {
    let (from, amount) = (random.usize(..KEYS), random.u8(1..50));
    let (to, kind) = ((from + random.usize(1..KEYS)) % KEYS, ["n", "l", "s"][random.usize(..3)]);
    let lines = match random.u8(..100) {
        0 => "SWAPDB 0 1".to_owned(),
        1..15 => format!("MULTI; DECRBY n{from} {amount}; INCRBY n{to} {amount}; EXEC"),
        15..30 => format!("EVAL {TRANSFER} 2 n{from} n{to} {amount}"),
        30..50 => format!("LMOVE l{from} l{to} LEFT RIGHT"),
        50..65 => format!("SMOVE s{from} s{to} member{from}"),
        65..75 => format!("MULTI; SUNIONSTORE s{to} s{to} s{from}; DEL s{from}; EXEC"),
        75..90 => format!("RENAMENX {kind}{from} {kind}{}", to + KEYS / 2),
        _ => format!("MOVE {kind}{from} 1"),
    };
    let commands: Vec<Vec<&str>> = lines.split("; ").map(|it| it.split(' ').collect()).collect();
    client.set_timeout(WAIT_TIMEOUT);
    client.pipeline(&commands).expect("the replies");
}

#[track_caller]
fn check_totals(cluster: &Cluster, seed: u64) {
    let expected = [100 * KEYS, 3 * KEYS, 3 * KEYS].map(|it| Reply::Integer(it as i64));
    let mut client = Client::connect(cluster.address(0), WAIT_TIMEOUT).expect("connect");
    let totals = client.call(&["EVAL_RO", TOTALS, "0"]).expect("a reply");
    assert_eq!(totals, Reply::Array(expected.into()), "seed {seed}");
}

/// Returns whether the undo has set back some keys, and whether it had to leave some.
fn check_seed(cluster: &Cluster, seed: u64) -> (bool, bool) {
    let (random, stop) = (&mut Rng::with_seed(seed), AtomicBool::new(false));
    let fill = |it| format!("; SET n{it} 100; RPUSH l{it} a{it} b{it}; SADD s{it} member{it}");
    run(cluster, &format!("FLUSHALL{}", (0..KEYS).map(fill).collect::<String>()));
    let since = last_index(cluster) + 1;
    let [mut culprit, mut other] = [0; 2].map(|_| cluster.connect(0).expect("connect"));
    assert_eq!(culprit.call(&["AUTH", "culprit", "sesame"]).expect("a reply"), Reply::OK);
    for number in 0..24 {
        move_something(random, if number % 4 == 3 { &mut other } else { &mut culprit });
    }
    let undo = undo_of(cluster, &format!("--since {since} --user culprit"));
    let life = Duration::from_millis(random.u64(..200));
    let text = std::thread::scope(|scope| {
        scope.spawn(|| {
            for number in (0..).take_while(|_| !stop.load(Ordering::SeqCst)) {
                if number < 12 {
                    move_something(random, &mut other);
                }
                check_totals(cluster, seed);
                std::thread::sleep(Duration::from_millis(random.u64(..60)));
            }
        });
        let _stop = SetOnDrop(&stop);
        // One run is killed at some point, and two more race each other.
        let killed = Follower::start(cluster, &undo);
        std::thread::sleep(life);
        drop(killed);
        let rival = Follower::start(cluster, &undo);
        arakoon(cluster, &undo).text + &finish(rival).text
    });
    check_totals(cluster, seed);
    let last = arakoon(cluster, &format!("{undo} --keep-both old:"));
    assert!(last.succeeded, "seed {seed}: {text}{}", last.text);
    check_totals(cluster, seed);
    (last.has(&["already set back"]), text.contains("INCOMPLETE"))
}

#[test]
fn undos_keep_the_totals_that_all_writes_keep() {
    let cluster = Cluster::single_node();
    ask(&cluster, &["ACL", "SETUSER", "culprit", "on", ">sesame", "~*", "+@all"]);
    let results: Vec<_> = selected_seeds(6).map(|seed| check_seed(&cluster, seed)).collect();
    assert!(
        results.len() < 6 || results.contains(&(true, true)),
        "no undo was partial: {results:?}"
    );
}
