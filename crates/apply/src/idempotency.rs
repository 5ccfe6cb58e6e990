//! Idempotency keys make it safe to retry a write (invariant D9).
//!
//! If a connection drops after a write was sent, the sender cannot know whether the write was committed. For example,
//! the leader may have replicated `UPDATE account SET balance = balance - 10` and crashed before it responded. A blind
//! retry would subtract twice. The sender therefore attaches a unique key. When an entry carries a key that is already
//! stored, every node skips its statements and returns the stored reply.
//!
//! There are two kinds of keys, and both are part of the replicated state:
//!
//! * A *client key* is chosen by a client. It is stored with its reply, by default for a day if the size limit allows.
//! * A *forward key* is attached by a node that forwards a write to the leader, so that the node can retry if the
//!   leader's response is lost. The key is a sequence number, stored as one bit in a sliding window. The reply is
//!   cached only in memory. Each process generates several independently numbered series of forward keys, and each
//!   series has its own window.
//!
//! ```text
//!  forward keys    highest ──────────────────── highest − WINDOW_SIZE
//!                  1 0 1 1 1 0 …     1 = applied       older: rejected, outcome unknown
//!
//!  client keys     oldest ──────────────────────────────────► newest
//!                  hash   hash   hash   hash   hash   hash   hash
//!                                              reply  reply  reply      at most a quarter of the size limit
//! ```
//!
//! Windows do not expire. Once there are [`WINDOWS_MAX`] windows, a new window evicts the least recently used window.
//!
//! An evicted client key is indistinguishable from a new key. A client can therefore also send a log index from before
//! its first attempt, which lets the applier determine whether the key may have been evicted.
//!
//! When disk space is short, the leader lowers the size limit in its entries. Eviction comes first, so that a write can
//! reuse the pages that it frees.
//!
//! Invariants:
//!
//! * Which keys are stored and evicted depends only on the log, because each entry carries the age and size limits
//!   (invariant D3).
//! * A forwarded write, or a write that carries such an index, never runs if its key may have been evicted. It
//!   is rejected with an error that reports its outcome as unknown.
//! * The newest key is never evicted, because an empty table would not show that keys have been evicted.
//! * A clock jump cannot expire all keys, because stored keys age by at most [`AGE_STEP_MAX_US`] each time a new key is
//!   added.
//! * On a quiet database, a key therefore outlasts its age limit. From version 9 on, a request with such a key is
//!   rejected. It may be a new request, which must not be skipped silently, or a retry after a clock jump, which must
//!   not run twice.

use std::collections::{BTreeMap, VecDeque};

use memory::{Reservation, Share};
use prost::Message;
use protocol::fault;
use protocol::request::{
    ClientKey, ForwardKey, IdempotencyKey, KEY_EXPIRED, KEY_REUSED, KeyOrigin, REPLY_NOT_KEPT, ReplyOutcome, WriteReply,
};
use protocol::version::ClusterVersion;
use sqlite::{DatabaseWriter, Error, StoredKey, StoredReply, StoredWindow, SystemTables, WriteTransaction};

use crate::entry::{Entry, EntryBody};

/// Maximum size of a stored reply. A larger reply is stored [without its results](WriteReply::without_results).
const STORED_REPLY_BYTES_MAX: usize = 16 * 1024;
// Stored replies are replicated state, so no node may omit rows from a reply that is small enough (invariant D3).
const _: () = assert!(STORED_REPLY_BYTES_MAX <= sqlite::UNRESERVED_ROWS_BYTES_MAX);
/// A reply of this size, such as the outcome of a COMMIT, is stored in full regardless of the size limit.
const SMALL_REPLY_BYTES_MAX: usize = 512;
/// Number of sequence numbers that a sliding window of forward keys covers. The forwarding node keeps its pending
/// writes inside the window.
const WINDOW_SIZE: u64 = ForwardKey::WINDOW_SIZE;
/// Maximum number of forward key windows. After each restart, a node uses a new window for each of its series of
/// forward keys, typically two.
const WINDOWS_MAX: usize = 1024;
/// Maximum number of replies to forwarded writes that are cached in memory.
const FORWARD_REPLIES_MAX: usize = 1024;
/// Maximum total size of those replies.
const FORWARD_REPLIES_BYTES_MAX: usize = 4 << 20;

const REPLY_NOT_STORED_MESSAGE: &str =
    "this request was already executed, but its response is not stored; check the data to see whether it succeeded";
const RESULTS_TOO_LARGE_REASON: &str = "its results are too large to store for a retry";
const OTHER_ATTEMPT_REASON: &str = "another attempt of the request received its results";
const KEY_TOO_OLD_MESSAGE: &str =
    "could not determine whether this request was applied: its idempotency key is too old";

/// The range of client idempotency keys that are still stored. The oldest keys are evicted first, so the range always
/// ends at the most recent key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KnownKeys {
    /// The client keys of all writes after this log index are still stored. This field is 0 if no key has ever been
    /// evicted.
    pub since_index: u64,
    /// Timestamp of the oldest stored key, in microseconds since the Unix epoch. 0 if no key has ever been evicted.
    pub since_us: i64,
    /// Number of stored keys.
    pub count: u64,
}

/// The result of looking up a write's idempotency key.
pub(crate) enum KeyLookup {
    /// The key is new or the write has no key, so the write should run.
    New,
    /// The write must not run. Contains its stored reply, or the error that rejects it.
    Resolved(WriteReply),
}

/// Identifies a window by the `incarnation` (the forwarding process) and the `series_id` of its forward keys.
type WindowKey = (u64, u64);

/// Tracks the idempotency keys in the database, and caches recent replies to forwarded writes.
pub(crate) struct IdempotencyKeys {
    /// The range of stored client keys as of the last commit.
    known: KnownKeys,
    /// The range of stored client keys, including the keys added by the current transaction, or `None` if the
    /// transaction has not added a key.
    known_pending: Option<KnownKeys>,
    windows: BTreeMap<WindowKey, StoredWindow>,
    /// Undo log: the previous state of each window that the current transaction has changed, or `None` for a new
    /// window.
    undo_log: BTreeMap<WindowKey, Option<StoredWindow>>,
    replies: VecDeque<CachedReply>,
    /// The total size of the encoded `replies`.
    replies_memory: Reservation,
}

/// The reply to a forwarded write. It is kept encoded, because a reply with many results is ten times larger otherwise.
struct CachedReply {
    key: ForwardKey,
    index: u64,
    encoded: Vec<u8>,
}

impl KnownKeys {
    /// Returns the next size limit to try for a write that would grow the database on a full disk despite the limit
    /// `bytes_max`, or `None` if there is nothing left to evict. The first limit evicts only replies, the second also
    /// half of the keys, and the third all that it can.
    pub fn find_lower_limit(&self, bytes_max: u64) -> Option<u64> {
        let key_bytes = (self.count + 1) * ESTIMATED_KEY_BYTES;
        let fitting_bytes = key_bytes + key_bytes.div_ceil(REPLY_BYTES_DIVISOR - 1);
        let mut limits = [fitting_bytes, fitting_bytes / 2, 1].into_iter();
        limits.find(|limit| *limit < nonzero_or(bytes_max, DEFAULT_KEYS_BYTES_MAX))
    }

    fn new(first: &StoredKey, last: &StoredKey) -> Self {
        Self {
            since_index: keys_complete_since(first),
            since_us: if first.number == 1 { 0 } else { first.clock_us },
            count: last.number + 1 - first.number,
        }
    }
}

/// Returns the log index after which no client key has been evicted, or 0 if `first`, the oldest stored key, is the
/// first key that was ever stored.
fn keys_complete_since(first: &StoredKey) -> u64 {
    if first.number == 1 { 0 } else { first.index - 1 }
}

impl IdempotencyKeys {
    /// Loads the windows and the range of client keys from the database.
    pub(crate) fn load(writer: &DatabaseWriter) -> Result<Self, Error> {
        let windows = writer.system_tables().windows()?;
        Ok(Self {
            known: read_known_keys(writer.system_tables())?,
            known_pending: None,
            windows: windows
                .into_iter()
                .map(|window| ((window.incarnation, window.boot), window))
                .collect(),
            undo_log: BTreeMap::new(),
            replies: VecDeque::new(),
            replies_memory: Reservation::new(Share::Caches),
        })
    }

    /// Reloads the state after pending commits were discarded. Keeps the cached replies to the remaining entries, because
    /// the nodes that forwarded those writes may still retry them.
    pub(crate) fn reload(&mut self, writer: &DatabaseWriter) -> Result<(), Error> {
        self.on_rollback(writer.committed().applied.map_or(0, |at| at.index));
        let loaded = Self::load(writer)?;
        self.known = loaded.known;
        self.windows = loaded.windows;
        Ok(())
    }

    /// Returns the range of stored client keys as of the last commit.
    pub(crate) fn known_keys(&self) -> KnownKeys {
        self.known
    }

    /// Checks whether `entry`, which has `key`, should run.
    pub(crate) fn check_key(
        &mut self,
        tables: SystemTables<'_>,
        entry: &Entry,
        key: Option<&IdempotencyKey>,
    ) -> Result<KeyLookup, Error> {
        let index = entry.position.index;
        match key_origin(key) {
            None => Ok(KeyLookup::New),
            Some(KeyOrigin::Client(key)) => check_client_key(tables, entry, key),
            Some(KeyOrigin::Forward(key)) => {
                fault!(IgnoreForwardKey, return Ok(KeyLookup::New));
                Ok(self.check_forward_key(index, key))
            }
        }
    }

    /// Evicts what exceeds a lowered size limit in `key`, before the statements of its write run. On a full disk, they
    /// could not allocate a page otherwise, and their failure would also undo any later eviction.
    pub(crate) fn make_room(
        &self,
        write: &mut WriteTransaction<'_>,
        key: Option<&IdempotencyKey>,
    ) -> Result<(), Error> {
        if let Some(KeyOrigin::Client(key)) = key_origin(key)
            && (1..DEFAULT_KEYS_BYTES_MAX).contains(&key.bytes_max)
            && let Some(newest) = write.system_tables().last_key()?
        {
            let limits = KeyLimits::of(key);
            evict_replies(write, read_cumulative_reply_bytes(write.system_tables())?, &limits)?;
            // `store_key` follows in the same entry, and records the new range of keys.
            evict_keys(write, &newest, &limits)?;
        }
        Ok(())
    }

    /// Stores the key and the reply of a write that has run.
    pub(crate) fn store_key(
        &mut self,
        write: &mut WriteTransaction<'_>,
        index: u64,
        key: Option<&IdempotencyKey>,
        reply: &WriteReply,
    ) -> Result<(), Error> {
        match key_origin(key) {
            None => Ok(()),
            Some(KeyOrigin::Client(key)) => {
                self.known_pending = Some(store_client_key(write, index, key, reply)?);
                Ok(())
            }
            Some(KeyOrigin::Forward(key)) => {
                self.mark_forward_key_applied(index, key);
                self.cache_reply(CachedReply {
                    key: *key,
                    index,
                    encoded: encode_for_retry(reply, STORED_REPLY_BYTES_MAX),
                });
                Ok(())
            }
        }
    }

    /// Adds `reply` to the cache, and evicts the oldest replies that exceed its limits.
    fn cache_reply(&mut self, reply: CachedReply) {
        let mut bytes = self.replies_memory.bytes() + reply.encoded.len();
        while (self.replies.len() >= FORWARD_REPLIES_MAX || bytes > FORWARD_REPLIES_BYTES_MAX)
            && let Some(oldest) = self.replies.pop_front()
        {
            bytes -= oldest.encoded.len();
        }
        self.replies.push_back(reply);
        self.replies_memory.resize(bytes);
    }

    /// Writes the changed windows to the database within the current transaction.
    pub(crate) fn write_windows(&self, write: &mut WriteTransaction<'_>) -> Result<(), Error> {
        for key @ (incarnation, boot) in self.undo_log.keys() {
            match self.windows.get(key) {
                Some(window) => write.system_tables_mut().store_window(window)?,
                None => write.system_tables_mut().delete_window(*incarnation, *boot)?,
            }
        }
        Ok(())
    }

    /// Finalizes the in-memory state after a commit.
    pub(crate) fn on_commit(&mut self) {
        self.undo_log.clear();
        self.known = self.known_pending.take().unwrap_or(self.known);
    }

    /// Restores the in-memory state after a rollback to log index `applied`.
    pub(crate) fn on_rollback(&mut self, applied: u64) {
        for (key, window) in std::mem::take(&mut self.undo_log) {
            match window {
                Some(window) => self.windows.insert(key, window),
                None => self.windows.remove(&key),
            };
        }
        while let Some(reply) = self.replies.pop_back_if(|reply| reply.index > applied) {
            let bytes = self.replies_memory.bytes() - reply.encoded.len();
            self.replies_memory.resize(bytes);
        }
        self.known_pending = None;
    }

    fn check_forward_key(&self, index: u64, key: &ForwardKey) -> KeyLookup {
        let window = self.windows.get(&(key.incarnation, key.series_id));
        if window.is_some_and(|window| key.sequence + WINDOW_SIZE <= window.highest) {
            return reject_write(index, KEY_TOO_OLD_MESSAGE, KEY_EXPIRED);
        }
        if window.is_some_and(|window| is_sequence_applied(window, key.sequence)) {
            let known = self
                .replies
                .iter()
                .rev()
                .find(|known| is_same_forward_key(&known.key, key));
            return match known.map(|known| WriteReply::decode(&known.encoded[..])) {
                Some(Ok(reply)) => KeyLookup::Resolved(reply),
                Some(Err(_)) | None => reject_write(index, REPLY_NOT_STORED_MESSAGE, REPLY_NOT_KEPT),
            };
        }
        // The bit is not set, but an earlier attempt may have been recorded in a window that has since been evicted.
        if key.issued_at < self.windows_complete_since() {
            return reject_write(index, KEY_TOO_OLD_MESSAGE, KEY_EXPIRED);
        }
        KeyLookup::New
    }

    /// Returns the log index after which no forward key has been lost to window eviction, or 0 if no window can have
    /// been evicted yet.
    ///
    /// The least recently used window is evicted first, so an evicted window's last write is older than the last write
    /// of every remaining window.
    fn windows_complete_since(&self) -> u64 {
        if self.windows.len() < WINDOWS_MAX {
            return 0;
        }
        self.windows
            .values()
            .map(|window| window.last_used_index)
            .min()
            .unwrap_or(0)
    }

    /// Evicts the least recently used window of forward keys.
    fn evict_oldest_window(&mut self) {
        let oldest = self.windows.iter().min_by_key(|(_, window)| window.last_used_index);
        if let Some(key) = oldest.map(|(key, _)| *key) {
            let window = self.windows.remove(&key);
            self.undo_log.entry(key).or_insert(window);
        }
    }

    fn mark_forward_key_applied(&mut self, index: u64, key: &ForwardKey) {
        let window_key = (key.incarnation, key.series_id);
        if !self.windows.contains_key(&window_key) && self.windows.len() >= WINDOWS_MAX {
            self.evict_oldest_window();
        }
        let before = self.windows.get(&window_key).cloned();
        self.undo_log.entry(window_key).or_insert(before);
        let window = self.windows.entry(window_key).or_insert_with(|| StoredWindow {
            incarnation: key.incarnation,
            boot: key.series_id,
            last_used_index: index,
            highest: key.sequence,
            bits: vec![0; (WINDOW_SIZE / 8) as usize],
        });
        window.last_used_index = index;
        // The bitmap is a ring buffer, so sequence numbers that are `WINDOW_SIZE` apart share a bit. Clear the bits
        // that the window slides over.
        let new_sequences = window.highest + 1..=key.sequence;
        for sequence in new_sequences.clone().take(WINDOW_SIZE as usize) {
            set_sequence_bit(window, sequence, false);
        }
        if key.sequence > window.highest + WINDOW_SIZE {
            window.bits.fill(0);
        }
        window.highest = window.highest.max(key.sequence);
        set_sequence_bit(window, key.sequence, true);
    }
}

fn key_origin(key: Option<&IdempotencyKey>) -> Option<&KeyOrigin> {
    key.and_then(|key| key.origin.as_ref())
}

fn is_same_forward_key(one: &ForwardKey, other: &ForwardKey) -> bool {
    (one.incarnation, one.series_id, one.sequence) == (other.incarnation, other.series_id, other.sequence)
}

fn reject_write(index: u64, message: &str, code: &str) -> KeyLookup {
    let mut reply = WriteReply::failed(message, code);
    reply.index = index;
    KeyLookup::Resolved(reply)
}

fn bit_position(sequence: u64) -> (usize, u8) {
    let bit = sequence % WINDOW_SIZE;
    ((bit / 8) as usize, 1 << (bit % 8))
}

fn is_sequence_applied(window: &StoredWindow, sequence: u64) -> bool {
    let (byte, mask) = bit_position(sequence);
    sequence <= window.highest && window.bits.get(byte).is_some_and(|bits| bits & mask != 0)
}

fn set_sequence_bit(window: &mut StoredWindow, sequence: u64, is_applied: bool) {
    let (byte, mask) = bit_position(sequence);
    if let Some(bits) = window.bits.get_mut(byte) {
        *bits = if is_applied { *bits | mask } else { *bits & !mask };
    }
}

/// Default retention time for client keys, in microseconds.
const DEFAULT_KEY_AGE_MAX_US: u64 = 24 * 3600 * 1_000_000;
/// Default size limit for client keys and their replies.
pub const DEFAULT_KEYS_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// Stored replies may use at most `1 / REPLY_BYTES_DIVISOR` of the size limit. The rest is reserved for keys.
const REPLY_BYTES_DIVISOR: u64 = 4;
/// Estimated size of a key in the database: its row plus its entry in the index on key hashes, assuming that index
/// pages are two-thirds full.
const ESTIMATED_KEY_BYTES: u64 = 100;
/// Storage overhead of a reply, in addition to its content.
const REPLY_OVERHEAD_BYTES: u64 = 16;
/// Maximum amount, in microseconds, by which the stored keys age when a new key is added. This cap prevents a forward
/// clock jump from expiring all keys.
const AGE_STEP_MAX_US: i64 = 60 * 1_000_000;
/// Maximum number of keys that are evicted at a time. The same limit applies separately to evicted replies. Evicting
/// this many replies of minimal size frees enough space for one reply of maximum size.
const EVICTIONS_PER_WRITE_MAX: usize = STORED_REPLY_BYTES_MAX / REPLY_OVERHEAD_BYTES as usize;

const KEY_EXPIRED_MESSAGE: &str = "the request was not executed, because its idempotency key has expired: an earlier request used the key \
     longer ago than -idempotency-age-max; if this is a new request, send it with a new key";
const KEY_REUSED_MESSAGE: &str = "this idempotency key was already used with a different request";

/// Reads the range of stored client keys from the database.
fn read_known_keys(tables: SystemTables<'_>) -> Result<KnownKeys, Error> {
    let first = tables.first_key()?;
    let last = tables.last_key()?;
    let known = first.zip(last).map(|(first, last)| KnownKeys::new(&first, &last));
    Ok(known.unwrap_or_default())
}

/// Checks whether `entry`, which has the client key `key`, should run.
fn check_client_key(tables: SystemTables<'_>, entry: &Entry, key: &ClientKey) -> Result<KeyLookup, Error> {
    let index = entry.position.index;
    let Some(stored) = tables.find_key(&key.key)? else {
        return Ok(if may_have_been_evicted(tables, key)? {
            reject_write(index, KEY_TOO_OLD_MESSAGE, KEY_EXPIRED)
        } else {
            KeyLookup::New
        });
    };
    if stored.body_hash != key.body_hash {
        return Ok(reject_write(index, KEY_REUSED_MESSAGE, KEY_REUSED));
    }
    let reply = tables.find_reply(stored.index)?;
    Ok(match reply.as_deref().map(WriteReply::decode) {
        Some(Ok(reply)) if reply.attempt_id != key.attempt_id && key.is_single_attempt => {
            reject_write(index, KEY_REUSED_MESSAGE, KEY_REUSED)
        }
        Some(Ok(reply)) if has_expired(&stored, entry, key) && reports_execution(&reply) => {
            reject_write(index, KEY_EXPIRED_MESSAGE, KEY_EXPIRED)
        }
        // The client has seen the results of this attempt's transaction, which is not the transaction that committed.
        Some(Ok(reply)) if reply.attempt_id != key.attempt_id => {
            KeyLookup::Resolved(reply.without_results(OTHER_ATTEMPT_REASON))
        }
        Some(Ok(reply)) => KeyLookup::Resolved(reply),
        Some(Err(_)) | None => reject_write(stored.index, REPLY_NOT_STORED_MESSAGE, REPLY_NOT_KEPT),
    })
}

/// Returns whether `entry` arrives after the age limit of `key`, which is still `stored`. An abort has no timestamp,
/// and only requests the outcome of the earlier write.
fn has_expired(stored: &StoredKey, entry: &Entry, key: &ClientKey) -> bool {
    let EntryBody::Command(command) = &entry.body else {
        return false;
    };
    let age_us = command
        .clock_us()
        .map_or(0, |now_us| now_us.saturating_sub(stored.clock_us));
    command.version >= ClusterVersion::V9.number() && age_us > KeyLimits::of(key).age_max_us
}

/// Returns whether a client could take `reply` as a confirmation of its request. The keys of other replies may not have
/// advanced the clock, so their age is unknown.
fn reports_execution(reply: &WriteReply) -> bool {
    reply.error.is_none() || reply.outcome() == ReplyOutcome::Summarized
}

/// The limits that an entry sets for the stored client keys.
struct KeyLimits {
    reply_bytes_max: u64,
    keys_max: u64,
    age_max_us: i64,
}

impl KeyLimits {
    fn of(key: &ClientKey) -> Self {
        let bytes_max = nonzero_or(key.bytes_max, DEFAULT_KEYS_BYTES_MAX);
        let reply_bytes_max = bytes_max / REPLY_BYTES_DIVISOR;
        Self {
            reply_bytes_max,
            keys_max: (bytes_max - reply_bytes_max) / ESTIMATED_KEY_BYTES,
            age_max_us: i64::try_from(nonzero_or(key.age_max_us, DEFAULT_KEY_AGE_MAX_US)).unwrap_or(i64::MAX),
        }
    }
}

/// Stores a client key with the reply of its write, after evicting the keys and replies that they displace.
fn store_client_key(
    write: &mut WriteTransaction<'_>,
    index: u64,
    key: &ClientKey,
    reply: &WriteReply,
) -> Result<KnownKeys, Error> {
    let clock_us = write.state().clock_us;
    let last = write.system_tables().last_key()?.unwrap_or(StoredKey {
        clock_us,
        ..StoredKey::default()
    });
    // Key ages use a logical clock that never goes backward and advances by a bounded step, so that a leader with an
    // incorrect system clock cannot expire all keys.
    let elapsed_us = clock_us.saturating_sub(last.clock_us).max(0);
    let step_us = elapsed_us.min(AGE_STEP_MAX_US);
    fault!(AgeByClock, let step_us = elapsed_us);
    let stored = StoredKey {
        index,
        body_hash: key.body_hash,
        number: last.number + 1,
        age_us: last.age_us.saturating_add(step_us),
        clock_us,
    };
    let limits = KeyLimits::of(key);
    let reply = WriteReply {
        attempt_id: key.attempt_id,
        ..without_timings(reply)
    };
    let full_reply_bytes_max = usize::try_from(limits.reply_bytes_max)
        .unwrap_or(usize::MAX)
        .clamp(SMALL_REPLY_BYTES_MAX, STORED_REPLY_BYTES_MAX);
    let encoded = encode_for_retry(&reply, full_reply_bytes_max);
    let cumulative_bytes =
        read_cumulative_reply_bytes(write.system_tables())? + encoded.len() as u64 + REPLY_OVERHEAD_BYTES;
    // Evict first, so that the new rows can reuse the freed pages.
    evict_replies(write, cumulative_bytes, &limits)?;
    let first = evict_keys(write, &stored, &limits)?;
    write.system_tables_mut().store_key(&key.key, &stored)?;
    write.system_tables_mut().store_reply(
        StoredReply {
            index,
            cumulative_bytes,
        },
        &encoded,
    )?;
    Ok(KnownKeys::new(&first, &stored))
}

/// Evicts the keys before `newest` that exceed `limits`, and returns the oldest remaining key. `newest` must be stored
/// by the end of the entry.
fn evict_keys(write: &mut WriteTransaction<'_>, newest: &StoredKey, limits: &KeyLimits) -> Result<StoredKey, Error> {
    let mut first = write.system_tables().first_key()?.unwrap_or(*newest);
    for _ in 0..EVICTIONS_PER_WRITE_MAX {
        let is_old = newest.age_us - first.age_us > limits.age_max_us;
        let is_within_limit = newest.number - first.number < limits.keys_max;
        if first == *newest || (is_within_limit && !is_old) {
            break;
        }
        write.system_tables_mut().delete_key(first.index)?;
        first = write.system_tables().first_key()?.unwrap_or(*newest);
    }
    Ok(first)
}

/// Encodes what a retry receives: `reply` itself, or its summary if it exceeds `bytes_max`.
fn encode_for_retry(reply: &WriteReply, bytes_max: usize) -> Vec<u8> {
    if reply.encoded_len() <= bytes_max && !reply.has_omitted_rows() {
        return reply.encode_to_vec();
    }
    let summary = WriteReply {
        attempt_id: reply.attempt_id,
        ..reply.without_results(RESULTS_TOO_LARGE_REASON)
    };
    summary.encode_to_vec()
}

/// Returns the running total of reply sizes. Subtracting the totals of two rows gives the space that the replies between
/// them use.
fn read_cumulative_reply_bytes(tables: SystemTables<'_>) -> Result<u64, Error> {
    Ok(tables.last_reply()?.map_or(0, |last| last.cumulative_bytes))
}

/// Evicts the replies that exceed `limits` once the running total has reached `cumulative_bytes`.
fn evict_replies(write: &mut WriteTransaction<'_>, cumulative_bytes: u64, limits: &KeyLimits) -> Result<(), Error> {
    let bytes_max = limits.reply_bytes_max;
    for _ in 0..EVICTIONS_PER_WRITE_MAX {
        match write.system_tables().first_reply()? {
            Some(first) if cumulative_bytes - first.cumulative_bytes > bytes_max => {
                write.system_tables_mut().delete_reply(first.index)?
            }
            Some(_) | None => break,
        }
    }
    Ok(())
}

/// Returns whether `key`, which is not stored, may have been stored earlier and then evicted. Always false if the write
/// has no [`ClientKey::since_index`].
fn may_have_been_evicted(tables: SystemTables<'_>, key: &ClientKey) -> Result<bool, Error> {
    if key.since_index == 0 {
        return Ok(false);
    }
    let first = tables.first_key()?;
    Ok(first.is_some_and(|first| key.since_index < keys_complete_since(&first)))
}

fn nonzero_or(value: u64, default: u64) -> u64 {
    if value == 0 { default } else { value }
}

/// Returns a copy of `reply` without timings, which differ between nodes and must not become replicated state.
fn without_timings(reply: &WriteReply) -> WriteReply {
    let mut reply = reply.clone();
    for outcome in &mut reply.outcomes {
        outcome.elapsed_ns = 0;
    }
    reply
}
