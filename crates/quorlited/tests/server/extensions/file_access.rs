//! Tests that SQL cannot reach the functions and virtual tables with which known libraries access files or crash.

use launcher::TestServer;
use serde_json::json;

use crate::support::extension::compile_extension;
use crate::support::server::temp_data_dir;

const FUNCTIONS: [&str; 8] = [
    "readfile",
    "writefile",
    "fileio_write",
    "symlink",
    "BlobFromFile",
    "ExportSHP",
    "CreateMbrCache",
    "GetSpatialIndexExtent",
];
const MODULES: [&str; 6] = ["fsdir", "lsdir", "scanfile", "fileio_scan", "vsv", "VirtualText"];

/// Returns a library whose functions and modules abort the process. Like SpatiaLite's, its functions claim to be
/// deterministic, and can be used in a schema.
fn make_source() -> String {
    let flags = "SQLITE_UTF8 | SQLITE_DETERMINISTIC";
    let functions = FUNCTIONS.map(|name| format!("sqlite3_create_function(db, {name:?}, -1, {flags}, 0, call, 0, 0);"));
    let modules = MODULES.map(|name| format!("sqlite3_create_module(db, {name:?}, &module, 0);"));
    let registrations = functions.concat() + &modules.concat();
    format!(
        "#include <stdlib.h>
        #include <sqlite3ext.h>
        SQLITE_EXTENSION_INIT1
        static void call(sqlite3_context *context, int count, sqlite3_value **values) {{ abort(); }}
        static int open_table(sqlite3 *db, void *data, int count, const char *const *arguments, sqlite3_vtab **table,
                              char **error) {{ abort(); }}
        static int close_table(sqlite3_vtab *table) {{ abort(); }}
        static sqlite3_module module = {{.xCreate = open_table, .xConnect = open_table, .xDestroy = close_table}};
        int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api) {{
          SQLITE_EXTENSION_INIT2(api);
          {registrations}
          sqlite3_create_module(db, \"VirtualKNN\", &module, 0);
          return SQLITE_OK;
        }}"
    )
}

async fn assert_error(node: &TestServer, target: &str, sql: &str, expected: &str) {
    let response = node.post_text(target, &json!([sql]).to_string()).await;
    assert!(response.contains(expected), "{sql}: {response}");
}

#[tokio::test]
async fn file_functions_and_modules_are_unavailable() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "files", &make_source());
    let node = TestServer::start(&dir, &["-extensions-path", library.to_str().unwrap()]).await;
    for name in FUNCTIONS {
        let denied = "not authorized to use function";
        for target in ["/db/query", "/db/execute"] {
            assert_error(&node, target, &format!("SELECT {name}('x')"), denied).await;
        }
        // SQLite does not call the authorizer for a default value.
        let sql = format!("CREATE TABLE t(a DEFAULT ({name}('x'))); INSERT INTO t DEFAULT VALUES");
        assert_error(&node, "/db/execute", &sql, denied).await;
    }
    for name in MODULES {
        assert_error(
            &node,
            "/db/query",
            &format!("SELECT * FROM {name}('x')"),
            "no such table",
        )
        .await;
        let sql = format!("CREATE VIRTUAL TABLE t USING {name}('x')");
        assert_error(&node, "/db/execute", &sql, "no such module").await;

        let statements = json!([format!("CREATE TABLE {name} AS SELECT 7")]);
        node.post_text("/db/execute", &statements.to_string()).await;
        let statements = json!([format!("SELECT * FROM {name}")]);
        let found = node.post_text("/db/query", &statements.to_string()).await;
        assert!(found.contains("[[7]]"), "an ordinary table can have the name: {found}");
    }
    node.stop().await;
}

#[tokio::test]
async fn knn_tables_can_be_created_and_dropped_but_not_scanned() {
    let (temp_dir, dir) = temp_data_dir();
    let library = compile_extension(temp_dir.path(), "files", &make_source());
    let node = TestServer::start(&dir, &["-extensions-path", library.to_str().unwrap()]).await;
    let execute = async |sql: &str| {
        let response = node.post_text("/db/execute", &json!([sql]).to_string()).await;
        assert!(!response.contains("error"), "{sql}: {response}");
    };
    execute("CREATE VIRTUAL TABLE nearest USING virtualknn(); CREATE VIEW v AS SELECT fid FROM nearest").await;
    let unsupported = "KNN tables are not supported";
    for sql in ["SELECT fid FROM nearest WHERE max_items=1", "SELECT count(*) FROM v"] {
        assert_error(&node, "/db/query", sql, unsupported).await;
        assert_error(&node, "/db/execute", &format!("CREATE TABLE t AS {sql}"), unsupported).await;
    }
    assert_error(&node, "/db/execute", "DELETE FROM nearest", "may not be modified").await;
    execute("ALTER TABLE nearest RENAME TO closest; DROP TABLE closest").await;
    node.stop().await;
}
