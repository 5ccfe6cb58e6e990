//! The Quorlite server: flags, configuration, startup, shutdown and offline subcommands.
//!
//! This is a library so that tests and fuzz targets can use it. The binary is in `main.rs`.

pub mod commands;
pub mod config;
mod extensions;
pub mod flags;
pub mod process;
pub mod server;

use std::path::Path;
use std::process::ExitCode;

use store::node::is_data_directory;

use crate::commands::{cert, check, recover, restore};

/// Runs the subcommand named by the first argument and returns its exit code. Returns `None` if the arguments should
/// start a server instead.
///
/// An existing data directory takes precedence over a subcommand with the same name. For example, `quorlited check`
/// starts a node if `./check` is a data directory.
pub fn run_subcommand(args: &[String]) -> Option<ExitCode> {
    if let [arg] = args
        && is_data_directory(Path::new(arg))
    {
        return None;
    }
    check::parse_args(args)
        .map(check::run)
        .or_else(|| recover::parse_args(args).map(recover::run))
        .or_else(|| cert::run_cert(args))
        .or_else(|| cert::run_password_or_token(args))
        .or_else(|| server::run_backup_command(args))
        .or_else(|| restore::run(args))
}
