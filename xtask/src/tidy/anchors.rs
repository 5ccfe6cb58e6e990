//! Checks that links to a part of a page find it: `operations/troubleshooting.md#no-leader` needs that heading.
//!
//! Alerts name the page that says what to do in the same way.

use super::Finding;
use super::tree::{File, Tree};

/// Checks the pages, and what else names a part of one.
pub fn check(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in tree.files().iter().filter(|file| links(file)) {
        for (index, line) in file.text.lines().enumerate() {
            let missing = anchors(line).filter(|(page, anchor)| !is_there(tree, file, page, anchor));
            findings.extend(missing.map(|(page, anchor)| {
                let page = if page.is_empty() { "this page" } else { page };
                Finding::at(file, index + 1, format!("{page} has no heading for #{anchor}"))
            }));
        }
    }
    findings
}

fn links(file: &File) -> bool {
    file.path.ends_with(".md") || file.path.ends_with("alerts.yaml")
}

/// Page and heading of each link to a part of a page: `](operations/troubleshooting.md#no-leader)`, or `runbook:` before it.
fn anchors(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let linked = line.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    let named = line.trim().strip_prefix("runbook: ");
    linked
        .chain(named)
        .filter(|target| !target.contains("://"))
        .filter_map(|target| target.split_once('#'))
}

fn is_there(tree: &Tree, file: &File, page: &str, anchor: &str) -> bool {
    let path = match page {
        "" => file.path.clone(),
        // Alerts name pages from the root.
        _ if !file.path.ends_with(".md") => page.to_owned(),
        _ => resolve(&file.path, page),
    };
    let page = tree.files().iter().find(|file| file.path == path);
    page.is_some_and(|page| {
        let named = format!("<a id=\"{anchor}\">");
        page.text
            .lines()
            .any(|line| line.contains(&named) || heading(line).is_some_and(|it| it == anchor))
    })
}

/// Resolves `link` on `page`; both paths start at the root.
fn resolve(page: &str, link: &str) -> String {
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

/// The anchor of a heading: small letters, hyphens for blanks, nothing else but hyphens and underscores.
fn heading(line: &str) -> Option<String> {
    let text = line.strip_prefix('#')?.trim_start_matches('#').strip_prefix(' ')?;
    let kept = text
        .trim()
        .chars()
        .filter(|letter| letter.is_alphanumeric() || " -_".contains(*letter));
    Some(
        kept.flat_map(char::to_lowercase)
            .map(|letter| if letter == ' ' { '-' } else { letter })
            .collect(),
    )
}
