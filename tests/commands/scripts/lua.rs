//! Compares random Lua expressions with a real `redis-server`, and checks randomness in scripts.

use bytes::Bytes;
use resp::Reply;
use test_support::text;

use crate::support::client::Client;
use crate::support::compared::{Ours, Redis};

const FUNCTIONS: &str = "assert error getmetatable ipairs next pairs rawequal rawget rawset select setmetatable \
    tonumber type unpack loadstring xpcall coroutine.wrap coroutine.resume \
    string.byte string.char string.find string.format string.gsub string.len string.lower string.match string.rep \
    string.reverse string.sub table.concat table.insert table.maxn table.remove table.sort table.foreach \
    math.abs math.floor math.fmod math.frexp math.ldexp math.max math.modf math.sqrt \
    bit.band bit.lshift bit.tohex cjson.encode cjson.decode cmsgpack.pack struct.pack struct.unpack struct.size \
    redis.error_reply redis.status_reply redis.sha1hex redis.setresp";
const OPERATORS: &str = "+ % .. < <= ==";
const VALUES: &str = r"nil true 0 1 2 -1 3.5 65 1e-7 1e30 '' 'a' 'abcab' 'a\0b' '12' '0x1f' '-A\32b\n' '[1,{}]'
    '%d' '%5.2f' '%#x' '%q' '%g%s' '(a)(.-)%1' '%f[b].' '[^a]+' '%bab' '(' '>I2'
    {} {3,1,2} {'b','a',nil,'c'} {a=1,b=2,c=3,[0.5]=4} {err='E'} ARGV type cjson.null";

/// A Lua function that converts all results to text. It omits the sign of NaN.
const SHOW: &str = "local function show(...) local texts = {} \
    for i = 1, select('#', ...) do local value = select(i, ...) texts[i] = type(value) \
    if type(value) == 'table' then texts[i] = cmsgpack.pack(value) \
    elseif value == value and ('number string boolean'):find(texts[i]) then texts[i] = tostring(value) end \
    end return texts end";

fn pick(random: &mut fastrand::Rng, words: &'static str) -> &'static str {
    let words: Vec<_> = words.split_whitespace().collect();
    words[random.usize(..words.len())]
}

fn expression(random: &mut fastrand::Rng) -> String {
    let values = [(); 4].map(|()| pick(random, VALUES));
    match random.u8(..8) {
        0 => format!("{} {} {}", values[0], pick(random, OPERATORS), values[1]),
        _ => format!("{}({})", pick(random, FUNCTIONS), values[..random.usize(..=4)].join(", ")),
    }
}

#[test]
fn results_and_errors_match_redis() {
    let Some(mut redis) = Redis::start() else { return };
    let mut ours = Ours::new();
    let mut random = fastrand::Rng::with_seed(0);
    let mut differences = String::new();
    for _ in 0..20_000 {
        let expression = expression(&mut random);
        let script = format!("{SHOW} return show(pcall(function() return {expression} end))");
        let call = ["eval", &script, "0", "x", "y", "z"].map(|word| Bytes::from(word.to_owned()));
        let (theirs, ours) = (text::of(&redis.ask(&call)), text::of(&ours.ask(&call)));
        if theirs != ours {
            differences += &format!("{expression}\n    Redis: {theirs}\n    here:  {ours}\n");
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

/// A script is first tried read-only. If it attempts a write, it is replicated and runs again. If
/// the second run drew new random numbers, only a quarter of the scripts would write instead of
/// half.
#[test]
fn a_script_draws_the_same_random_numbers_when_it_reruns_from_the_log() {
    for draw in [
        "math.random(2) == 1",
        "redis.call('ping') and redis.call('srandmember', 'coin') == 'heads'",
    ] {
        for in_transaction in [false, true] {
            let mut client = Client::new();
            client.ask(&[b"sadd", b"coin", b"heads", b"tails"]);
            for number in 0..400 {
                // Make each script's text unique. The node remembers which scripts write, and would
                // otherwise skip the first, read-only attempt.
                let script = format!("if {draw} then redis.call('sadd', 'written', {number}) end");
                if in_transaction {
                    client.ask(&[b"multi"]);
                    client.ask(&[b"eval_ro", b"return 1", b"0"]);
                    client.ask(&[b"eval", b"return 1", b"0"]);
                }
                client.ask(&[b"eval", script.as_bytes(), b"0"]);
                if in_transaction {
                    client.ask(&[b"exec"]);
                }
            }
            let written = client.ask(&[b"scard", b"written"]);
            assert!(
                matches!(written, Reply::Integer(165..=235)),
                "{draw}, {in_transaction}: {written:?}"
            );
        }
    }
}
