//! The files of a database, the format of its WAL, and the failures of its disk.

pub mod disk;
pub(crate) mod generations;
pub(crate) mod read_ahead;
pub(crate) mod wal;
