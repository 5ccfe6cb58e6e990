//! Counts the temporary files of a read toward a disk budget.
//!
//! SQLite sorts and materializes large intermediate results in temporary files. Without a limit, one query could fill
//! the disk, and make the writes of all other clients fail. While a [`ReadDiskScope`] exists, the VFS reports the size
//! of the thread's temporary files here. Writes have no such scope, because their results must not depend on a node's
//! budget (invariant D4).

use std::cell::RefCell;
use std::fmt::Debug;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::storage::disk::failure::{FailureCause, LocalFailure, record_failure};

/// A claim grows in steps of this size, because each step measures the free space.
const CLAIM_STEP_BYTES: u64 = 256 * 1024;

const OVER_BUDGET_OPERATION: &str = "grow a temporary file";

/// The error message of a read that has exceeded the budget.
pub const OVER_BUDGET_MESSAGE: &str = "the query's temporary files exceed this node's disk budget; sort or materialize less data, free some disk \
     space, or raise -disk-budget if it is set";

/// The disk space that the temporary files of all reads share.
pub trait ReadDiskBudget: Debug + Send + Sync {
    /// Creates an empty claim for one read.
    fn claim_for_read(self: Arc<Self>) -> Box<dyn ReadDiskClaim>;
}

/// One read's share of a [`ReadDiskBudget`]. Dropping the claim returns the share.
pub trait ReadDiskClaim {
    /// Adds `bytes` to the share, unless they do not fit. Returns whether they were added.
    fn try_grow(&self, bytes: u64) -> bool;

    /// Returns `bytes` of the share.
    fn shrink(&self, bytes: u64);

    /// Returns whether the read must stop, because its space is needed. Called every few microseconds.
    fn is_revoked(&self) -> bool;
}

struct RunningRead {
    budget: Arc<dyn ReadDiskBudget>,
    /// `None` until the first temporary file is written. Most reads have none.
    claim: Option<Box<dyn ReadDiskClaim>>,
    claimed_bytes: u64,
    used_bytes: u64,
}

thread_local! {
    static RUNNING_READ: RefCell<Option<RunningRead>> = const { RefCell::new(None) };
}

/// Marks the current thread as running a read, until it is dropped.
pub(crate) struct ReadDiskScope(PhantomData<*const ()>);

impl ReadDiskScope {
    pub(crate) fn begin(budget: &Arc<dyn ReadDiskBudget>) -> Self {
        RUNNING_READ.set(Some(RunningRead {
            budget: Arc::clone(budget),
            claim: None,
            claimed_bytes: 0,
            used_bytes: 0,
        }));
        Self(PhantomData)
    }
}

impl Drop for ReadDiskScope {
    fn drop(&mut self) {
        RUNNING_READ.set(None);
    }
}

/// Returns whether a temporary file of this thread may grow by `bytes`. If not, records the failure.
pub(crate) fn try_add_temporary_bytes(bytes: u64) -> bool {
    RUNNING_READ.with_borrow_mut(|read| {
        let Some(read) = read else { return true };
        let needed = (read.used_bytes + bytes).next_multiple_of(CLAIM_STEP_BYTES);
        if needed > read.claimed_bytes {
            let claim = read
                .claim
                .get_or_insert_with(|| Arc::clone(&read.budget).claim_for_read());
            if !claim.try_grow(needed - read.claimed_bytes) {
                record_over_budget();
                return false;
            }
            read.claimed_bytes = needed;
        }
        read.used_bytes += bytes;
        true
    })
}

/// Records that the temporary files of this thread have shrunk by `bytes`.
pub(crate) fn remove_temporary_bytes(bytes: u64) {
    RUNNING_READ.with_borrow_mut(|read| {
        let Some(read) = read else { return };
        read.used_bytes = read.used_bytes.saturating_sub(bytes);
        let needed = read.used_bytes.next_multiple_of(CLAIM_STEP_BYTES);
        if let Some(claim) = &read.claim {
            claim.shrink(read.claimed_bytes - needed);
        }
        read.claimed_bytes = needed;
    });
}

/// Returns whether this thread's read must stop and release its temporary files. If so, records the failure.
pub fn poll_revocation() -> bool {
    let is_revoked = RUNNING_READ.with_borrow(|read| {
        let claim = read.as_ref().and_then(|read| read.claim.as_ref());
        claim.is_some_and(|claim| claim.is_revoked())
    });
    if is_revoked {
        record_over_budget();
    }
    is_revoked
}

fn record_over_budget() {
    record_failure(LocalFailure {
        operation: OVER_BUDGET_OPERATION,
        path: None,
        message: OVER_BUDGET_MESSAGE.to_owned(),
        cause: FailureCause::DiskFull,
    });
}

impl LocalFailure {
    /// Returns whether a read has failed because of its disk budget.
    pub(crate) fn is_over_budget(&self) -> bool {
        self.operation == OVER_BUDGET_OPERATION
    }
}
