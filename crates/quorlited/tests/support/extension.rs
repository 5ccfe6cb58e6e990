//! Compiles SQLite extensions for tests.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// Returns the directory that contains the headers of the SQLite version that the server is built with.
pub fn sqlite_header_dir() -> PathBuf {
    // Filter by platform, because the dependencies of other platforms have not been downloaded.
    let platform = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let args = [
        "metadata",
        "--offline",
        "--locked",
        "--format-version=1",
        "--filter-platform",
        &platform,
    ];
    let cargo = std::env::var_os("CARGO").unwrap_or("cargo".into());
    let output = Command::new(cargo).args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let output: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut packages = output["packages"].as_array().unwrap().iter();
    let sqlite = packages.find(|package| package["name"] == "libsqlite3-sys").unwrap();
    let manifest = Path::new(sqlite["manifest_path"].as_str().unwrap());
    manifest.with_file_name("sqlite3")
}

/// Compiles `source` to `dir/name.so`.
pub fn compile_extension(dir: &Path, name: &str, source: &str) -> PathBuf {
    let (text, library) = (dir.join(format!(".{name}.c")), dir.join(format!("{name}.so")));
    std::fs::write(&text, source).unwrap();
    let mut command = Command::new("cc");
    command.args(["-O2", "-fPIC", "-shared", "-I"]).arg(sqlite_header_dir());
    let done = command.arg("-o").arg(&library).arg(&text).status().unwrap();
    assert!(done.success());
    library
}
