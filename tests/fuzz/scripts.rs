//! Lua scripts for the fuzzer: some wrap random Redis commands, and others stress the interpreter.

use bytes::Bytes;
use sha1::{Digest, Sha1};

use crate::calls::Call;
use crate::values::{Values, text};

/// The name of the fuzzer's library and of its one function.
pub const FUNCTION: &str = "fuzz";
/// A script that is loaded before the run, for EVALSHA.
pub const LOADED: &str = "return {redis.pcall('append', KEYS[1] or 'string:0', ARGV[1] or '')}";
/// The body of the function that is loaded before the run, for FCALL.
pub const LOADED_FUNCTION: &str = "return redis.call('lpush', 'list:3', 'm1')";

/// A script that runs a command several times and stores the last reply in a key. If the reply
/// differs between nodes, their data then differs too, which the fuzzer detects.
const RECORDING: &str = "local reply
    for i = 1, tonumber(ARGV[1]) do reply = redis.pcall(unpack(ARGV, 2)) end
    redis.call('set', KEYS[1], cmsgpack.pack(reply))
    return reply";
/// A script that runs several calls, and replaces one argument of each with a string above the size
/// limits of the protocol and the store. In ARGV, each call is preceded by its argument count and
/// the position of the argument to replace.
const INFLATING: &str = "local long, at = string.rep(string.rep('x', 1024), 21 * 1024), 1
    while ARGV[at] do
        local call = {unpack(ARGV, at + 2, at + 1 + ARGV[at])}
        call[tonumber(ARGV[at + 1])] = long
        redis.pcall(unpack(call))
        at = at + 2 + ARGV[at]
    end";

/// Script templates, in which `N` is replaced by a number and `K` by a key.
const SCRIPTS: &[&str] = &[
    "return redis.call('set', K, string.rep(string.rep('x', 1024), N / 1024))",
    "for i = 1, N do redis.call('rpush', K, i) end",
    "for i = 1, N do redis.call('zadd', K, i / 7, 'm' .. i) end return redis.error_reply('ERR late')",
    "redis.call('set', K, 1) local t = {} for i = 1, N do t[i] = i end return t",
    "local t = {} for i = 1, N do t = {t} end redis.call('set', K, cmsgpack.pack(t)) return t",
    "local t = {} for i = 1, N do t = {t} end return redis.call('set', K, cjson.encode(t))",
    "redis.call('del', K) return cjson.decode(string.rep('[', N))",
    "local function f(n) if n < N then return 1 + f(n + 1) end return 0 end return redis.call('set', K, f(0))",
    "redis.call('del', K) return redis.call('publish', 'channel', string.rep(string.rep('x', 1024), N / 1024))",
    "local s = string.rep('x', 2^20) redis.call('del', K) for i = 1, N / 50 do redis.call('publish', 'c', s) end",
    "redis.call('del', K) return string.find(string.rep('a', N), 'a-a-a-b')",
    "return redis.call('set', K, struct.pack('>i' .. N, N) .. bit.tohex(N, N))",
    "return redis.call('set', K, string.format('%d %5.2f %c', N, N, N) .. math.random(N))",
    "redis.call('del', K) return {N, 0/0, {double = N}, {big_number = 'N'}, unpack({}, 1, N)}",
    "redis.setresp(3) return redis.call('hset', K, N, redis.call('time')[1])",
    "redis.call('del', K) local t = {} if N > 5000 then t[1] = t end return t",
    "return {redis.call('type', K), redis.pcall('lrange', K, 0, N), redis.pcall('hrandfield', K, -(N))}",
];

/// Returns a random Lua script from the templates, filled in with either an ordinary or an extreme
/// number.
pub fn script(values: &mut Values) -> Bytes {
    // With an extreme number most of these scripts run until they reach a limit, which is slow.
    let is_heavy = values.is_heavy;
    let number = match is_heavy {
        true if values.one_in(4) => values.word("2147483648 9007199254740993 -1 1e308"),
        true => values.extreme_integer(),
        false => text(values.position()),
    };
    let kind = values.pick(&["string", "list", "zset", "hash"]);
    let script = values.pick(SCRIPTS).replace('K', &format!("'{kind}:4'"));
    text(script.replace('N', &String::from_utf8_lossy(&number)))
}

/// Returns `script`, in some cases with the flag `atomic`.
pub fn sometimes_atomic(values: &mut Values, script: &[u8]) -> Bytes {
    let header = if values.extreme(5) { "#!lua flags=atomic\n" } else { "" };
    [header.as_bytes(), script].concat().into()
}

/// Returns the source of a Redis function library with one function, whose body is `body`.
pub fn library(body: &str) -> String {
    format!("#!lua name={FUNCTION}\nredis.register_function('{FUNCTION}', function() {body} end)")
}

pub fn loaded_sha1() -> Bytes {
    text(Sha1::digest(LOADED).iter().map(|byte| format!("{byte:02x}")).collect::<String>())
}

/// Returns an EVAL whose script runs the command `call`.
pub fn wrap(values: &mut Values, call: Call) -> Call {
    let name = String::from_utf8_lossy(&call[0]);
    let record = text(format!("reply:{name}:{}", values.rng.usize(..20)));
    let times = match () {
        () if values.heavy(2) => 5000,
        () if values.extreme(30) => 30,
        () => 1,
    };
    let script = sometimes_atomic(values, RECORDING.as_bytes());
    [text("eval"), script, text(1), record, text(times)].into_iter().chain(call).collect()
}

/// Returns an EVAL command that runs `calls`, with one argument of each call made oversized. That
/// argument is often the key.
pub fn inflate(values: &mut Values, calls: Vec<Call>) -> Call {
    let mut eval = vec![text("eval"), text(INFLATING), text(0)];
    for call in calls.into_iter().filter(|call| call.len() > 1) {
        let position = if values.one_in(2) { 2 } else { values.rng.usize(2..=call.len()) };
        eval.extend([text(call.len()), text(position)].into_iter().chain(call));
    }
    eval
}
