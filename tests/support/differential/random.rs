//! Generates random commands for the comparison with Redis.

use bytes::Bytes;

fn pick<'a>(random: &mut fastrand::Rng, words: &[&'a str]) -> &'a str {
    words[random.usize(..words.len())]
}

const KEYS: &[&str] = &["a", "b", "c", "{x}y", "long key", ""];
const VALUES: &[&str] = &[
    "1",
    "0",
    "-1",
    "10",
    "abc",
    "",
    "9223372036854775807",
    "-9223372036854775808",
    "007",
    "1.5",
    " 1",
    "+1",
    "-0",
    "99999999999999999999",
];
/// TTLs and expiry times that are far enough from now for timing not to matter.
const TIMES: &[&str] = &[
    "100000",
    "200000",
    "0",
    "-1",
    "x",
    "9223372036854775807",
    "-9223372036854775808",
    "9223372036854775",
    "4102444800",
    "4102444800000",
    "",
];
const OPTIONS: &[&str] = &[
    "NX",
    "XX",
    "GT",
    "LT",
    "GET",
    "EX",
    "PX",
    "EXAT",
    "PXAT",
    "KEEPTTL",
    "persist",
    "nx",
    "foo",
    "",
    "100000",
    "4102444800000",
];
const PATTERNS: &[&str] =
    &["*", "a", "?", "[a-b]", "[^a]", "*x*", "\\a", "[", "", "long*", "[b-a]", "*[", "{*"];
const NAMES: &[&str] = &[
    "get",
    "SET",
    "set",
    "set",
    "setnx",
    "setex",
    "psetex",
    "getset",
    "getdel",
    "getex",
    "mget",
    "mset",
    "msetnx",
    "append",
    "strlen",
    "incr",
    "decr",
    "incrby",
    "decrby",
    "del",
    "unlink",
    "exists",
    "type",
    "touch",
    "expire",
    "pexpire",
    "expireat",
    "pexpireat",
    "expiretime",
    "pexpiretime",
    "persist",
    "keys",
    "flushdb",
    "select",
    "multi",
    "exec",
    "exec",
    "discard",
    "watch",
    "unwatch",
    "ping",
    "echo",
    "nosuch",
    "getrange",
    "substr",
    "setrange",
    "incrbyfloat",
    "lcs",
    "setbit",
    "getbit",
    "bitcount",
    "bitpos",
    "bitop",
    "bitfield",
    "bitfield_ro",
    "rename",
    "renamenx",
    "copy",
    "move",
    "swapdb",
    "object",
    "restore",
    "pfadd",
    "pfadd",
    "pfcount",
    "pfmerge",
    "pfdebug",
];
/// Keys that only HyperLogLog commands change, so that their values are never corrupt. On a corrupt
/// HyperLogLog, Redis can fail halfway and keep a partial change.
const SKETCHES: &[&str] = &["h", "i", "{x}h"];
const INDEXES: &[&str] =
    &["0", "1", "-1", "2", "-2", "3", "-3", "5", "100", "-100", "9223372036854775807", "x"];
const FLOATS: &[&str] = &[
    "1.1",
    "0.1",
    "-3.25",
    "1e3",
    "5.0e-5",
    "123456789.123",
    "1e20",
    "nan",
    "inf",
    "-inf",
    ".5",
    "1.",
    "",
    " 1",
    "1x",
    "1e4931",
];
const BIT_OFFSETS: &[&str] =
    &["0", "1", "7", "8", "13", "100", "#1", "#3", "-1", "4294967296", "x", "#x", ""];
const FIELDS: &[&str] =
    &["u1", "u8", "i8", "i16", "u63", "i64", "u64", "i1", "i0", "x", "u5", "i33"];
const NUMBERS: &[&str] =
    &["0", "1", "-1", "127", "128", "255", "-300", "9223372036854775807", "70000", "x"];
/// Payloads for RESTORE: Redis' dumps of a number and of a string, and two corrupt ones.
const DUMPS: &[&[u8]] = &[
    b"\x00\xc0\n\x06\x00\xf8r?\xc5\xfb\xfb_(",
    b"\x00\x03bar\x06\x00pS!\xe0\x1b3\xc1\x84",
    b"\x00\xc0\n\x06\x00\xf8r?\xc5\xfb\xfb_)",
    b"x",
];

/// Templates of collection commands. [`word`] replaces the words in capitals. Commands that pick
/// random elements ask for all elements, so that their replies are comparable.
const COLLECTIONS: &[&str] = &[
    "hset KEY FIELD VALUE",
    "hset KEY FIELD VALUE FIELD VALUE FIELD VALUE",
    "hmset KEY FIELD VALUE FIELD",
    "hmset KEY FIELD VALUE",
    "hsetnx KEY FIELD VALUE",
    "hget KEY FIELD",
    "hmget KEY FIELD FIELD FIELD",
    "hgetall KEY",
    "hkeys KEY",
    "hvals KEY",
    "hdel KEY FIELD",
    "hdel KEY FIELD FIELD FIELD",
    "hexists KEY FIELD",
    "hlen KEY",
    "hstrlen KEY FIELD",
    "hincrby KEY FIELD VALUE",
    "hincrbyfloat KEY FIELD FLOAT",
    "hrandfield KEY 1000",
    "hscan KEY 0 count 1000",
    "hscan KEY 0 match FIELD count COUNT",
    "lpush KEY VALUE",
    "rpush KEY VALUE VALUE VALUE",
    "lpushx KEY VALUE",
    "rpushx KEY VALUE VALUE",
    "lpop KEY",
    "rpop KEY",
    "lpop KEY COUNT",
    "rpop KEY COUNT",
    "llen KEY",
    "lrange KEY PLACE PLACE",
    "lrange KEY 0 -1",
    "lindex KEY PLACE",
    "lset KEY PLACE VALUE",
    "linsert KEY before VALUE VALUE",
    "linsert KEY AFTER VALUE VALUE",
    "linsert KEY OPTION VALUE VALUE",
    "lrem KEY PLACE VALUE",
    "ltrim KEY PLACE PLACE",
    "lpos KEY VALUE",
    "lpos KEY VALUE rank PLACE count COUNT maxlen COUNT",
    "lmove KEY KEY left RIGHT",
    "lmove KEY KEY SIDE SIDE",
    "rpoplpush KEY KEY",
    "lmpop COUNT KEY KEY left",
    "lmpop 1 KEY SIDE count COUNT",
    "sadd KEY VALUE",
    "sadd KEY VALUE FIELD VALUE",
    "srem KEY VALUE FIELD",
    "smembers KEY",
    "sismember KEY VALUE",
    "smismember KEY VALUE FIELD VALUE",
    "scard KEY",
    "spop KEY 1000",
    "srandmember KEY 1000",
    "smove KEY KEY VALUE",
    "sscan KEY 0 count 1000",
    "sinter KEY KEY",
    "sunion KEY KEY KEY",
    "sdiff KEY KEY",
    "sinterstore KEY KEY KEY",
    "sunionstore KEY KEY KEY",
    "sdiffstore KEY KEY KEY",
    "sintercard COUNT KEY KEY limit COUNT",
    "sintercard 2 KEY KEY",
    "zadd KEY SCORE VALUE",
    "zadd KEY SCORE VALUE SCORE FIELD SCORE VALUE",
    "zadd KEY OPTION SCORE VALUE",
    "zadd KEY OPTION ch SCORE VALUE SCORE VALUE",
    "zadd KEY OPTION incr SCORE VALUE",
    "zincrby KEY SCORE VALUE",
    "zrem KEY VALUE FIELD",
    "zcard KEY",
    "zscore KEY VALUE",
    "zmscore KEY VALUE FIELD",
    "zrank KEY VALUE",
    "zrevrank KEY FIELD",
    "zcount KEY BOUND BOUND",
    "zrange KEY PLACE PLACE withscores",
    "zrange KEY 0 -1 rev withscores",
    "zrange KEY BOUND BOUND byscore limit PLACE PLACE",
    "zrange KEY BOUND BOUND byscore rev withscores",
    "zrange KEY PLACE PLACE limit 1 2",
    "zrevrange KEY PLACE PLACE",
    "zrangebyscore KEY BOUND BOUND withscores limit PLACE PLACE",
    "zrevrangebyscore KEY BOUND BOUND",
    "zrangestore KEY KEY PLACE PLACE",
    "zrangestore KEY KEY BOUND BOUND byscore",
    "zpopmin KEY",
    "zpopmax KEY COUNT",
    "zmpop 2 KEY KEY min count COUNT",
    "zremrangebyrank KEY PLACE PLACE",
    "zremrangebyscore KEY BOUND BOUND",
    "zunion 2 KEY KEY withscores",
    "zunionstore KEY 2 KEY KEY weights SCORE SCORE aggregate max",
    "zinter 2 KEY KEY weights 2 3 withscores",
    "zinterstore KEY COUNT KEY KEY aggregate min",
    "zdiff 2 KEY KEY withscores",
    "zdiffstore KEY 2 KEY KEY",
    "zintercard 2 KEY KEY limit COUNT",
    "zscan KEY 0 count 1000",
    "zrandmember KEY 1000",
    "xadd STREAM ID f VALUE",
    "xadd STREAM EDGE f VALUE",
    "xadd STREAM ID f VALUE g VALUE",
    "xadd STREAM 9-* f VALUE",
    "xadd STREAM 9-* VALUE 1 g 2 h 3",
    "xadd STREAM nomkstream ID f g",
    "xadd STREAM maxlen COUNT 9-* f VALUE",
    "xadd STREAM MINID = ID 9-* f VALUE",
    "xadd STREAM maxlen ~ 3 limit COUNT ID f VALUE",
    "xlen STREAM",
    "xrange STREAM - +",
    "xrange STREAM EDGE EDGE count COUNT",
    "xrange STREAM (ID (ID",
    "xrevrange STREAM + -",
    "xrevrange STREAM EDGE EDGE count COUNT",
    "xdel STREAM ID ID",
    "xtrim STREAM maxlen COUNT",
    "xtrim STREAM minid ID limit 1",
    "xtrim STREAM minid ID",
    "xsetid STREAM 9-9",
    "xsetid STREAM 9-9 entriesadded 100 maxdeletedid ID",
    "xread count COUNT streams STREAM STREAM ID ID",
    "xread streams STREAM $",
    "xgroup create STREAM GROUP ID",
    "xgroup create STREAM GROUP $ mkstream",
    "xgroup create STREAM GROUP 0",
    "xgroup setid STREAM GROUP ID",
    "xgroup destroy STREAM GROUP",
    "xgroup delconsumer STREAM GROUP CONSUMER",
    "xreadgroup group GROUP CONSUMER streams STREAM >",
    "xreadgroup group GROUP CONSUMER count COUNT streams STREAM >",
    "xreadgroup group GROUP CONSUMER count COUNT noack streams STREAM STREAM > >",
    "xreadgroup group GROUP CONSUMER streams STREAM ID",
    "xack STREAM GROUP ID ID ID",
    "xack STREAM GROUP 9-1 9-2 9-3 9-4",
    "xpending STREAM GROUP",
    "xclaim STREAM GROUP CONSUMER 0 ID ID",
    "xclaim STREAM GROUP CONSUMER 0 ID 9-1 9-2 justid force",
    "xclaim STREAM GROUP CONSUMER 100000 ID retrycount 3 idle 5",
    "xautoclaim STREAM GROUP CONSUMER 0 ID count COUNT",
    "xautoclaim STREAM GROUP CONSUMER 0 - justid",
    "xinfo groups STREAM",
    "xinfo stream STREAM",
    "del STREAM",
];

/// Replaces a placeholder in capitals by a random value. Returns any other word unchanged.
fn word(random: &mut fastrand::Rng, word: &'static str) -> &'static str {
    let words: &[&str] = match word {
        "KEY" => &["k", "l", "m", "n", "a"],
        "FIELD" => &["f", "g", "1", "2", "long field", "*", ""],
        "VALUE" if random.bool() => VALUES,
        "VALUE" => &["f", "g", "2", "x"],
        "FLOAT" => FLOATS,
        "PLACE" => INDEXES,
        "COUNT" => &["0", "1", "2", "3", "100", "-1", "x"],
        "SIDE" => &["left", "RIGHT", "x"],
        "OPTION" => &["nx", "XX", "gt", "LT", "ch", "x"],
        "SCORE" => &["0", "1", "2", "2", "-3", "1.5", "100", "inf", "-inf", "1e3", "x", "nan"],
        "BOUND" => &["0", "1", "(1", "2", "(2", "-inf", "+inf", "(inf", "100", "x"],
        "STREAM" => &["s", "t", "s", "t", "k"],
        "GROUP" => &["g", "h"],
        "CONSUMER" => &["alice", "bob", ""],
        "ID" => &["1", "2-1", "2-2", "3-0", "5", "9-0", "9-1", "9-2", "9-3", "0-0", "0"],
        "EDGE" => &["1", "9-1", "-", "+", "x", "1-x", "18446744073709551615", "5-"],
        "(ID" => &["(1", "(9-1", "(0-0", "(-", "9-2"],
        other => return other,
    };
    pick(random, words)
}

fn random_on_collections(random: &mut fastrand::Rng) -> Vec<Bytes> {
    let call = pick(random, COLLECTIONS).split(' ');
    let mut words: Vec<&str> = call.map(|it| word(random, it)).collect();
    // Never drop the count argument (1000) of a command that picks random elements. Without it, the
    // two servers' replies could not be compared.
    let pairs = words[0].starts_with("xread") || words[0] == "xclaim";
    if random.u8(..40) == 0 && words.last() != Some(&"1000") && !pairs {
        words.pop();
    }
    words.into_iter().map(|word| Bytes::from_static(word.as_bytes())).collect()
}

/// Returns a command that is usually well formed, but sometimes has one argument too many or too
/// few.
pub fn random_command(random: &mut fastrand::Rng) -> Vec<Bytes> {
    if random.u8(..10) == 0 {
        return random_script(random);
    }
    if random.bool() {
        return random_on_collections(random);
    }
    let name = pick(random, NAMES);
    let mut words = vec![name];
    let key = |random: &mut fastrand::Rng, words: &mut Vec<&'static str>| {
        words.push(pick(random, KEYS));
    };
    match name.to_ascii_lowercase().as_str() {
        "get" | "getdel" | "strlen" | "incr" | "decr" | "type" | "expiretime" | "pexpiretime"
        | "persist" => match random.u8(..4) {
            0 => words.push(pick(random, SKETCHES)),
            _ => key(random, &mut words),
        },
        "mget" | "del" | "unlink" | "exists" | "touch" | "watch" => {
            (0..random.usize(1..4)).for_each(|_| key(random, &mut words));
        }
        "mset" | "msetnx" => {
            for _ in 0..random.usize(1..4) {
                key(random, &mut words);
                words.push(pick(random, VALUES));
            }
        }
        "set" => {
            key(random, &mut words);
            words.push(pick(random, VALUES));
            while random.bool() {
                words.push(pick(random, OPTIONS));
            }
        }
        "setnx" | "getset" | "append" | "incrby" | "decrby" => {
            key(random, &mut words);
            words.push(pick(random, VALUES));
        }
        "setex" | "psetex" => {
            key(random, &mut words);
            words.push(pick(random, TIMES));
            words.push(pick(random, VALUES));
        }
        "getex" => {
            key(random, &mut words);
            while random.bool() {
                words.push(pick(random, OPTIONS));
            }
        }
        "expire" | "pexpire" => {
            key(random, &mut words);
            words.push(pick(random, TIMES));
            // GT and LT are left out, because with equal TTLs their result depends on timing.
            while random.u8(..3) == 0 {
                words.push(pick(random, &["NX", "xx", "foo"]));
            }
        }
        "expireat" | "pexpireat" => {
            key(random, &mut words);
            words.push(pick(random, TIMES));
            while random.u8(..3) == 0 {
                words.push(pick(random, OPTIONS));
            }
        }
        "getrange" | "substr" => {
            key(random, &mut words);
            words.extend([pick(random, INDEXES), pick(random, INDEXES)]);
        }
        "setrange" => {
            key(random, &mut words);
            words.extend([pick(random, INDEXES), pick(random, VALUES)]);
            if let Some(offset) = words.get_mut(2).filter(|offset| offset.len() > 4) {
                // Avoid offsets in the range from 16 MiB to 512 MiB, which Redis accepts but which
                // exceed Arakoon's size limit.
                *offset = "600000000";
            }
        }
        "incrbyfloat" => {
            key(random, &mut words);
            let words_of = if random.bool() { FLOATS } else { VALUES };
            words.push(pick(random, words_of));
        }
        "lcs" => {
            key(random, &mut words);
            key(random, &mut words);
            while random.bool() {
                words.push(pick(random, &["LEN", "idx", "WITHMATCHLEN", "MINMATCHLEN", "2", "x"]));
            }
        }
        "setbit" => {
            key(random, &mut words);
            words.extend([pick(random, BIT_OFFSETS), pick(random, &["0", "1", "2", "x"])]);
        }
        "getbit" => {
            key(random, &mut words);
            words.push(pick(random, BIT_OFFSETS));
        }
        "bitcount" | "bitpos" => {
            key(random, &mut words);
            if name == "bitpos" {
                words.push(pick(random, &["0", "1", "1", "0", "2", "x"]));
            }
            for _ in 0..random.usize(0..4) {
                words.push(pick(random, INDEXES));
            }
            if random.bool() {
                words.push(pick(random, &["BIT", "byte", "x"]));
            }
        }
        "bitop" => {
            words.push(pick(random, &["AND", "or", "XOR", "NOT", "x"]));
            (0..random.usize(1..5)).for_each(|_| key(random, &mut words));
        }
        "bitfield" | "bitfield_ro" => {
            key(random, &mut words);
            for _ in 0..random.usize(0..4) {
                let operation = pick(random, &["GET", "GET", "set", "INCRBY", "OVERFLOW", "x"]);
                words.push(operation);
                if operation == "OVERFLOW" {
                    words.push(pick(random, &["WRAP", "sat", "FAIL", "FAIL", "x"]));
                    continue;
                }
                words.extend([pick(random, FIELDS), pick(random, BIT_OFFSETS)]);
                if operation == "set" || operation == "INCRBY" {
                    words.push(pick(random, NUMBERS));
                }
            }
        }
        "pfadd" => {
            words.push(pick(random, SKETCHES));
            for _ in 0..random.usize(0..5) {
                let elements = [VALUES, FIELDS, PATTERNS, BIT_OFFSETS][random.usize(..4)];
                words.push(pick(random, elements));
            }
        }
        // Always pass PFCOUNT several keys. With a single key, Redis modifies the stored value to
        // cache the count.
        "pfcount" => {
            words.extend((0..random.usize(3..5)).map(|_| pick(random, SKETCHES)));
            if random.u8(..8) == 0 {
                key(random, &mut words);
            }
        }
        "pfmerge" => words.extend((0..random.usize(1..4)).map(|_| pick(random, SKETCHES))),
        "pfdebug" => {
            words.push(pick(random, &["encoding", "DECODE", "x"]));
            words.push(pick(random, SKETCHES));
        }
        "rename" | "renamenx" => (0..2).for_each(|_| key(random, &mut words)),
        "copy" => {
            (0..2).for_each(|_| key(random, &mut words));
            while random.u8(..3) == 0 {
                words.push(pick(random, &["REPLACE", "db", "1", "0", "16", "x"]));
            }
        }
        "move" => {
            key(random, &mut words);
            words.push(pick(random, &["0", "1", "16", "-1", "x"]));
        }
        "swapdb" => {
            words.extend((0..2).map(|_| pick(random, &["0", "1", "0", "1", "16", "-1", "x"])));
        }
        "object" => {
            words.push(pick(random, &["freq", "freq", "x"]));
            if random.u8(..4) > 0 {
                key(random, &mut words);
            }
        }
        "restore" => {
            key(random, &mut words);
            words.push(pick(random, TIMES));
            let mut words: Vec<Bytes> =
                words.into_iter().map(|word| Bytes::from_static(word.as_bytes())).collect();
            words.push(Bytes::from_static(DUMPS[random.usize(..DUMPS.len())]));
            while random.bool() {
                let options = ["REPLACE", "absttl", "IDLETIME", "FREQ", "5", "-1", "300", "x"];
                words.push(Bytes::from(pick(random, &options).to_owned()));
            }
            return words;
        }
        "keys" => words.push(pick(random, PATTERNS)),
        "select" => words.push(pick(random, &["0", "1", "15", "16", "-1", "x"])),
        "echo" => words.push(pick(random, VALUES)),
        _ => (),
    }
    match random.u8(..40) {
        0 => words.push(pick(random, OPTIONS)),
        1 if words.len() > 1 => drop(words.pop()),
        _ => (),
    }
    words.into_iter().map(|word| Bytes::from_static(word.as_bytes())).collect()
}

/// Scripts that run their arguments as a command and return its reply.
const RELAYS: &[&str] = &[
    "return redis.call(unpack(ARGV))",
    "return redis.pcall(unpack(ARGV))",
    "redis.setresp(3) return redis.call(unpack(ARGV))",
];

/// Scripts that take two keys and one value.
const SCRIPTS: &[&str] = &[
    "redis.call('set', KEYS[1], ARGV[1]) return redis.call('incr', KEYS[2])",
    "redis.call('append', KEYS[1], 'x') return redis.error_reply('NOT ' .. ARGV[1] .. '.')",
    "redis.call('del', KEYS[1])\nerror(ARGV[1])",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[2]) end",
    "return { pcall(redis.call, 'incrby', KEYS[1], ARGV[1]) }",
    "return cjson.encode({ redis.call('mget', unpack(KEYS)), tonumber(ARGV[1]) })",
    "return cmsgpack.pack(KEYS, ARGV[1]:match('^(%-?)(%d*)'))",
    "redis.call('select', 1) return redis.call('exists', KEYS[1])",
    "#!lua flags=no-writes\nreturn redis.call('del', KEYS[1])",
];

fn random_script(random: &mut fastrand::Rng) -> Vec<Bytes> {
    if random.bool() {
        let relay = ["eval", pick(random, RELAYS), "0"].map(Bytes::from);
        return [relay.to_vec(), random_on_collections(random)].concat();
    }
    let parts = [&["eval", "eval", "eval_ro"], SCRIPTS, &["2"], KEYS, KEYS, VALUES];
    parts.map(|words| Bytes::from(pick(random, words))).to_vec()
}
