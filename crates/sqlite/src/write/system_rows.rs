//! Reads and writes the rows of the system tables, other than the replica's state.
//!
//! They store the clients' idempotency keys, the replies for those keys, the sliding windows that record which
//! forwarded writes have been applied, and the loads in progress. The `apply` crate decides when they expire.

use protocol::rows::CellRef;
use xxhash_rust::xxh3::xxh3_128;

use crate::error::Error;
use crate::write::engine::Engine;

const SELECT_KEY: &str = "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys WHERE hash=?1";
const SELECT_FIRST_KEY: &str =
    "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys ORDER BY idx LIMIT 1";
const SELECT_LAST_KEY: &str =
    "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys ORDER BY idx DESC LIMIT 1";
const INSERT_KEY: &str =
    "INSERT INTO sqlite_quorlite_keys(idx, hash, body, number, age_us, clock_us) VALUES(?1,?2,?3,?4,?5,?6)";
const DELETE_KEY: &str = "DELETE FROM sqlite_quorlite_keys WHERE idx=?1";
const SELECT_REPLY: &str = "SELECT reply FROM sqlite_quorlite_replies WHERE idx=?1";
const SELECT_FIRST_REPLY: &str = "SELECT idx, through FROM sqlite_quorlite_replies ORDER BY idx LIMIT 1";
const SELECT_LAST_REPLY: &str = "SELECT idx, through FROM sqlite_quorlite_replies ORDER BY idx DESC LIMIT 1";
const INSERT_REPLY: &str = "INSERT INTO sqlite_quorlite_replies(idx, through, reply) VALUES(?1,?2,?3)";
const DELETE_REPLY: &str = "DELETE FROM sqlite_quorlite_replies WHERE idx=?1";
const SELECT_WINDOWS: &str = "SELECT incarnation, boot, used, highest, bits FROM sqlite_quorlite_windows";
const UPSERT_WINDOW: &str =
    "REPLACE INTO sqlite_quorlite_windows(incarnation, boot, used, highest, bits) VALUES(?1,?2,?3,?4,?5)";
const DELETE_WINDOW: &str = "DELETE FROM sqlite_quorlite_windows WHERE incarnation=?1 AND boot=?2";
pub(crate) const SELECT_LOADS: &str = "SELECT id, bytes, used FROM sqlite_quorlite_loads ORDER BY id";
const UPSERT_LOAD: &str = "REPLACE INTO sqlite_quorlite_loads(id, bytes, used) VALUES(?1,?2,?3)";
const DELETE_LOAD: &str = "DELETE FROM sqlite_quorlite_loads WHERE id=?1";

/// The metadata stored with the hash of a client's idempotency key.
///
/// `number` and `age_us` are cumulative, so the first and last rows are enough to compute how many keys are stored and
/// what time span they cover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredKey {
    /// The log index at which the write was applied.
    pub index: u64,
    /// Hash of the request body.
    pub body_hash: u64,
    /// Sequence number of the key, starting at 1.
    pub number: u64,
    /// Microseconds that elapsed between storing key number 1 and storing this key. Each gap between two consecutive
    /// keys is capped, so that a clock jump does not expire keys early.
    pub age_us: i64,
    /// Timestamp of the entry, in microseconds since the Unix epoch.
    pub clock_us: i64,
}

/// The location of a stored reply in `sqlite_quorlite_replies`. A stored reply is the saved outcome of a write that has
/// an idempotency key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredReply {
    /// The log index of the write.
    pub index: u64,
    /// Total size in bytes of all replies stored up to and including this reply. Replies that have since been deleted
    /// are included.
    pub cumulative_bytes: u64,
}

/// A sliding window that records which of a node's forwarded writes have been applied.
///
/// A node that forwards a write to the leader attaches an idempotency key, which consists of a series ID and a sequence
/// number. There is one window per series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredWindow {
    /// The forwarding node's incarnation, a number that uniquely identifies that node.
    pub incarnation: u64,
    /// The randomly generated ID of the series of keys that this window tracks.
    pub boot: u64,
    /// The log index of the last write with a key from this series.
    pub last_used_index: u64,
    /// The highest sequence number seen.
    pub highest: u64,
    /// Bitmap of the sequence numbers that have been applied, covering the window that ends at `highest`.
    pub bits: Vec<u8>,
}

/// A load in progress, as recorded in the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredLoad {
    /// The randomly generated load ID.
    pub id: u64,
    /// Number of bytes received.
    pub bytes: u64,
    /// The log index of the load's most recent chunk.
    pub last_index: u64,
}

/// Reads the system tables on the write connection, including the changes of its open transaction. Any error is a node
/// failure.
#[derive(Clone, Copy)]
pub struct SystemTables<'a> {
    engine: Engine<'a>,
}

/// Changes the system tables inside a transaction, so that a key is committed atomically with its write (invariant D2).
/// Any error is a node failure.
pub struct SystemTablesMut<'a> {
    engine: Engine<'a>,
}

impl<'a> SystemTables<'a> {
    pub(super) fn new(engine: Engine<'a>) -> Self {
        Self { engine }
    }

    /// Looks up a client's idempotency key.
    pub fn find_key(&self, key: &str) -> Result<Option<StoredKey>, Error> {
        self.query_key(SELECT_KEY, &[CellRef::Blob(&hash_key(key))])
    }

    /// Returns the oldest stored client key.
    pub fn first_key(&self) -> Result<Option<StoredKey>, Error> {
        self.query_key(SELECT_FIRST_KEY, &[])
    }

    /// Returns the newest stored client key.
    pub fn last_key(&self) -> Result<Option<StoredKey>, Error> {
        self.query_key(SELECT_LAST_KEY, &[])
    }

    /// Returns the encoded reply for the write applied at `index`, if it is stored.
    pub fn find_reply(&self, index: u64) -> Result<Option<Vec<u8>>, Error> {
        let mut found = None;
        self.query(SELECT_REPLY, &[CellRef::Integer(index as i64)], |row| {
            if let [CellRef::Blob(bytes)] = *row {
                found = Some(bytes.to_vec());
            }
        })?;
        Ok(found)
    }

    /// Returns the log index and cumulative size of the oldest stored reply.
    pub fn first_reply(&self) -> Result<Option<StoredReply>, Error> {
        self.query_reply(SELECT_FIRST_REPLY)
    }

    /// Returns the log index and cumulative size of the newest stored reply.
    pub fn last_reply(&self) -> Result<Option<StoredReply>, Error> {
        self.query_reply(SELECT_LAST_REPLY)
    }

    /// Returns the idempotency windows of all forwarding nodes, sorted by incarnation and series ID.
    pub fn windows(&self) -> Result<Vec<StoredWindow>, Error> {
        let mut windows = Vec::new();
        self.query(SELECT_WINDOWS, &[], |row| {
            let [
                CellRef::Integer(incarnation),
                CellRef::Integer(boot),
                CellRef::Integer(used),
                CellRef::Integer(highest),
                CellRef::Blob(bits),
            ] = *row
            else {
                return;
            };
            windows.push(StoredWindow {
                incarnation: incarnation as u64,
                boot: boot as u64,
                last_used_index: used as u64,
                highest: highest as u64,
                bits: bits.to_vec(),
            });
        })?;
        Ok(windows)
    }

    /// Returns the loads in progress.
    pub fn loads(&self) -> Result<Vec<StoredLoad>, Error> {
        let mut loads = Vec::new();
        self.query(SELECT_LOADS, &[], |row| {
            if let [CellRef::Integer(id), CellRef::Integer(bytes), CellRef::Integer(used)] = *row {
                loads.push(StoredLoad {
                    id: id as u64,
                    bytes: bytes as u64,
                    last_index: used as u64,
                });
            }
        })?;
        Ok(loads)
    }

    fn query_key(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<Option<StoredKey>, Error> {
        let mut found = None;
        self.query(sql, values, |row| {
            let [
                CellRef::Integer(index),
                CellRef::Integer(body),
                CellRef::Integer(number),
                CellRef::Integer(age_us),
                CellRef::Integer(clock_us),
            ] = *row
            else {
                return;
            };
            found = Some(StoredKey {
                index: index as u64,
                body_hash: body as u64,
                number: number as u64,
                age_us,
                clock_us,
            });
        })?;
        Ok(found)
    }

    fn query_reply(&self, sql: &'static str) -> Result<Option<StoredReply>, Error> {
        let mut found = None;
        self.query(sql, &[], |row| {
            if let [CellRef::Integer(index), CellRef::Integer(cumulative_bytes)] = *row {
                let index = index as u64;
                let cumulative_bytes = cumulative_bytes as u64;
                found = Some(StoredReply {
                    index,
                    cumulative_bytes,
                });
            }
        })?;
        Ok(found)
    }

    /// Runs an internal query, and passes each row to `on_row`.
    fn query(
        &self,
        sql: &'static str,
        values: &[CellRef<'_>],
        on_row: impl FnMut(&[CellRef<'_>]),
    ) -> Result<(), Error> {
        self.engine
            .run_internal_operation(format_args!("run `{sql}`"), |cached_connection| {
                cached_connection.for_each_row(sql, values, on_row)
            })
    }
}

impl<'a> SystemTablesMut<'a> {
    pub(super) fn new(engine: Engine<'a>) -> Self {
        Self { engine }
    }

    /// Stores the hash of a client's key, which must not be stored already.
    pub fn store_key(&self, key: &str, stored_key: &StoredKey) -> Result<(), Error> {
        self.engine.run_internal_with_values(
            INSERT_KEY,
            &[
                CellRef::Integer(stored_key.index as i64),
                CellRef::Blob(&hash_key(key)),
                CellRef::Integer(stored_key.body_hash as i64),
                CellRef::Integer(stored_key.number as i64),
                CellRef::Integer(stored_key.age_us),
                CellRef::Integer(stored_key.clock_us),
            ],
        )
    }

    /// Deletes the client idempotency key of the write that was applied at log index `index`, and that write's stored
    /// reply.
    pub fn delete_key(&self, index: u64) -> Result<(), Error> {
        self.delete_reply(index)?;
        self.engine
            .run_internal_with_values(DELETE_KEY, &[CellRef::Integer(index as i64)])
    }

    /// Stores an encoded reply.
    pub fn store_reply(&self, stored_reply: StoredReply, reply: &[u8]) -> Result<(), Error> {
        let index = stored_reply.index as i64;
        let cumulative_bytes = stored_reply.cumulative_bytes as i64;
        let values = [
            CellRef::Integer(index),
            CellRef::Integer(cumulative_bytes),
            CellRef::Blob(reply),
        ];
        self.engine.run_internal_with_values(INSERT_REPLY, &values)
    }

    /// Deletes the reply for the write applied at `index`, if it is stored.
    pub fn delete_reply(&self, index: u64) -> Result<(), Error> {
        self.engine
            .run_internal_with_values(DELETE_REPLY, &[CellRef::Integer(index as i64)])
    }

    /// Stores a forwarding node's idempotency window, replacing the previous window of the same key series.
    pub fn store_window(&self, window: &StoredWindow) -> Result<(), Error> {
        self.engine.run_internal_with_values(
            UPSERT_WINDOW,
            &[
                CellRef::Integer(window.incarnation as i64),
                CellRef::Integer(window.boot as i64),
                CellRef::Integer(window.last_used_index as i64),
                CellRef::Integer(window.highest as i64),
                CellRef::Blob(&window.bits),
            ],
        )
    }

    /// Deletes the idempotency window of the key series that `incarnation` and `boot` identify.
    pub fn delete_window(&self, incarnation: u64, boot: u64) -> Result<(), Error> {
        self.engine.run_internal_with_values(
            DELETE_WINDOW,
            &[CellRef::Integer(incarnation as i64), CellRef::Integer(boot as i64)],
        )
    }

    /// Records the progress of a load.
    pub fn save_load(&self, load: &StoredLoad) -> Result<(), Error> {
        let values = [load.id, load.bytes, load.last_index].map(|number| CellRef::Integer(number as i64));
        self.engine.run_internal_with_values(UPSERT_LOAD, &values)
    }

    /// Deletes the record of a load.
    pub fn delete_load(&self, id: u64) -> Result<(), Error> {
        self.engine
            .run_internal_with_values(DELETE_LOAD, &[CellRef::Integer(id as i64)])
    }
}

/// Returns the hash that is stored instead of a client's key.
fn hash_key(key: &str) -> [u8; 16] {
    xxh3_128(key.as_bytes()).to_be_bytes()
}
