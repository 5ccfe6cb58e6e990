//! Limits on the size, memory, nesting and duration of statements.

pub(crate) mod accounting;
pub(crate) mod complexity;
pub(crate) mod interrupt;
pub mod sizes;
