//! Formats a reply as one line of text that shows its RESP type.

use resp::Reply;

/// Formats a reply in the notation of the golden test files.
pub fn of(reply: &Reply) -> String {
    let list = |replies: &[Reply]| replies.iter().map(of).collect::<Vec<_>>().join(", ");
    match reply {
        Reply::Simple(text) => format!("+{text}"),
        Reply::Error(text) => format!("-{text}"),
        Reply::Integer(number) => format!(":{number}"),
        Reply::Bulk(bytes) => format!("\"{}\"", bytes.escape_ascii()),
        Reply::Pieces(pieces) => of(&Reply::bulk(pieces.concat())),
        Reply::Null => "null".to_owned(),
        Reply::NullArray => "null array".to_owned(),
        Reply::Array(replies) => format!("[{}]", list(replies)),
        Reply::Set(replies) => format!("~[{}]", list(replies)),
        Reply::Push(replies) => format!(">[{}]", list(replies)),
        Reply::Map(pairs) => {
            let pair = |(key, value): &(Reply, Reply)| format!("{}: {}", of(key), of(value));
            format!("{{{}}}", pairs.iter().map(pair).collect::<Vec<_>>().join(", "))
        }
        Reply::Pairs(pairs) => {
            let pair = |(one, other): &(Reply, Reply)| format!("({}, {})", of(one), of(other));
            format!("[{}]", pairs.iter().map(pair).collect::<Vec<_>>().join(", "))
        }
        Reply::Keyed(pairs) => {
            let pair = |(key, value): &(Reply, Reply)| format!("{} => {}", of(key), of(value));
            format!("{{{}}}", pairs.iter().map(pair).collect::<Vec<_>>().join(", "))
        }
        Reply::ByProtocol(both) => of(&both[1]),
        Reply::BigNumber(digits) => format!("({digits}"),
        Reply::Decimal(digits) => format!(",{digits}"),
        Reply::Double(number) => format!(",{number}"),
        Reply::Boolean(truth) => format!("#{truth}"),
        Reply::Verbatim(format, bytes) => {
            format!("{}:\"{}\"", format.escape_ascii(), bytes.escape_ascii())
        }
    }
}
