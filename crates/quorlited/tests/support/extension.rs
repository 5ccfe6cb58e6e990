//! Compiles SQLite extensions for tests.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Compiles `source` to `dir/name.so`.
pub fn compile_extension(dir: &Path, name: &str, source: &str) -> PathBuf {
    let text = dir.join(format!(".{name}.c"));
    let library = dir.join(format!("{name}.so"));
    std::fs::write(&text, source).unwrap();
    let mut command = Command::new("cc");
    command
        .args(["-O2", "-fPIC", "-shared", "-I"])
        .arg(patched_sqlite::INCLUDE_DIR);
    let done = command.arg("-o").arg(&library).arg(&text).status().unwrap();
    assert!(done.success());
    library
}
