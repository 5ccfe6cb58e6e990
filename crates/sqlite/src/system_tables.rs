//! Quorlite's system tables, which are stored inside the replicated database.
//!
//! The applied index and the idempotency keys are committed in the same SQLite transaction as the user's data. After a
//! crash, the database file therefore identifies exactly which log entries it contains (invariant D2).
//!
//! | Table | Content |
//! | --- | --- |
//! | `sqlite_quorlite` | one [`ReplicaState`] row, updated with every batch |
//! | `sqlite_quorlite_keys` | hashes of client idempotency keys |
//! | `sqlite_quorlite_replies` | the stored replies for those keys |
//! | `sqlite_quorlite_windows` | idempotency keys of writes that other nodes forwarded to the leader |
//! | `sqlite_quorlite_loads` | loads in progress (`transfer::load`) |
//!
//! SQLite reserves the `sqlite_` prefix. Users therefore cannot drop or alter these tables or create indexes or
//! triggers on them, and the shell commands `.tables` and `.dump` omit them. The tables are not part of the content
//! hash.

use bytes::Bytes;
use command::Position;
use command::rows::CellRef;
use rusqlite::config::DbConfig;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::clock;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus};
use crate::write::writer::DatabaseWriter;

#[cfg(test)]
mod tests;

/// Name prefix of the tables in which `quorlite run` stores an application's files. Clients other than `quorlite run`
/// cannot access these tables.
const APPLICATION_TABLE_PREFIX: &str = "quorlite_run_";

/// Version of the system table format that this release writes.
const FORMAT_VERSION: i64 = 1;
/// Tag that marks a prepared statement as internal, so that a user statement with the same SQL does not reuse it from
/// the statement cache.
pub(crate) const INTERNAL_STATEMENT_TAG: u32 = u32::MAX;
/// Name prefix of the system tables.
const SYSTEM_TABLE_PREFIX: &str = "sqlite_quorlite";
/// Error message for a client statement that accesses the tables in which `quorlite run` stores application files. Only
/// requests that are marked as coming from `quorlite run` may access those tables. They are ordinary tables rather than
/// system tables, so that backups include them.
pub(crate) const APPLICATION_TABLES_ERROR: &str =
    "tables named quorlite_run_… store application files and can only be accessed by `quorlite run`";

const CREATE_TABLES: &str = "
CREATE TABLE sqlite_quorlite(
  id INTEGER PRIMARY KEY, format INTEGER NOT NULL, term INTEGER, idx INTEGER, effect INTEGER NOT NULL,
  clock_us INTEGER NOT NULL, last_rowid INTEGER NOT NULL, changes INTEGER NOT NULL, total_changes INTEGER NOT NULL,
  membership_term INTEGER, membership_idx INTEGER, membership BLOB NOT NULL, settings BLOB NOT NULL
);
CREATE TABLE sqlite_quorlite_keys(
  idx INTEGER PRIMARY KEY, hash BLOB NOT NULL UNIQUE, body INTEGER NOT NULL, number INTEGER NOT NULL,
  age_us INTEGER NOT NULL, clock_us INTEGER NOT NULL
);
CREATE TABLE sqlite_quorlite_replies(idx INTEGER PRIMARY KEY, through INTEGER NOT NULL, reply BLOB NOT NULL);
CREATE TABLE sqlite_quorlite_windows(
  incarnation INTEGER NOT NULL, boot INTEGER NOT NULL, used INTEGER NOT NULL, highest INTEGER NOT NULL,
  bits BLOB NOT NULL, PRIMARY KEY(incarnation, boot)
) WITHOUT ROWID;
";
/// SQL that creates the table of loads in progress. Early databases of format version 1 do not have this table, so
/// [`create_missing`] adds it.
const CREATE_LOADS_TABLE: &str = "
CREATE TABLE IF NOT EXISTS sqlite_quorlite_loads(id INTEGER PRIMARY KEY, bytes INTEGER NOT NULL, used INTEGER NOT NULL);
";
const SELECT_DEFINITIONS: &str = "SELECT sql FROM sqlite_schema WHERE substr(name, 1, 15)='sqlite_quorlite'";
const SELECT_STATE: &str = "SELECT format, term, idx, effect, clock_us, last_rowid, changes, total_changes, membership_term, \
                    membership_idx, membership, settings FROM sqlite_quorlite WHERE id=1";
const REPLACE_STATE: &str = "REPLACE INTO sqlite_quorlite(id, format, term, idx, effect, clock_us, last_rowid, changes, \
                     total_changes, membership_term, membership_idx, membership, settings) \
                     VALUES(1,?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12)";

/// The single row of `sqlite_quorlite`: the replica's log position, along with the counters, membership and settings
/// that are replicated with the user's data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaState {
    /// The last applied entry, or `None` if no entry has been applied.
    pub applied: Option<Position>,
    /// Rolling hash of the effects of all applied entries.
    pub effect: u64,
    /// Timestamp of the latest entry, in microseconds since the Unix epoch.
    pub clock_us: i64,
    /// `last_insert_rowid()` after the last write.
    pub last_rowid: i64,
    /// `changes()` after the last write.
    pub changes: i64,
    /// `total_changes()` after the last write, counted from the first entry.
    pub total_changes: i64,
    /// Log position of the current membership, or `None` if there is none yet.
    pub membership_at: Option<Position>,
    /// The cluster membership, as encoded by the Raft layer.
    pub membership: Bytes,
    /// The encoded cluster settings. Empty until they are first set.
    pub settings: Bytes,
}

impl ReplicaState {
    /// Advances the replicated clock for an entry that was proposed at `clock_us` (microseconds since the Unix epoch).
    /// The clock can move backward if `clock_us` is far behind it; see [`clock::next_timestamp`].
    pub fn advance_clock(&mut self, clock_us: i64) {
        self.clock_us = clock::next_timestamp(self.clock_us, clock_us);
    }

    /// Returns an identifier for the current content of the database. Replicas that have applied the same entries have
    /// the same identifier, and it changes with every write and load.
    pub fn content_id(&self) -> u64 {
        content_id(self.effect, self.clock_us)
    }
}

/// Computes [`ReplicaState::content_id`]. The timestamp is included because every write changes the timestamp, even a
/// write that leaves the effect hash unchanged. A clock that moves backward can repeat a timestamp, but the effect hash
/// then normally differs.
pub(crate) fn content_id(effect: u64, clock_us: i64) -> u64 {
    xxh3_64(&[effect.to_le_bytes(), clock_us.to_le_bytes()].concat())
}

/// Returns whether `table` is one of Quorlite's system tables.
pub fn is_system_table(table: &str) -> bool {
    has_prefix(table, SYSTEM_TABLE_PREFIX)
}

/// Returns whether `quorlite run` stores application files in `table`.
pub(crate) fn is_application_table(table: &str) -> bool {
    has_prefix(table, APPLICATION_TABLE_PREFIX)
}

fn has_prefix(table: &str, prefix: &str) -> bool {
    table
        .get(..prefix.len())
        .is_some_and(|head| head.eq_ignore_ascii_case(prefix))
}

/// Whether a database contains Quorlite's system tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SystemTableStatus {
    /// The database is empty.
    Empty,
    /// The database has tables, but no valid system tables.
    Foreign,
    /// The system tables exist and contain this state.
    Present(ReplicaState),
    /// A newer release wrote the system tables. Contains their format version.
    Newer(i64),
}

/// Checks whether the database has system tables, and reads the replica state if it does.
///
/// # Errors
///
/// [`Error::Sqlite`] if the file is unreadable or is not a database.
pub fn read_status(connection: &Connection) -> Result<SystemTableStatus, Error> {
    let count = |sql: &str| connection.query_row(sql, [], |row| row.get::<_, i64>(0));
    let state_tables = count("SELECT count(*) FROM sqlite_schema WHERE name='sqlite_quorlite'")
        .map_err(Error::sqlite("read the schema"))?;
    if state_tables == 0 {
        let others = count("SELECT count(*) FROM sqlite_schema").map_err(Error::sqlite("read the schema"))?;
        return Ok(if others == 0 {
            SystemTableStatus::Empty
        } else {
            SystemTableStatus::Foreign
        });
    }
    let format = connection
        .query_row("SELECT format FROM sqlite_quorlite WHERE id=1", [], |row| {
            row.get::<_, i64>(0)
        })
        .optional()
        .map_err(Error::sqlite("read the format version from the sqlite_quorlite table"))?;
    match format {
        Some(FORMAT_VERSION) => read_state(connection).map(SystemTableStatus::Present),
        Some(newer) if newer > FORMAT_VERSION => Ok(SystemTableStatus::Newer(newer)),
        Some(_) | None => Ok(SystemTableStatus::Foreign),
    }
}

/// Creates the system tables with the initial `state`. The connection must have no open transaction and no authorizer.
pub fn create(connection: &Connection, state: &ReplicaState) -> Result<(), Error> {
    let row = state_row(state).map(to_value);
    with_writable_schema(connection, |connection| {
        connection
            .execute_batch(&format!("BEGIN IMMEDIATE;{CREATE_TABLES}{CREATE_LOADS_TABLE}"))
            .and_then(|()| connection.execute(REPLACE_STATE, rusqlite::params_from_iter(row)))
            .and_then(|_| connection.execute_batch("COMMIT"))
    })
}

/// Adds the system tables that an older database is missing. The connection must have no open transaction and no
/// authorizer.
pub fn create_missing(connection: &Connection) -> Result<(), Error> {
    with_writable_schema(connection, |connection| connection.execute_batch(CREATE_LOADS_TABLE))
}

/// Returns whether a system table's definition differs from what [`create`] stored. No statement can change these
/// definitions, so a difference means that a schema page is corrupt.
pub(crate) fn has_corrupt_definition(connection: &CachedConnection) -> bool {
    let created = [CREATE_TABLES, &CREATE_LOADS_TABLE.replace("IF NOT EXISTS ", "")].concat();
    let mut missing: Vec<&str> = created.trim().split_terminator(';').map(str::trim).collect();
    let read = for_each_row(connection, SELECT_DEFINITIONS, &[], |row| {
        missing.retain(|sql| row != [CellRef::Text(sql.as_bytes())]);
    });
    read.is_ok() && !missing.is_empty()
}

/// Runs `work` with `writable_schema` enabled, which allows creating tables with reserved names.
fn with_writable_schema(
    connection: &Connection,
    work: impl FnOnce(&Connection) -> rusqlite::Result<()>,
) -> Result<(), Error> {
    let what = "create the system tables";
    let set_writable = |on: bool| {
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !on)
            .and_then(|_| connection.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, on))
            .map(drop)
            .map_err(Error::sqlite(what))
    };
    set_writable(true)?;
    let result = work(connection).map_err(Error::sqlite(what));
    set_writable(false)?;
    result
}

/// Reads the replica state.
///
/// # Errors
///
/// [`Error::Sqlite`] if the row is missing or malformed.
pub fn read_state(connection: &Connection) -> Result<ReplicaState, Error> {
    connection
        .query_row(SELECT_STATE, [], |row| {
            let position = |term: usize| -> rusqlite::Result<Option<Position>> {
                let term_index = (row.get::<_, Option<i64>>(term)?, row.get::<_, Option<i64>>(term + 1)?);
                Ok(match term_index {
                    (Some(term), Some(index)) => Some(Position {
                        term: term as u64,
                        index: index as u64,
                    }),
                    (None, _) | (_, None) => None,
                })
            };
            Ok(ReplicaState {
                applied: position(1)?,
                effect: row.get::<_, i64>(3)? as u64,
                clock_us: row.get(4)?,
                last_rowid: row.get(5)?,
                changes: row.get(6)?,
                total_changes: row.get(7)?,
                membership_at: position(8)?,
                membership: row.get::<_, Vec<u8>>(10)?.into(),
                settings: row.get::<_, Vec<u8>>(11)?.into(),
            })
        })
        .map_err(Error::sqlite("read sqlite_quorlite"))
}

/// Writes the replica state in the current transaction.
pub(crate) fn write_state(connection: &CachedConnection, state: &ReplicaState) -> Result<(), SqlError> {
    run_statement(connection, REPLACE_STATE, &state_row(state))
}

/// Returns the parameters for [`REPLACE_STATE`].
fn state_row(state: &ReplicaState) -> [CellRef<'_>; 12] {
    let position = |position: Option<Position>| match position {
        None => [CellRef::Null; 2],
        Some(Position { term, index }) => [CellRef::Integer(term as i64), CellRef::Integer(index as i64)],
    };
    let [term, index] = position(state.applied);
    let [membership_term, membership_index] = position(state.membership_at);
    [
        CellRef::Integer(FORMAT_VERSION),
        term,
        index,
        CellRef::Integer(state.effect as i64),
        CellRef::Integer(state.clock_us),
        CellRef::Integer(state.last_rowid),
        CellRef::Integer(state.changes),
        CellRef::Integer(state.total_changes),
        membership_term,
        membership_index,
        CellRef::Blob(&state.membership),
        CellRef::Blob(&state.settings),
    ]
}

/// Copies a cell into a value that rusqlite can bind.
fn to_value(cell: CellRef<'_>) -> Value {
    match cell {
        CellRef::Null => Value::Null,
        CellRef::Integer(value) => Value::Integer(value),
        CellRef::Real(value) => Value::Real(value),
        CellRef::Text(text) => Value::Text(String::from_utf8_lossy(text).into_owned()),
        CellRef::Blob(bytes) => Value::Blob(bytes.to_vec()),
    }
}

/// Runs an internal statement that returns no rows.
pub(crate) fn run_statement(connection: &CachedConnection, sql: &str, values: &[CellRef<'_>]) -> Result<(), SqlError> {
    for_each_row(connection, sql, values, |_| ())
}

/// Runs an internal statement, and calls `on_row` for each row.
pub(crate) fn for_each_row(
    connection: &CachedConnection,
    sql: &str,
    values: &[CellRef<'_>],
    mut on_row: impl FnMut(&[CellRef<'_>]),
) -> Result<(), SqlError> {
    let (statement, _) = connection.prepare(sql)?;
    let Some(mut statement) = statement else {
        return Ok(());
    };
    statement.set_tag(INTERNAL_STATEMENT_TAG);
    let mut execution = statement.begin();
    for (index, value) in values.iter().enumerate() {
        execution.bind(index + 1, *value)?;
    }
    while execution.step()? == StepStatus::Row {
        on_row(execution.row()?);
    }
    Ok(())
}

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
    /// Cumulative size of all replies up to and including this reply, counting deleted replies.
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

/// Storage for idempotency keys and their replies. The `store` crate decides when they expire.
///
/// All changes are part of the writer's transaction, so a key is committed atomically with its write (invariant D2).
impl DatabaseWriter {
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

    /// Stores the hash of a client's key, which must not be stored already.
    pub fn store_key(&self, key: &str, stored_key: &StoredKey) -> Result<(), Error> {
        self.run_internal(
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
        self.run_internal(DELETE_KEY, &[CellRef::Integer(index as i64)])
    }

    /// Returns the encoded reply for the write applied at `index`, if it is stored.
    pub fn find_reply(&self, index: u64) -> Result<Option<Vec<u8>>, Error> {
        let mut found = None;
        self.query_internal(SELECT_REPLY, &[CellRef::Integer(index as i64)], |row| {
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

    /// Stores an encoded reply.
    pub fn store_reply(&self, stored_reply: StoredReply, reply: &[u8]) -> Result<(), Error> {
        let (index, cumulative_bytes) = (stored_reply.index as i64, stored_reply.cumulative_bytes as i64);
        let values = [
            CellRef::Integer(index),
            CellRef::Integer(cumulative_bytes),
            CellRef::Blob(reply),
        ];
        self.run_internal(INSERT_REPLY, &values)
    }

    /// Deletes the reply for the write applied at `index`, if it is stored.
    pub fn delete_reply(&self, index: u64) -> Result<(), Error> {
        self.run_internal(DELETE_REPLY, &[CellRef::Integer(index as i64)])
    }

    /// Returns the idempotency windows of all forwarding nodes, sorted by incarnation and series ID.
    pub fn windows(&self) -> Result<Vec<StoredWindow>, Error> {
        let mut windows = Vec::new();
        self.query_internal(SELECT_WINDOWS, &[], |row| {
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

    /// Stores a forwarding node's idempotency window, replacing the previous window of the same key series.
    pub fn store_window(&self, window: &StoredWindow) -> Result<(), Error> {
        self.run_internal(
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
        self.run_internal(
            DELETE_WINDOW,
            &[CellRef::Integer(incarnation as i64), CellRef::Integer(boot as i64)],
        )
    }

    fn query_key(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<Option<StoredKey>, Error> {
        let mut found = None;
        self.query_internal(sql, values, |row| {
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
        self.query_internal(sql, &[], |row| {
            if let [CellRef::Integer(index), CellRef::Integer(cumulative_bytes)] = *row {
                let (index, cumulative_bytes) = (index as u64, cumulative_bytes as u64);
                found = Some(StoredReply {
                    index,
                    cumulative_bytes,
                });
            }
        })?;
        Ok(found)
    }
}

/// Returns the hash that is stored instead of a client's key.
fn hash_key(key: &str) -> [u8; 16] {
    xxh3_128(key.as_bytes()).to_be_bytes()
}
