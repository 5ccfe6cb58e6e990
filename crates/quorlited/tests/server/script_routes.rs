//! Tests that a script's transaction has SQLite's result on each of the four routes on which the shell can send it.

use launcher::Node;
use rusqlite::Connection;

const BODY_BYTES_MAX: usize = 32 * 1024;

/// Another client runs this first, and leaves counters that the script must not see.
const SETUP: &str = "DROP TABLE IF EXISTS seen; DROP TABLE IF EXISTS parent;
    CREATE TABLE parent(id INTEGER PRIMARY KEY, name UNIQUE); CREATE TABLE seen(place, id, changes);
    INSERT INTO parent VALUES(41, 'other'), (42, 'client')";

const SELECT_CONTENT: &str = "SELECT (SELECT group_concat(id || name, ' ') FROM parent) || ' / ' ||
    group_concat(concat_ws(':', place, id, changes), ' ') AS content FROM seen";

fn record(place: &str) -> String {
    format!("INSERT INTO seen VALUES('{place}', last_insert_rowid(), changes());")
}

/// Returns the transaction with `statements` in four forms: for a line that is sent as entered, for a request, for a
/// load, and for an interactive transaction.
fn list_forms(statements: &[String]) -> [String; 4] {
    let lines = statements.join("\n");
    let too_large = format!(
        "CREATE VIEW IF NOT EXISTS padding AS SELECT '{}';",
        "x".repeat(BODY_BYTES_MAX)
    );
    [
        format!("BEGIN; {} COMMIT;", statements.join(" ")),
        format!("BEGIN;\n{lines}\nCOMMIT;"),
        format!("BEGIN;\n{too_large}\n{lines}\nCOMMIT;"),
        format!("BEGIN;\nSAVEPOINT s;\n{lines}\nRELEASE s;\nCOMMIT;"),
    ]
}

#[test]
fn every_route_has_the_counters_of_sqlite() {
    let node = Node::start_with(&[&format!("-http-body-bytes-max={BODY_BYTES_MAX}")]);
    let insert = |name: &str| format!("INSERT OR IGNORE INTO parent(name) VALUES('{name}');");
    let update = "UPDATE parent SET name = name || '!';".to_owned();
    for (before, statements) in [
        (String::new(), vec![record("first")]),
        (insert("before"), vec![record("first"), insert("inside")]),
        (
            insert("before"),
            vec![insert("other"), record("ignored"), update.clone()],
        ),
        (update.clone(), vec![update.clone(), insert("inside"), record("last")]),
    ] {
        for transaction in list_forms(&statements) {
            let script = format!("{before}\n{transaction}\n{}\n", record("after"));
            let dir = tempfile::tempdir().unwrap();
            let connect = || Connection::open(dir.path().join("db")).unwrap();
            connect().execute_batch(SETUP).unwrap();
            connect().execute_batch(&script).unwrap();
            let expected: String = connect().query_row(SELECT_CONTENT, [], |row| row.get(0)).unwrap();

            node.execute(SETUP);
            node.execute(&format!(".read {}", node.write_file("script.sql", &script)));
            let found = node.execute(SELECT_CONTENT).replace('"', "");
            assert_eq!(
                found.lines().nth(1),
                Some(expected.as_str()),
                "{}",
                script.replace("xx", "")
            );
        }
    }
}
