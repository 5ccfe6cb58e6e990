//! Applies automatic fixes to the source code: `cargo xtask fix`.

use anyhow::{Context as _, Result, ensure};
use std::path::Path;
use std::process::Command;

const CARGO_COMMANDS: &[&str] = &[
    "clippy --workspace --all-targets --locked --fix --allow-dirty --allow-staged",
    "fmt --all",
];

/// Applies the automatic fixes of Clippy and rustfmt.
pub fn run(root: &Path) -> Result<()> {
    for command in CARGO_COMMANDS {
        let status = Command::new("cargo")
            .args(command.split(' '))
            .current_dir(root)
            .status()
            .with_context(|| format!("could not start cargo {command}"))?;
        ensure!(status.success(), "cargo {command} failed: {status}");
    }
    Ok(())
}
