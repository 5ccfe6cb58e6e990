//! Enforces repository rules that the compiler cannot: layering, import cycles, large types, headers and citations.
//!
//! Tidy never modifies a file, and it skips files that git ignores.
//!
//! ```text
//!  checkout ──git ls-files──► Tree ──► layers, sources, words, … ──► findings ──► exit code
//! ```
//!
//! Each rule is a function from a [`Tree`] to a list of findings, so it can be tested on a small in-memory tree.

mod citations;
mod code;
mod cycles;
mod finding;
mod large_types;
mod layers;
mod sources;
mod tree;
mod words;

#[cfg(test)]
mod tests;

use std::path::Path;

use anyhow::{Result, ensure};

use self::finding::Finding;
use self::tree::Tree;

/// Checks all files under `root` that git does not ignore, and prints each finding.
///
/// # Errors
///
/// Fails if there are any findings, or if the files cannot be listed or read.
#[expect(clippy::print_stdout, reason = "findings are this command's output")]
pub fn run(root: &Path) -> Result<()> {
    let tree = Tree::from_checkout(root)?;
    let findings = run_all_rules(&tree);
    for finding in &findings {
        println!("{finding}");
    }
    ensure!(findings.is_empty(), "tidy found {} rule violations", findings.len());
    println!(
        "tidy: checked {} files and found no rule violations",
        tree.files().len()
    );
    Ok(())
}

fn run_all_rules(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(citations::check(tree));
    findings.extend(cycles::check(tree));
    findings.extend(large_types::check(tree));
    findings.extend(layers::check(tree));
    findings.extend(sources::check_module_declarations(tree));
    findings.extend(sources::check(tree));
    findings.extend(words::check(tree));
    findings.sort();
    findings.dedup();
    findings
}
