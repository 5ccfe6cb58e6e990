//! SQLite and sqlite-vec, compiled from their published sources with the patches in `patches/`.
//!
//! rusqlite provides only the bindings, so every program that uses rusqlite must link this crate, e.g. with
//! `use patched_sqlite as _;`. `build.rs` contains the compile options.
//!
//! Each patch is a unified diff whose header gives its reason, whether it belongs upstream, and its test. Most patches
//! keep replicas identical (invariant D3). Seeding SQLite's random number generator would not be enough for that,
//! because all threads share the generator, and connections cache what they have computed from it.
//!
//! `patches/backports` fixes the bugs that upstream has fixed but not yet released. Each header names upstream's commits.
//! A fix that can change the result of a write tests `db->bQuorliteFixes`, which `bug-fix-switch.patch` adds.
//!
//! # Upgrading SQLite or sqlite-vec
//!
//! 1. Change the version of `libsqlite3-sys` or `sqlite-vec` in the workspace's `Cargo.toml`. The build fails if a
//!    patch no longer applies.
//! 2. Delete each patch whose test passes without it. If a release contains a backport that tests the switch,
//!    replace that backport with a patch that keeps the bug while the switch is off, for the entries of version 8.
//! 3. Review new calls of `sqlite3_randomness`. The unpatched calls produce only WAL salts, journal checksums,
//!    temporary names, and `random()` in reads.
//! 4. Read the diff between the releases. Look for changes to the order of WAL writes, the errors that roll back a
//!    transaction or fail its commit, read-only connections, the integrity checks, the authorizer, and the functions
//!    that `sqlite::ffi::functions` replaces.
//! 5. Run `cargo test frozen_format`, which replays the log archive in `tests/fixtures/sqlite-results`. **Never
//!    regenerate that archive.** If the new release changes the result of a write, add a cluster version, and a patch
//!    that keeps the old result below that version.
//! 6. Make the upgrade a commit of its own, and run the groups `upgrade` and `platforms` of the long suite.

/// The directory that contains `sqlite3.h` and `sqlite3ext.h`, for tests that compile an extension.
pub const INCLUDE_DIR: &str = env!("OUT_DIR");

/// The names of the applied patches, such as `sqlite/geopoly-nan`, separated by spaces.
pub const PATCHES: &str = env!("PATCHES");
