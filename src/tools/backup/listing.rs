//! The lines of `arakoon history`, one for each write.

use std::fmt::Write;

use super::{Filter, LoggedWrite, Moment, format_time};

const HEADINGS: [&str; 7] = ["time", "index", "user", "db", "command", "via", "keys"];

/// Appends the line that names the columns.
pub fn push_headings(text: &mut String) {
    push_line(text, HEADINGS.map(str::to_owned));
}

/// Appends the line of a write, with at most `keys_max` of its keys. A position follows the index.
pub fn push_write_at(
    text: &mut String,
    moment: Moment,
    position: Option<usize>,
    write: &LoggedWrite,
    filter: &Filter,
    keys_max: usize,
) {
    let mut columns = columns(moment, write, filter, keys_max);
    columns[1].extend(position.map(|it| format!(".{it}")));
    push_line(text, columns);
}

fn push_line(text: &mut String, [time, index, user, db, command, via, keys]: [String; 7]) {
    let line = format!("{time:24}  {index:>8}  {user:10}  {db:>2}  {command:12}  {via:6}  {keys}");
    let _ = writeln!(text, "{}", line.trim_end());
}

fn columns(moment: Moment, write: &LoggedWrite, filter: &Filter, keys_max: usize) -> [String; 7] {
    let mut command = write.command.to_ascii_uppercase();
    command.extend(write.script.iter().map(|name| format!(":{}", word(name))));
    let marks = [
        (write.is_from_proxy, "proxy"),
        (write.runs_once, "once"),
        (write.is_in_transaction, "multi"),
    ];
    let via: Vec<&str> =
        marks.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| *name).collect();
    // The keys that match the pattern come first, so that the limit does not hide them.
    let (matching, others): (Vec<_>, Vec<_>) =
        write.keys.iter().partition(|it| filter.matches_key(it));
    let mut keys: Vec<String> =
        matching.into_iter().chain(others).take(keys_max).map(|key| word(key)).collect();
    if write.keys.len() > keys_max {
        keys.push(format!("({} more)", write.keys.len() - keys_max));
    }
    keys.extend(write.settings.iter().map(|name| word(&name.to_ascii_lowercase())));
    keys.extend(
        write.prefix.iter().map(|it| if it.is_empty() { "*".into() } else { word(it) + "*" }),
    );
    [
        format_time(moment.time_ms),
        moment.index.to_string(),
        word(&write.user),
        write.db.to_string(),
        command,
        if via.is_empty() { "-".to_owned() } else { via.join(",") },
        keys.join(" "),
    ]
}

/// Returns a name as it is if it is plain, and otherwise in quotes, as redis-cli reads it.
pub fn word(name: &[u8]) -> String {
    let is_plain =
        |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'' | b'\\' | b'*' | b'(');
    match !name.is_empty() && name.iter().all(is_plain) {
        true => String::from_utf8_lossy(name).into_owned(),
        false => format!("\"{}\"", name.escape_ascii()),
    }
}
