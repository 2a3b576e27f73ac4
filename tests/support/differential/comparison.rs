//! What of two replies to the same command must be the same.

use bytes::Bytes;
use resp::Reply;

use crate::text;

/// Milliseconds between asking one server and the other.
const APART_MS: u64 = 10_000;

/// How the replies to one command are compared.
#[derive(Clone, Copy, PartialEq)]
enum Compared {
    Exactly,
    /// Not the order of an array.
    Unordered,
    /// Not the order of the second part.
    Scan,
    /// A remaining lifetime.
    Lifetime,
    /// Not the number of consumers: Redis 7.2 makes one of whoever reads or claims, 7.0 only of
    /// whoever gets something.
    Groups,
}

impl Compared {
    fn of(args: &[Bytes]) -> Compared {
        match args[0].to_ascii_lowercase().as_slice() {
            b"keys" | b"hgetall" | b"hkeys" | b"hvals" | b"hrandfield" | b"smembers" | b"spop"
            | b"srandmember" | b"sinter" | b"sunion" | b"sdiff" | b"zrandmember" => {
                Compared::Unordered
            }
            b"scan" | b"hscan" | b"sscan" | b"zscan" => Compared::Scan,
            // Without keys, a script's arguments are the command that it relays.
            b"eval" if args.len() > 3 && args[2] == "0" => Compared::of(&args[3..]),
            b"ttl" | b"pttl" => Compared::Lifetime,
            b"xinfo" if args.len() > 2 && args[1].eq_ignore_ascii_case(b"groups") => {
                Compared::Groups
            }
            _ => Compared::Exactly,
        }
    }

    fn same(self, theirs: &Reply, ours: &Reply) -> bool {
        match (self, theirs, ours) {
            (Compared::Unordered, Reply::Map(theirs), Reply::Map(ours)) => {
                let text = |(key, value): &(Reply, Reply)| text::of(key) + &text::of(value);
                let (mut theirs, mut ours) = (theirs.clone(), ours.clone());
                theirs.sort_by_key(text);
                ours.sort_by_key(text);
                theirs == ours
            }
            (Compared::Unordered, Reply::Array(theirs), Reply::Array(ours))
            | (Compared::Unordered, Reply::Set(theirs), Reply::Set(ours)) => {
                let (mut theirs, mut ours) = (theirs.clone(), ours.clone());
                theirs.sort_by_key(text::of);
                ours.sort_by_key(text::of);
                theirs == ours
            }
            (Compared::Scan, Reply::Array(theirs), Reply::Array(ours)) => {
                let ([cursor, page], [our_cursor, our_page]) = (&theirs[..], &ours[..]) else {
                    return false;
                };
                // A part of Redis' hash table is in an order that differs with each start.
                *cursor != Reply::bulk("0")
                    || cursor == our_cursor && Compared::Unordered.same(page, our_page)
            }
            (Compared::Lifetime, Reply::Integer(theirs), Reply::Integer(ours)) => {
                theirs == ours || *theirs > 0 && *ours > 0 && theirs.abs_diff(*ours) < APART_MS
            }
            (Compared::Groups, theirs, ours) => {
                without_consumers(theirs.clone()) == without_consumers(ours.clone())
            }
            _ => same(theirs, ours),
        }
    }
}

/// Whether two replies are the same, but for deadlines: those that were given relative to now, as
/// the two servers were asked one after the other.
pub fn same(theirs: &Reply, ours: &Reply) -> bool {
    match (theirs, ours) {
        (Reply::Array(theirs), Reply::Array(ours)) => {
            let mut pairs = theirs.iter().zip(ours);
            theirs.len() == ours.len() && pairs.all(|(theirs, ours)| same(theirs, ours))
        }
        (Reply::Integer(theirs), Reply::Integer(ours)) if *theirs > 1_000_000_000 => {
            theirs.abs_diff(*ours) < APART_MS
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

/// Compares what two servers answer one client.
#[derive(Default)]
pub struct Comparison {
    /// How the replies of the open transaction are compared.
    queued: Option<Vec<Compared>>,
}

impl Comparison {
    /// Whether both answered the same.
    pub fn same(&mut self, args: &[Bytes], theirs: &Reply, ours: &Reply) -> bool {
        match (args[0].to_ascii_lowercase().as_slice(), theirs) {
            (b"multi", Reply::Simple(_)) => self.queued = Some(Vec::new()),
            (b"exec" | b"discard", _) if args.len() == 1 => {
                let queued = self.queued.take().unwrap_or_default();
                if let (Reply::Array(theirs), Reply::Array(ours)) = (theirs, ours) {
                    let mut parts = queued.iter().zip(theirs.iter().zip(ours));
                    return theirs.len() == ours.len()
                        && parts.all(|(compared, (theirs, ours))| compared.same(theirs, ours));
                }
            }
            (_, Reply::Simple(text)) if text == "QUEUED" => {
                if let Some(queued) = &mut self.queued {
                    queued.push(Compared::of(args));
                }
            }
            _ => (),
        }
        Compared::of(args).same(theirs, ours)
    }
}
