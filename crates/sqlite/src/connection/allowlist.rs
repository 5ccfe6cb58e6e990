//! Which functions and virtual tables client statements can use.
//!
//! Readers run statements for clients with the `query` permission, and the writer for clients with `execute`. PRAGMAs
//! are restricted separately, by the authorizers in `read` and `write`.

use rusqlite::Connection;

use crate::ffi::connection;
use crate::system_tables;

#[cfg(test)]
mod tests;

/// The connections on which a function or table can be used.
///
/// | Connections | Functions | Virtual tables |
/// | --- | --- | --- |
/// | both | [`LINEAR_FUNCTIONS`], `OTHER_FUNCTIONS`, extension functions | `fts3`, `fts4`, `fts5`, `rtree` and similar, extension tables |
/// | readers or neither | [`RESTRICTED_FUNCTIONS`] | [`RESTRICTED_TABLES`] |
/// | neither | [`FILE_FUNCTIONS`] | [`FILE_MODULES`] |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AllowedOn {
    /// Readers and the writer.
    Both,
    /// Readers and read-only transactions. The results differ between nodes, so a write must not store them.
    Readers,
    /// No connection that runs client statements.
    Neither,
}

const RESTRICTED_FUNCTIONS: &[(&str, AllowedOn)] = &[
    // Leaks a memory address, and makes SQLite call a function pointer taken from its arguments.
    ("fts3_tokenizer", AllowedOn::Neither),
    // Executes a local file as code. `AllowedOn::Neither` is not needed here, because SQLite itself rejects this
    // function on all connections. Operators use `-extensions-path` to load a library on all nodes.
    ("load_extension", AllowedOn::Readers),
    // Returns a row's offset in the local database file.
    ("sqlite_offset", AllowedOn::Readers),
];

const RESTRICTED_TABLES: &[(&str, AllowedOn)] = &[
    // These expose how this node stores tables and compiles statements.
    ("dbstat", AllowedOn::Readers),
    ("bytecode", AllowedOn::Readers),
    ("tables_used", AllowedOn::Readers),
    // Exposes raw pages, including system tables and deleted rows.
    ("sqlite_dbpage", AllowedOn::Neither),
    // Exposes the SQL of other clients' statements.
    ("sqlite_stmt", AllowedOn::Neither),
    // Contains only the replica state, such as the applied index and counters, so readers may query it.
    // `table_allowed_on` blocks all other system tables, because some of them contain replies to other clients.
    ("sqlite_quorlite", AllowedOn::Readers),
];

/// sqlean uses this prefix for the functions and tables that access files.
const FILE_ACCESS_PREFIX: &str = "fileio_";

/// The other functions of known libraries that access the server's files, fetch URLs or start programs.
#[rustfmt::skip]
const FILE_FUNCTIONS: &[&str] = &[
    // SQLite's `fileio` and `edit`, and sqlean.
    "edit", "mkdir", "readfile", "realpath", "symlink", "writefile",
    // SpatiaLite. Most of these functions exist only with `SPATIALITE_SECURITY=relaxed`.
    "BlobFromFile", "BlobToFile", "ExportDBF", "ExportDXF", "ExportGeoJSON", "ExportGeoJSON2", "ExportKML", "ExportSHP",
    "ImportDBF", "ImportDXF", "ImportDXFfromDir", "ImportGeoJSON", "ImportSHP", "ImportWFS", "ImportXLS", "ImportZipDBF",
    "ImportZipSHP", "PROJ_GuessSridFromSHP", "PROJ_GuessSridFromZipSHP", "PROJ_SetDatabasePath", "SqlProc_FromFile",
    "SqlProc_SetLogfile", "XB_LoadXML", "XB_StoreXML", "Zipfile_DbfN", "Zipfile_NumDBF", "Zipfile_NumSHP", "Zipfile_ShpN",
    // These functions of SpatiaLite load an XML schema from a path or a URL, and their error messages quote it.
    "XB_AddFileId", "XB_AddParentId", "XB_Create", "XB_SchemaValidate", "XB_SetFileId", "XB_SetParentId",
];

/// The other virtual table modules of known libraries that access the server's files. Unlike [`RESTRICTED_TABLES`], these
/// names remain available for ordinary tables.
#[rustfmt::skip]
const FILE_MODULES: &[&str] = &[
    // SQLite's `fileio`, `csv`, `unionvtab` and `zipfile`.
    "csv", "fsdir", "swarmvtab", "zipfile",
    // sqlean.
    "lsdir", "scanfile", "vsv",
    // SpatiaLite.
    "VirtualDbf", "VirtualGeoJSON", "VirtualShape", "VirtualText", "VirtualXL",
];

/// Unrestricted functions whose cost is linear in the size of their arguments, so queries that run inline may use them
/// (see `read::inline`). `like` and `unhex` are omitted because they are not linear, and `randomblob`
/// is omitted because only the length limit bounds its cost.
const LINEAR_FUNCTIONS: &str = "\
    -> ->> abs avg ceil ceiling changes char coalesce concat concat_ws count date datetime dense_rank first_value floor \
    group_concat hex ifnull iif json json_array json_array_length json_extract json_group_array json_group_object \
    json_object json_type json_valid julianday lag last_insert_rowid last_value lead length lower max min mod nullif \
    octet_length pow quote random rank round row_number sign sqrt strftime substr substring sum time total typeof \
    unixepoch upper";

/// The unrestricted functions that are not in [`LINEAR_FUNCTIONS`]. When a SQLite upgrade adds a function, a test fails
/// until that function is added to this list, [`LINEAR_FUNCTIONS`] or [`RESTRICTED_FUNCTIONS`].
#[cfg(test)]
const OTHER_FUNCTIONS: &str = "\
    acos acosh asin asinh atan atan2 atanh bm25 cos cosh cume_dist current_date current_time current_timestamp degrees \
    exp format fts5 fts5_get_locale fts5_insttoken fts5_locale fts5_source_id geopoly_area geopoly_bbox geopoly_blob \
    geopoly_ccw geopoly_contains_point geopoly_debug geopoly_group_bbox geopoly_json geopoly_overlap geopoly_regular \
    geopoly_svg geopoly_within geopoly_xform glob highlight if instr json_array_insert json_error_position json_insert \
    json_patch json_pretty json_quote json_remove json_replace json_set jsonb jsonb_array jsonb_array_insert \
    jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert jsonb_object jsonb_patch jsonb_remove jsonb_replace \
    jsonb_set like likelihood likely ln log log10 log2 ltrim match matchinfo median nth_value ntile offsets optimize \
    percent_rank percentile percentile_cont percentile_disc pi power printf radians randomblob replace rtreecheck \
    rtreedepth rtreenode rtrim sin sinh snippet soundex sqlite_compileoption_get sqlite_compileoption_used sqlite_log \
    sqlite_source_id sqlite_version string_agg subtype tan tanh timediff total_changes trim trunc unhex unicode unistr \
    unistr_quote unlikely zeroblob";

/// Returns the connections on which the function `name` can be used.
pub(crate) fn function_allowed_on(name: &str) -> AllowedOn {
    if is_file_function(name) {
        return AllowedOn::Neither;
    }
    find_rule(RESTRICTED_FUNCTIONS, name).unwrap_or(AllowedOn::Both)
}

/// Returns whether the function `name` is known to access the server's files.
pub(crate) fn is_file_function(name: &str) -> bool {
    has_file_access_prefix(name) || sql_syntax::is_one_of(name, FILE_FUNCTIONS)
}

/// Returns whether the virtual table module `name` is known to access the server's files.
pub(crate) fn is_file_module(name: &str) -> bool {
    has_file_access_prefix(name) || sql_syntax::is_one_of(name, FILE_MODULES)
}

fn has_file_access_prefix(name: &str) -> bool {
    let prefix = name.get(..FILE_ACCESS_PREFIX.len());
    prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(FILE_ACCESS_PREFIX))
}

/// Returns the connections on which the table, view or module `name` can be used.
pub(crate) fn table_allowed_on(name: &str) -> AllowedOn {
    match find_rule(RESTRICTED_TABLES, name) {
        Some(allowed) => allowed,
        None if system_tables::is_system_table(name) => AllowedOn::Neither,
        None => AllowedOn::Both,
    }
}

/// Unregisters the virtual tables that are not allowed on `connection`, so that no statement can reach them. `role` is
/// [`AllowedOn::Readers`] for a reader or a read-only transaction, and [`AllowedOn::Both`] for a connection that
/// writes.
pub(crate) fn remove_forbidden_modules(connection: &Connection, role: AllowedOn) {
    for (name, allowed) in RESTRICTED_TABLES {
        if *allowed != role {
            connection::remove_module(connection, name);
        }
    }
}

/// Returns whether the cost of the function `name` is linear in the size of its arguments.
pub(crate) fn is_linear_function(name: &str) -> bool {
    LINEAR_FUNCTIONS
        .split(' ')
        .any(|linear| name.eq_ignore_ascii_case(linear))
}

fn find_rule(rules: &[(&str, AllowedOn)], name: &str) -> Option<AllowedOn> {
    let rule = rules.iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
    rule.map(|(_, allowed)| *allowed)
}
