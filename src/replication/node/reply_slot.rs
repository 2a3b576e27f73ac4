//! A place in which the consensus loop leaves its reply to a parked client session.

use std::fmt;
use std::sync::{Arc, OnceLock};

/// A reply that arrives once. Clones share it.
pub struct ReplySlot<T>(Arc<Slot<T>>);

struct Slot<T> {
    reply: OnceLock<T>,
    wake: Box<dyn Fn() + Send + Sync>,
}

impl<T> ReplySlot<T> {
    /// Creates an empty slot. `wake` is called when the reply has arrived, and must not block.
    pub fn new(wake: impl Fn() + Send + Sync + 'static) -> ReplySlot<T> {
        ReplySlot(Arc::new(Slot { reply: OnceLock::new(), wake: Box::new(wake) }))
    }

    /// Stores the reply, unless there is one already.
    pub fn set(&self, reply: T) {
        if self.0.reply.set(reply).is_ok() {
            (self.0.wake)();
        }
    }

    /// Returns the reply, if it has arrived.
    pub fn get(&self) -> Option<&T> {
        self.0.reply.get()
    }
}

impl<T> Clone for ReplySlot<T> {
    fn clone(&self) -> Self {
        ReplySlot(self.0.clone())
    }
}

impl<T: fmt::Debug> fmt::Debug for ReplySlot<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ReplySlot").field(&self.get()).finish()
    }
}
