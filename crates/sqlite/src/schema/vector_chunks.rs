//! Identifies the *chunk tables* of a `vec0` table, whose rowids must survive a SQL dump.
//!
//! sqlite-vec stores each chunk of `v` in one row of tables such as `v_vector_chunks00`, and finds that row by its
//! `_rowid_`. The column named `rowid` has the same value, but is not an alias. SQLite's shell does not dump `_rowid_`, so
//! once a chunk has been deleted, the restored rows would have the vectors and metadata of other rows.

/// Returns the name of the `vec0` table if `name` and `definition` are those of one of its chunk tables.
pub(crate) fn find_owner<'n>(name: &'n str, definition: &str) -> Option<&'n str> {
    let stem = name.trim_end_matches(|character: char| character.is_ascii_digit());
    let owner = stem
        .strip_suffix("_vector_chunks")
        .or_else(|| stem.strip_suffix("_metadatachunks"))?;
    definition
        .to_ascii_lowercase()
        .contains("(rowid primary key,")
        .then_some(owner)
}
