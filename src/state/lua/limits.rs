//! The resource limits of a script.

/// The reason why a script was aborted without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The host, which executes the script's commands, aborted the script.
    Host,
    /// The script exceeded the instruction limit.
    Instructions,
    /// The script exceeded the memory limit.
    Memory,
}

/// The instruction and memory limits of one script execution.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub(super) instructions: u64,
    pub(super) memory_bytes: usize,
    pub(super) is_conservative: bool,
    pub(super) is_trial: bool,
}

impl Limits {
    /// Creates limits for a new Lua interpreter. Only in a new interpreter does a script reach the
    /// memory limit at the same point on all nodes, because memory use includes uncollected
    /// garbage.
    pub const fn new(instructions: u64, memory_bytes: usize) -> Limits {
        Limits { instructions, memory_bytes, is_conservative: false, is_trial: false }
    }

    /// Returns stricter limits for reusing a Lua interpreter that has already run other scripts. A
    /// script then either ends exactly as it would in a new interpreter, or stops with
    /// [`Stop::Memory`] and must be rerun in a new one.
    pub const fn conservative(self) -> Limits {
        Limits { is_conservative: true, ..self }
    }

    /// Returns limits for a trial run, which the caller can repeat with higher limits if it is
    /// aborted. The instruction limit then also applies to compiling.
    pub const fn trial(self) -> Limits {
        Limits { is_trial: true, ..self }
    }

    /// Returns the number of bytes that the script may allocate.
    ///
    /// In a reused Lua state (conservative limits), a script must succeed only if it would also fit
    /// the limit in a new state. It therefore gets no credit for freed memory, and only a quarter
    /// of the limit, less `used_bytes`. The quarter is derived as follows. In a new state, the
    /// script would hold at most what it allocates in the reused state plus what already exists
    /// there (strings, stack, buffers). That amount can double where buffers grow from a different
    /// initial size, and double again because space for a string of up to that size is reserved in
    /// advance.
    pub(super) fn allocated_bytes_max(self, used_bytes: usize) -> usize {
        match self.is_conservative {
            true => (self.memory_bytes / 4).saturating_sub(used_bytes),
            false => self.memory_bytes,
        }
    }
}
