//! Rejects unfinished code, ignored tests, sleeps in tests, vague names, glob imports and machine-specific paths.

use super::Finding;
use super::code::words;
use super::tree::{File, Tree};

/// Words that make the name of a type or trait vague.
const VAGUE_TYPE_WORDS: &[&str] = &["Manager", "Helper", "Util", "Info"];

/// Vague module and file names.
const VAGUE_MODULE_NAMES: &[&str] = &["manager", "helper", "helpers", "util", "utils", "info"];

/// Code that is forbidden everywhere, with a hint for each pattern.
const FORBIDDEN_CODE: &[(&str, &str)] = &[
    ("#[ignore", "fix or delete the test"),
    ("todo!(", "finish the implementation"),
    ("unimplemented!(", "finish the implementation"),
];

/// Calls that are forbidden in tests, which should wait for a condition with a deadline instead.
const SLEEP_CALLS: &[&str] = &["thread::sleep", "time::sleep"];

/// A test file that contains this string uses Tokio's paused clock, on which `time::sleep` takes no real time and is
/// therefore allowed.
const PAUSED_CLOCK_MARKER: &str = "start_paused";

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
        findings.extend(check_file_name(file));
        for (index, line) in file.code.lines().enumerate() {
            let messages = check_forbidden_code(line)
                .chain(check_sleeps(file, line))
                .chain(check_vague_names(line))
                .chain(check_glob_import(file, line));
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

/// Method names that are exempt from the ban on the `get_` prefix, because openraft's storage traits require them.
const ALLOWED_GETTER_NAMES: &[&str] = &[
    "get_log_state",
    "get_log_reader",
    "get_snapshot_builder",
    "get_current_snapshot",
];

fn check_file_name(file: &File) -> Option<Finding> {
    let name = file.path.rsplit('/').next().unwrap_or(&file.path);
    let stem = name.strip_suffix(".rs").unwrap_or(name);
    VAGUE_MODULE_NAMES.contains(&stem).then(|| {
        Finding::at(
            file,
            1,
            format!("the file name `{name}` is too vague; name the file after its subject"),
        )
    })
}

fn check_forbidden_code(line: &str) -> impl Iterator<Item = String> {
    FORBIDDEN_CODE
        .iter()
        .filter(|(code, _)| line.contains(code))
        .map(|(code, hint)| format!("`{code}` is not allowed; {hint}"))
}

fn check_sleeps<'a>(file: &File, line: &'a str) -> impl Iterator<Item = String> + use<'a> {
    let is_test = file.is_test();
    let uses_paused_clock = file.code.contains(PAUSED_CLOCK_MARKER);
    let is_forbidden = move |code: &str| is_test && (code.starts_with("thread") || !uses_paused_clock);
    let found = SLEEP_CALLS
        .iter()
        .filter(move |code| is_forbidden(code) && line.contains(**code));
    found.map(|code| format!("`{code}` is not allowed in tests; wait for a condition with a deadline instead"))
}

fn check_vague_names(line: &str) -> impl Iterator<Item = String> {
    let keywords = words(line).map(|(_, word)| word);
    let named = keywords.clone().skip(1);
    let vague = keywords
        .zip(named)
        .filter(|(keyword, name)| is_vague_name(keyword, name));
    vague.map(|(_, name)| {
        format!(
            "the name `{name}` is too vague; avoid a `get_` prefix and words such as Manager, Helper, Util and Info"
        )
    })
}

fn is_vague_name(keyword: &str, name: &str) -> bool {
    match keyword {
        "struct" | "enum" | "trait" | "type" | "union" => VAGUE_TYPE_WORDS.iter().any(|word| name.contains(word)),
        "mod" => VAGUE_MODULE_NAMES.contains(&name),
        "fn" => name.starts_with("get_") && !ALLOWED_GETTER_NAMES.contains(&name),
        _ => false,
    }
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
