//! Development tasks for this repository, run as `cargo xtask TASK`.

mod fix;
mod site;
mod tidy;

use anyhow::{Context as _, Result};
use clap::Parser;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Apply Clippy's automatic fixes, and format the code with rustfmt.
    Fix,
    /// Check the repository's rules for layering, file headers, names, vocabulary and citations.
    Tidy,
    /// Build the documentation site.
    Site,
}

fn main() -> ExitCode {
    let Err(error) = run() else { return ExitCode::SUCCESS };
    print_error(&error);
    ExitCode::FAILURE
}

fn run() -> Result<()> {
    let task = Task::parse();
    let root = workspace_root()?;
    match task {
        Task::Fix => fix::run(&root),
        Task::Tidy => tidy::run(&root),
        Task::Site => site::build(&root),
    }
}

/// Returns the workspace root, which is the parent directory of this package.
fn workspace_root() -> Result<PathBuf> {
    let package = std::env::var("CARGO_MANIFEST_DIR")
        .context("could not read CARGO_MANIFEST_DIR; run this program with `cargo xtask`")?;
    let root = Path::new(&package)
        .parent()
        .context("could not find the workspace root")?;
    Ok(root.to_path_buf())
}

#[expect(clippy::print_stderr, reason = "reports why the task failed")]
fn print_error(error: &anyhow::Error) {
    eprintln!("xtask: {error:#}");
}
