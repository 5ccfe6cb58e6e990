//! Counts the memory that SQLite allocates toward the node's memory budget.
//!
//! SQLite runs a statement on a single thread, so its allocator charges a thread-local account, which is active during
//! a [`MemoryScope`]. The account reserves memory from the node's shared memory pool in steps of [`RESERVATION_STEP_BYTES`]. The
//! first step needs no reservation, so a small read, such as a primary key lookup, never accesses the pool.
//!
//! The account also limits the stack of nested statements ([`try_use_stack`]), because exceeding that limit has the
//! same consequences as a denied allocation.

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;

use memory::{Exhausted, Reservation, Share};

use crate::error::Error;
use crate::limits::sizes::{COMMITTED_STACK_BYTES_MAX, NESTED_STACK_BYTES_MAX};
use crate::storage::disk;
use crate::storage::disk::{FailureCause, LocalFailure};

#[cfg(test)]
mod failure_injection;
#[cfg(test)]
mod tests;

/// The granularity in bytes with which a [`MemoryAccount`] reserves memory from the node's memory pool.
const RESERVATION_STEP_BYTES: i64 = 256 * 1024;

/// If a [`MemoryScope`] has reserved more than this many bytes when it ends, the allocator returns its free memory to
/// the kernel.
const RELEASE_THRESHOLD_BYTES: usize = 4 << 20;

/// Size of a connection's page cache in KiB, unless the node is short of memory. This is SQLite's default.
pub(crate) const CACHE_KIB_MAX: usize = 2048;
const CACHE_KIB_MIN: usize = 128;

/// The most modified pages that a write keeps in memory, in KiB.
const DIRTY_KIB_MAX: i64 = 64 * 1024;

/// Returns how many KiB of modified pages a write may keep beyond [`CACHE_KIB_MAX`], in addition to its memory limit of
/// `bytes_max`. Otherwise a large DELETE would write each index page to the WAL many times.
///
/// The amount follows the write's limit instead of this node's memory, so a leader behaves like its smaller followers. It
/// is at most a seventh of [`Share::Caches`].
pub(crate) fn extra_dirty_kib(bytes_max: i64) -> i64 {
    ((bytes_max / 32 / 1024).min(DIRTY_KIB_MAX) - CACHE_KIB_MAX as i64).max(0)
}

/// The page cache size and connection limit for one kind of connection. Each kind may use a third of the memory in
/// [`Share::Caches`]. On a node with little memory, the page caches shrink first. Once they have reached their minimum
/// size, the number of connections is reduced.
#[derive(Clone, Copy, Debug)]
pub struct PageCacheBudget {
    pub(crate) cache_kib: usize,
    /// Maximum number of connections whose page caches fit in the budget.
    pub connections_max: usize,
}

impl PageCacheBudget {
    /// Returns the page cache budget for read connections.
    pub fn for_readers() -> Self {
        Self::divide_among(32)
    }

    /// Returns the page cache budget for interactive transactions. They are often idle, so the budget is divided among
    /// more connections than the budget for readers.
    pub fn for_forks() -> Self {
        Self::divide_among(256)
    }

    fn divide_among(connections: usize) -> Self {
        let total_kib = Share::Caches.limit() / 3 / 1024;
        let cache_kib = (total_kib / connections).clamp(CACHE_KIB_MIN, CACHE_KIB_MAX);
        Self {
            cache_kib,
            connections_max: (total_kib / cache_kib).max(2),
        }
    }
}

/// Returns whether the node's caches exceed the memory limit of [`Share::Caches`], which only very large schemas can
/// cause.
pub(crate) fn are_caches_full() -> bool {
    Share::Caches.used() > Share::Caches.limit()
}

/// This thread's memory usage in the current [`MemoryScope`].
struct MemoryAccount {
    /// Bytes allocated minus bytes freed.
    used: Cell<i64>,
    /// The value that `used` may reach without a larger reservation. Unlimited outside a scope.
    granted: Cell<i64>,
    /// The memory limit in bytes if the current statement is a write, or `None` for a read.
    write_bytes_max: Cell<Option<i64>>,
    scan: Cell<ScanState>,
    reservation: RefCell<Reservation>,
    /// Why the current read was denied more memory.
    denial: Cell<Option<ReadDenial>>,
    /// The stack limit for nested statements, or `None` outside a scope.
    stack_bytes_max: Cell<Option<u64>>,
}

/// Why a read was denied more memory.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum ReadDenial {
    #[error(transparent)]
    Heap(Exhausted),
    #[error("{}", Error::StackExhausted)]
    Stack,
}

/// Whether a thread is in [`run_scan`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanState {
    Inactive,
    Running,
    /// The scan has been denied memory.
    Denied,
    /// The scan has exceeded the stack limit.
    DeniedStack,
}

thread_local! {
    // The account has no destructor, because SQLite may free memory while the thread's destructors run. No reserved
    // memory is leaked, because the account's reservation is empty outside a `MemoryScope`.
    static ACCOUNT: ManuallyDrop<MemoryAccount> = const {
        ManuallyDrop::new(MemoryAccount {
            used: Cell::new(0),
            granted: Cell::new(i64::MAX),
            write_bytes_max: Cell::new(None),
            scan: Cell::new(ScanState::Inactive),
            reservation: RefCell::new(Reservation::new(Share::Results)),
            denial: Cell::new(None),
            stack_bytes_max: Cell::new(None),
        })
    };
}

/// Limits the memory that SQLite allocates on this thread until the scope is dropped.
///
/// | Statement | Condition | Consequence |
/// | --- | --- | --- |
/// | read | [`Share::Results`] is exhausted, or the memory monitor cancels the read | the read fails |
/// | write | exceeds its own limit | the leader discards the write; a follower pauses applying entries (invariant D4) |
/// | [scan](run_scan) | scans and writes together exceed half of the node's memory | the scan fails |
///
/// The memory monitor (`memory::start_backstop`) cancels the largest requests when the process is near its memory
/// limit. A write is counted toward [`Share::Apply`], but never fails because the node's memory pool is exhausted.
pub(crate) struct MemoryScope(());

impl MemoryScope {
    /// Starts tracking the memory of a read.
    pub(crate) fn for_read() -> Self {
        Self::begin(Share::Results, None, NESTED_STACK_BYTES_MAX)
    }

    /// Starts tracking the memory of a write. If the write needs more than `bytes_max` bytes, or its nested statements
    /// need more than `stack_bytes_max`, resource exhaustion is recorded.
    pub(crate) fn for_write(bytes_max: i64, stack_bytes_max: u64) -> Self {
        Self::begin(Share::Apply, Some(bytes_max), stack_bytes_max)
    }

    fn begin(share: Share, write_bytes_max: Option<i64>, stack_bytes_max: u64) -> Self {
        ACCOUNT.with(|account| {
            account.used.set(0);
            account
                .granted
                .set(RESERVATION_STEP_BYTES.min(write_bytes_max.unwrap_or(i64::MAX)));
            account.write_bytes_max.set(write_bytes_max);
            account.scan.set(ScanState::Inactive);
            account.reservation.replace(Reservation::new(share));
            account.denial.set(None);
            account.stack_bytes_max.set(Some(stack_bytes_max));
        });
        Self(())
    }

    /// Returns the bytes allocated minus the bytes freed in this scope.
    pub(crate) fn used(&self) -> i64 {
        ACCOUNT.with(|account| account.used.get())
    }
}

impl Drop for MemoryScope {
    fn drop(&mut self) {
        let reservation = ACCOUNT.with(|account| {
            account.granted.set(i64::MAX);
            account.stack_bytes_max.set(None);
            account.denial.set(None);
            account.reservation.replace(Reservation::new(Share::Results))
        });
        if reservation.bytes() > RELEASE_THRESHOLD_BYTES {
            memory::release_free_memory();
        }
    }
}

/// Runs `scan`, which reads a whole database, with a memory limit. `what` names the scan in the error message.
///
/// SQLite reads each value as a whole, and the database may come from a client or from a node with more memory. A scan
/// is counted toward [`Share::Apply`] and has the limit of a committed write, so that it can read every value that this
/// node was able to write. Must not be called inside a [`MemoryScope`].
///
/// # Errors
///
/// Returns [`Error::OutOfMemory`] or [`Error::StackExhausted`] if the scan was denied memory, regardless of its result.
/// An integrity check, for example, can report a failed allocation as corruption.
pub(crate) fn run_scan<T>(what: &str, scan: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    let _memory_scope = MemoryScope::begin(Share::Apply, None, COMMITTED_STACK_BYTES_MAX);
    ACCOUNT.with(|account| account.scan.set(ScanState::Running));
    let result = scan();
    match ACCOUNT.with(|account| account.scan.replace(ScanState::Inactive)) {
        ScanState::Denied => Err(scan_memory_error(what)),
        ScanState::DeniedStack => Err(Error::StackExhausted),
        ScanState::Inactive | ScanState::Running => result,
    }
}

/// What a [scan](run_scan) was denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScanDenial {
    Heap,
    Stack,
}

/// Returns whether the current scan has been denied memory or stack, and leaves the denial in place.
pub(crate) fn is_scan_denied() -> bool {
    ACCOUNT.with(|account| matches!(account.scan.get(), ScanState::Denied | ScanState::DeniedStack))
}

/// Returns what the current scan has been denied since the last call. The caller must discard what it has computed in
/// the meantime, and the scan then continues.
pub(crate) fn take_scan_denial() -> Option<ScanDenial> {
    ACCOUNT.with(|account| {
        let denial = match account.scan.get() {
            ScanState::Denied => ScanDenial::Heap,
            ScanState::DeniedStack => ScanDenial::Stack,
            ScanState::Inactive | ScanState::Running => return None,
        };
        account.scan.set(ScanState::Running);
        Some(denial)
    })
}

/// Runs a `step` of a [scan](run_scan) with the lower stack limit of a write that is not in the log yet.
pub(crate) fn run_with_tentative_stack_limit<T>(step: impl FnOnce() -> T) -> T {
    let previous = ACCOUNT.with(|account| account.stack_bytes_max.replace(Some(NESTED_STACK_BYTES_MAX)));
    let result = step();
    ACCOUNT.with(|account| account.stack_bytes_max.set(previous));
    result
}

/// Returns the error for the scan `what` that needs too much memory.
pub(crate) fn scan_memory_error(what: &str) -> Error {
    Error::OutOfMemory(format!(
        "{what} needs more memory than this node has left for it ({} MB in total); give the node at least three times \
         as much memory as the largest row in the database",
        scan_bytes_max() >> 20
    ))
}

fn scan_bytes_max() -> usize {
    memory::limit() / 2
}

/// Memory that a statement allocates outside SQLite. It counts toward the statement's limit until the charge is dropped.
#[derive(Default)]
pub(crate) struct MemoryCharge(usize);

impl MemoryCharge {
    /// Adds `bytes` to the charge. Call this before allocating the memory.
    ///
    /// # Errors
    ///
    /// Returns [`Error::OutOfMemory`] if the write would exceed its limit.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), Error> {
        if !try_charge_memory(bytes) {
            let fallback = Error::OutOfMemory("the write needs more memory than this node has left".to_owned());
            return Err(disk::take_exhaustion_error_or("allocate memory", fallback));
        }
        self.0 += bytes;
        Ok(())
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        record_free(self.0);
    }
}

/// Returns whether the statement that is running on this thread belongs to a read, and not to a write or a scan.
pub(crate) fn is_read() -> bool {
    ACCOUNT.with(|account| account.write_bytes_max.get().is_none() && account.scan.get() == ScanState::Inactive)
}

/// The memory of a value that a statement keeps, but could also compute again.
pub(crate) enum CacheCharge {
    /// The value counts toward the limit of a read.
    Read(MemoryCharge),
    /// A write or a scan keeps the value only if it fits in [`Share::Apply`]. The value does not count toward its limit,
    /// because it could otherwise take the memory that a logged write needs later.
    Optional(Reservation),
}

/// The result of [`CacheCharge::grow_to`].
pub(crate) enum CacheOutcome {
    Granted,
    /// The statement must drop the value, and can continue.
    NoRoom,
    /// The statement must fail, as if SQLite had been denied an allocation.
    Denied,
}

impl CacheCharge {
    /// Creates an empty charge for the statement that is running on this thread.
    pub(crate) fn new() -> Self {
        if is_read() {
            Self::Read(MemoryCharge::default())
        } else {
            Self::Optional(Reservation::new(Share::Apply))
        }
    }

    /// Raises the charge to at least `bytes`.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> CacheOutcome {
        match self {
            Self::Read(charge) if bytes > charge.0 => {
                if !try_charge_memory(bytes - charge.0) {
                    return CacheOutcome::Denied;
                }
                charge.0 = bytes;
            }
            Self::Optional(reservation) if bytes > reservation.bytes() => {
                if reservation.try_resize(bytes).is_err() {
                    return CacheOutcome::NoRoom;
                }
            }
            Self::Read(_) | Self::Optional(_) => {}
        }
        CacheOutcome::Granted
    }
}

impl MemoryAccount {
    /// Tries to raise `granted` so that it covers `used` bytes.
    #[cold]
    fn request_more_memory(&self, used: i64) -> bool {
        let mut reservation = self.reservation.borrow_mut();
        let granted = used + RESERVATION_STEP_BYTES;
        let granted_bytes = usize::try_from(granted).unwrap_or(usize::MAX);
        match self.write_bytes_max.get() {
            Some(bytes_max) if used > bytes_max => {
                record_limit_exceeded("write", bytes_max);
                return false;
            }
            Some(bytes_max) => {
                reservation.resize(used as usize);
                self.granted.set(granted.min(bytes_max));
            }
            None if self.scan.get() != ScanState::Inactive => {
                if granted_bytes.saturating_add(Share::Apply.used() - reservation.bytes()) > scan_bytes_max() {
                    self.scan.set(ScanState::Denied);
                    return false;
                }
                reservation.resize(granted_bytes);
                self.granted.set(granted);
            }
            None => {
                // Do not reserve memory for the page cache, which is already counted in `Share::Caches`. Also exempt
                // three more steps, so that an ordinary query works even while large queries occupy all of
                // `Share::Results`.
                let free_bytes = PageCacheBudget::for_readers().cache_kib * 1024 + 3 * RESERVATION_STEP_BYTES as usize;
                if let Err(denial) = reservation.try_resize(granted_bytes.saturating_sub(free_bytes)) {
                    self.denial.set(Some(ReadDenial::Heap(denial)));
                    return false;
                }
                self.granted.set(granted);
            }
        }
        true
    }
}

fn record_limit_exceeded(what: &str, bytes_max: i64) {
    let megabytes = bytes_max >> 20;
    disk::record_failure(LocalFailure {
        operation: disk::MEMORY_LIMIT_OPERATION,
        path: None,
        message: format!("the {what} needs more than {megabytes} MB of memory, which is the limit for a {what}"),
        cause: FailureCause::ResourceExhausted,
    });
}

/// Accounts for an allocation of `bytes`, or returns false if it would exceed this thread's limit.
pub(crate) fn try_charge_memory(bytes: usize) -> bool {
    ACCOUNT.with(|account| {
        #[cfg(test)]
        if account.granted.get() != i64::MAX && failure_injection::should_fail() {
            return account.request_more_memory(i64::MAX - RESERVATION_STEP_BYTES);
        }
        let used = account.used.get().wrapping_add(bytes as i64);
        if used > account.granted.get() && !account.request_more_memory(used) {
            return false;
        }
        account.used.set(used);
        true
    })
}

/// Returns whether a nested statement may begin after the enclosing statements have used `bytes` of stack. If not,
/// records the denial in the same way as for an allocation.
pub(crate) fn try_use_stack(bytes: u64) -> bool {
    ACCOUNT.with(|account| {
        let bytes_max = account.stack_bytes_max.get();
        if bytes <= bytes_max.unwrap_or(COMMITTED_STACK_BYTES_MAX) {
            return true;
        }
        if bytes_max.is_none() || account.write_bytes_max.get().is_some() {
            disk::record_failure(LocalFailure {
                operation: disk::STACK_LIMIT_OPERATION,
                path: None,
                message: Error::StackExhausted.to_string(),
                cause: FailureCause::ResourceExhausted,
            });
        } else if account.scan.get() == ScanState::Inactive {
            account.denial.set(Some(ReadDenial::Stack));
        } else {
            account.scan.set(ScanState::DeniedStack);
        }
        false
    })
}

/// Records that an allocation of `bytes` was freed.
pub(crate) fn record_free(bytes: usize) {
    ACCOUNT.with(|account| account.used.set(account.used.get().wrapping_sub(bytes as i64)));
}

/// Records that memory outside SQLite, such as the current statement's buffered rows, does not fit in [`Share::Results`].
/// The read or write then fails in the same way as if SQLite had been denied memory.
pub(crate) fn record_result_denial(denial: Exhausted) {
    if ACCOUNT.with(|account| account.write_bytes_max.get().is_none()) {
        ACCOUNT.with(|account| account.denial.set(Some(ReadDenial::Heap(denial))));
        return;
    }
    disk::record_failure(LocalFailure {
        operation: disk::MEMORY_LIMIT_OPERATION,
        path: None,
        message: format!(
            "the rows that the write returns need more memory than this node has left for results ({} MB in total)",
            Share::Results.limit() >> 20
        ),
        cause: FailureCause::ResourceExhausted,
    });
}

/// Returns whether the memory monitor has canceled the read on this thread because the process is near its memory
/// limit. If so, [`take_memory_error`] returns the error.
pub(crate) fn is_read_canceled() -> bool {
    ACCOUNT.with(|account| {
        let checked = account.reservation.borrow().check_canceled();
        checked
            .inspect_err(|denial| account.denial.set(Some(ReadDenial::Heap(*denial))))
            .is_err()
    })
}

/// Returns whether the current read was denied memory. Its result must then not be used, even if SQLite reports
/// success. For example, `geopoly_area()` returns NULL if it cannot allocate the polygon.
pub(crate) fn was_denied_memory() -> bool {
    ACCOUNT.with(|account| account.denial.get().is_some())
}

/// Returns the error message if the current read was denied memory, and clears the recorded error.
pub(crate) fn take_memory_error() -> Option<String> {
    take_memory_denial().map(|denial| denial.to_string())
}

/// Like [`take_memory_error`], but returns the denial itself.
pub(crate) fn take_memory_denial() -> Option<ReadDenial> {
    ACCOUNT.with(|account| account.denial.take())
}

/// Returns [`Error::Busy`] if the current read was denied memory, and `error` otherwise. Use this when a connection
/// fails to open. An exhausted stack is reported as such, because waiting would not help.
pub(crate) fn busy_if_out_of_memory(error: Error) -> Error {
    match take_memory_denial() {
        Some(ReadDenial::Heap(_)) => Error::Busy,
        Some(ReadDenial::Stack) => Error::StackExhausted,
        None => error,
    }
}

/// Returns whether this node has enough memory for a schema that occupies `bytes` after the current write. If not,
/// records resource exhaustion.
///
/// The token limit in `complexity::check_schema_size` is not enough, because a short index definition can cover
/// thousands of columns. The schema may use only a third of the memory limit for a write, because integrity checks,
/// backups and readers need their own copies.
pub(crate) fn check_schema_memory(bytes: usize) -> bool {
    let bytes_max = ACCOUNT.with(|account| account.write_bytes_max.get().map(|bytes_max| bytes_max / 3));
    let exceeded = bytes_max.filter(|bytes_max| bytes as i64 > *bytes_max);
    exceeded
        .inspect(|bytes_max| record_limit_exceeded("schema", *bytes_max))
        .is_none()
}
