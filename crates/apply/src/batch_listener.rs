//! Lets the simulator observe the entries that nodes apply.

use std::cell::RefCell;

use crate::entry::Entry;

/// A simulator hook that observes each batch. It is thread-local because the simulator runs all nodes on one thread.
type BatchListener = Box<dyn FnMut(&[Entry])>;

thread_local! {
    static LISTENER: RefCell<Option<BatchListener>> = const { RefCell::new(None) };
}

/// Calls `listener` with every batch that any node on this thread applies, including batches that are reapplied after a
/// crash or after resource exhaustion.
pub fn set_batch_listener(listener: impl FnMut(&[Entry]) + 'static) {
    LISTENER.set(Some(Box::new(listener)));
}

pub(crate) fn notify_batch_listener(batch: &[Entry]) {
    LISTENER.with_borrow_mut(|listener| {
        if let Some(listener) = listener {
            listener(batch);
        }
    });
}
