//! The files of a database, their checksums, the format of its WAL, and the failures of its disk.

pub(crate) mod checksums;
pub mod disk;
pub(crate) mod generations;
pub(crate) mod read_ahead;
pub(crate) mod wal;
