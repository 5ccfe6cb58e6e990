//! Removes Quorlite's internal tables from a backup without copying the database.
//!
//! A snapshot is read-only, and stripping a full copy would write the whole database to disk. Instead, SQLite drops the
//! internal tables in a sparse scratch file that contains only the pages needed to do so: the schema, the internal
//! tables, the planner statistics and the freelist. The modified pages end up in the scratch file's WAL, and replace
//! the snapshot's pages in the stream.
//!
//! ```text
//!  snapshot   1 2 3 4 5 6 7 8 …          scratch file   1 . . 4 5 . . .     other pages are holes
//!                                          its WAL      1 . . 4 5           after the drop
//!  stream     1'2 3 4'5'6 7 8 …
//! ```
//!
//! With `auto_vacuum`, dropping a table relocates other pages, so the scratch file has to be a full copy.
//!
//! Invariants:
//! * The scratch file is private, and is unlinked once it has been stripped. A later crash leaves nothing behind.
//! * The rows of the internal tables are overwritten with zeros, so freed pages do not leak stored write replies.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use protocol::rows::CellRef;
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::statement::{CachedConnection, SqlError};
use crate::read::snapshot;
use crate::read::snapshot::SnapshotGuard;
use crate::storage::disk::ScratchDir;
use crate::storage::wal::{FRAME_HEADER_BYTES, WAL_HEADER_BYTES, read_u32_be};

#[cfg(test)]
mod tests;

/// Size of the prepared statement cache for the scratch file's connection. It can be small, because only one statement
/// is in use at a time.
const CACHED_STATEMENTS_MAX: usize = 2;

/// Query for the b-trees that SQLite may read while dropping the internal tables.
const SELECT_B_TREES: &str = "SELECT name FROM sqlite_schema WHERE rootpage>0 AND (name LIKE 'sqlite\\_quorlite%' ESCAPE '\\' \
                       OR tbl_name LIKE 'sqlite\\_quorlite%' ESCAPE '\\' OR tbl_name LIKE 'sqlite\\_stat%' ESCAPE '\\') \
                       UNION SELECT 'sqlite_schema'";
/// Query for the pages of a b-tree. `dbstat` reads only the named b-tree. The `temp` qualifier selects the built-in
/// `dbstat`, even if the database has a table with that name.
const SELECT_B_TREE_PAGES: &str = "SELECT pageno FROM temp.dbstat WHERE name=?1";

/// Offset of the first freelist trunk page number in the database header. The number is 0 if the freelist is empty.
pub(super) const FREELIST_OFFSET: usize = 32;

/// SQL condition that matches the schema rows of Quorlite's internal objects, and of any index or trigger defined on an
/// internal table, regardless of who created them.
const INTERNAL_OBJECT_FILTER: &str =
    "name LIKE 'sqlite\\_quorlite%' ESCAPE '\\' OR tbl_name LIKE 'sqlite\\_quorlite%' ESCAPE '\\'";

/// The pages of a snapshot that change when the internal tables are dropped.
pub(crate) struct StrippedPages {
    /// Connection to the scratch file.
    connection: CachedConnection,
    changed: BTreeSet<u64>,
    page_count: u64,
}

impl StrippedPages {
    /// Drops the internal tables in a scratch copy of the snapshot, which is created in `dir`, and records which pages
    /// changed. The snapshot itself is not modified.
    pub(crate) fn build(snapshot_guard: &SnapshotGuard, dir: &Path, options: &DatabaseOptions) -> Result<Self, Error> {
        let scratch = ScratchDir::new(dir)?;
        let path = scratch.file_path("stripped.sqlite");
        let page_size = query_number(snapshot_guard.connection(), "PRAGMA page_size")?;
        copy_pages(snapshot_guard, &path, page_size)?;
        let connection = open::open_private(&path, options)?;
        open::set_pragma(&connection, "journal_mode", "WAL")?;
        open::set_pragma(&connection, "wal_autocheckpoint", "0")?;
        drop_internal_tables(&connection)?;
        let changed = read_wal_page_numbers(&scratch.file_path("stripped.sqlite-wal"), page_size)
            .map_err(Error::io("read the WAL of a temporary database copy"))?;
        let page_count = query_number(&connection, "PRAGMA page_count")?;
        Ok(Self {
            connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            changed,
            page_count,
        })
    }

    /// Returns the number of pages of the stripped database.
    pub(crate) fn page_count(&self) -> u64 {
        self.page_count
    }

    /// Returns the numbers of the pages that differ from the snapshot.
    pub(crate) fn changed_pages(&self) -> impl Iterator<Item = u32> {
        // Page numbers are 32 bits in the file format.
        self.changed.iter().map(|page| *page as u32)
    }

    /// Returns the connection to read `page` from, or `None` if the page is unchanged.
    pub(crate) fn connection_for(&self, page: u64) -> Option<&CachedConnection> {
        self.changed.contains(&page).then_some(&self.connection)
    }
}

/// Removes the internal tables from a database, regardless of their definition or origin. No other connection may have
/// the database open.
///
/// SQLite does not allow dropping tables with reserved names. Each of their b-trees is therefore first redefined as a
/// table named `sqlite_parameters_N`. SQLite allows dropping a table with that prefix, but users cannot create one, so
/// the name cannot collide. Dropping the table frees the pages properly, even for an index, because SQLite frees a page
/// according to the page's own type rather than the schema.
pub(crate) fn drop_internal_tables(connection: &Connection) -> Result<(), Error> {
    let what = "remove the system tables from a database copy";
    let set_config = |setting: DbConfig, on: bool| {
        let set_config = connection.set_db_config(setting, on);
        set_config.map(drop).map_err(Error::sqlite(what))
    };
    set_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)?;
    set_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)?;
    open::set_pragma(connection, "secure_delete", "ON")?;
    let roots: Vec<i64> = connection
        .prepare(&format!(
            "SELECT rootpage FROM sqlite_schema WHERE rootpage>0 AND ({INTERNAL_OBJECT_FILTER})"
        ))
        .and_then(|mut statement| statement.query_map([], |row| row.get(0))?.collect())
        .map_err(Error::sqlite(what))?;
    let redefine = format!(
        "BEGIN;
         DELETE FROM sqlite_schema WHERE ifnull(rootpage, 0)<=0 AND ({INTERNAL_OBJECT_FILTER});
         UPDATE sqlite_schema SET type='table', name='sqlite_parameters_' || rootpage,
           tbl_name='sqlite_parameters_' || rootpage, sql='CREATE TABLE sqlite_parameters_' || rootpage || '(x)'
           WHERE {INTERNAL_OBJECT_FILTER};
         COMMIT;
         PRAGMA writable_schema=RESET"
    );
    connection.execute_batch(&redefine).map_err(Error::sqlite(what))?;
    for root in roots {
        connection
            .execute_batch(&format!("DROP TABLE sqlite_parameters_{root}"))
            .map_err(Error::sqlite(what))?;
    }
    set_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)
}

/// Creates a sparse scratch file of the snapshot's size, containing the pages that SQLite may read while dropping the
/// internal tables.
fn copy_pages(snapshot_guard: &SnapshotGuard, path: &Path, page_size: u64) -> Result<(), Error> {
    let failed = |error| Error::io(format!("write {}", path.display()))(error);
    let page_count = query_number(snapshot_guard.connection(), "PRAGMA page_count")?;
    let file = File::create_new(path).map_err(failed)?;
    file.set_len(page_count * page_size).map_err(failed)?;
    let uses_auto_vacuum = query_number(snapshot_guard.connection(), "PRAGMA auto_vacuum")? != 0;
    let required = if uses_auto_vacuum {
        (1..=page_count).collect()
    } else {
        list_required_pages(snapshot_guard).map_err(|error| snapshot_guard.convert_error(error))?
    };
    let mut page = Vec::new();
    for number in required {
        snapshot_guard.check_limits()?;
        snapshot::read_page(snapshot_guard.cached_connection(), number, &mut page)
            .map_err(|error| snapshot_guard.convert_error(error))?;
        file.write_all_at(&page, (number - 1) * page_size).map_err(failed)?;
    }
    Ok(())
}

/// Returns the pages that SQLite may read while dropping the internal tables.
fn list_required_pages(snapshot_guard: &SnapshotGuard) -> Result<BTreeSet<u64>, SqlError> {
    let connection = snapshot_guard.cached_connection();
    let mut names = Vec::new();
    connection.for_each_row(SELECT_B_TREES, &[], |row| {
        if let [CellRef::Text(name)] = row {
            names.push(name.to_vec());
        }
    })?;
    let mut pages = BTreeSet::new();
    for name in names {
        connection.for_each_row(SELECT_B_TREE_PAGES, &[CellRef::Text(&name)], |row| {
            if let [CellRef::Integer(number)] = row {
                pages.insert(*number as u64);
            }
        })?;
    }
    // Freeing pages updates the freelist, so include its chain of trunk pages.
    let mut page = Vec::new();
    snapshot::read_page(connection, 1, &mut page)?;
    let mut trunk = u64::from(read_u32_be(&page, FREELIST_OFFSET));
    while trunk > 0 && pages.insert(trunk) {
        snapshot::read_page(connection, trunk, &mut page)?;
        trunk = u64::from(read_u32_be(&page, 0));
    }
    Ok(pages)
}

/// Returns the numbers of the pages in a WAL that has never restarted. Each frame header starts with the page number.
fn read_wal_page_numbers(wal: &Path, page_size: u64) -> io::Result<BTreeSet<u64>> {
    let file = File::open(wal)?;
    let bytes = file.metadata()?.len();
    let mut changed = BTreeSet::new();
    let mut offset = WAL_HEADER_BYTES;
    while offset < bytes {
        let mut number = [0; 4];
        file.read_exact_at(&mut number, offset)?;
        changed.insert(u64::from(u32::from_be_bytes(number)));
        offset += FRAME_HEADER_BYTES + page_size;
    }
    Ok(changed)
}

/// Runs a query that returns a single integer, such as `PRAGMA page_count`.
pub(crate) fn query_number(connection: &Connection, sql: &str) -> Result<u64, Error> {
    connection
        .query_row(sql, [], |row| row.get::<_, i64>(0))
        .map(|number| number as u64)
        .map_err(Error::sqlite(
            "read the database's page size, page count or auto_vacuum mode",
        ))
}
