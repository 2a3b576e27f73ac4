//! The result of a check.

/// A failed check.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The name of the check.
    pub check: &'static str,
    pub what: String,
}

/// The result of a check.
pub type Checked<T> = std::result::Result<T, Violation>;

pub fn violation<T>(check: &'static str, what: String) -> Checked<T> {
    Err(Violation { check, what })
}
