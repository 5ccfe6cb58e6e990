//! Verifies that the linked SQLite contains Quorlite's patches, which are in `crates/patched-sqlite/patches`.
//!
//! An unpatched SQLite would appear to work, until its node diverges from the other replicas (invariant D3) or crashes
//! when a statement reaches its memory limit.

use crate::ffi::connection;

#[cfg(test)]
mod tests;

const REQUIRED_PATCHES: &[&str] = &[
    "sqlite/add-column-authorizer",
    "sqlite/column-suffix",
    "sqlite/compound-terms",
    "sqlite/cte-authorizer",
    "sqlite/expression-depth",
    "sqlite/fts5-counters",
    "sqlite/fts5-layout",
    "sqlite/fts5-locale",
    "sqlite/fts5-pending-rows",
    "sqlite/fts5-tokenizer-error",
    "sqlite/geopoly-nan",
    "sqlite/hide-database-paths",
    "sqlite/hide-system-tables",
    "sqlite/keep-expiry",
    "sqlite/length-limit",
    "sqlite/library-functions",
    "sqlite/library-loading",
    "sqlite/like-pragma",
    "sqlite/list-patches",
    "sqlite/nested-joins",
    "sqlite/planner-estimates",
    "sqlite/planner-functions",
    "sqlite/prepare-progress",
    "sqlite/preupdate-allocation",
    "sqlite/random-rowid",
    "sqlite/reader-triggers",
    "sqlite/row-hooks",
    "sqlite/rtree-handles",
    "sqlite/stack-limit",
    "sqlite/vtab-constraints",
    "sqlite/withheld-rowid",
    "sqlite/word-size",
    "sqlite-vec/canonical-nan",
    "sqlite-vec/failed-allocations",
    "sqlite-vec/invalid-input",
    "sqlite-vec/rename",
    "sqlite-vec/search-filters",
    "sqlite-vec/search-order",
    "sqlite-vec/typed-columns",
    "sqlite-vec/updates",
    "sqlite-vec/whole-numbers",
    "sqlite-vec/word-size",
];

/// The program was linked with a SQLite that lacks the named patches.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the linked SQLite lacks required patches: {}; build Quorlite from its unmodified source",
    .0.join(", ")
)]
pub struct MissingPatches(Vec<&'static str>);

/// Checks that the linked SQLite reports every required patch. This does not initialize SQLite.
///
/// # Errors
///
/// If a patch is missing.
pub fn check_patches() -> Result<(), MissingPatches> {
    check_compile_options(&connection::compile_options())
}

fn check_compile_options(options: &[String]) -> Result<(), MissingPatches> {
    let applied = list_applied_patches(options);
    let mut missing = REQUIRED_PATCHES.to_vec();
    missing.retain(|patch| !applied.contains(patch));
    if missing.is_empty() {
        Ok(())
    } else {
        Err(MissingPatches(missing))
    }
}

fn list_applied_patches(options: &[String]) -> Vec<&str> {
    options
        .iter()
        .filter_map(|option| option.strip_prefix("QUORLITE_PATCH="))
        .collect()
}
