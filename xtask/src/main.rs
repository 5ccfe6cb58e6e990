//! Development tasks for this repository, run as `cargo xtask TASK`.
//!
//! | Task | Purpose |
//! | --- | --- |
//! | `ci` | Runs rustfmt, tidy, Clippy, the tests, rustdoc and cargo-deny without modifying any source files. |
//! | `fix` | Applies automatic fixes. |
//! | `tidy` | Checks the repository rules. |
//! | `site` | Builds the documentation site. |

mod ci;
mod site;
mod tidy;

use anyhow::{Context as _, Result, bail};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const USAGE: &str = "usage: cargo xtask ci | fix | tidy | site";

fn main() -> ExitCode {
    let Err(error) = run() else { return ExitCode::SUCCESS };
    print_error(&error);
    ExitCode::FAILURE
}

fn run() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let root = workspace_root()?;
    match args.as_slice() {
        ["ci"] => ci::run_checks(&root),
        ["fix"] => ci::apply_fixes(&root),
        ["tidy"] => tidy::run(&root),
        ["site"] => site::build(&root),
        _ => bail!(USAGE),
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
