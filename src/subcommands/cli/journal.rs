//! Gives log lines their priority in systemd's journal, which takes a line without one as `info`.

use std::sync::LazyLock;

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// A process whose stderr is redirected inherits the variable too, so the file must be compared.
static IS_STDERR: LazyLock<bool> = LazyLock::new(|| {
    let (Ok(stream), Ok(file)) =
        (std::env::var("JOURNAL_STREAM"), rustix::fs::fstat(std::io::stderr()))
    else {
        return false;
    };
    stream == format!("{}:{}", file.st_dev, file.st_ino)
});

/// Returns the prefix of sd-daemon(3), or nothing if stderr is not the journal.
fn prefix(level: Level) -> &'static str {
    match level {
        _ if !*IS_STDERR => "",
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    }
}

/// Gives each line of `text` the priority of `level`.
pub fn mark(level: Level, text: &str) -> String {
    text.split_inclusive('\n').flat_map(|line| [prefix(level), line]).collect()
}

/// A format that begins each event with its priority.
pub struct WithPriority<F>(pub F);

impl<S, N, F> FormatEvent<S, N> for WithPriority<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> std::fmt::Result {
        writer.write_str(prefix(*event.metadata().level()))?;
        self.0.format_event(context, writer, event)
    }
}
