//! Loads the files that tidy checks.
//!
//! Paths are relative to the repository root and use `/` as the separator.

use super::code;
use anyhow::{Context as _, Result, ensure};
use std::path::Path;
use std::process::Command;

/// Path prefix of the test tools, such as the simulator. Their own code follows the rules for production code.
pub const TEST_TOOLS: &str = "tests/tools/";

/// A text file and its path relative to the repository root.
pub struct File {
    pub path: String,
    pub text: String,
    /// For Rust files, `text` with comments and literals replaced by spaces. Empty for other files.
    pub code: String,
}

/// The text files of a checkout.
pub struct Tree {
    files: Vec<File>,
}

impl File {
    fn new(path: &str, text: &str) -> File {
        let code = if path.ends_with(".rs") {
            code::blank_comments_and_literals(text)
        } else {
            String::new()
        };
        File {
            path: path.to_owned(),
            text: text.to_owned(),
            code,
        }
    }

    pub fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Returns whether the file contains only tests and test support code.
    pub fn is_test(&self) -> bool {
        let path = self.path.strip_prefix(TEST_TOOLS).unwrap_or(&self.path);
        let is_in_tests_dir = path.split('/').rev().skip(1).any(|dir| dir == "tests");
        is_in_tests_dir || self.path.ends_with("/tests.rs") || self.path.ends_with("_tests.rs")
    }
}

impl Tree {
    /// Reads all files under `root` that git does not ignore, including untracked files. Skips files that are not valid
    /// UTF-8.
    pub fn from_checkout(root: &Path) -> Result<Tree> {
        let listed = Command::new("git")
            .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
            .current_dir(root)
            .output()
            .context("could not start git ls-files")?;
        ensure!(
            listed.status.success(),
            "git ls-files failed: {}",
            String::from_utf8_lossy(&listed.stderr)
        );
        let names = String::from_utf8(listed.stdout).context("could not decode the output of git ls-files")?;
        let mut files = Vec::new();
        for name in names.split('\0').filter(|name| !name.is_empty()) {
            let path = root.join(name);
            // Skip files that were deleted but are still in the index, and symlinks to directories.
            if !path.is_file() {
                continue;
            }
            let bytes = std::fs::read(&path).with_context(|| format!("could not read {name}"))?;
            if let Ok(text) = String::from_utf8(bytes) {
                files.push(File::new(name, &text));
            }
        }
        Ok(Tree { files })
    }

    /// Builds an in-memory tree from (path, text) pairs.
    #[cfg(test)]
    pub fn from_files(files: &[(&str, &str)]) -> Tree {
        Tree {
            files: files.iter().map(|(path, text)| File::new(path, text)).collect(),
        }
    }

    /// Returns all files in the order that git lists them.
    pub fn files(&self) -> &[File] {
        &self.files
    }

    /// Returns the Rust files.
    pub fn rust_files(&self) -> impl Iterator<Item = &File> {
        self.files.iter().filter(|file| file.is_rust())
    }
}
