//! Estimates when a source's next write would come, so that a cutover does not take the pause of a slow writer for
//! its end.

use std::time::Duration;

use super::spool::now_ms;
use crate::command::spec::Category;
use crate::command::table::find_full;

/// A longer pause is not waited for, because the source's other writers are stopped meanwhile.
const PAUSE_MS_MAX: u64 = 10_000;
/// How long a pause is remembered.
const MEMORY_MS: u64 = 30_000;

/// The recent pauses between a source's writes. All times are Unix times of arrival.
#[derive(Default)]
pub(super) struct Pace {
    latest_ms: u64,
    longest_pause_ms: u64,
    /// When that pause has ended.
    paused_until_ms: u64,
}

impl Pace {
    pub fn note_write(&mut self, arrival_ms: u64) {
        let pause_ms = Some(arrival_ms.saturating_sub(self.latest_ms))
            .filter(|it| *it <= PAUSE_MS_MAX)
            .unwrap_or(0);
        if pause_ms >= self.longest_pause_ms || arrival_ms > self.paused_until_ms + MEMORY_MS {
            (self.longest_pause_ms, self.paused_until_ms) = (pause_ms, arrival_ms);
        }
        self.latest_ms = arrival_ms;
    }

    /// Returns the time within which the writers would write again, with a margin of a half.
    pub fn time_until_next_write(&self) -> Duration {
        let silent_ms = now_ms().saturating_sub(self.latest_ms);
        Duration::from_millis((self.longest_pause_ms * 3 / 2).saturating_sub(silent_ms))
    }
}

/// Returns the time within which a client in the source's CLIENT LIST could write again, if its last command may
/// have been a write. This finds a writer whose pause is longer than the import. If the source refuses the list, any
/// client may just have written.
pub(super) fn time_until_clients_rest(list: Option<&str>) -> Duration {
    let Some(list) = list else { return Duration::from_millis(PAUSE_MS_MAX) };
    let left_ms = |line: &str| {
        let field = |name| line.split(' ').find_map(|it: &str| it.strip_prefix(name));
        let spec = find_full(field("cmd=")?.as_bytes())?;
        let may_write = [Category::Write, Category::Scripting, Category::Transaction]
            .into_iter()
            .any(|category| spec.is_in(category));
        let idle_s: u64 = field("idle=")?.parse().ok()?;
        may_write.then(|| PAUSE_MS_MAX.saturating_sub(idle_s.saturating_mul(1000)))
    };
    Duration::from_millis(list.lines().filter_map(left_ms).max().unwrap_or(0))
}

#[test]
fn only_a_recent_writer_among_the_clients_is_waited_for() {
    let client =
        |idle_s, command| format!("id=3 name= age=90 idle={idle_s} cmd={command} user=a\n");
    let others = client(0, "get") + &client(0, "client|list") + &client(11, "set");
    for (idle_s, command, expected_s) in
        [(0, "NULL", 0), (3, "incr", 7), (1, "evalsha", 9), (0, "exec", 10)]
    {
        let time = time_until_clients_rest(Some(&(others.clone() + &client(idle_s, command))));
        assert_eq!(time.as_secs(), expected_s, "{command}");
    }
}

#[test]
fn the_longest_recent_pause_is_waited_for() {
    let (start_ms, mut pace) = (now_ms() + 3_600_000, Pace::default());
    for (at_s, expected_ms) in
        [(0, 0), (4, 6000), (5, 6000), (25, 6000), (34, 13_500), (70, 0), (71, 1500)]
    {
        pace.note_write(start_ms + at_s * 1000);
        assert_eq!(pace.time_until_next_write().as_millis(), expected_ms, "at {at_s} s");
    }
}
