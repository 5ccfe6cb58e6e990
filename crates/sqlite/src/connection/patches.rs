//! Verifies that the linked SQLite contains Quorlite's patches, which are in `crates/patched-sqlite/patches`.
//!
//! An unpatched SQLite would appear to work, until its node diverges from the other replicas (invariant D3) or crashes
//! when a statement reaches its memory limit.

use crate::ffi::connection;

#[cfg(test)]
mod tests;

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
    let mut missing = Vec::from_iter(patched_sqlite::PATCHES.split(' '));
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
