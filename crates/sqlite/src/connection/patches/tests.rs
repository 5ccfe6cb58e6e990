//! Tests the detection of missing patches, and the patches that no request can exercise reliably.

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::limits::Limit;
use rusqlite::{Connection, ErrorCode};

use super::{check_compile_options, check_patches, list_applied_patches};
use crate::ffi::connection::compile_options;

mod bug_fixes;

#[test]
fn sqlite_has_exactly_the_required_patches() {
    let applied = list_applied_patches(&compile_options()).join(" ");
    assert_eq!(applied, patched_sqlite::PATCHES);
    assert_eq!(check_patches(), Ok(()));
}

#[test]
fn missing_patches_are_named() {
    let mut options = compile_options();
    options.retain(|option| !option.ends_with("-nan"));
    assert_eq!(
        check_compile_options(&options).unwrap_err().to_string(),
        "the linked SQLite lacks required patches: sqlite/geopoly-nan, sqlite-vec/canonical-nan; build Quorlite from \
         its unmodified source"
    );
}

#[test]
fn failed_type_check_keeps_the_authorizer() {
    let mut connection = Connection::open_in_memory().unwrap();
    connection.execute_batch("CREATE TABLE s(a INT) STRICT").unwrap();
    let deny_attach = |context: AuthContext<'_>| match context.action {
        AuthAction::Attach { .. } => Authorization::Deny,
        _ => Authorization::Allow,
    };
    connection.authorizer(Some(deny_attach)).unwrap();
    let run_failing = |sql: &str| connection.execute_batch(sql).unwrap_err().sqlite_error_code();

    // The check's query doubles each quote and exceeds the limit, which SQLite treats as a failed allocation.
    connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, 10_000).unwrap();
    let alter = format!("ALTER TABLE s ADD [{}] INT DEFAULT 1", "\"".repeat(6_000));
    assert_eq!(run_failing(&alter), Some(ErrorCode::OutOfMemory));
    let denied = Some(ErrorCode::AuthorizationForStatementDenied);
    assert_eq!(run_failing("ATTACH '' AS other"), denied);
}

#[test]
fn like_pragma_changes_only_its_connection() {
    let count_matches = |connection: &Connection| {
        let sql = "CREATE TABLE t(a TEXT UNIQUE); INSERT INTO t VALUES('Ann'), ('ANNA'), ('anne')";
        connection.execute_batch(sql).unwrap();
        let count = connection.query_row("SELECT count(*) FROM t WHERE a LIKE 'ann%'", [], |row| row.get(0));
        count.unwrap()
    };
    let [busy, other] = [(); 2].map(|()| Connection::open_in_memory().unwrap());
    let mut statement = busy.prepare("VALUES(1), (2)").unwrap();
    let mut rows = statement.query([]).unwrap();
    rows.next().unwrap();
    busy.execute_batch("PRAGMA case_sensitive_like=ON").unwrap();
    drop(rows);
    let counts: [u32; 2] = [&busy, &other].map(count_matches);
    assert_eq!(counts, [1, 3]);
}

#[test]
fn frozen_format_of_the_number_of_samples() {
    let connection = Connection::open_in_memory().unwrap();
    let sql = "CREATE TABLE t(a UNIQUE);
        WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT 1000) INSERT INTO t SELECT n FROM c;
        ANALYZE";
    connection.execute_batch(sql).unwrap();
    let samples = connection.query_row("SELECT count(*) FROM sqlite_stat4", [], |row| row.get(0));
    assert_eq!(samples, Ok(8));
}
