//! Checks that a reader can look up everything that is cited in comments and Markdown pages.
//!
//! | Citation | Requirement |
//! | --- | --- |
//! | An invariant (`D` and a number) | The invariant is listed in ARCHITECTURE.md. |
//! | A Markdown file | The file is in the repository. |
//! | A section sign | The same line names a published work. |

use std::collections::BTreeSet;

use super::code::words;
use super::finding::Finding;
use super::tree::{File, Tree};

/// The document that defines the invariants.
const INVARIANTS_PAGE: &str = "ARCHITECTURE.md";

/// Words that identify a published work, whose sections may be cited.
const PUBLISHED_WORK_KEYWORDS: &[&str] = &["thesis", "dissertation", "RFC"];

/// Prefixes that mark a citation of an unpublished document. Such citations are rejected, because a reader cannot look
/// them up. The literals are split so that this file passes its own check.
const UNPUBLISHED_CITATION_PREFIXES: &[&str] = &[concat!("(design", ":"), concat!("(spec", ":")];

/// Path of tidy's own tests, which are exempt because they break these rules on purpose.
const TIDY_TESTS_FILE: &str = "xtask/src/tidy/tests.rs";

const SECTION_SIGN: char = '\u{a7}';

/// Checks the citations in all Rust, TOML and Markdown files.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let known = defined_invariants(tree);
    let mut findings = Vec::new();
    for file in tree.files().iter().filter(|file| should_check(file)) {
        for (index, line) in file.text.lines().enumerate() {
            let messages = check_invariant_citations(line, &known)
                .chain(check_page_citations(tree, file, line))
                .chain(check_unpublished_citations(line));
            findings.extend(messages.map(|message| Finding::at(file, index + 1, message)));
        }
    }
    findings
}

fn should_check(file: &File) -> bool {
    let extensions = [".rs", ".toml", ".md"];
    file.path != TIDY_TESTS_FILE && extensions.iter().any(|extension| file.path.ends_with(extension))
}

/// Returns the invariant numbers that [`INVARIANTS_PAGE`] defines.
fn defined_invariants(tree: &Tree) -> BTreeSet<&str> {
    let page = tree.files().iter().find(|file| file.path == INVARIANTS_PAGE);
    let lines = page.into_iter().flat_map(|page| page.text.lines());
    lines
        .filter_map(|line| Some(line.strip_prefix("| ")?.split_once(" |")?.0))
        .filter(|cell| is_invariant_number(cell))
        .collect()
}

/// Returns whether `word` is `D` followed by one or two digits.
fn is_invariant_number(word: &str) -> bool {
    let number = word.strip_prefix('D').unwrap_or_default();
    (1..=2).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit())
}

fn check_invariant_citations<'a>(line: &'a str, known: &'a BTreeSet<&str>) -> impl Iterator<Item = String> + use<'a> {
    let cited = words(line)
        .map(|(_, word)| word)
        .filter(|word| is_invariant_number(word));
    cited
        .filter(|word| !known.contains(word))
        .map(|word| format!("invariant {word} has no row in the invariants table in {INVARIANTS_PAGE}"))
}

fn check_page_citations<'a>(tree: &'a Tree, file: &'a File, line: &'a str) -> impl Iterator<Item = String> + use<'a> {
    let parts = line.split(|c: char| !(c.is_alphanumeric() || "._-/:$".contains(c)));
    let parts = parts.map(|part| part.trim_end_matches(['.', ':']));
    let pages = parts.filter(|part| part.len() > ".md".len() && part.ends_with(".md") && !part.contains("://"));
    pages
        .filter(|page| !has_page(tree, file, page))
        .map(|page| format!("the cited file {page} is not in the repository"))
}

/// Returns whether `page` exists relative to the repository root, to `docs`, or to the directory of the citing file.
fn has_page(tree: &Tree, file: &File, page: &str) -> bool {
    let dir = file.path.rsplit_once('/').map_or("", |(dir, _)| dir);
    let paths = [
        strip_root_prefix(file, page).to_owned(),
        format!("docs/{page}"),
        resolve_path(dir, page),
    ];
    tree.files().iter().any(|file| paths.contains(&file.path))
}

/// Removes a prefix that denotes the repository root: a shell variable (`$ROOT/`), or `../` in code that builds a path
/// from another directory. Paths in Markdown files keep their `../`, because a link must be correct relative to the
/// page that contains it.
fn strip_root_prefix<'a>(file: &File, page: &'a str) -> &'a str {
    // The caller splits the line at quotes and braces, so a prefix such as `"$ROOT"/` arrives here as just `/`.
    if page.starts_with(['$', '/']) {
        page.split_once('/').map_or(page, |(_, path)| path)
    } else if file.path.ends_with(".md") {
        page
    } else {
        page.trim_start_matches("../")
    }
}

/// Resolves `page` relative to `dir`.
fn resolve_path(dir: &str, page: &str) -> String {
    let mut parts: Vec<&str> = dir.split('/').filter(|part| !part.is_empty()).collect();
    for part in page.split('/') {
        if part == ".." {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    parts.join("/")
}

fn check_unpublished_citations(line: &str) -> impl Iterator<Item = String> {
    let has_section = line.contains(SECTION_SIGN);
    let is_published = PUBLISHED_WORK_KEYWORDS.iter().any(|work| line.contains(work));
    let section = (has_section && !is_published).then_some("a section of a document that is not in the repository");
    let other = UNPUBLISHED_CITATION_PREFIXES
        .iter()
        .find(|cited| line.contains(**cited));
    let other = other.map(|_| "a document that is not in the repository");
    let found = section.into_iter().chain(other);
    found.map(|what| format!("cites {what}; state the fact directly or cite a page in docs/"))
}
