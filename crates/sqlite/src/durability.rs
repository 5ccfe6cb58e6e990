//! Makes commits durable, copies them from the WAL into the database file, and checks the WAL at startup.

pub(crate) mod checkpoint;
pub(crate) mod flush_mark;
pub(crate) mod wal_validation;
