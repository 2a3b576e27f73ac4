//! Random ACL rules, keys and channels. The vocabulary is small, so that rules often affect each
//! other and patterns often match.

use bytes::Bytes;
use fastrand::Rng;

const FLAGS: &str = "on off on nopass resetpass sanitize-payload skip-sanitize-payload clearselectors reset ON NoPass >a >b > <a \
    #ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb \
    !ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";
const RESETS: &str = "allkeys resetkeys resetkeys allchannels resetchannels resetchannels allcommands nocommands +@all +@all +@ALL -@all ResetKeys";
const CATEGORIES: &str = "keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin fast slow blocking dangerous connection transaction scripting READ";
const KEY_PREFIXES: &str = "~ ~ ~ %R~ %W~ %RW~ %r~ %wR~";
const PATTERNS: &str = r"* a* a* b* a b a:* a:? *:1 [ab]* [^a]* ?:[1-2] \* a\:* ** ?* [a a) 0 1";
const NAMES: &str = r"a a b a:1 a:2 b:1 ab c * a* b* a) A";
const FIRST_ARGUMENTS: &str =
    "+select|0 +select|1 +SELECT|0 +get|a +get|A +set|b +ping|a -select +select -get +publish|a";
const INVALID: &str = "x + - +@ -@nosuch +nosuch -select|0 +select| +config| +config|nosuch +config|get|a +nosuch|a +|a +select|0|1 % %~a %X~a %RR~a %RW %R #abc !abc ( ) (on) ((~a)) @read";

/// Returns one of the words in a list that is separated by white space.
pub fn word(rng: &mut Rng, words: &str) -> String {
    let words: Vec<&str> = words.split_whitespace().collect();
    words[rng.usize(..words.len())].to_owned()
}

/// Returns the name of a key or channel.
pub fn name(rng: &mut Rng) -> Bytes {
    if rng.usize(..30) == 0 { Bytes::new() } else { word(rng, NAMES).into() }
}

/// Returns the arguments of an ACL SETUSER after the user's name. About a third of the results have
/// an invalid rule. `commands` has the full names of commands and subcommands.
pub fn rules(rng: &mut Rng, commands: &[&str]) -> Vec<Bytes> {
    let mut rules: Vec<String> = Vec::new();
    for _ in 0..rng.usize(..8) {
        match rng.usize(..20) {
            0..3 => rules.push(word(rng, FLAGS)),
            3..6 => {
                let inside: Vec<String> =
                    (0..rng.usize(..6)).map(|_| selector_rule(rng, commands)).collect();
                let blank = if rng.usize(..4) == 0 { " " } else { "" };
                let selector = format!("({blank}{}{blank})", inside.join(" "));
                match rng.bool() {
                    true => rules.push(selector),
                    false => rules.extend(selector.split(' ').map(str::to_owned)),
                }
            }
            6 if rng.usize(..4) == 0 => {
                rules.push(["", "~a b", "&a b", "~", "&", "(\"~a\" '+get')"][rng.usize(..6)].into())
            }
            _ => rules.push(selector_rule(rng, commands)),
        }
    }
    rules.into_iter().map(Bytes::from).collect()
}

fn selector_rule(rng: &mut Rng, commands: &[&str]) -> String {
    let sign = word(rng, "+ + -");
    match rng.usize(..50) {
        0 => word(rng, INVALID),
        1..9 => word(rng, RESETS),
        9..18 => format!("{sign}@{}", word(rng, CATEGORIES)),
        18..24 => format!("{sign}{}", commands[rng.usize(..commands.len())]),
        24..27 => format!("{sign}{}", word(rng, "config config|get CONFIG|Set client client|id")),
        27..30 => word(rng, FIRST_ARGUMENTS),
        30..43 => word(rng, KEY_PREFIXES) + &word(rng, PATTERNS),
        _ => format!("&{}", word(rng, PATTERNS)),
    }
}
