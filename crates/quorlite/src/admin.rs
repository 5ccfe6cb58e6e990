//! The subcommands that inspect and administer a running cluster. The shell's dot commands call the same functions.

pub mod deploy;
mod members;
pub mod node;
pub mod restart;
pub mod settings;
pub mod status;
pub mod verify;
