//! Finds the programs under test, and rebuilds them if they are stale.
//!
//! Cargo builds only the programs of the packages that it tests. For example, `cargo test -p quorlite` builds the
//! shell, but its tests also start the server, which may be missing or predate the last change.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use serde_json::Value;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// Returns the path of `quorlited` or `quorlite` in the build that contains the running test. If Cargo runs the test,
/// the program is up to date.
///
/// # Panics
///
/// Panics if the program is missing or stale, and cannot be built.
pub fn find_program(name: &str) -> PathBuf {
    static CHECKED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    // Cargo places tests in `build/PACKAGE/HASH/out`, below the directory of the programs.
    let test = env::current_exe().unwrap();
    let build_dir = test.ancestors().find(|dir| dir.ends_with("build")).unwrap();
    let program = build_dir.with_file_name(name);
    let belongs_to_another_package = env::var("CARGO_PKG_NAME").is_ok_and(|package| package != name);
    if belongs_to_another_package {
        let mut checked = CHECKED.lock().unwrap_or_else(PoisonError::into_inner);
        if !checked.contains(name) && may_be_stale(&program) {
            build_program(&program);
        }
        checked.insert(name.to_owned());
    }
    assert!(program.exists(), "{} is missing; run cargo build", program.display());
    program
}

/// Returns whether any source file is newer than `program`. Cargo decides whether that file matters, but must first
/// wait for every other build in the directory.
fn may_be_stale(program: &Path) -> bool {
    let Ok(built_at) = program.metadata().and_then(|metadata| metadata.modified()) else {
        return true;
    };
    ["Cargo.toml", "Cargo.lock", "crates"]
        .iter()
        .any(|source| has_changed_since(&Path::new(REPOSITORY).join(source), built_at))
}

fn has_changed_since(path: &Path, time: SystemTime) -> bool {
    if path.ends_with("tests") || path.ends_with("node_modules") {
        return false;
    }
    let metadata = path.symlink_metadata().unwrap();
    if !metadata.is_dir() {
        return metadata.modified().unwrap() > time;
    }
    let mut entries = path.read_dir().unwrap();
    entries.any(|entry| has_changed_since(&entry.unwrap().path(), time))
}

fn build_program(program: &Path) {
    let profile = match program.parent().and_then(Path::file_name).and_then(OsStr::to_str) {
        Some("debug") | None => "dev",
        Some(directory) => directory,
    };
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "build",
        "--message-format=json-render-diagnostics",
        "--profile",
        profile,
    ]);
    cargo.arg("--bin").arg(program.file_name().unwrap());
    // These variables describe the test's package. Some build scripts would run again because they have changed.
    for (variable, _) in env::vars_os() {
        let name = variable.to_string_lossy();
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(variable);
        }
    }
    let output = cargo.current_dir(REPOSITORY).output().unwrap();
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let built = messages
        .map_while(Result::ok)
        .find_map(|message| Path::new(message["executable"].as_str()?).canonicalize().ok());
    assert!(
        output.status.success() && built.as_deref() == Some(program),
        "could not rebuild {}; delete it, and run cargo build with the same options as this test\n{}",
        program.display(),
        String::from_utf8_lossy(&output.stderr)
    );
}
