//! A place for data that the user of a store derives from its rows, and keeps between log entries.

use std::any::Any;
use std::sync::Arc;

use parking_lot::Mutex;

/// One value in memory, which the store discards when a snapshot replaces its rows. Clones share
/// the value.
#[derive(Clone, Default)]
pub struct Derived(Arc<Mutex<Option<Box<dyn Any + Send>>>>);

impl Derived {
    /// Calls `work` with the value, which starts as the default. All callers must use the same type.
    pub fn with<T: Any + Default + Send, R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let mut value = self.0.lock();
        let value = value.get_or_insert_with(|| Box::new(T::default()));
        work(value.downcast_mut().expect("all callers use the same type"))
    }

    pub(super) fn clear(&self) {
        self.0.lock().take();
    }
}
