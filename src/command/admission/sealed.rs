//! A wrapper that keeps a command's function from being called without admission.

/// A function in a command spec. Any module can create one, but only
/// [`Admitted::action`](super::Admitted::action) can take the function out.
#[derive(Clone, Copy)]
pub struct Sealed<F>(pub(super) F);

impl<F> Sealed<F> {
    /// Wraps a function.
    pub const fn new(function: F) -> Sealed<F> {
        Sealed(function)
    }
}
