//! What a script may use. All nodes must have the same limits, so the log has them, and not a config file.
//!
//! ```text
//! row:    space 0, tag `X`; not there until a client has changed one
//! value:  the three limits, each u64 big-endian, in the order of [`ScriptLimits`]
//! ```

use std::ops::RangeInclusive;

use super::{Keyspace, View};
use crate::store::{Rows, RowsMut, StoreError};

const ROW: [u8; 5] = [0, 0, 0, 0, b'X'];
const MIB: u64 = 1 << 20;

/// What a script may use until it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScriptLimits {
    /// Instructions of Lua's machine.
    pub instructions: u64,
    /// Memory of Lua's machine.
    pub memory_bytes: u64,
    /// What its commands write.
    pub written_bytes: u64,
}

impl Default for ScriptLimits {
    fn default() -> ScriptLimits {
        ScriptLimits {
            instructions: 500_000_000,
            memory_bytes: 256 * MIB,
            written_bytes: 256 * MIB,
        }
    }
}

impl ScriptLimits {
    /// More would hold up all updates for a minute. Less is not enough to load a library.
    pub const INSTRUCTIONS: RangeInclusive<u64> = 10_000_000..=10_000_000_000;
    /// Less is not enough to load a library.
    pub const MEMORY_BYTES: RangeInclusive<u64> = 64 * MIB..=4096 * MIB;
    /// An entry's changes are in memory as a whole.
    pub const WRITTEN_BYTES: RangeInclusive<u64> = MIB..=512 * MIB;

    /// Those that hold in the state that the rows show.
    pub fn read(rows: &(impl Rows + ?Sized)) -> Result<ScriptLimits, StoreError> {
        let Some(row) = rows.get(&ROW)? else { return Ok(ScriptLimits::default()) };
        let (numbers, rest) = row.as_chunks::<8>();
        let ([instructions, memory_bytes, written_bytes], []) = (numbers, rest) else {
            return Err(StoreError::Damaged(format!("the limits of scripts {row:?}")));
        };
        let [instructions, memory_bytes, written_bytes] =
            [instructions, memory_bytes, written_bytes].map(|number| u64::from_be_bytes(*number));
        Ok(ScriptLimits { instructions, memory_bytes, written_bytes })
    }
}

impl View<'_> {
    /// What a script may use here.
    pub fn script_limits(&self) -> Result<ScriptLimits, StoreError> {
        ScriptLimits::read(self.rows)
    }
}

impl Keyspace<'_> {
    /// What a script may use now.
    pub fn script_limits(&self) -> Result<ScriptLimits, StoreError> {
        ScriptLimits::read(&self.rows)
    }

    /// From here on scripts may use this on all nodes.
    pub fn limit_scripts(&mut self, limits: ScriptLimits) {
        let numbers = [limits.instructions, limits.memory_bytes, limits.written_bytes];
        self.rows.put(&ROW, numbers.map(u64::to_be_bytes).concat().into());
    }
}
