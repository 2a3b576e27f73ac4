//! REPLCONF and SYNC, as far as `redis-cli --rdb`, `--functions-rdb` and `--cluster backup` use them.
//!
//! ```text
//! after REPLCONF capa eof:  newlines while nothing is ready, "$EOF:", mark, CRLF, file, mark
//! otherwise:                newlines while nothing is ready, "$", length, CRLF, file
//! ```
//!
//! If the export fails, the connection closes before the last mark or byte, and redis-cli reports an
//! error.

use std::borrow::Cow;

use bytes::Bytes;
use resp::Reply;

use super::transfer::{Next, Transfer};
use crate::command::parse::{SYNTAX, is, shown};
use crate::server::exports::Order;
use crate::server::session::context::{Context, Handled, Reason, Response, Wait};

const NO_REPLICAS: Reply = Reply::Error(Cow::Borrowed(
    "ERR a Redis server cannot be a replica of Arakoon; copy the data with arakoon export, or with \
     redis-cli --rdb",
));

const MARK_BYTES: usize = 40;

/// What a client has requested with REPLCONF.
#[derive(Clone, Copy, Default)]
pub struct SyncOptions {
    /// The client accepts a file that ends with a mark, instead of starting with its length.
    accepts_mark: bool,
    /// The client has announced its own address, as only a Redis replica does. It would start over
    /// each time that the connection closes after the file.
    is_replica: bool,
    only_functions: bool,
}

impl SyncOptions {
    /// Implements REPLCONF.
    pub fn set(&mut self, args: &[Bytes]) -> Reply {
        let (pairs, []) = args.as_chunks::<2>() else { return SYNTAX };
        let mut new = *self;
        for [option, value] in pairs {
            if is(option, "CAPA") {
                new.accepts_mark |= is(value, "EOF");
            } else if is(option, "RDB-ONLY") && matches!(&value[..], b"0" | b"1") {
                // No commands follow the file in either case.
            } else if is(option, "RDB-FILTER-ONLY") && is(value, "FUNCTIONS") {
                new.only_functions = true;
            } else if is(option, "LISTENING-PORT") || is(option, "IP-ADDRESS") {
                self.is_replica = true;
                return NO_REPLICAS;
            } else {
                return Reply::error(format!(
                    "ERR Unrecognized REPLCONF option: {}",
                    shown(option)
                ));
            }
        }
        *self = new;
        Reply::OK
    }
}

pub struct SyncTransfer {
    transfer: Transfer,
    /// The mark that ends the file, which is empty if the length was sent instead. It is `None` until
    /// the header is sent.
    mark: Option<String>,
}

/// Implements SYNC.
pub fn run(
    cx: Context,
    state: &mut Option<SyncTransfer>,
    options: SyncOptions,
    gets_pushes: bool,
) -> Handled {
    let SyncTransfer { transfer, mark } = match state {
        Some(running) => running,
        None => match begin(cx, options, gets_pushes)? {
            Ok(transfer) => state.insert(SyncTransfer { transfer, mark: None }),
            Err(error) => return Ok(error.into()),
        },
    };
    // Wait until the previous chunk is sent. Otherwise the chunks for a slow client would pile up
    // until the connection exceeds its output limit and is closed.
    if cx.client.connection().is_some_and(|connection| connection.output_bytes() > 0) {
        return Err(Reason::SlowClient.wait());
    }
    loop {
        return match (transfer.next(cx)?, &*mark) {
            (Next::Keepalive, None) => Err(Wait::Output(Bytes::from_static(b"\n"))),
            (Next::Keepalive, Some(_)) => continue,
            (Next::Length(bytes), _) => {
                *mark = Some(String::new());
                Err(Wait::Output(format!("${bytes}\r\n").into()))
            }
            (Next::Chunk(bytes), None) => {
                let header = format!("$EOF:{}\r\n", mark.insert(new_mark(cx)));
                Err(Wait::Output([header.as_bytes(), &bytes].concat().into()))
            }
            (Next::Chunk(bytes), Some(_)) => Err(Wait::Output(bytes)),
            (Next::End(_), mark) => Ok(Response::Raw(mark.clone().unwrap_or_default().into())),
            (Next::Failed(error), None) => Ok(error.into()),
            (Next::Failed(_), Some(_)) => Ok(Response::Close(None)),
        };
    }
}

fn begin(
    cx: Context,
    options: SyncOptions,
    gets_pushes: bool,
) -> Result<Result<Transfer, Reply>, Wait> {
    if options.is_replica {
        return Ok(Err(NO_REPLICAS));
    }
    if gets_pushes {
        let text = "ERR SYNC needs a connection without subscriptions, MONITOR or tracking";
        return Ok(Err(Reply::error(text)));
    }
    let SyncOptions { only_functions, accepts_mark, .. } = options;
    Transfer::begin(cx, Order::Sync { only_functions, announces_length: !accepts_mark })
}

/// Returns a mark that no stored value can contain on purpose, because clients cannot predict it.
fn new_mark(cx: Context) -> String {
    let seed = [cx.shared.seed, cx.client.id(), cx.now_us()].map(u64::to_le_bytes);
    blake3::hash(seed.as_flattened()).to_hex()[..MARK_BYTES].to_owned()
}
