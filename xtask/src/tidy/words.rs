//! Rejects unfinished code, ignored tests, glob imports and machine-specific paths.

use super::finding::Finding;
use super::tree::{File, Tree};

/// Code that is forbidden everywhere, with a hint for each pattern.
const FORBIDDEN_CODE: &[(&str, &str)] = &[
    ("#[ignore", "fix or delete the test"),
    ("todo!(", "finish the implementation"),
    ("unimplemented!(", "finish the implementation"),
];

/// Absolute paths that exist only on the project's development machines, and must not appear in the repository. The
/// literals are split so that this file passes its own check.
const MACHINE_PATHS: &[&str] = &[concat!("/", "work/"), concat!("/", "root/"), concat!("/", "tmp/wt")];

/// Checks all text files for machine-specific paths, and Rust files for the other rules.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files() {
        findings.extend(check_machine_paths(file));
    }
    for file in tree.rust_files() {
        for (index, line) in file.code.lines().enumerate() {
            let messages = check_forbidden_code(line).chain(check_glob_import(file, line));
            findings.extend(messages.map(|message| Finding::at(file, index + 1, message)));
        }
    }
    findings
}

fn check_machine_paths(file: &File) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, line) in file.text.lines().enumerate() {
        for path in MACHINE_PATHS {
            let starts_absolute_path =
                |at: usize| !line[..at].ends_with(|c: char| c.is_alphanumeric() || "._-*".contains(c));
            if line.match_indices(path).any(|(at, _)| starts_absolute_path(at)) {
                findings.push(Finding::at(
                    file,
                    index + 1,
                    format!(
                        "found a machine-specific path that starts with {path}; use a path relative to the repository"
                    ),
                ));
            }
        }
    }
    findings
}

fn check_forbidden_code(line: &str) -> impl Iterator<Item = String> {
    FORBIDDEN_CODE
        .iter()
        .filter(|(code, _)| line.contains(code))
        .map(|(code, hint)| format!("`{code}` is not allowed; {hint}"))
}

/// Rejects glob imports. Tests may use `super::*` and the preludes of test libraries such as proptest.
fn check_glob_import(file: &File, line: &str) -> Option<String> {
    let line = line.trim();
    let imports = line.starts_with("use ") || line.starts_with("pub use ") || line.starts_with("pub(crate) use ");
    let is_allowed_in_tests = file.is_test()
        && (["use super::*;", "use super::super::*;"].contains(&line) || line.ends_with("::prelude::*;"));
    (imports && line.contains("::*") && !is_allowed_in_tests)
        .then(|| "glob imports are not allowed; list the imported names instead".to_owned())
}
