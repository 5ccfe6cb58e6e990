//! The memory pool, which divides the memory limit into one [`Share`] per purpose and tracks the [`Reservation`]s that
//! are taken from each share.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

#[cfg(test)]
mod tests;

/// A reservation of at most this size is *small*. The last eighth of each share is kept for small reservations, so that
/// large requests cannot starve ordinary ones.
pub(crate) const SMALL_RESERVATION_BYTES_MAX: usize = 64 * 1024;

/// A reservation of at most this size is never canceled under memory pressure, so that single-row reads and small
/// writes keep working.
const UNCANCELABLE_BYTES_MAX: usize = 16 * 1024;

/// The memory limit until [`set_limit`] is called. It is effectively unlimited, but low enough that adding up
/// reservations cannot overflow.
const UNLIMITED: usize = usize::MAX / 4;

/// The size of [`Share::Headers`]. Anonymous clients can fill that share, so it does not grow with the memory limit. It
/// has room for the largest request head in raw and parsed form.
const HEADERS_SHARE_BYTES: usize = 4 * 1024 * 1024;

/// A [`Quota`] is this fraction of its share.
const QUOTA_DIVISOR: usize = 8;

/// A part of the node's memory that is set aside for one purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// Large request headers. They have their own share because they arrive before the client is authenticated.
    Headers,
    /// Request bodies and WebSocket messages, in raw and parsed form.
    Requests,
    /// SQLite's working memory for queries, and responses that clients have not read yet.
    Results,
    /// Writes that the leader has accepted and not applied yet.
    Writes,
    /// Writes in the queue of `/db/execute?queue`.
    QueuedWrites,
    /// SQLite's working memory for the write that is being executed, and for scans of a whole database.
    Apply,
    /// The statements of open interactive transactions, which are kept until COMMIT.
    Transactions,
    /// The statements and results of live queries.
    Subscriptions,
    /// Recent log entries, the log's index, and the page caches, parsed schemas and prepared statements of SQLite
    /// connections.
    Caches,
}

impl Share {
    /// All shares.
    pub const ALL: [Self; 9] = [
        Self::Headers,
        Self::Requests,
        Self::Results,
        Self::Writes,
        Self::QueuedWrites,
        Self::Apply,
        Self::Transactions,
        Self::Subscriptions,
        Self::Caches,
    ];

    /// Returns the share's name and its percentage of the memory limit. The percentages add up to 79. The rest is for
    /// program code, thread stacks, sockets and [`HEADERS_SHARE_BYTES`].
    ///
    /// * The largest reservation from `Results`, which is seven eighths of that share, is larger than `Apply`. Storing
    ///   a value and returning it each need memory for two copies, so a node can return any value that it was able to
    ///   store.
    /// * `Writes` is large enough for two copies of everything in `QueuedWrites` or in `Transactions`, so the content
    ///   of either share fits in a proposal.
    const fn name_and_percent(self) -> (&'static str, usize) {
        match self {
            Self::Headers => ("headers", 0),
            Self::Requests => ("requests", 10),
            Self::Results => ("results", 22),
            Self::Writes => ("writes", 8),
            Self::QueuedWrites => ("queued_writes", 2),
            Self::Apply => ("apply", 18),
            Self::Transactions => ("transactions", 4),
            Self::Subscriptions => ("subscriptions", 4),
            Self::Caches => ("caches", 11),
        }
    }

    /// Returns the name that appears in `/status`, `/metrics` and error messages.
    pub fn name(self) -> &'static str {
        self.name_and_percent().0
    }

    /// Returns the size of the share in bytes.
    pub fn limit(self) -> usize {
        POOL.share_limit(self)
    }

    /// Returns the size in bytes of the largest reservation that the share can grant.
    pub fn reservation_max(self) -> usize {
        POOL.large_reservation_limit(self)
    }

    /// Returns the number of bytes that are currently reserved.
    pub fn used(self) -> usize {
        POOL.used[self as usize].load(Relaxed)
    }

    /// Reserves `bytes` bytes. Fails like [`Reservation::try_resize`].
    pub fn reserve(self, bytes: usize) -> Result<Reservation, Exhausted> {
        let mut reservation = Reservation::new(self);
        reservation.try_resize(bytes).map(|()| reservation)
    }

    /// Converts `data` to `Bytes` and counts its size toward this share until the returned bytes are dropped; see
    /// [`Reservation::into_bytes`].
    pub fn track(self, data: Vec<u8>) -> Bytes {
        Reservation::new(self).into_bytes(data)
    }
}

/// The error for a reservation that was denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Exhausted {
    share: Share,
    limit: ExceededLimit,
    limit_bytes: usize,
    /// The size that the reservation would have had. A caller adds any other memory that it holds for the same work.
    pub needed_bytes: usize,
    /// Whether the reservation exceeds the share even on an idle node, so that a retry cannot succeed.
    pub is_too_large: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExceededLimit {
    Share,
    Quota,
}

impl fmt::Display for Exhausted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (owner, advice) = match self.limit {
            ExceededLimit::Quota => ("user", "send smaller requests, or fewer at a time"),
            ExceededLimit::Share if self.is_too_large => {
                ("node", "process less data per request, or give the node more memory")
            }
            ExceededLimit::Share => ("node", "try again later"),
        };
        write!(
            f,
            "the request needs more memory than this {owner} has left for {} ({} MB in total); {advice}",
            self.share.name().replace('_', " "),
            self.limit_bytes >> 20
        )
    }
}

/// Limits one user's reservations to an eighth of their share in total, so that the user cannot starve other users.
#[derive(Debug, Default)]
pub struct Quota {
    used: AtomicUsize,
}

/// The memory limit of the process, and the number of bytes that are reserved from each [`Share`].
#[derive(Debug)]
pub(crate) struct MemoryPool {
    limit: AtomicUsize,
    used: [AtomicUsize; Share::ALL.len()],
    /// Reservations above this size are canceled. It is `usize::MAX` unless the process is under memory pressure.
    cancel_above: AtomicUsize,
}

pub(crate) static POOL: MemoryPool = MemoryPool::new(UNLIMITED);

/// Sets the memory limit of the process in bytes. Call this once, before the node is opened.
pub fn set_limit(bytes: usize) {
    POOL.limit.store(bytes.min(UNLIMITED), Relaxed);
}

/// Returns the memory limit of the process in bytes.
pub fn limit() -> usize {
    POOL.limit.load(Relaxed)
}

/// Returns whether the real memory use of the process is near the limit. New work that needs untracked memory, such as
/// a thread or a SQLite connection, must then be rejected.
pub fn is_under_pressure() -> bool {
    POOL.cancel_above.load(Relaxed) != usize::MAX
}

impl MemoryPool {
    pub(crate) const fn new(limit: usize) -> Self {
        Self {
            limit: AtomicUsize::new(limit),
            used: [const { AtomicUsize::new(0) }; Share::ALL.len()],
            cancel_above: AtomicUsize::new(usize::MAX),
        }
    }

    fn share_limit(&self, share: Share) -> usize {
        match share {
            Share::Headers => HEADERS_SHARE_BYTES,
            _ => self.limit.load(Relaxed) / 100 * share.name_and_percent().1,
        }
    }

    /// Returns the number of bytes of `share` that reservations larger than [`SMALL_RESERVATION_BYTES_MAX`] may fill.
    fn large_reservation_limit(&self, share: Share) -> usize {
        self.share_limit(share) / 8 * 7
    }

    /// Cancels the largest reservations, which makes the requests that own them fail. Each call halves the size
    /// threshold for cancellation, so repeated calls cancel progressively smaller reservations.
    pub(crate) fn increase_pressure(&self) {
        let previous = self.cancel_above.load(Relaxed).min(self.limit.load(Relaxed) / 4);
        self.cancel_above
            .store((previous / 2).max(UNCANCELABLE_BYTES_MAX), Relaxed);
    }

    pub(crate) fn end_pressure(&self) {
        self.cancel_above.store(usize::MAX, Relaxed);
    }
}

/// Memory that is reserved from a [`Share`] until the reservation is dropped.
#[derive(Debug)]
pub struct Reservation {
    pool: &'static MemoryPool,
    share: Share,
    bytes: usize,
    quota: Option<Arc<Quota>>,
}

impl Reservation {
    /// Creates an empty reservation.
    pub const fn new(share: Share) -> Self {
        Self::in_pool(&POOL, share)
    }

    pub(crate) const fn in_pool(pool: &'static MemoryPool, share: Share) -> Self {
        Self {
            pool,
            share,
            bytes: 0,
            quota: None,
        }
    }

    /// Creates an empty reservation that also counts toward `quota`, if there is one.
    pub fn with_quota(share: Share, quota: Option<Arc<Quota>>) -> Self {
        Self {
            pool: &POOL,
            share,
            bytes: 0,
            quota,
        }
    }

    /// Moves the reservation to `quota`, even if it does not fit there.
    pub fn set_quota(&mut self, quota: Option<Arc<Quota>>) {
        if let Some(new) = &quota {
            new.used.fetch_add(self.bytes, Relaxed);
        }
        if let Some(old) = std::mem::replace(&mut self.quota, quota) {
            old.used.fetch_sub(self.bytes, Relaxed);
        }
    }

    /// Returns the number of reserved bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Resizes the reservation, even if that exceeds the share. Use this for data that is already in memory and cannot
    /// be discarded.
    pub fn resize(&mut self, bytes: usize) {
        if bytes != self.bytes {
            let change = bytes.wrapping_sub(self.bytes);
            self.pool.used[self.share as usize].fetch_add(change, Relaxed);
            if let Some(quota) = &self.quota {
                quota.used.fetch_add(change, Relaxed);
            }
            self.bytes = bytes;
        }
    }

    /// Resizes the reservation to `bytes`. Shrinking always succeeds.
    ///
    /// # Errors
    ///
    /// Fails if the share or the quota has too little memory left, or if the process is under memory pressure and the
    /// reservation is not small. The reservation is then unchanged.
    pub fn try_resize(&mut self, bytes: usize) -> Result<(), Exhausted> {
        if bytes <= self.bytes {
            self.resize(bytes);
            return Ok(());
        }
        let pool = self.pool;
        let more = bytes - self.bytes;
        let fill_max = match pool.cancel_above.load(Relaxed) {
            // Always grant memory for a very small result. The statement has already been executed, so denying the
            // reservation would only hide the outcome from the client.
            _ if bytes <= UNCANCELABLE_BYTES_MAX && self.share == Share::Results => usize::MAX,
            cancel_above if bytes <= SMALL_RESERVATION_BYTES_MAX.min(cancel_above) => pool.share_limit(self.share),
            usize::MAX => pool.large_reservation_limit(self.share),
            _ => 0,
        };
        let quota_bytes = || pool.share_limit(self.share) / QUOTA_DIVISOR;
        if let Some(quota) = &self.quota
            && !try_add(&quota.used, more, quota_bytes())
        {
            return Err(Exhausted {
                share: self.share,
                limit: ExceededLimit::Quota,
                limit_bytes: quota_bytes(),
                needed_bytes: bytes,
                is_too_large: false,
            });
        }
        if !try_add(&pool.used[self.share as usize], more, fill_max) {
            if let Some(quota) = &self.quota {
                quota.used.fetch_sub(more, Relaxed);
            }
            return Err(self.exhausted_error(bytes));
        }
        self.bytes = bytes;
        Ok(())
    }

    /// Adds `bytes` to the reservation. Fails like [`Self::try_resize`].
    pub fn try_grow(&mut self, bytes: usize) -> Result<(), Exhausted> {
        self.try_resize(self.bytes.saturating_add(bytes))
    }

    /// Fails if this reservation has been canceled because the process is near its memory limit. Work that can run for
    /// a long time without growing its reservation calls this periodically.
    pub fn check_canceled(&self) -> Result<(), Exhausted> {
        if self.bytes > self.pool.cancel_above.load(Relaxed) {
            Err(self.exhausted_error(self.bytes))
        } else {
            Ok(())
        }
    }

    /// Converts `data` to `Bytes` that own this reservation. The reservation is resized to the length of `data`, and is
    /// released when the returned bytes are dropped. Data of up to 64 KiB is not counted toward the share, which saves
    /// an allocation for most responses.
    pub fn into_bytes(mut self, data: Vec<u8>) -> Bytes {
        if data.len() <= SMALL_RESERVATION_BYTES_MAX {
            return data.into();
        }
        self.resize(data.len());
        self.attach_to(data.into())
    }

    /// Returns `data` as `Bytes` that own this reservation, which is released when they are dropped.
    pub fn attach_to(self, data: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBytes {
            data,
            _reservation: self,
        })
    }

    pub(crate) fn take(&mut self) -> Self {
        debug_assert!(self.quota.is_none(), "the quota would be lost");
        std::mem::replace(self, Self::in_pool(self.pool, self.share))
    }

    fn exhausted_error(&self, bytes: usize) -> Exhausted {
        Exhausted {
            share: self.share,
            limit: ExceededLimit::Share,
            limit_bytes: self.pool.share_limit(self.share),
            needed_bytes: bytes,
            is_too_large: bytes > self.pool.large_reservation_limit(self.share),
        }
    }
}

/// Adds `bytes` to `used`, unless the sum would exceed `limit`. Returns whether it did.
fn try_add(used: &AtomicUsize, bytes: usize, limit: usize) -> bool {
    let add = |used: usize| used.checked_add(bytes).filter(|used| *used <= limit);
    used.try_update(Relaxed, Relaxed, add).is_ok()
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

struct ReservedBytes {
    data: Bytes,
    _reservation: Reservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}
