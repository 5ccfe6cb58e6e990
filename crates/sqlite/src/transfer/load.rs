//! Receives a SQLite file that a user loads, validates it, and makes it the next database.
//!
//! There are two steps, so that the long one can run before the load is in the log: [`validate`] reads the whole file and depends
//! on its bytes alone; `adopt` changes a few pages. Neither touches the current database. A file comes as a whole ([`Upload`]), or
//! in chunks through the log ([`LoadFiles`]).
//!
//! ```text
//!  Upload ──write──► a file beside ──validate──► sound, and nothing in it that would stop a replica
//!                                 ──bring──► db/8/db.sqlite, linked
//!                                 ──adopt──► its WAL: a foreign sqlite_quorlite removed, ours created with our row
//!                                               └──► GenerationStore::switch
//! ```
//!
//! Invariants:
//! * Every replica accepts the same files (D3).
//! * An adopted file is flushed. It is as it was received, but for the two bytes that say how it is opened.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use command::rows::CellRef;
use parking_lot::Mutex;
use rusqlite::types::Value;
use rusqlite::{Connection, ErrorCode};
use rustix::fs::{Advice, fadvise};

use crate::check::{self, Depth, STEPS_PER_TICK};
use crate::disk::{self, PacedFlush};
use crate::error::{self, Error};
use crate::ffi::connection;
use crate::generations::Building;
use crate::open::{self, Options};
use crate::system_tables::{self, State};
use crate::transfer::stream::{Journal, VERSIONS_AT};
use crate::transfer::strip;
use crate::write::writer::Writer;
use crate::{content_hash, limits, wal};

#[cfg(test)]
mod tests {
    mod load;
    mod load_files;
}

/// Bytes with which a body must begin to be taken for a SQLite file.
const HEAD: &[u8] = b"SQLite format";
const MAGIC: &[u8] = b"SQLite format 3\0";
const HEADER_BYTES: usize = 100;

/// Query for a table whose foreign key refers to one of ours.
const OWN_REFERENCES: &str = "SELECT s.name FROM sqlite_schema AS s, pragma_foreign_key_list(s.name) AS f \
                              WHERE s.type='table' AND f.\"table\" LIKE 'sqlite\\_quorlite%' ESCAPE '\\' \
                              AND s.name NOT LIKE 'sqlite\\_quorlite%' ESCAPE '\\' LIMIT 1";

/// Advice for the owner of a damaged file.
const CURE: &str = "`sqlite3 FILE REINDEX` makes damaged indexes anew; if it fails, `sqlite3 FILE .recover | sqlite3 NEW_FILE` \
                    saves what can still be read";

/// Our tables whose rows outlive a load: without keys and windows a retried write would run a second time.
const KEPT_TABLES: [&str; 4] = [
    "sqlite_quorlite_keys",
    "sqlite_quorlite_replies",
    "sqlite_quorlite_windows",
    "sqlite_quorlite_loads",
];

/// A file that is being received, to be loaded as a whole. It is removed when this is dropped before [`Upload::finish`].
pub struct Upload {
    path: PathBuf,
    file: File,
    pieces: PacedFlush,
    bytes: u64,
    is_kept: bool,
}

/// Checks whether `body` is a SQLite file rather than SQL text; its first 14 bytes are enough.
pub fn is_database(body: &[u8]) -> bool {
    body.len() > HEAD.len() && body.starts_with(HEAD)
}

impl Upload {
    /// Creates the file at `path`, where none exists yet.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn new(path: PathBuf) -> Result<Self, Error> {
        let created = disk::open(&path, OpenOptions::new().write(true).create_new(true));
        let file = created.map_err(Error::io(format!("create {}", path.display())))?;
        Ok(Self {
            path,
            file,
            pieces: PacedFlush::default(),
            bytes: 0,
            is_kept: false,
        })
    }

    /// Returns the number of bytes received so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the next bytes; blocks on the disk.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]: the received bytes cannot be used any more.
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), Error> {
        disk::write_at(&self.file, &self.path, self.bytes, chunk)
            .and_then(|()| self.pieces.wrote(&self.file, chunk.len()))
            .map_err(Error::io("write a database to load"))?;
        self.bytes += chunk.len() as u64;
        Ok(())
    }

    /// Validates the file, and makes it durable. Blocks until all of it is checked.
    ///
    /// # Errors
    ///
    /// As [`validate`]; the file is removed then.
    pub fn finish(
        mut self,
        options: &Options,
        ticker: impl FnMut() -> bool + Send + 'static,
    ) -> Result<PathBuf, Error> {
        validate(&self.path, options, ticker)?;
        disk::sync_file(&self.path)
            .and_then(|()| disk::sync_folder_of(&self.path, disk::watcher(&self.path).as_deref()))
            .map_err(Error::io(format!("flush {}", self.path.display())))?;
        self.is_kept = true;
        Ok(self.path.clone())
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if self.is_kept {
            return;
        }
        for path in [self.path.clone(), disk::beside(&self.path, "-journal")] {
            if let Err(error) = disk::remove_if_there(&path) {
                tracing::warn!(%error, "a database that was not loaded is left over");
            }
        }
    }
}

/// Checks that the file at `path`, which no other connection has open, can be the database of every replica. Calls `ticker` now
/// and then, and ends early once that returns `false`.
///
/// Writes trust every page and every index, and a replica with a damaged index stops at the first write that finds the damage. All
/// replicas would have the same damage. So this is SQLite's deepest check: it reads the whole file, and looks up each row in each
/// index. It marks the file to be opened without a WAL, and changes nothing else.
///
/// # Errors
///
/// [`Error::Unfit`] with the reason, and how to repair a damaged file; [`Error::Io`].
pub fn validate(
    path: &Path,
    options: &Options,
    mut ticker: impl FnMut() -> bool + Send + 'static,
) -> Result<(), Error> {
    check_header(path)?;
    set_journal(path, Journal::Rollback)?;
    let mut connection = open_unchecked(path, options)?;
    connection
        .progress_handler(STEPS_PER_TICK, Some(move || !ticker()))
        .map_err(Error::sqlite("watch a check"))?;
    // The owner of a database may have stored rows that break a CHECK.
    open::pragma(&connection, "ignore_check_constraints", "ON")?;
    connection::stand_in(&connection);
    let checked = check::check(&connection, Depth::Indexes, 1).map_err(|error| match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseCorrupt) => Error::Unfit(format!("{}; {CURE}", error::text(&error))),
        _ => unfit(error),
    })?;
    if let Some(fault) = checked.damage.into_iter().next() {
        return Err(Error::Unfit(format!("{fault}; {CURE}")));
    }
    for fault in checked.virtual_tables {
        tracing::warn!(
            fault,
            "a virtual table of a file to load contradicts itself: INSERT INTO t(t) VALUES('rebuild') mends a full-text index"
        );
    }
    if let Some(table) = text(&connection, OWN_REFERENCES)? {
        return Err(Error::Unfit(format!(
            "a foreign key of table {table} refers to sqlite_quorlite"
        )));
    }
    if let Some(view) = limits::deepest_view(&connection).map_err(unfit)? {
        return Err(Error::Unfit(format!("view {view} nests too deeply")));
    }
    for (table, rowid) in content_hash::rowid_tables(&connection).map_err(unfit)? {
        let last = format!(
            "SELECT 1 WHERE (SELECT max({rowid}) FROM main.{table} NOT INDEXED)={}",
            i64::MAX
        );
        if text(&connection, &last)?.is_some() {
            return Err(Error::Unfit(format!(
                "table {table} has a row at rowid {}: after it SQLite picks rowids at random",
                i64::MAX
            )));
        }
    }
    Ok(())
}

/// Opens a file to be loaded, and refuses it if its schema is too large. SQLite parses the whole schema when it opens the file.
fn open_unchecked(path: &Path, options: &Options) -> Result<Connection, Error> {
    let accounting = limits::Accounting::read();
    let connection = open::open_private(path, options).map_err(|error| match limits::memory_refusal() {
        Some(_) => Error::Unfit("its schema takes more memory than this node has left for reads".to_owned()),
        None => unfit_if_sqlite(error),
    })?;
    drop(accounting);
    let size = limits::check_schema_size(&connection).map_err(unfit)?;
    size.map_err(|message| Error::Unfit(message.to_owned()))?;
    Ok(connection)
}

impl Writer {
    /// Makes the file at `path`, which was [validated](validate), a database of ours with the state of this one: our row, keys,
    /// windows and loads, including the changes of the running transaction. All changes are in a WAL beside the file, so that an
    /// interrupted adoption can be repeated. A high-water mark says that the WAL is needed.
    ///
    /// The files are flushed on return; their folder is not. If the file was flushed before, its size does not matter.
    ///
    /// # Errors
    ///
    /// [`Error::Unfit`] when its schema prevents the change; [`Error::Io`]; [`Error::Sqlite`]. After a shortage the same file must be
    /// [brought](bring) and adopted again.
    pub fn adopt(&self, path: &Path, options: &Options) -> Result<(), Error> {
        disk::forget();
        self.past_authorizer(|current| adopt(path, self.state(), Some(current), options))
            .map_err(|error| disk::explain("make a loaded file the database", error))
    }
}

/// Adopts a file as [`Writer::adopt`] does, with the keys, windows and loads of the database `current`.
pub(crate) fn adopt(path: &Path, state: &State, current: Option<&Connection>, options: &Options) -> Result<(), Error> {
    set_journal(path, Journal::Wal)?;
    let connection = open::open_private(path, options)?;
    open::pragma(&connection, "wal_autocheckpoint", "0")?;
    strip::strip(&connection).map_err(unfit_if_sqlite)?;
    system_tables::create(&connection, state)?;
    if let Some(current) = current {
        copy_kept_tables(current, &connection)?;
    }
    connection
        .close()
        .map_err(|(_, error)| Error::sqlite("close a loaded database")(error))?;
    for file in [path.to_owned(), disk::beside(path, "-wal")] {
        // Never retried, whatever the reason (D5).
        let flushed = disk::sync_file(&file).map_err(Error::io(format!("flush {}", file.display())));
        flushed.map_err(Error::lasting)?;
    }
    // Without the frames of the WAL, the file has none of our tables.
    wal::raise_to_end(path)
}

/// Brings the file at `path` into `building`, whose folder is on the same file system. The file also keeps its old name.
///
/// Links the file, unless it `is_used` elsewhere or the file system has no links: then it is copied.
///
/// # Errors
///
/// [`Error::Io`].
pub fn bring(path: &Path, building: &Building, is_used: bool) -> Result<(), Error> {
    let database = building.database();
    let copy = || fs::copy(path, &database).map(drop);
    let brought = if is_used {
        copy()
    } else {
        fs::hard_link(path, &database).or_else(|error| match error.kind() {
            ErrorKind::Unsupported | ErrorKind::PermissionDenied => copy(),
            _ => Err(error),
        })
    };
    if let Some(watcher) = disk::watcher(path) {
        watcher.linked(path, &database);
    }
    brought.map_err(Error::io(format!("bring {} into place", path.display())))
}

/// Copies the rows of [`KEPT_TABLES`].
fn copy_kept_tables(from: &Connection, to: &Connection) -> Result<(), Error> {
    let copy = |table: &str| -> rusqlite::Result<()> {
        let mut rows = from.prepare(&format!("SELECT * FROM {table}"))?;
        let width = rows.column_count();
        let places = vec!["?"; width].join(",");
        let mut insert = to.prepare(&format!("INSERT INTO {table} VALUES({places})"))?;
        let mut rows = rows.query([])?;
        while let Some(row) = rows.next()? {
            let values: Vec<Value> = (0..width).map(|column| row.get(column)).collect::<Result<_, _>>()?;
            insert.execute(rusqlite::params_from_iter(values))?;
        }
        Ok(())
    };
    let copy_all = || -> rusqlite::Result<()> {
        to.execute_batch("BEGIN")?;
        KEPT_TABLES.iter().try_for_each(|table| copy(table))?;
        to.execute_batch("COMMIT")
    };
    copy_all().map_err(Error::sqlite("copy what is remembered of keys"))
}

/// Refuses files that SQLite would refuse with a less helpful message, or only at the first write.
fn check_header(path: &Path) -> Result<(), Error> {
    let file = File::open(path).map_err(Error::io(format!("open {}", path.display())))?;
    let mut header = [0; HEADER_BYTES];
    if file.read_exact_at(&mut header, 0).is_err() || !header.starts_with(MAGIC) {
        return Err(Error::Unfit("not a SQLite database".to_owned()));
    }
    if header[VERSIONS_AT..VERSIONS_AT + 2]
        .iter()
        .any(|version| !(1..=2).contains(version))
    {
        return Err(Error::Unfit("its format is newer than this SQLite".to_owned()));
    }
    Ok(())
}

/// Marks the file at `path` to be opened with `journal`, and removes old journals beside it.
fn set_journal(path: &Path, journal: Journal) -> Result<(), Error> {
    for suffix in ["-wal", "-shm", "-journal"] {
        disk::remove_if_there(&disk::beside(path, suffix))?;
    }
    disk::open(path, OpenOptions::new().write(true))
        .and_then(|file| disk::write_at(&file, path, VERSIONS_AT as u64, &journal.versions()))
        .map_err(Error::io(format!("write {}", path.display())))
}

/// Returns the first column of the first row, as text.
fn text(connection: &Connection, sql: &str) -> Result<Option<String>, Error> {
    let row = connection.prepare(sql).and_then(|mut statement| {
        let mut rows = statement.query([])?;
        let value = rows.next()?.map(|row| row.get::<_, Value>(0)).transpose()?;
        Ok(value.map(|value| match value {
            Value::Text(text) => text,
            other => format!("{other:?}"),
        }))
    });
    row.map_err(unfit)
}

/// Converts an error of SQLite into a fault of the file, unless the disk or the memory failed (D4).
fn unfit(error: rusqlite::Error) -> Error {
    match error.sqlite_error_code() {
        Some(
            ErrorCode::SystemIoFailure
            | ErrorCode::OutOfMemory
            | ErrorCode::DiskFull
            | ErrorCode::CannotOpen
            | ErrorCode::DatabaseBusy,
        ) => Error::sqlite("check a database to load")(error),
        Some(_) | None => Error::Unfit(error::text(&error)),
    }
}

/// Converts an error of ours like [`unfit`], if it comes from SQLite.
fn unfit_if_sqlite(error: Error) -> Error {
    match error {
        Error::Sqlite { source, .. } => unfit(source),
        other => other,
    }
}

/// Prefix of the names of the files of loads. The number of the load follows, in hexadecimal.
const PREFIX: &str = "load-";

const LOADS: &str = "SELECT id, bytes, used FROM sqlite_quorlite_loads ORDER BY id";
const KEEP_LOAD: &str = "REPLACE INTO sqlite_quorlite_loads(id, bytes, used) VALUES(?1,?2,?3)";
const FORGET_LOAD: &str = "DELETE FROM sqlite_quorlite_loads WHERE id=?1";

/// A load under way, as recorded in the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredLoad {
    /// Number of the load, random.
    pub id: u64,
    /// Number of bytes received.
    pub bytes: u64,
    /// The log index of its last chunk.
    pub used: u64,
}

/// The loads under way.
impl Writer {
    /// Returns the loads under way, including the changes of the running transaction.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn loads(&self) -> Result<Vec<StoredLoad>, Error> {
        let mut loads = Vec::new();
        self.visit_own(LOADS, &[], |row| {
            if let [CellRef::Integer(id), CellRef::Integer(bytes), CellRef::Integer(used)] = *row {
                loads.push(StoredLoad {
                    id: id as u64,
                    bytes: bytes as u64,
                    used: used as u64,
                });
            }
        })?;
        Ok(loads)
    }

    /// Records the progress of a load, within the transaction.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn keep_load(&self, load: &StoredLoad) -> Result<(), Error> {
        let values = [load.id, load.bytes, load.used].map(|number| CellRef::Integer(number as i64));
        self.run_own(KEEP_LOAD, &values)
    }

    /// Forgets a load, within the transaction.
    ///
    /// # Errors
    ///
    /// [`Error::Node`].
    pub fn forget_load(&self, id: u64) -> Result<(), Error> {
        self.run_own(FORGET_LOAD, &[CellRef::Integer(id as i64)])
    }
}

/// Number of times that the file of each load is open outside of the apply core, by path.
static USES: Mutex<BTreeMap<PathBuf, usize>> = Mutex::new(BTreeMap::new());

/// Marks the file of a load as open outside of the apply core, until this is dropped.
#[derive(Debug)]
pub struct Use {
    path: PathBuf,
}

impl Use {
    /// Marks the file at `path`, which the caller opens afterwards. Blocks while a file becomes the database.
    pub fn begin(path: &Path) -> Self {
        *USES.lock().entry(path.to_owned()).or_default() += 1;
        Self { path: path.to_owned() }
    }
}

impl Drop for Use {
    fn drop(&mut self) {
        let mut uses = USES.lock();
        if let Some(count) = uses.get_mut(&self.path) {
            *count -= 1;
            if *count == 0 {
                uses.remove(&self.path);
            }
        }
    }
}

/// Runs `act` while no [`Use`] can begin. Its argument says whether the file at `path` is in use.
pub fn exclusively<T>(path: &Path, act: impl FnOnce(bool) -> T) -> T {
    let uses = USES.lock();
    act(uses.contains_key(path))
}

/// The files in which a node collects the chunks of each load, until it is loaded (docs/internals/design-decisions.md#load-databases-through-the-log-in-chunks).
///
/// Owns the files `db/load-…`, whatever they contain. The database records how many bytes of a file are valid ([`StoredLoad`]), in
/// the transaction of the chunk. A file may be longer than that, never shorter.
///
/// A file becomes the database without being copied, so it must not be open anywhere else by then: closing it would release the
/// locks that SQLite holds on it for this process. All parts but the apply core mark the files that they open by a [`Use`].
///
/// Invariants:
/// * Writing a chunk again changes nothing.
/// * After [`LoadFiles::flush`] all earlier writes are durable, so that the log may be purged (D6).
#[derive(Debug)]
pub struct LoadFiles {
    folder: PathBuf,
    /// True for the apply core, whose open files need no [`Use`].
    is_owner: bool,
    /// The open files, by the numbers of the loads.
    files: BTreeMap<u64, OpenFile>,
}

/// The open file of a load.
#[derive(Debug)]
struct OpenFile {
    // Before `_use`, so that it is closed first.
    file: File,
    is_flushed: bool,
    _use: Option<Use>,
}

impl LoadFiles {
    /// Manages the files in `folder`, which exists, for the apply core.
    pub fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            is_owner: true,
            files: BTreeMap::new(),
        }
    }

    /// Manages the files in `folder` for another part, which marks each open file by a [`Use`].
    pub fn visiting(folder: &Path) -> Self {
        Self {
            is_owner: false,
            ..Self::new(folder)
        }
    }

    /// Closes the file of `load`: it is to become the database.
    pub fn close(&mut self, load: u64) {
        self.files.remove(&load);
    }

    /// Returns the path of the file of `load`, whether or not the file exists.
    pub fn path(&self, load: u64) -> PathBuf {
        path(&self.folder, load)
    }

    /// Checks whether there is no file of a load.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn is_empty(&self) -> Result<bool, Error> {
        Ok(self.list()?.is_empty())
    }

    /// Writes a chunk at `offset`. It is not durable on return.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]: the node must stop.
    pub fn write(&mut self, load: u64, offset: u64, chunk: &[u8]) -> Result<(), Error> {
        let path = self.path(load);
        let written = self.open(load).and_then(|open| {
            open.is_flushed = false;
            disk::write_at(&open.file, &path, offset, chunk)?;
            // The next flush then takes less time.
            begin_writing(&open.file, offset, chunk.len());
            Ok(())
        });
        written.map_err(Error::io(format!("write {}", path.display())))
    }

    /// Makes all earlier writes durable.
    ///
    /// # Errors
    ///
    /// [`Error::Io`]; never retried (D5).
    pub fn flush(&mut self) -> Result<(), Error> {
        let dirty = self.files.iter_mut().filter(|(_, open)| !open.is_flushed);
        let mut flushed = None;
        for (load, open) in dirty {
            let path = path(&self.folder, *load);
            disk::sync_by(&path, || open.file.sync_all()).map_err(Error::io("flush what is gathered to be loaded"))?;
            open.is_flushed = true;
            flushed = Some(path);
        }
        let Some(path) = flushed else { return Ok(()) };
        disk::sync_folder_of(&path, disk::watcher(&path).as_deref()).map_err(Error::io("flush the folder of loads"))
    }

    /// Removes the file of `load`, if there is one.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn remove(&mut self, load: u64) -> Result<(), Error> {
        self.close(load);
        let path = self.path(load);
        let mut removed = Ok(());
        let remove = || {
            removed = disk::remove_if_there(&path);
            Ok(())
        };
        disk::act(disk::watcher(&path).as_deref(), |it| it.on_delete(&path), remove)
            .map_err(Error::io(format!("remove {}", path.display())))?;
        removed
    }

    /// Returns the numbers of the loads that have files.
    ///
    /// # Errors
    ///
    /// [`Error::Io`].
    pub fn list(&self) -> Result<Vec<u64>, Error> {
        let what = || format!("list {}", self.folder.display());
        let mut loads = Vec::new();
        for entry in fs::read_dir(&self.folder).map_err(Error::io(what()))? {
            let name = entry.map_err(Error::io(what()))?.file_name();
            loads.extend(number(&name.to_string_lossy()));
        }
        Ok(loads)
    }

    /// Returns the open file of `load`, which is created when there is none.
    fn open(&mut self, load: u64) -> io::Result<&mut OpenFile> {
        let path = self.path(load);
        Ok(match self.files.entry(load) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(OpenFile {
                _use: (!self.is_owner).then(|| Use::begin(&path)),
                file: disk::open(&path, OpenOptions::new().create(true).truncate(false).write(true))?,
                is_flushed: false,
            }),
        })
    }
}

/// Returns the path of the file of `load` in `folder`, whether or not the file exists.
pub fn path(folder: &Path, load: u64) -> PathBuf {
    folder.join(format!("{PREFIX}{load:016x}"))
}

/// Returns the number of the load whose file is called `name`; `None` for any other file.
pub fn number(name: &str) -> Option<u64> {
    u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok()
}

/// Reads the loads under way from a snapshot.
pub(crate) fn read_loads(snapshot: &Connection) -> Result<Vec<StoredLoad>, Error> {
    let read = || -> rusqlite::Result<Vec<StoredLoad>> {
        let mut statement = snapshot.prepare(LOADS)?;
        let loads = statement.query_map([], |row| {
            Ok(StoredLoad {
                id: row.get::<_, i64>(0)? as u64,
                bytes: row.get::<_, i64>(1)? as u64,
                used: row.get::<_, i64>(2)? as u64,
            })
        });
        loads?.collect()
    };
    read().map_err(Error::sqlite("read the loads under way"))
}

/// Asks the operating system to write these bytes to the disk soon; it may decline.
fn begin_writing(file: &File, offset: u64, length: usize) {
    // This is only a hint: the flush writes the rest.
    let _ = fadvise(file, offset, NonZeroU64::new(length as u64), Advice::DontNeed);
}
