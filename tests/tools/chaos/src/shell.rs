//! Runs external programs to completion.

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, bail};

/// Runs a program and returns its standard output. If the program fails, the error includes its standard error output.
pub fn run(args: &[&str]) -> Result<String> {
    run_with_input(args, "")
}

/// Like [`run`], but writes `input` to the program's standard input.
pub fn run_with_input(args: &[&str], input: &str) -> Result<String> {
    let line = args.join(" ");
    let (program, rest) = args.split_first().context("empty command line")?;
    let mut child = Command::new(program)
        .args(rest)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| format!("could not start {line}"))?;
    if let Some(mut stdin) = child.stdin.take() {
        // The program may exit without reading its input. Its exit code shows whether that was a failure.
        _ = stdin.write_all(input.as_bytes());
    }
    let output = child
        .wait_with_output()
        .with_context(|| format!("could not wait for {line}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        bail!("{line}: {}: {}", output.status, stderr.trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a program and returns whether it started and exited successfully.
pub fn succeeds(args: &[&str]) -> bool {
    run(args).is_ok()
}
