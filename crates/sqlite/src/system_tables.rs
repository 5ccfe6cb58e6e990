//! Reads and writes our own tables inside the replicated database: they make a database file the state at an index (D2).
//!
//! | table | holds |
//! | --- | --- |
//! | `sqlite_quorlite` | one row, [`State`], written in the transaction of every batch |
//! | `sqlite_quorlite_keys` | hashes of the clients' idempotency keys |
//! | `sqlite_quorlite_replies` | the replies to the writes with these keys |
//! | `sqlite_quorlite_windows` | the keys that forwarding nodes have used |
//! | `sqlite_quorlite_loads` | the loads under way (`transfer::load`) |
//!
//! SQLite reserves the prefix `sqlite_`. It keeps users from dropping, altering, indexing or triggering these tables, and keeps
//! them out of `.tables` and `.dump`. They are no part of the content that replicas compare.

use bytes::Bytes;
use command::Position;
use command::rows::CellRef;
use command::sql::APPLICATION_TABLES;
use rusqlite::config::DbConfig;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::clock;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, StatementError, Step};
use crate::write::writer::Writer;

#[cfg(test)]
mod tests;

/// The version of the tables below that this release writes.
const FORMAT: i64 = 1;
/// Marks a prepared statement as our own, so that an equal text of a user does not run it.
pub(crate) const OWN_NOTE: u32 = u32::MAX;
/// Prefix of the names of our tables.
const PREFIX: &str = "sqlite_quorlite";
/// The refusal of a statement that uses tables of `quorlite run`, in a request without the mark. They are ordinary tables, so that
/// backups hold them.
pub(crate) const APPLICATION_TABLES_REFUSAL: &str =
    "tables quorlite_run_… hold the files of applications: only `quorlite run` reads and changes them";

const CREATE: &str = "
CREATE TABLE sqlite_quorlite(
  id INTEGER PRIMARY KEY, format INTEGER NOT NULL, term INTEGER, idx INTEGER, effect INTEGER NOT NULL,
  clock_us INTEGER NOT NULL, last_rowid INTEGER NOT NULL, changes INTEGER NOT NULL, total_changes INTEGER NOT NULL,
  membership_term INTEGER, membership_idx INTEGER, membership BLOB NOT NULL, settings BLOB NOT NULL, skips BLOB NOT NULL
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
/// Added after the first databases of version 1: [`complete`] creates the table where it is missing.
const CREATE_LOADS: &str = "
CREATE TABLE IF NOT EXISTS sqlite_quorlite_loads(id INTEGER PRIMARY KEY, bytes INTEGER NOT NULL, used INTEGER NOT NULL);
";
const DEFINITIONS: &str = "SELECT sql FROM sqlite_schema WHERE substr(name, 1, 15)='sqlite_quorlite'";
const READ: &str = "SELECT format, term, idx, effect, clock_us, last_rowid, changes, total_changes, membership_term, \
                    membership_idx, membership, settings, skips FROM sqlite_quorlite WHERE id=1";
const WRITE: &str = "REPLACE INTO sqlite_quorlite(id, format, term, idx, effect, clock_us, last_rowid, changes, \
                     total_changes, membership_term, membership_idx, membership, settings, skips) \
                     VALUES(1,?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13)";

/// The row of `sqlite_quorlite`: the state of a replica besides its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// The last entry that was applied; `None` before the first.
    pub applied: Option<Position>,
    /// Rolling hash over the effects of all entries applied.
    pub effect: u64,
    /// Microseconds since 1970 UTC of the latest entry.
    pub clock_us: i64,
    /// `last_insert_rowid()` after the last write.
    pub last_rowid: i64,
    /// `changes()` after the last write.
    pub changes: i64,
    /// `total_changes()` after the last write, counted from the first entry.
    pub total_changes: i64,
    /// Position of the membership in the log; `None` before the first.
    pub membership_at: Option<Position>,
    /// The membership, in the encoding of the consensus.
    pub membership: Bytes,
    /// The cluster's settings, encoded; empty before they are fixed.
    pub settings: Bytes,
    /// Log indexes of entries that are to be skipped, and of those that were skipped lately.
    pub skips: Vec<u64>,
}

impl State {
    /// Moves on to the time of an entry that was proposed when its proposer's clock said `clock_us`.
    pub fn advance_clock(&mut self, clock_us: i64) {
        self.clock_us = clock::following(self.clock_us, clock_us);
    }

    /// Returns the identity of the content. It is the same on every replica, and changes with each write and load.
    pub fn content_id(&self) -> u64 {
        content_id(self.effect, self.clock_us)
    }
}

/// Returns [`State::content_id`] of a state with these fields. Each write moves the clock; a clock that goes back may show a time
/// again, but not the effects of all entries before it.
pub(crate) fn content_id(effect: u64, clock_us: i64) -> u64 {
    xxh3_64(&[effect.to_le_bytes(), clock_us.to_le_bytes()].concat())
}

/// Checks whether `table` is one of ours.
pub fn is_own_table(table: &str) -> bool {
    begins_with(table, PREFIX)
}

/// Checks whether `quorlite run` keeps files of applications in `table`.
pub(crate) fn is_application_table(table: &str) -> bool {
    begins_with(table, APPLICATION_TABLES)
}

fn begins_with(table: &str, prefix: &str) -> bool {
    table
        .get(..prefix.len())
        .is_some_and(|head| head.eq_ignore_ascii_case(prefix))
}

/// Result of looking for our tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    /// An empty database.
    Nothing,
    /// Tables, but none of ours.
    Foreign,
    /// Our tables, with this row.
    Ours(State),
    /// Our tables as written by a newer release.
    Newer(i64),
}

/// Looks for our tables.
///
/// # Errors
///
/// [`Error::Sqlite`] when the file is no database or cannot be read.
pub fn find(connection: &Connection) -> Result<Found, Error> {
    let count = |sql: &str| connection.query_row(sql, [], |row| row.get::<_, i64>(0));
    let ours = count("SELECT count(*) FROM sqlite_schema WHERE name='sqlite_quorlite'")
        .map_err(Error::sqlite("read the schema"))?;
    if ours == 0 {
        let others = count("SELECT count(*) FROM sqlite_schema").map_err(Error::sqlite("read the schema"))?;
        return Ok(if others == 0 { Found::Nothing } else { Found::Foreign });
    }
    let format = connection
        .query_row("SELECT format FROM sqlite_quorlite WHERE id=1", [], |row| {
            row.get::<_, i64>(0)
        })
        .optional()
        .map_err(Error::sqlite("read the format of sqlite_quorlite"))?;
    match format {
        Some(FORMAT) => read(connection).map(Found::Ours),
        Some(newer) if newer > FORMAT => Ok(Found::Newer(newer)),
        Some(_) | None => Ok(Found::Foreign),
    }
}

/// Creates our tables with the row `state`; the caller holds no transaction, and no authorizer is set.
///
/// # Errors
///
/// [`Error::Sqlite`] when SQLite refuses.
pub fn create(connection: &Connection, state: &State) -> Result<(), Error> {
    let row = row(state, &skip_bytes(state)).map(value);
    under_writable_schema(connection, |connection| {
        connection
            .execute_batch(&format!("BEGIN IMMEDIATE;{CREATE}{CREATE_LOADS}"))
            .and_then(|()| connection.execute(WRITE, rusqlite::params_from_iter(row)))
            .and_then(|_| connection.execute_batch("COMMIT"))
    })
}

/// Creates the tables that an older database of ours lacks, under the conditions of [`create`].
///
/// # Errors
///
/// [`Error::Sqlite`] when SQLite refuses.
pub fn complete(connection: &Connection) -> Result<(), Error> {
    under_writable_schema(connection, |connection| connection.execute_batch(CREATE_LOADS))
}

/// Checks whether the definition of one of our tables differs from what [`create`] has stored. No statement can change it, so
/// the page that holds it is damaged then.
pub(crate) fn has_damaged_definition(connection: &CachedConnection) -> bool {
    let created = [CREATE, &CREATE_LOADS.replace("IF NOT EXISTS ", "")].concat();
    let mut missing: Vec<&str> = created.trim().split_terminator(';').map(str::trim).collect();
    let read = visit(connection, DEFINITIONS, &[], |row| {
        missing.retain(|sql| row != [CellRef::Text(sql.as_bytes())]);
    });
    read.is_ok() && !missing.is_empty()
}

/// Runs `act` while SQLite lets `connection` change tables whose names are reserved.
fn under_writable_schema(
    connection: &Connection,
    act: impl FnOnce(&Connection) -> rusqlite::Result<()>,
) -> Result<(), Error> {
    let what = "create sqlite_quorlite";
    let set = |on: bool| {
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, !on)
            .and_then(|_| connection.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, on))
            .map(drop)
            .map_err(Error::sqlite(what))
    };
    set(true)?;
    let done = act(connection).map_err(Error::sqlite(what));
    set(false)?;
    done
}

/// Reads the row of `sqlite_quorlite`.
///
/// # Errors
///
/// [`Error::Sqlite`] when it is missing or has another shape.
pub fn read(connection: &Connection) -> Result<State, Error> {
    connection
        .query_row(READ, [], |row| {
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
            let skips: Vec<u8> = row.get(12)?;
            Ok(State {
                applied: position(1)?,
                effect: row.get::<_, i64>(3)? as u64,
                clock_us: row.get(4)?,
                last_rowid: row.get(5)?,
                changes: row.get(6)?,
                total_changes: row.get(7)?,
                membership_at: position(8)?,
                membership: row.get::<_, Vec<u8>>(10)?.into(),
                settings: row.get::<_, Vec<u8>>(11)?.into(),
                skips: skips
                    .as_chunks()
                    .0
                    .iter()
                    .map(|chunk| u64::from_le_bytes(*chunk))
                    .collect(),
            })
        })
        .map_err(Error::sqlite("read sqlite_quorlite"))
}

/// Writes the row of `sqlite_quorlite` within the running transaction.
pub(crate) fn write(connection: &CachedConnection, state: &State) -> Result<(), StatementError> {
    run(connection, WRITE, &row(state, &skip_bytes(state)))
}

/// Returns the values of [`WRITE`]; `skips` are the [`skip_bytes`] of `state`.
fn row<'s>(state: &'s State, skips: &'s [u8]) -> [CellRef<'s>; 13] {
    let position = |position: Option<Position>| match position {
        None => [CellRef::Null; 2],
        Some(Position { term, index }) => [CellRef::Integer(term as i64), CellRef::Integer(index as i64)],
    };
    let [term, index] = position(state.applied);
    let [membership_term, membership_index] = position(state.membership_at);
    [
        CellRef::Integer(FORMAT),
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
        CellRef::Blob(skips),
    ]
}

fn skip_bytes(state: &State) -> Vec<u8> {
    state.skips.iter().flat_map(|index| index.to_le_bytes()).collect()
}

/// Copies a cell, for rusqlite to bind it.
fn value(cell: CellRef<'_>) -> Value {
    match cell {
        CellRef::Null => Value::Null,
        CellRef::Integer(value) => Value::Integer(value),
        CellRef::Real(value) => Value::Real(value),
        CellRef::Text(text) => Value::Text(String::from_utf8_lossy(text).into_owned()),
        CellRef::Blob(bytes) => Value::Blob(bytes.to_vec()),
    }
}

/// Runs a statement of ours that returns no rows.
pub(crate) fn run(connection: &CachedConnection, sql: &str, values: &[CellRef<'_>]) -> Result<(), StatementError> {
    visit(connection, sql, values, |_| ())
}

/// Runs a statement of ours, and passes each row to `show`.
pub(crate) fn visit(
    connection: &CachedConnection,
    sql: &str,
    values: &[CellRef<'_>],
    mut show: impl FnMut(&[CellRef<'_>]),
) -> Result<(), StatementError> {
    let (statement, _) = connection.prepare(sql)?;
    let Some(mut statement) = statement else {
        return Ok(());
    };
    statement.set_note(OWN_NOTE);
    let mut execution = statement.begin();
    for (place, value) in values.iter().enumerate() {
        execution.bind(place + 1, *value)?;
    }
    while execution.step()? == Step::Row {
        show(execution.row()?);
    }
    Ok(())
}

const FIND_KEY: &str = "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys WHERE hash=?1";
const FIRST_KEY: &str = "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys ORDER BY idx LIMIT 1";
const LAST_KEY: &str = "SELECT idx, body, number, age_us, clock_us FROM sqlite_quorlite_keys ORDER BY idx DESC LIMIT 1";
const KEEP_KEY: &str =
    "INSERT INTO sqlite_quorlite_keys(idx, hash, body, number, age_us, clock_us) VALUES(?1,?2,?3,?4,?5,?6)";
const FORGET_KEY: &str = "DELETE FROM sqlite_quorlite_keys WHERE idx=?1";
const FIND_REPLY: &str = "SELECT reply FROM sqlite_quorlite_replies WHERE idx=?1";
const FIRST_REPLY: &str = "SELECT idx, through FROM sqlite_quorlite_replies ORDER BY idx LIMIT 1";
const LAST_REPLY: &str = "SELECT idx, through FROM sqlite_quorlite_replies ORDER BY idx DESC LIMIT 1";
const KEEP_REPLY: &str = "INSERT INTO sqlite_quorlite_replies(idx, through, reply) VALUES(?1,?2,?3)";
const FORGET_REPLY: &str = "DELETE FROM sqlite_quorlite_replies WHERE idx=?1";
const WINDOWS: &str = "SELECT incarnation, boot, used, highest, bits FROM sqlite_quorlite_windows";
const KEEP_WINDOW: &str =
    "REPLACE INTO sqlite_quorlite_windows(incarnation, boot, used, highest, bits) VALUES(?1,?2,?3,?4,?5)";
const FORGET_WINDOW: &str = "DELETE FROM sqlite_quorlite_windows WHERE incarnation=?1 AND boot=?2";

/// Data that is kept for a client's key, besides its hash. Numbers and ages count on from key to key, so that the first and the
/// last key tell how many there are, and how long they reach back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredKey {
    /// The log index at which the write was applied.
    pub index: u64,
    /// Hash of the request's body.
    pub body_hash: u64,
    /// Number of the key, counted from 1.
    pub number: u64,
    /// Microseconds since the key with number 1, as far as they count.
    pub age_us: i64,
    /// Microseconds since 1970 UTC: the entry's time.
    pub clock_us: i64,
}

/// Place of a reply among all that were kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredReply {
    /// The log index of the write.
    pub index: u64,
    /// Bytes of all replies through this one, including those that are forgotten.
    pub through: u64,
}

/// The sequences that are used of one series of a forwarding node's keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredWindow {
    /// The node's incarnation.
    pub incarnation: u64,
    /// Random number of the series.
    pub boot: u64,
    /// The log index of the last write with a key of this series.
    pub used: u64,
    /// The highest sequence seen.
    pub highest: u64,
    /// Bitmap with one bit for each sequence at and below the highest.
    pub bits: Vec<u8>,
}

/// Idempotency keys and their replies. The store decides how long they are kept.
///
/// All changes belong to the writer's transaction, so that a key and the effect of its write are stored together or not at all
/// (D2).
impl Writer {
    /// Returns the data that is kept for a client's key.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn find_key(&self, key: &str) -> Result<Option<StoredKey>, Error> {
        self.key_by(FIND_KEY, &[CellRef::Blob(&hash(key))])
    }

    /// Returns the client key that has been kept longest.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn first_key(&self) -> Result<Option<StoredKey>, Error> {
        self.key_by(FIRST_KEY, &[])
    }

    /// Returns the client key that was kept last.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn last_key(&self) -> Result<Option<StoredKey>, Error> {
        self.key_by(LAST_KEY, &[])
    }

    /// Keeps the hash of a client's key, which is not kept yet.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn keep_key(&self, key: &str, stored_key: &StoredKey) -> Result<(), Error> {
        self.run_own(
            KEEP_KEY,
            &[
                CellRef::Integer(stored_key.index as i64),
                CellRef::Blob(&hash(key)),
                CellRef::Integer(stored_key.body_hash as i64),
                CellRef::Integer(stored_key.number as i64),
                CellRef::Integer(stored_key.age_us),
                CellRef::Integer(stored_key.clock_us),
            ],
        )
    }

    /// Forgets the client key that was kept at `index`, and its reply.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn forget_key(&self, index: u64) -> Result<(), Error> {
        self.forget_reply(index)?;
        self.run_own(FORGET_KEY, &[CellRef::Integer(index as i64)])
    }

    /// Returns the encoded reply to the write that was applied at `index`; `None` when it is not kept.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn find_reply(&self, index: u64) -> Result<Option<Vec<u8>>, Error> {
        let mut found = None;
        self.visit_own(FIND_REPLY, &[CellRef::Integer(index as i64)], |row| {
            if let [CellRef::Blob(bytes)] = *row {
                found = Some(bytes.to_vec());
            }
        })?;
        Ok(found)
    }

    /// Returns the reply that has been kept longest.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn first_reply(&self) -> Result<Option<StoredReply>, Error> {
        self.reply_by(FIRST_REPLY)
    }

    /// Returns the reply that was kept last.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn last_reply(&self) -> Result<Option<StoredReply>, Error> {
        self.reply_by(LAST_REPLY)
    }

    /// Keeps an encoded reply.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn keep_reply(&self, stored_reply: StoredReply, reply: &[u8]) -> Result<(), Error> {
        let (index, through) = (stored_reply.index as i64, stored_reply.through as i64);
        let values = [CellRef::Integer(index), CellRef::Integer(through), CellRef::Blob(reply)];
        self.run_own(KEEP_REPLY, &values)
    }

    /// Forgets the reply to the write that was applied at `index`, if it is kept.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn forget_reply(&self, index: u64) -> Result<(), Error> {
        self.run_own(FORGET_REPLY, &[CellRef::Integer(index as i64)])
    }

    /// Returns all windows, ordered by incarnation and boot.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn windows(&self) -> Result<Vec<StoredWindow>, Error> {
        let mut windows = Vec::new();
        self.visit_own(WINDOWS, &[], |row| {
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
                used: used as u64,
                highest: highest as u64,
                bits: bits.to_vec(),
            });
        })?;
        Ok(windows)
    }

    /// Keeps a window, in place of the one that was kept for its series.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn keep_window(&self, window: &StoredWindow) -> Result<(), Error> {
        self.run_own(
            KEEP_WINDOW,
            &[
                CellRef::Integer(window.incarnation as i64),
                CellRef::Integer(window.boot as i64),
                CellRef::Integer(window.used as i64),
                CellRef::Integer(window.highest as i64),
                CellRef::Blob(&window.bits),
            ],
        )
    }

    /// Forgets the window of a series.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn forget_window(&self, incarnation: u64, boot: u64) -> Result<(), Error> {
        self.run_own(
            FORGET_WINDOW,
            &[CellRef::Integer(incarnation as i64), CellRef::Integer(boot as i64)],
        )
    }

    fn key_by(&self, sql: &'static str, values: &[CellRef<'_>]) -> Result<Option<StoredKey>, Error> {
        let mut found = None;
        self.visit_own(sql, values, |row| {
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

    fn reply_by(&self, sql: &'static str) -> Result<Option<StoredReply>, Error> {
        let mut found = None;
        self.visit_own(sql, &[], |row| {
            if let [CellRef::Integer(index), CellRef::Integer(through)] = *row {
                let (index, through) = (index as u64, through as u64);
                found = Some(StoredReply { index, through });
            }
        })?;
        Ok(found)
    }
}

/// Returns the hash that is stored in place of a client's key.
fn hash(key: &str) -> [u8; 16] {
    xxh3_128(key.as_bytes()).to_be_bytes()
}
