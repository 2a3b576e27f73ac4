//! What a script may use.

/// How a script ended that has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The host stopped it.
    Host,
    /// It took too many instructions.
    Instructions,
    /// It took too much memory.
    Memory,
}

/// What a script may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub(super) instructions: u64,
    pub(super) memory_bytes: usize,
    pub(super) is_cautious: bool,
    pub(super) is_brief: bool,
}

impl Limits {
    /// Memory includes garbage until it is collected, so it is the same on all nodes only in a new state.
    pub const fn new(instructions: u64, memory_bytes: usize) -> Limits {
        Limits { instructions, memory_bytes, is_cautious: false, is_brief: false }
    }

    /// For a state that has been used: a script ends there as it would in a new one, or with [`Stop::Memory`], and then
    /// a new one decides.
    pub const fn cautious(self) -> Limits {
        Limits { is_cautious: true, ..self }
    }

    /// For a try that can be repeated with more: compiling may take no more instructions either.
    pub const fn brief(self) -> Limits {
        Limits { is_brief: true, ..self }
    }

    /// With caution nothing that is freed is credited. In a new state the script then holds no more than it allocates
    /// here and finds here (strings, stack, buffers), or twice that where sizes are doubled from another start; and
    /// it asks in advance for room for a string that is at most as long.
    pub(super) fn allocated_bytes_max(self, used_bytes: usize) -> usize {
        match self.is_cautious {
            true => (self.memory_bytes / 4).saturating_sub(used_bytes),
            false => self.memory_bytes,
        }
    }
}
