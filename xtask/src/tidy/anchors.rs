//! Checks that links to headings resolve. For example, `operations/troubleshooting.md#no-leader` requires a heading "No
//! leader" on that page.
//!
//! The `runbook` annotations of Prometheus alerts are checked in the same way.

use super::finding::Finding;
use super::tree::{File, Tree};

/// Checks all Markdown pages and alert definitions.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files().iter().filter(|file| may_contain_links(file)) {
        for (index, line) in file.text.lines().enumerate() {
            let missing = anchor_links(line).filter(|(page, anchor)| !has_anchor(tree, file, page, anchor));
            findings.extend(missing.map(|(page, anchor)| {
                let page = if page.is_empty() { "this page" } else { page };
                Finding::at(file, index + 1, format!("{page} has no heading for #{anchor}"))
            }));
        }
    }
    findings
}

fn may_contain_links(file: &File) -> bool {
    file.path.ends_with(".md") || file.path.ends_with("alerts.yaml")
}

/// Returns the page and anchor of each Markdown link or `runbook:` annotation in `line` that has a fragment.
fn anchor_links(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let linked = line.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    let runbook = line.trim().strip_prefix("runbook: ");
    linked
        .chain(runbook)
        .filter(|target| !target.contains("://"))
        .filter_map(|target| target.split_once('#'))
}

fn has_anchor(tree: &Tree, linking_file: &File, page: &str, anchor: &str) -> bool {
    let path = match page {
        "" => linking_file.path.clone(),
        // Paths in alerts are relative to the repository root.
        _ if !linking_file.path.ends_with(".md") => page.to_owned(),
        _ => resolve_link(&linking_file.path, page),
    };
    let page = tree.files().iter().find(|linking_file| linking_file.path == path);
    page.is_some_and(|page| {
        let html_anchor = format!("<a id=\"{anchor}\">");
        page.text
            .lines()
            .any(|line| line.contains(&html_anchor) || heading_anchor(line).is_some_and(|id| id == anchor))
    })
}

/// Resolves `link` relative to `page`. Both `page` and the result are relative to the repository root.
fn resolve_link(page: &str, link: &str) -> String {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

/// Returns the anchor of a Markdown heading, or `None` if `line` is not a heading. The text is lowercased, spaces
/// become hyphens, and punctuation other than hyphens and underscores is removed.
fn heading_anchor(line: &str) -> Option<String> {
    let text = line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')?;
    let kept = text
        .trim()
        .chars()
        .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    Some(
        kept.flat_map(char::to_lowercase)
            .map(|c| if c == ' ' { '-' } else { c })
            .collect(),
    )
}
