//! Checks the structure of Rust files: module headers, the placement of tests, and where `unsafe` may be used.

use super::code::words;
use super::finding::Finding;
use super::tree::{File, Tree};

/// Maximum number of lines in each of the files in [`MAIN_FILES`]. A `main.rs` should only start the program. Flag
/// parsing, configuration and the server belong in other modules.
const MAIN_LINES_MAX: usize = 80;

const MAIN_FILES: &[&str] = &["crates/quorlited/src/main.rs", "crates/quorlite/src/main.rs"];

/// Path prefixes where `unsafe` is allowed: the FFI layers for SQLite and the kernel, the allocator, and the
/// simulator's replacement for the kernel's entropy source.
const UNSAFE_PATHS: &[&str] = &[
    "crates/sqlite/src/ffi",
    "crates/memory/src/platform/macos.rs",
    "crates/quorlited/src/allocator.rs",
    "tests/tools/simulator/src/entropy.rs",
];

/// Checks every Rust file.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.rust_files() {
        findings.extend(check_main_length(file));
        findings.extend(check_header(file));
        findings.extend(check_unsafe_use(file));
        findings.extend(check_inline_tests(file));
        findings.extend(check_doctests(file));
    }
    findings
}

/// Checks that each file is declared with `mod` in a parent module. The compiler silently ignores an undeclared file,
/// so its tests would never run.
pub fn check_module_declarations(tree: &Tree) -> Vec<Finding> {
    let roots = ["lib.rs", "main.rs", "build.rs"];
    let mut findings = Vec::new();
    for file in tree.rust_files() {
        let Some((dir, name)) = file.path.rsplit_once('/') else {
            continue;
        };
        let module = match name.strip_suffix(".rs") {
            Some(module) if !roots.contains(&name) => module,
            _ => continue,
        };
        if dir.contains("/bin") {
            continue;
        }
        let Some(end) = file.path.find("/src/") else {
            continue;
        };
        let source = &file.path[..end + "/src".len()];
        // A parent module is `foo.rs` next to the directory `foo`, or the crate root.
        let is_parent = |other: &&File| {
            let module_dir = other.path.trim_end_matches(".rs");
            other.path != file.path
                && (file.path.starts_with(&format!("{module_dir}/"))
                    || roots.iter().any(|root| other.path == format!("{source}/{root}")))
        };
        let declaration = format!("mod {module};");
        let has_root = tree
            .rust_files()
            .any(|other| roots.iter().any(|root| other.path == format!("{source}/{root}")));
        if has_root
            && !tree
                .rust_files()
                .filter(is_parent)
                .any(|other| other.code.contains(&declaration))
        {
            findings.push(Finding::at(
                file,
                1,
                format!("no parent module declares `{declaration}`, so this file is never compiled"),
            ));
        }
    }
    findings
}

fn check_main_length(file: &File) -> Option<Finding> {
    let lines = file.text.lines().count();
    let too_long = lines > MAIN_LINES_MAX && MAIN_FILES.contains(&file.path.as_str());
    too_long.then(|| {
        Finding::at(
            file,
            lines,
            format!("main.rs has {lines} lines; the limit is {MAIN_LINES_MAX}"),
        )
    })
}

/// Checks that the file starts with a `//!` comment. Only inner attributes may precede it.
fn check_header(file: &File) -> Option<Finding> {
    let first = file
        .text
        .lines()
        .find(|line| !line.trim().is_empty() && !line.starts_with("#!["));
    let missing = !first.is_some_and(|line| line.starts_with("//!"));
    missing.then(|| Finding::at(file, 1, "missing `//!` header; describe what the file does".to_owned()))
}

fn check_unsafe_use(file: &File) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, line) in file.code.lines().enumerate() {
        for (_, word) in words(line) {
            if word == "unsafe" && !UNSAFE_PATHS.iter().any(|prefix| file.path.starts_with(prefix)) {
                findings.push(Finding::at(
                    file,
                    index + 1,
                    format!("`unsafe` is allowed only in {UNSAFE_PATHS:?}"),
                ));
            }
        }
    }
    findings
}

/// Rejects Rust code blocks in doc comments. They would be doctests, which `.ci/run` does not run.
fn check_doctests(file: &File) -> Vec<Finding> {
    let fence = |line: &str| {
        let line = line.trim_start();
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"));
        comment.and_then(|comment| comment.trim().strip_prefix("```").map(str::to_owned))
    };
    let fences = file.text.lines().enumerate();
    let fences = fences.filter_map(|(index, line)| fence(line).map(|language| (index, language)));
    // Fences alternate between opening and closing a block.
    let openings = fences.step_by(2);
    let is_doctest = |language: &str| !["text", "ignore"].contains(&language);
    openings
        .filter(|(_, language)| is_doctest(language))
        .map(|(index, _)| {
            Finding::at(
                file,
                index + 1,
                "mark this block as ```text; CI does not run doctests".to_owned(),
            )
        })
        .collect()
}

/// Rejects inline test modules (`#[cfg(test)] mod tests { … }`), because tests belong in separate files. A module whose
/// first line is a `mod` declaration is allowed, because it is assumed to only declare separate test files.
fn check_inline_tests(file: &File) -> Vec<Finding> {
    let opens_inline_module = |line: &str| line.contains("mod ") && line.trim_end().ends_with('{');
    let declares_file = |line: &str| line.contains("mod ") && line.trim_end().ends_with(';');
    let lines: Vec<&str> = file.code.lines().collect();
    let pairs = lines.windows(3).enumerate().filter(|(_, lines)| {
        lines[0].trim() == "#[cfg(test)]" && opens_inline_module(lines[1]) && !declares_file(lines[2])
    });
    pairs
        .map(|(index, _)| {
            Finding::at(
                file,
                index + 2,
                "move this inline test module to a separate file".to_owned(),
            )
        })
        .collect()
}
