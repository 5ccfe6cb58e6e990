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
//! | `sqlite_quorlite_loads` | loads in progress (`transfer::staging`) |
//!
//! SQLite reserves the `sqlite_` prefix. Users therefore cannot drop or alter these tables or create indexes or
//! triggers on them. The tables are not part of the content hash. The authorizers prevent clients from reading or
//! modifying their rows, except that a query may read `sqlite_quorlite`. No foreign key may reference them.
//!
//! Clients do not see the tables in `sqlite_schema`, `PRAGMA table_list` or `dbstat`; see `is_visibility_check`.
//! The authorizers also ignore a PRAGMA that would describe one of them, such as `table_info`.

use bytes::Bytes;
use protocol::Position;
use protocol::request::{RowidState, SessionCounters};
use protocol::rows::CellRef;
use protocol::version::{ClusterVersion, UnsupportedVersion};
use rusqlite::config::DbConfig;
use rusqlite::hooks::AuthAction;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension};
use xxhash_rust::xxh3::xxh3_64;

use crate::clock;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, SqlError};

#[cfg(test)]
mod tests;

/// The start of every system table's name.
const NAME_PREFIX: &str = "sqlite_quorlite";

/// The authorizer action code that `hide-system-tables.patch` adds to SQLite.
const VISIBILITY_ACTION_CODE: i32 = 0x514c;

/// The error message for a foreign key whose parent is a system table.
pub(crate) const FOREIGN_KEY_MESSAGE: &str = "foreign key refers to sqlite_quorlite, which is reserved for Quorlite";

/// The `PRAGMA schema_version` of a new database. Each statement of [`CREATE_TABLES`] increments it.
pub(crate) const INITIAL_SCHEMA_VERSION: i64 = 5;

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
CREATE TABLE sqlite_quorlite_loads(id INTEGER PRIMARY KEY, bytes INTEGER NOT NULL, used INTEGER NOT NULL);
";
const SELECT_DEFINITIONS: &str = "SELECT sql FROM sqlite_schema WHERE substr(name, 1, 15)='sqlite_quorlite'";
const SELECT_STATE: &str = "SELECT format, term, idx, effect, clock_us, last_rowid, changes, total_changes, membership_term, \
                    membership_idx, membership, settings FROM sqlite_quorlite WHERE id=1";
const REPLACE_STATE: &str = "REPLACE INTO sqlite_quorlite(id, format, term, idx, effect, clock_us, last_rowid, changes, \
                     total_changes, membership_term, membership_idx, membership, settings) \
                     VALUES(1,?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12)";

/// The single row of `sqlite_quorlite`: the replica's log position, along with the counters, membership and settings
/// that are replicated with the user's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// The newest version of any applied command. It is stored in the `format` column, so that a release that does not
    /// support this version refuses to open the database.
    pub version: ClusterVersion,
    /// The last applied entry, or `None` if no entry has been applied.
    pub applied: Option<Position>,
    /// Rolling hash of the effects of all applied entries. Replicas that have applied the same entries must have the
    /// same hash.
    pub effect: u64,
    /// Timestamp of the latest entry, in microseconds since the Unix epoch.
    pub clock_us: i64,
    /// `last_insert_rowid()` after the last write.
    pub last_rowid: i64,
    /// `changes()` after the last write.
    pub changes: i64,
    /// `total_changes()` after the last write, counted from the first entry.
    pub total_changes: i64,
    /// Log position of the entry that set the current cluster membership, or `None` if there is no membership yet.
    pub membership_at: Option<Position>,
    /// The cluster membership, as encoded by the Raft layer.
    pub membership: Bytes,
    /// The encoded cluster settings. Empty until they are first set.
    pub settings: Bytes,
}

/// The state before the first entry, under the newest rules.
impl Default for ReplicaState {
    fn default() -> Self {
        Self {
            version: ClusterVersion::NEWEST,
            applied: None,
            effect: 0,
            clock_us: 0,
            last_rowid: 0,
            changes: 0,
            total_changes: 0,
            membership_at: None,
            membership: Bytes::new(),
            settings: Bytes::new(),
        }
    }
}

impl ReplicaState {
    /// Returns the replicated values of `last_insert_rowid()`, `changes()` and `total_changes()`.
    pub(crate) fn counters(&self) -> SessionCounters {
        SessionCounters {
            last_insert_rowid: self.last_rowid,
            rowid_state: RowidState::Known.into(),
            changes: self.changes,
            total_changes: self.total_changes,
        }
    }

    pub(crate) fn set_counters(&mut self, counters: SessionCounters) {
        self.last_rowid = counters.last_insert_rowid;
        self.changes = counters.changes;
        self.total_changes = counters.total_changes;
    }

    /// Advances the replicated clock for an entry that was proposed at `clock_us` (microseconds since the Unix epoch).
    /// If `clock_us` is far behind the replicated clock, the clock can move backward; see [`clock::next_timestamp`].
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

/// Returns the version that a value of the `format` column represents.
pub(crate) fn to_version(format: i64) -> Result<ClusterVersion, UnsupportedVersion> {
    ClusterVersion::from_number(u32::try_from(format).unwrap_or(u32::MAX))
}

/// Returns the error for the database of `connection`, which has the unsupported `version`.
pub(crate) fn unsupported_version_error(connection: &Connection, version: UnsupportedVersion) -> Error {
    Error::UnrecognizedFile {
        path: connection.path().unwrap_or_default().into(),
        reason: format!("the database has {version}"),
    }
}

/// Returns whether `table` is one of Quorlite's system tables.
pub(crate) fn is_system_table(table: &(impl AsRef<[u8]> + ?Sized)) -> bool {
    let head = table.as_ref().get(..NAME_PREFIX.len());
    head.is_some_and(|head| head.eq_ignore_ascii_case(NAME_PREFIX.as_bytes()))
}

/// Returns whether `name` is a system table or one of its indexes.
pub(crate) fn is_system_object(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    is_system_table(name.strip_prefix("sqlite_autoindex_").unwrap_or(&name))
}

/// Returns whether `action` determines if the statement being prepared sees the system tables in the schema. They are
/// hidden if the authorizer ignores the action, as it must for a client's statement. The decision is compiled into the
/// statement, so clients and internal code must never share a cached statement (invariant D3).
pub(crate) fn is_visibility_check(action: &AuthAction<'_>) -> bool {
    matches!(action, AuthAction::Unknown { code, .. } if *code == VISIBILITY_ACTION_CODE)
}

/// Returns whether the lowercase `sql` may name a system table. No form of quoting can split the prefix of the name.
pub(crate) fn may_be_named_in(sql: &str) -> bool {
    sql.contains(NAME_PREFIX)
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
    /// The system tables have an older or a newer format than this release supports.
    Unsupported(UnsupportedVersion),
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
    match format.filter(|format| *format > 0).map(to_version) {
        Some(Ok(_)) => read_state(connection).map(SystemTableStatus::Present),
        Some(Err(version)) => Ok(SystemTableStatus::Unsupported(version)),
        None => Ok(SystemTableStatus::Foreign),
    }
}

/// Creates the system tables with the initial `state`. The connection must have no open transaction and no authorizer.
pub fn create(connection: &Connection, state: &ReplicaState) -> Result<(), Error> {
    let row = state_row(state).map(to_value);
    with_writable_schema(connection, |connection| {
        connection
            .execute_batch(&format!("BEGIN IMMEDIATE;{CREATE_TABLES}"))
            .and_then(|()| connection.execute(REPLACE_STATE, rusqlite::params_from_iter(row)))
            .and_then(|_| connection.execute_batch("COMMIT"))
    })
}

/// Returns whether a system table's definition differs from what [`create`] stored. No statement can change these
/// definitions, so a difference means that a schema page is corrupt.
pub(crate) fn has_corrupt_definition(connection: &CachedConnection) -> bool {
    let mut missing: Vec<&str> = CREATE_TABLES.trim().split_terminator(';').map(str::trim).collect();
    let read = connection.for_each_row(SELECT_DEFINITIONS, &[], |row| {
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
/// [`Error::Sqlite`] if the row is missing or malformed, and [`Error::UnrecognizedFile`] if its version is unsupported.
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
            let version = match to_version(row.get(0)?) {
                Ok(version) => version,
                Err(version) => return Ok(Err(unsupported_version_error(connection, version))),
            };
            Ok(Ok(ReplicaState {
                version,
                applied: position(1)?,
                effect: row.get::<_, i64>(3)? as u64,
                clock_us: row.get(4)?,
                last_rowid: row.get(5)?,
                changes: row.get(6)?,
                total_changes: row.get(7)?,
                membership_at: position(8)?,
                membership: row.get::<_, Vec<u8>>(10)?.into(),
                settings: row.get::<_, Vec<u8>>(11)?.into(),
            }))
        })
        .map_err(Error::sqlite("read sqlite_quorlite"))?
}

/// Writes the replica state in the current transaction.
pub(crate) fn write_state(connection: &CachedConnection, state: &ReplicaState) -> Result<(), SqlError> {
    connection.run_statement(REPLACE_STATE, &state_row(state))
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
        CellRef::Integer(state.version.number().into()),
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
