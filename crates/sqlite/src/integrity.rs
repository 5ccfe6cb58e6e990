//! Detects a corrupt or diverged database.
//!
//! [`pages`] checks that the file is well formed, and [`content_hash`] summarizes its rows so that replicas can compare
//! them.

pub(crate) mod content_hash;
pub(crate) mod pages;
