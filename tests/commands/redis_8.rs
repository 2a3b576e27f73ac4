//! Compares the commands for the basic types with those of a real Redis 8.8.

use bytes::Bytes;
use fastrand::Rng;
use resp::Reply;
use test_support::differential::comparison::Comparison;
use test_support::text;

use crate::support::client::request;
use crate::support::compared::{Ours, Redis};

const GROUPS: [&str; 7] = ["string", "bitmap", "hash", "list", "set", "sorted-set", "stream"];

/// Returns the pairs of a map in RESP2.
fn pairs(map: &Reply) -> impl Iterator<Item = (String, &Reply)> {
    let Reply::Array(parts) = map else { panic!("not a map: {map:?}") };
    parts.chunks(2).map(|pair| (word(&pair[0]), &pair[1]))
}

fn word(reply: &Reply) -> String {
    text::of(reply).trim_matches(['"', '+']).to_owned()
}

fn field<'a>(map: &'a Reply, wanted: &str) -> Option<&'a Reply> {
    pairs(map).find(|(name, _)| name == wanted).map(|(_, value)| value)
}

/// Adds the name of a command, and that name with each of its options and subcommands.
fn add_forms(name: &str, docs: &Reply, forms: &mut Vec<String>) {
    let token = field(docs, "token").map(|token| format!(" {}", word(token).to_uppercase()));
    forms.push(format!("{name}{}", token.unwrap_or_default()));
    if let Some(Reply::Array(arguments)) = field(docs, "arguments") {
        arguments.iter().for_each(|argument| add_forms(name, argument, forms));
    }
    for (name, docs) in field(docs, "subcommands").into_iter().flat_map(pairs) {
        add_forms(&name, docs, forms);
    }
}

fn forms_in(all_docs: &Reply, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
    let mut forms = Vec::new();
    for (name, docs) in pairs(all_docs) {
        if is_wanted(&word(field(docs, "group").expect("a group"))) {
            add_forms(&name, docs, &mut forms);
        }
    }
    forms.sort();
    forms.dedup();
    forms
}

#[test]
fn no_command_or_option_for_the_basic_types_is_missing() {
    let Some(mut redis) = Redis::start_8() else { return };
    let docs = request("command docs").arguments;
    let mut missing = forms_in(&redis.ask(&docs), |group| GROUPS.contains(&group));
    assert!(missing.len() > 400, "{missing:?}");
    let ours = forms_in(&Ours::new().ask(&docs), |_| true);
    missing.retain(|form| !ours.contains(form));
    assert_eq!(missing, [""; 0]);
}

struct Both {
    redis: Redis,
    ours: Ours,
    history: Vec<String>,
}

impl Both {
    fn start() -> Option<Both> {
        Some(Both { redis: Redis::start_8()?, ours: Ours::new(), history: Vec::new() })
    }

    /// Sends a command to both servers, and compares the replies with `same`.
    #[track_caller]
    fn compare(&mut self, line: &str, same: impl FnOnce(&[Bytes], &Reply, &Reply) -> bool) {
        let args = request(line).arguments;
        let (theirs, ours) = (self.redis.ask(&args), self.ours.ask(&args));
        self.history.push(format!("{line:.200}  ->  {:.300}", text::of(&theirs)));
        let latest = &self.history[self.history.len().saturating_sub(40)..];
        assert!(
            same(&args, &theirs, &ours),
            "{}\nbut we say {}",
            latest.join("\n"),
            text::of(&ours)
        );
    }

    #[track_caller]
    fn expect_equal(&mut self, line: &str) {
        self.compare(line, |_, theirs, ours| theirs == ours);
    }
}

#[test]
fn small_collections_have_the_order_of_redis_and_one_page() {
    let Some(mut both) = Both::start() else { return };
    let mut random = Rng::with_seed(1);
    for (count, width) in [(3, 1), (40, 60), (128, 5), (128, 64), (512, 5), (512, 64)] {
        both.expect_equal("flushall");
        for _ in 0..count {
            let number = random.i32(..);
            let name = format!("n{:0>1$}", random.u16(..9999), width - 1);
            both.expect_equal(&format!("hset hash {name} {name}"));
            both.expect_equal(&format!("sadd integers {number}"));
            if count <= 128 {
                both.expect_equal(&format!("sadd set {name}"));
                both.expect_equal(&format!("zadd zset {number} {name}"));
            }
        }
        for line in
            ["hgetall hash", "hkeys hash", "hvals hash", "smembers integers", "smembers set"]
        {
            both.expect_equal(line);
        }
        for line in ["hscan hash", "sscan integers", "sscan set", "zscan zset"] {
            both.expect_equal(&format!("{line} 0 count 1"));
            both.expect_equal(&format!("{line} 0 match *1*"));
        }
    }
}

/// Replaces each `{a|b}` in one of the templates by one of its choices, and drops empty words.
fn expand(templates: &[&str], random: &mut Rng) -> String {
    let (mut rest, mut line) = (templates[random.usize(..templates.len())], String::new());
    while let Some((before, after)) = rest.split_once('{') {
        let (choices, after) = after.split_once('}').expect("a closing brace");
        let choices: Vec<&str> = choices.split('|').collect();
        line.extend([before, choices[random.usize(..choices.len())]]);
        rest = after;
    }
    (line + rest).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn newer_commands_for_strings_and_sets_match_redis() {
    const TEMPLATES: &[&str] = &[
        "set {a|b} {0|7|-3|1.5|text|9223372036854775806} {|ifeq 7|ifne 7|ex 5000} {|get}",
        "increx {a|b|z} {|byint 3|byint -8|byfloat 0.25} {|lbound -5|lbound 9} {|ubound 10} \
         {|saturate} {|ex 5000|ex 9000 enx|persist|exat 1}",
        "{get|ttl|del|digest} {a|b|c}",
        "delex {a|b} {|ifeq 7|ifne 7}",
        "msetex 2 a 1 {b|c} 2 {|nx|xx} {|ex 5000|keepttl}",
        "bitop {diff|diff1|andor|one|xor} c {a|none} {|b|c} {|a|b|z}",
        "zadd {y|z} {1|2.5|-4} {m|n|o}",
        "{zunion|zinter} 2 y {z|s|none} {|weights 2 -3} aggregate {count|sum} withscores",
        "{zunionstore|zinterstore} y 2 y {z|s} aggregate count",
        "sadd s {m|n|p}",
        "hsetex h {|fnx|fxx} {|ex 5000|keepttl|exat 1} fields 2 {f|g} 1 {i|j} 2",
        "hgetex h {|ex 5000|persist|exat 1} fields 2 f {g|i}",
        "hgetdel h fields 1 {f|j}",
        "hpersist h fields 2 f i",
    ];
    let Some(mut both) = Both::start() else { return };
    let (mut random, mut comparison) = (Rng::with_seed(2), Comparison::default());
    for _ in 0..5000 {
        let line = expand(TEMPLATES, &mut random);
        both.compare(&line, |args, theirs, ours| comparison.same(args, theirs, ours));
    }
}

/// Replaces the idle times in a reply of XPENDING or XREADGROUP, which are the third of four parts, by
/// whether the entry was released.
fn without_idle_times(reply: &Reply) -> Reply {
    let Reply::Array(parts) = reply else { return reply.clone() };
    let mut parts: Vec<Reply> = parts.iter().map(without_idle_times).collect();
    if let [_, _, Reply::Integer(idle_ms), Reply::Integer(_)] = &mut parts[..] {
        *idle_ms = (*idle_ms).min(0);
    }
    Reply::Array(parts)
}

#[test]
fn released_and_claimed_entries_match_redis() {
    // No entry is idle for that long unless it was released.
    const TEMPLATES: &[&str] = &[
        "xreadgroup group g {c|d} count {1|3} {|noack} streams s {>|>|0}",
        "xnack s g {silent|fail|fatal} ids 1 {1|2|3|4|5|6} {|retrycount 7} {|force}",
        "xnack s g fail ids 3 {1|3|5} {2|4|6} {1|2|3|4|5|6} {|force}",
        "xreadgroup group g e count {1|2} claim 99999999 streams s >",
        "{xack s g|xackdel s g keepref ids 1} {1|2|3|4|5|6}",
        "xclaim s g {c|d} 99999999 {1|2|3|4|5|6} justid",
        "xautoclaim s g {c|d} 99999999 0 count 1",
        "xpending s g {|- + 100|- + 100 c}",
    ];
    let Some(mut both) = Both::start() else { return };
    let mut random = Rng::with_seed(3);
    let same = |_: &[Bytes], theirs: &Reply, ours: &Reply| {
        without_idle_times(theirs) == without_idle_times(ours)
    };
    for _ in 0..100 {
        both.expect_equal("flushall");
        (1..=6).for_each(|id| both.expect_equal(&format!("xadd s {id} field value")));
        both.expect_equal("xgroup create s g 0");
        for _ in 0..20 {
            both.compare(&expand(TEMPLATES, &mut random), same);
        }
        both.expect_equal(&expand(
            &["{ping|xdel s 2 5|xtrim s minid 5|xtrim s minid 6 delref}"],
            &mut random,
        ));
        if random.bool() {
            let dump = request("dump s").arguments;
            let dump = if random.bool() { both.redis.ask(&dump) } else { both.ours.ask(&dump) };
            let Reply::Bulk(dump) = dump else { panic!("the stream exists") };
            let restore = ["restore".into(), "s".into(), "0".into(), dump, "replace".into()];
            assert_eq!(both.ours.ask(&restore), Reply::OK);
        }
        both.compare(&expand(&TEMPLATES[1..2], &mut random), same);
        both.compare("xreadgroup group g e claim 99999999 streams s >", same);
        both.compare("xpending s g - + 100", same);
    }
}

#[test]
fn a_retry_is_recognized_after_a_dump_in_either_direction() {
    const ADDS: [&str; 4] = [
        "xadd s idmp p trimmed maxlen 0 * f v",
        "xadd s idmp p 7 * f v",
        "xadd s idmpauto q * name 1 f value",
        "xadd s idmpauto q * f v f v",
    ];
    let Some(mut both) = Both::start() else { return };
    for from_redis in [true, false] {
        both.expect_equal("flushall");
        let mut ask = |is_source: bool, line: &str, more: Option<Bytes>| {
            let args: Vec<Bytes> = request(line).arguments.into_iter().chain(more).collect();
            if is_source == from_redis { both.redis.ask(&args) } else { both.ours.ask(&args) }
        };
        ask(true, "xgroup create s g 0 mkstream", None);
        ask(true, "xcfgset s idmp-duration 5000 idmp-maxsize 7", None);
        let ids = ADDS.map(|line| ask(true, line, None));
        let Reply::Bulk(dump) = ask(true, "dump s", None) else { panic!("the stream exists") };
        assert_eq!(ask(false, "restore s 0", Some(dump)), Reply::OK);
        assert_eq!(ADDS.map(|line| ask(false, line, None)), ids);
        let info = ask(false, "xinfo stream s", None);
        for (name, value) in [("idmp-duration", 5000), ("idmp-maxsize", 7), ("iids-added", 4)] {
            assert_eq!(field(&info, name), Some(&Reply::Integer(value)), "{name}");
        }
    }
}
