//! What the tools need of their terminal: output, progress displays, tables, signals and the temporary
//! files that those remove.

pub mod background_writer;
pub mod journal;
pub mod progress;
pub mod stop_signals;
pub mod table;
pub(crate) mod temporary;

use std::io::{IsTerminal, Write};

use anyhow::Context;

pub use self::temporary::clean_up_at_signal;

/// Writes to stdout. A closed pipe is not an error, so the exit code still reflects the result.
pub fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("cannot write the output"),
    }
}

/// Asks a question on stderr, and returns whether the answer is yes. Without an answer it fails, and
/// says that --yes would do `action`.
pub fn confirm(question: &str, action: &str) -> anyhow::Result<bool> {
    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    let read = std::io::stdin().read_line(&mut answer).context("cannot read the answer")?;
    if !std::io::stdin().is_terminal() || read == 0 {
        eprintln!();
    }
    anyhow::ensure!(read > 0, "there is nobody to ask; pass --yes to {action}");
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

/// Returns `text` as one word of a command that the user pastes into a shell.
pub fn shell_word(text: &str) -> String {
    let is_plain = |it: char| it.is_alphanumeric() || "/._-:,@+".contains(it);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', "'\\''")),
    }
}

/// Formats an error with its causes. A cause that an outer message already includes is not
/// repeated.
pub fn one_line(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        match text.is_empty() {
            true => text = cause,
            false if text.contains(&cause) => {}
            false => text += &format!(": {cause}"),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_printed_once() {
        let cause = || std::io::Error::other("disk full");
        let error = anyhow::Error::new(cause()).context("cannot write a: disk full").context("b");
        assert_eq!(one_line(&error), "b: cannot write a: disk full");
        assert_eq!(one_line(&anyhow::Error::new(cause()).context("a")), "a: disk full");
    }
}
