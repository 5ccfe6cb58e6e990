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

const PID_EXTENSION_SOURCE: &str = r#"
#include <sqlite3ext.h>
#include <unistd.h>
SQLITE_EXTENSION_INIT1
static void pid(sqlite3_context *context, int count, sqlite3_value **values) { sqlite3_result_int(context, getpid()); }
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {
  SQLITE_EXTENSION_INIT2(api);
  return sqlite3_create_function(db, "pid", 0, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, pid, 0, 0);
}"#;

/// Compiles an extension whose function `pid()` claims to be deterministic, but has another result on every node.
pub fn compile_pid_extension(dir: &Path) -> PathBuf {
    compile_extension(dir, "pid", PID_EXTENSION_SOURCE)
}
