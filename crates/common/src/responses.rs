//! The responses of the `/quorlite` endpoints, which the server writes and the shell reads.
//!
//! Sharing the types turns a missing field into an error. For example, if the shell looked up `at` in an untyped restore
//! plan, renaming that field would silently restore a state that the user has not confirmed. An `Option`
//! whose `null` decides what the shell reports must also be present, which `deserialize_with` enforces.
//!
//! A shell also works with the previous and the next release. It therefore accepts unknown fields and enumeration
//! values, and a new field needs `#[serde(default)]`. The samples in `tests/fixtures/json` pin every field.
//!
//! Query results and most of `/status`, which rqlite defines, have no types here.

pub mod activity;
pub mod cluster;
pub mod recovery;
pub mod status;
pub mod task;
pub mod undo;

#[cfg(test)]
mod tests;
