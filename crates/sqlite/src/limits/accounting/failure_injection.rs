//! Makes a chosen allocation exceed the memory limit, for tests.

use std::cell::Cell;

/// Which of SQLite's allocations under a memory limit fail.
#[derive(Clone, Copy, Debug)]
pub(super) struct AllocationFault {
    /// Number of allocations that succeed before the first failure.
    pub(super) successes: u32,
    /// Whether all later allocations fail too.
    pub(super) is_persistent: bool,
}

thread_local! {
    static FAULT: Cell<Option<AllocationFault>> = const { Cell::new(None) };
    static HAS_FAILED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` with `fault` on this thread. Also returns whether an allocation has failed.
pub(super) fn with_fault<T>(fault: AllocationFault, work: impl FnOnce() -> T) -> (T, bool) {
    FAULT.set(Some(fault));
    let output = work();
    FAULT.set(None);
    (output, HAS_FAILED.take())
}

/// Returns whether the next allocation must fail.
pub(super) fn should_fail() -> bool {
    let Some(mut fault) = FAULT.get() else {
        return false;
    };
    if fault.successes > 0 {
        fault.successes -= 1;
        FAULT.set(Some(fault));
        return false;
    }
    FAULT.set(fault.is_persistent.then_some(fault));
    HAS_FAILED.set(true);
    true
}
