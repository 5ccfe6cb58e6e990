//! Runs the checks that every change must pass, cheapest first.
//!
//! Each check is a separate command, and only its exit status is inspected.

use crate::tidy;
use anyhow::{Context as _, Result, ensure};
use std::path::Path;
use std::process::{Command, Stdio};

const FORMAT_ARGS: &[&str] = &["fmt", "--all"];
const LINT_ARGS: &[&str] = &["clippy", "--workspace", "--all-targets", "--locked"];
const TEST_ARGS: &[&str] = &["test", "--workspace", "--locked"];
const DOC_ARGS: &[&str] = &["doc", "--workspace", "--no-deps", "--locked"];

/// Runs every check and stops at the first failure. Does not modify any source files.
pub fn run_checks(root: &Path) -> Result<()> {
    run_cargo(root, &[FORMAT_ARGS, &["--check"]].concat(), &[])?;
    print_step("tidy");
    tidy::run(root)?;
    run_cargo(root, &[LINT_ARGS, &["--", "-D", "warnings"]].concat(), &[])?;
    run_cargo(root, TEST_ARGS, &[])?;
    run_cargo(root, DOC_ARGS, &[("RUSTDOCFLAGS", "-D warnings")])?;
    if is_cargo_subcommand_installed(root, "deny") {
        run_cargo(root, &["deny", "--locked", "check", "bans", "licenses", "sources"], &[])?;
    } else {
        print_step("cargo-deny is not installed; skipping the checks of dependency licenses, bans and sources");
    }
    Ok(())
}

/// Applies the automatic fixes of Clippy and rustfmt.
pub fn apply_fixes(root: &Path) -> Result<()> {
    run_cargo(
        root,
        &[LINT_ARGS, &["--fix", "--allow-dirty", "--allow-staged"]].concat(),
        &[],
    )?;
    run_cargo(root, FORMAT_ARGS, &[])
}

fn run_cargo(root: &Path, args: &[&str], env: &[(&str, &str)]) -> Result<()> {
    let command_line = format!("cargo {}", args.join(" "));
    print_step(&command_line);
    let status = Command::new("cargo")
        .args(args)
        .envs(env.iter().copied())
        .current_dir(root)
        .status()
        .with_context(|| format!("could not start {command_line}"))?;
    ensure!(status.success(), "{command_line} failed: {status}");
    Ok(())
}

fn is_cargo_subcommand_installed(root: &Path, subcommand: &str) -> bool {
    let mut probe = Command::new("cargo");
    probe
        .args([subcommand, "--version"])
        .current_dir(root)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    probe.status().is_ok_and(|status| status.success())
}

#[expect(clippy::print_stderr, reason = "labels the output of each step in the build log")]
fn print_step(step: &str) {
    eprintln!("== {step}");
}
