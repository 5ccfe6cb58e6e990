//! Tests the `--exclude` patterns.

use std::path::{Path, PathBuf};

use super::DataDir;

#[test]
fn exclude_patterns_follow_gitignore() {
    for (pattern, path, is_excluded) in [
        ("*.log", "a/b.log", true),
        ("*.log", "a/b.log.1", false),
        ("cache/", "a/cache/b", true),
        ("/cache", "a/cache", false),
        ("./cache", "cache/b", true),
        ("a/*/c", "a/b/c/d", true),
        ("a/*/c", "a/b", false),
        ("*.db", "a.db-wal", true),
        ("*", "", false),
        ("x", ".quorlite/state", true),
        ("x", "a/.quorlite", false),
    ] {
        let dir = DataDir {
            root: PathBuf::new(),
            excludes: vec![pattern.to_owned()],
        };
        assert_eq!(dir.is_excluded(Path::new(path)), is_excluded, "{pattern} {path}");
    }
}
