//! Compares our reply with that of Redis, ignoring the parts that may legitimately differ.

use bytes::Bytes;
use resp::Reply;

use crate::text;

/// The tolerance for times, because the two servers are queried one after the other.
const TOLERANCE_MS: u64 = 10_000;

/// How the replies to one command are compared.
#[derive(Clone, Copy, PartialEq)]
enum Rule {
    Exactly,
    /// Ignores the order of elements.
    Unordered,
    /// Ignores the order of pairs, which RESP2 returns in one flat array.
    UnorderedPairs,
    /// Compares a page of SCAN or a similar command. Its elements are pairs if the flag is set.
    Scan(bool),
    /// Compares times in a unit of this many ms, which may differ by `TOLERANCE_MS`.
    Time(u64),
    /// Compares XINFO GROUPS replies, ignoring the number of consumers. Redis 7.2 creates a
    /// consumer on every read or claim, but 7.0 only when it delivers an entry.
    Groups,
}

impl Rule {
    fn of(args: &[Bytes]) -> Rule {
        match args[0].to_ascii_lowercase().as_slice() {
            b"hgetall" => Rule::UnorderedPairs,
            b"keys" | b"hkeys" | b"hvals" | b"hrandfield" | b"smembers" | b"spop"
            | b"srandmember" | b"sinter" | b"sunion" | b"sdiff" | b"zrandmember" => Rule::Unordered,
            b"scan" | b"sscan" => Rule::Scan(false),
            b"hscan" | b"zscan" => Rule::Scan(true),
            // In these tests, an EVAL without keys runs its arguments as a command, so use that
            // command's comparison rule.
            b"eval" if args.len() > 3 && args[2] == "0" => Rule::of(&args[3..]),
            b"ttl" | b"expiretime" => Rule::Time(1000),
            b"pttl" | b"pexpiretime" => Rule::Time(1),
            b"xinfo" if args.len() > 2 && args[1].eq_ignore_ascii_case(b"groups") => Rule::Groups,
            _ => Rule::Exactly,
        }
    }

    fn same(self, theirs: &Reply, ours: &Reply) -> bool {
        match (self, theirs, ours) {
            (Rule::Unordered | Rule::UnorderedPairs, Reply::Map(theirs), Reply::Map(ours)) => {
                let text = |(key, value): &(Reply, Reply)| text::of(key) + &text::of(value);
                let (mut theirs, mut ours) = (theirs.clone(), ours.clone());
                theirs.sort_by_key(text);
                ours.sort_by_key(text);
                theirs == ours
            }
            (Rule::Unordered, Reply::Array(theirs), Reply::Array(ours))
            | (Rule::Unordered, Reply::Set(theirs), Reply::Set(ours)) => {
                let (mut theirs, mut ours) = (theirs.clone(), ours.clone());
                theirs.sort_by_key(text::of);
                ours.sort_by_key(text::of);
                theirs == ours
            }
            (Rule::UnorderedPairs, Reply::Array(theirs), Reply::Array(ours)) => {
                let pairs = |all: &[Reply]| {
                    Reply::Array(all.chunks(2).map(|pair| Reply::Array(pair.to_vec())).collect())
                };
                Rule::Unordered.same(&pairs(theirs), &pairs(ours))
            }
            (Rule::Scan(has_pairs), Reply::Array(theirs), Reply::Array(ours)) => {
                let ([cursor, page], [our_cursor, our_page]) = (&theirs[..], &ours[..]) else {
                    return false;
                };
                // A SCAN reply with a nonzero cursor cannot be compared, because the order of
                // Redis' hash table differs each time Redis starts.
                let rule = if has_pairs { Rule::UnorderedPairs } else { Rule::Unordered };
                *cursor != Reply::bulk("0") || cursor == our_cursor && rule.same(page, our_page)
            }
            (Rule::Time(unit_ms), Reply::Integer(theirs), Reply::Integer(ours)) => {
                theirs == ours
                    || *theirs > 0 && *ours > 0 && theirs.abs_diff(*ours) < TOLERANCE_MS / unit_ms
            }
            (Rule::Groups, theirs, ours) => {
                without_consumers(theirs.clone()) == without_consumers(ours.clone())
            }
            _ => theirs == ours,
        }
    }
}

/// Returns whether two replies are equal. Large integers may differ by a few seconds, because they
/// can be expiry times that each server computed from its own clock.
pub fn same(theirs: &Reply, ours: &Reply) -> bool {
    match (theirs, ours) {
        (Reply::Array(theirs), Reply::Array(ours)) => {
            let mut pairs = theirs.iter().zip(ours);
            theirs.len() == ours.len() && pairs.all(|(theirs, ours)| same(theirs, ours))
        }
        (Reply::Integer(theirs), Reply::Integer(ours)) if *theirs > 1_000_000_000 => {
            theirs.abs_diff(*ours) < TOLERANCE_MS
        }
        _ => theirs == ours,
    }
}

fn without_consumers(reply: Reply) -> Reply {
    let Reply::Array(mut groups) = reply else { return reply };
    let name = Reply::bulk("consumers");
    for group in &mut groups {
        match group {
            Reply::Array(fields) => {
                *fields =
                    fields.chunks(2).filter(|field| field[0] != name).flatten().cloned().collect();
            }
            Reply::Map(fields) => fields.retain(|field| field.0 != name),
            _ => (),
        }
    }
    Reply::Array(groups)
}

/// Compares the replies of two servers to one client, and tracks that client's transaction.
#[derive(Default)]
pub struct Comparison {
    /// How to compare the reply to each command that is queued in the open transaction.
    queued: Option<Vec<Rule>>,
}

impl Comparison {
    /// Returns whether the two replies to this command match.
    pub fn same(&mut self, args: &[Bytes], theirs: &Reply, ours: &Reply) -> bool {
        match (args[0].to_ascii_lowercase().as_slice(), theirs) {
            (b"multi", Reply::Simple(_)) => self.queued = Some(Vec::new()),
            (b"exec" | b"discard", _) if args.len() == 1 => {
                let queued = self.queued.take().unwrap_or_default();
                if let (Reply::Array(theirs), Reply::Array(ours)) = (theirs, ours) {
                    let mut parts = queued.iter().zip(theirs.iter().zip(ours));
                    return [theirs.len(), ours.len()] == [queued.len(); 2]
                        && parts.all(|(rule, (theirs, ours))| rule.same(theirs, ours));
                }
            }
            (_, Reply::Simple(text)) if text == "QUEUED" => {
                if let Some(queued) = &mut self.queued {
                    queued.push(Rule::of(args));
                }
            }
            _ => (),
        }
        Rule::of(args).same(theirs, ours)
    }
}
