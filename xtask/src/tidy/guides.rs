//! Checks that guides stay short. A guide covers the common tasks, and its special cases belong in `docs/reference`.

use super::Finding;
use super::tree::{File, Tree};

/// A guide must have fewer words than this.
const WORDS_LIMIT: usize = 1500;

const GUIDE_DIRS: &[&str] = &[
    "docs/connecting/",
    "docs/getting-started/",
    "docs/guides/",
    "docs/operations/",
];

/// Readers look up one symptom or alert on this page, instead of reading it from the start.
const TROUBLESHOOTING_PAGE: &str = "docs/operations/troubleshooting.md";

/// Checks the length of every guide.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let check_length = |file: &File| {
        let words = count_visible_words(&file.text);
        let message =
            format!("guide has {words} words, but must stay under {WORDS_LIMIT}; move special cases to docs/reference");
        (words >= WORDS_LIMIT).then(|| Finding::at(file, 1, message))
    };
    tree.files()
        .iter()
        .filter(|file| is_guide(&file.path))
        .filter_map(check_length)
        .collect()
}

fn is_guide(path: &str) -> bool {
    path.ends_with(".md") && path != TROUBLESHOOTING_PAGE && GUIDE_DIRS.iter().any(|dir| path.starts_with(dir))
}

/// Counts the words in the text, tables and code of `page`. HTML comments and markup such as `|` do not count.
fn count_visible_words(page: &str) -> usize {
    let mut parts = page.split("<!--");
    let first = parts.next();
    let after_comments = parts.filter_map(|part| Some(part.split_once("-->")?.1));
    let words = first.into_iter().chain(after_comments).flat_map(str::split_whitespace);
    words.filter(|word| word.contains(char::is_alphanumeric)).count()
}
