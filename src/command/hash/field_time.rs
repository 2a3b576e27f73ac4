//! Times at which fields expire. Unlike those of keys they must not be negative, and may not be as far away.

use bytes::Bytes;
use resp::Reply;

use crate::command::parse::{TimeForm, integer_argument, invalid_expire_time};
use crate::keyspace::LogClock;

/// No field may expire later, in ms since the epoch.
const DEADLINE_MS_MAX: i64 = (1 << 46) - 1;

/// A time argument, not yet absolute.
#[derive(Clone, Copy, Debug)]
pub struct FieldTime {
    milliseconds: i64,
    relative: bool,
    /// For errors.
    command: &'static str,
}

impl FieldTime {
    /// Reads a time of a command.
    pub fn parse(text: &Bytes, form: TimeForm, command: &'static str) -> Result<FieldTime, Reply> {
        let number = integer_argument(text)?;
        if number < 0 {
            return Err(Reply::error("ERR invalid expire time, must be >= 0"));
        }
        let milliseconds = number.checked_mul(form.unit_ms);
        let milliseconds = milliseconds.filter(|milliseconds| *milliseconds <= DEADLINE_MS_MAX);
        let milliseconds = milliseconds.ok_or_else(|| invalid_expire_time(command))?;
        Ok(FieldTime { milliseconds, relative: form.relative, command })
    }

    /// What the log's clock shows at that time, at least 1.
    pub fn deadline_ms(self, clock: LogClock) -> Result<u64, Reply> {
        let milliseconds = self.milliseconds as u64;
        let deadline_ms = match self.relative {
            true => clock.now_ms.saturating_add(milliseconds),
            false => clock.at_real_ms(milliseconds),
        };
        match clock.real_ms(deadline_ms) <= DEADLINE_MS_MAX as u64 {
            true => Ok(deadline_ms.max(1)),
            false => Err(invalid_expire_time(self.command)),
        }
    }
}
