//! What every connection has in common: its options, its functions and extensions, and the values of its statements.

pub(crate) mod allowlist;
pub mod extensions;
pub mod open;
pub(crate) mod opened_tables;
pub(crate) mod patches;
pub(crate) mod regexp;
pub mod values;
