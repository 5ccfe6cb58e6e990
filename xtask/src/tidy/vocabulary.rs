//! Rejects everyday paraphrases of established technical terms.
//!
//! An engineer searches for "corrupt" or "timeout", so a message with the word `damaged` or a flag called `--patience`
//! is hard to find and hard to understand. The list is deliberately short: it contains only words that are almost never
//! the right choice in this project.
//!
//! The check covers the comments, identifiers and string literals of Rust files, and the prose of Markdown pages.
//! String literals in tests are exempt because they are often test data. Identifiers are split into words, so both
//! `read_answer` and `ReadAnswer` are reported.

use super::Finding;
use super::code;
use super::tree::{File, Tree};

/// Discouraged words and phrases, each with its replacement. A trailing `*` matches any word ending.
const DISCOURAGED_WORDS: &[(&str, &str)] = &[
    ("all the same", "anyway, still"),
    ("anew", "again, or a verb such as reopen or rebuild"),
    ("answer*", "response, result, respond, return"),
    ("damag*", "corrupt, corruption"),
    ("folder*", "directory"),
    ("for good", "permanently"),
    ("in force", "enabled, active"),
    ("judg*", "check, validate, decide"),
    ("lone", "single-node, only"),
    ("mend*", "fix, repair"),
    ("misfit*", "invalid, incompatible"),
    ("objection*", "violation, error"),
    ("patience", "timeout"),
    ("refus*", "reject, deny"),
    ("shortage*", "out of memory, disk full, resource exhaustion"),
    ("stranger*", "unauthenticated client or peer"),
    ("under way", "in progress, in flight"),
    ("unfit", "invalid, incompatible"),
    ("verdict*", "decision, outcome"),
    ("whoever", "the caller, the client, any node"),
];

/// Established phrases that contain a discouraged word.
const ALLOWED_PHRASES: &[&str] = &["connection refused", "conn refused", "for good reason"];

/// Names from other libraries that are exempt, exactly as they appear in code. `.answers()` is hickory's accessor for
/// the answer section of a DNS message.
const ALLOWED_EXTERNAL_NAMES: &[&str] = &[".answers()"];

/// Path of this file, which is exempt because it has to spell out the discouraged words.
const THIS_FILE: &str = "xtask/src/tidy/vocabulary.rs";

/// Checks all Rust files and Markdown pages.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files().iter().filter(|file| file.path != THIS_FILE) {
        for (index, line) in extract_text_to_check(file).lines().enumerate() {
            findings.extend(check_line(line).map(|message| Finding::at(file, index + 1, message)));
        }
    }
    findings
}

/// Returns the parts of `file` that the rule applies to, with line numbers preserved.
fn extract_text_to_check(file: &File) -> String {
    if file.path.ends_with(".md") {
        strip_markdown_code(&file.text)
    } else if !file.is_rust() {
        String::new()
    } else if file.is_test() {
        code::blank_literals(&file.text)
    } else {
        file.text.clone()
    }
}

/// Removes fenced code blocks and inline code, which may quote the output of other programs.
fn strip_markdown_code(page: &str) -> String {
    let mut prose = String::new();
    let mut is_fenced = false;
    for line in page.lines() {
        if line.trim_start().starts_with("```") {
            is_fenced = !is_fenced;
        } else if !is_fenced {
            // Replace each code span with the word "code", so that the words before and after the span do not form a
            // discouraged phrase.
            prose += &line.split('`').step_by(2).collect::<Vec<_>>().join(" code ");
        }
        prose.push('\n');
    }
    prose
}

fn check_line(line: &str) -> impl Iterator<Item = String> + use<> {
    let line = ALLOWED_EXTERNAL_NAMES
        .iter()
        .fold(line.to_owned(), |line, name| line.replace(name, " "));
    let words = ALLOWED_PHRASES
        .iter()
        .fold(split_into_words(&line), |words, phrase| words.replace(phrase, "-"));
    DISCOURAGED_WORDS.iter().filter_map(move |(pattern, replacement)| {
        let stem = pattern.trim_end_matches('*');
        let found = words.match_indices(stem).find_map(|(start, _)| {
            let end = start + stem.len();
            let ending = words[end..].split(' ').next()?;
            let is_match = words[..start].ends_with(' ') && (ending.is_empty() || pattern.ends_with('*'));
            is_match.then(|| &words[start..end + ending.len()])
        })?;
        Some(format!("avoid \"{found}\"; use: {replacement}"))
    })
}

/// Splits `line` into lowercase words, each preceded by one space: `ReadIndex::new_id` becomes ` read index new id`.
fn split_into_words(line: &str) -> String {
    let mut words = String::new();
    let mut previous = ' ';
    let mut chars = line.chars().peekable();
    while let Some(current) = chars.next() {
        if current.is_alphabetic() {
            // A capital starts a word after a lowercase letter (`readIndex`) or at the end of an acronym (`WALIndex`).
            let is_next_lowercase = chars.peek().is_some_and(|next| next.is_lowercase());
            let is_case_boundary = current.is_uppercase() && (previous.is_lowercase() || is_next_lowercase);
            if !previous.is_alphabetic() || is_case_boundary {
                words.push(' ');
            }
            words.extend(current.to_lowercase());
        }
        previous = current;
    }
    words
}
