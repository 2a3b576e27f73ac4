//! The resource limits of a script.

/// The reason why a script was aborted without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The host aborted it.
    Host,
    /// It exceeded the instruction limit.
    Instructions,
    /// It exceeded the memory limit.
    Memory,
}

/// The instruction and memory limits of one run.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub(super) instructions: u64,
    pub(super) memory_bytes: usize,
    pub(super) is_conservative: bool,
    pub(super) is_trial: bool,
}

impl Limits {
    /// Creates limits for a new Lua state. Memory use includes uncollected garbage, so it is the
    /// same on all nodes only in a new state.
    pub const fn new(instructions: u64, memory_bytes: usize) -> Limits {
        Limits { instructions, memory_bytes, is_conservative: false, is_trial: false }
    }

    /// Returns conservative limits for a reused state. The script either ends exactly as it would
    /// in a new state, or stops with [`Stop::Memory`] and must be run again in a new state.
    pub const fn conservative(self) -> Limits {
        Limits { is_conservative: true, ..self }
    }

    /// Returns limits for a trial run that can be repeated with higher limits. The instruction
    /// limit then also applies to compiling.
    pub const fn trial(self) -> Limits {
        Limits { is_trial: true, ..self }
    }

    /// Returns the number of bytes that the script may allocate.
    ///
    /// A conservative run gets no credit for freed memory and only a quarter of the limit. In a new
    /// state, the script holds at most what it allocates here plus what it finds here (strings,
    /// stack, buffers). That can double where buffers grow from a different initial size, and
    /// double again because space for a string of up to that size is reserved in advance.
    pub(super) fn allocated_bytes_max(self, used_bytes: usize) -> usize {
        match self.is_conservative {
            true => (self.memory_bytes / 4).saturating_sub(used_bytes),
            false => self.memory_bytes,
        }
    }
}
