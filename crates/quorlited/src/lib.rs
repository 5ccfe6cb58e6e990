//! The Quorlite server: flags, configuration, startup, shutdown and offline subcommands.
//!
//! This is a library so that tests and fuzz targets can use it. The binary is in `main.rs`.

pub mod allocator;
pub mod commands;
pub mod config;
mod extensions;
pub mod flags;
pub mod logging;
mod problems;
pub mod process;
mod process_metrics;
pub mod server;
