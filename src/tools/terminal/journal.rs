//! Gives lines their priority in systemd's journal, which takes a line without one as `info`.

use std::os::fd::AsFd;

use tracing::Level;

/// Returns whether `output` is the journal. A process whose output is redirected inherits the variable too, so
/// the file must be compared.
pub fn receives(output: impl AsFd) -> bool {
    let Ok(stream) = std::env::var("JOURNAL_STREAM") else { return false };
    rustix::fs::fstat(output).is_ok_and(|file| stream == format!("{}:{}", file.st_dev, file.st_ino))
}

/// Gives each line of `text` the prefix of sd-daemon(3) for `level`.
pub fn mark(level: Level, text: &str) -> String {
    let prefix = match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    };
    text.split_inclusive('\n').flat_map(|line| [prefix, line]).collect()
}

/// Returns whether a tool's message is a warning. That word comes first, or after the time.
pub(super) fn is_warning(message: &str) -> bool {
    message.split_whitespace().take(2).any(|word| word.eq_ignore_ascii_case("warning:"))
}

#[test]
fn warnings_are_recognized_and_marked_on_each_line() {
    assert!(is_warning("Warning: a.") && is_warning("2031-05-17T14:02:00.000Z WARNING: a"));
    assert!(!is_warning("restored the key warning: a"));
    assert_eq!(mark(Level::WARN, "a\nb\n"), "<4>a\n<4>b\n");
}
