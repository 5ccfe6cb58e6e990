//! Offline subcommands, such as `quorlited check`, which work on files and do not need a running server.

pub mod cert;
pub mod check;
pub mod recover;
pub mod restore;
