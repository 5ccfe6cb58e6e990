//! Scripts that are piped into the shell or run with `.read`.

use std::process::Command;

use launcher::Node;

use crate::node::run_with_stdin;

/// Output of `prisma migrate diff` for a table rebuild.
const PRISMA_TABLE_REBUILD_SCRIPT: &str = r#"/*
  Warnings:

  - Added the required column `name` to the `User` table; existing rows get the default.

*/
-- RedefineTables
PRAGMA defer_foreign_keys=ON;
PRAGMA foreign_keys=OFF;
CREATE TABLE "new_User" (
    "id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT,
    "name" TEXT NOT NULL DEFAULT 'unknown'
);
INSERT INTO "new_User" ("id") SELECT "id" FROM "User";
DROP TABLE "User";
ALTER TABLE "new_User" RENAME TO "User";
PRAGMA foreign_keys=ON;
PRAGMA defer_foreign_keys=OFF;
"#;

/// Starts a node with foreign keys enabled. Its `User` table has two rows, and its `Post` table has one row that
/// references the first user.
fn start_node_with_user_table() -> Node {
    let node = Node::start_with(&["-fk"]);
    node.execute(
        "CREATE TABLE User(id INTEGER PRIMARY KEY); INSERT INTO User VALUES(1), (2);
         CREATE TABLE Post(author REFERENCES User ON DELETE CASCADE); INSERT INTO Post VALUES(1)",
    );
    node
}

/// Pipes `script` into `shell`, and returns the exit code, stdout and stderr.
fn run_script(mut shell: Command, script: impl AsRef<[u8]>) -> (i32, String, String) {
    let output = run_with_stdin(&mut shell, script);
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), stdout, stderr)
}

fn query_user_ids(node: &Node) -> String {
    node.execute("SELECT group_concat(id, ' ') AS ids FROM User")
        .replace("ids\n", "")
        .replace(['\n', '"'], "")
}

#[test]
fn a_prisma_table_rebuild_keeps_parent_and_child_rows() {
    for is_piped in [true, false] {
        let node = start_node_with_user_table();
        let read = format!(
            ".read {}",
            node.write_file("migration.sql", PRISMA_TABLE_REBUILD_SCRIPT)
        );
        let (code, _, stderr) = if is_piped {
            run_script(node.shell_command(&[]), PRISMA_TABLE_REBUILD_SCRIPT)
        } else {
            run_script(node.shell_command(&["-e", &read]), "")
        };
        assert_eq!(code, 0, "{stderr}");
        assert_eq!(node.execute("SELECT * FROM User"), "id,name\n1,unknown\n2,unknown\n");
        assert_eq!(node.execute("SELECT * FROM Post"), "author\n1\n");
    }
}

#[test]
fn a_pragma_does_not_affect_earlier_statements_on_its_line() {
    let node = start_node_with_user_table();
    let script =
        "PRAGMA \"foreign_keys\"=OFF;\nDELETE FROM User; PRAGMA foreign_keys=ON;\nINSERT INTO Post VALUES(7);\n";
    let (code, _, stderr) = run_script(node.shell_command(&[]), script);
    assert_eq!(
        (code, stderr.as_str()),
        (1, "stdin:3: Error: FOREIGN KEY constraint failed\n")
    );
    assert_eq!(node.execute("SELECT * FROM Post"), "author\n1\n");
}

#[test]
fn a_script_runs_in_one_session() {
    let node = start_node_with_user_table();
    // As in SQLite, the second PRAGMA has no effect, because it is inside a transaction.
    let script = ".mode csv\nPRAGMA foreign_keys=OFF;\nBEGIN;\nPRAGMA foreign_keys=ON;\nDELETE FROM User;\nCOMMIT;\n\
                  INSERT INTO Post VALUES(7);\nSELECT last_insert_rowid() AS id;\nPRAGMA foreign_keys;\n";
    let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
    assert_eq!((code, stderr.as_str()), (0, ""));
    assert!(stdout.ends_with("id\n2\nforeign_keys\n0\n"), "{stdout}");
    // `PRAGMA foreign_keys=OFF` also applies to a transaction that the shell sends to `/db/load`.
    let script = "PRAGMA foreign_keys=OFF;\nBEGIN;\nPRAGMA writable_schema=ON;\nINSERT INTO Post VALUES(8);\nCOMMIT;\n";
    assert_eq!(run_script(node.shell_command(&[]), script).0, 0);
    assert_eq!(node.execute("SELECT * FROM Post"), "author\n1\n7\n8\n");
}

#[test]
fn pragma_db_timeout_works_in_any_position() {
    let node = start_node_with_user_table();
    assert_eq!(node.execute("PRAGMA db_timeout=600000"), "db_timeout\n600000\n");
    // The server rejects the PRAGMA in a buffered transaction and in a load, so the shell must carry it out.
    for statement in ["INSERT INTO User VALUES(3)", "PRAGMA writable_schema=ON"] {
        let script = format!("BEGIN;\nPRAGMA db_timeout=600000;\n{statement};\nCOMMIT;\n.timeout\n");
        let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
        assert!(code == 0 && stdout.ends_with("600s\n"), "{stdout}{stderr}");
    }
    assert_eq!(query_user_ids(&node), "1 2 3");
}

#[test]
fn pragma_db_timeout_limits_the_statements_that_are_sent_with_it() {
    // Without a default timeout, only the PRAGMA can end the endless statement.
    let node = Node::start_with(&["-db-write-timeout", "0s"]);
    node.execute("CREATE TABLE t(n)");
    let writes = "INSERT INTO t VALUES(1); \
        INSERT INTO t WITH RECURSIVE c(n) AS (VALUES(1) UNION ALL SELECT n + 1 FROM c) SELECT count(*) FROM c;";
    for script in [
        format!("BEGIN;\nPRAGMA db_timeout=100;\n{writes}\nPRAGMA db_timeout=0;\nCOMMIT;\n"),
        format!("PRAGMA db_timeout=100; {writes}\n"),
        format!("PRAGMA db_timeout=100;\n{writes}\n"),
    ] {
        let (code, _, stderr) = run_script(node.shell_command(&[]), &script);
        assert!(code == 1 && stderr.contains("execute timeout"), "{script}{stderr}");
        assert!(!stderr.contains("failed: BEGIN"), "{stderr}");
        assert_eq!(node.execute("SELECT count(*) AS n FROM t"), "n\n0\n", "{script}");
    }
}

#[test]
fn a_script_stops_instead_of_silently_losing_a_temp_table() {
    let node = start_node_with_user_table();
    let rebuild = "CREATE TEMP TABLE copy AS SELECT id FROM User; SELECT 1;\nDELETE FROM User;\n\
                   INSERT INTO User SELECT id + 1 FROM copy;\n";
    let (code, _, stderr) = run_script(node.shell_command(&[]), rebuild);
    assert!(code == 1 && stderr.contains("run BEGIN"), "{stderr}");
    assert_eq!(query_user_ids(&node), "1 2");
    let (code, _, stderr) = run_script(
        node.shell_command(&[]),
        format!("BEGIN;\n{rebuild}DROP TABLE copy;\nCOMMIT;\n"),
    );
    assert_eq!((code, query_user_ids(&node).as_str()), (0, "2 3"), "{stderr}");
    node.execute(rebuild);
    assert_eq!(query_user_ids(&node), "3 4");

    let copy = "BEGIN;\nCREATE TEMP TABLE Copy AS SELECT id FROM User;\n";
    for rest in [
        "DROP TABLE User;\nCOMMIT;\nCREATE TABLE User(id);\nINSERT INTO User SELECT * FROM Copy;\n",
        "COMMIT;\nDELETE FROM User;\n",
        "COMMIT; BEGIN;\nDELETE FROM User;\nCOMMIT;\n",
        "SAVEPOINT a;\nDELETE FROM User;\nCOMMIT;\n",
    ] {
        let (code, _, stderr) = run_script(node.shell_command(&[]), format!("{copy}{rest}"));
        assert!(code == 1 && stderr.contains("drop the table before COMMIT"), "{stderr}");
        assert_eq!(query_user_ids(&node), "3 4");
    }
    // Scripts that otherwise continue after an error must stop too.
    for script in [
        rebuild,
        &format!("{copy}COMMIT;\nDELETE FROM Post;\nDELETE FROM User;\n"),
        &format!("{copy}SAVEPOINT a;\nCOMMIT;\nDELETE FROM Post;\nDELETE FROM User;\n"),
    ] {
        for shell in [
            node.rqlite_shell_command(&[]),
            node.shell_command(&["--continue-on-error"]),
        ] {
            assert_eq!(
                (run_script(shell, script).0, query_user_ids(&node).as_str()),
                (1, "3 4")
            );
        }
    }
    let script = format!("{copy}DROP TABLE IF EXISTS temp.\"copy\";\nCOMMIT;\nDELETE FROM User WHERE id = 3;\n");
    let (code, _, stderr) = run_script(node.shell_command(&[]), script);
    assert_eq!((code, query_user_ids(&node).as_str()), (0, "4"), "{stderr}");
}

#[test]
fn an_error_in_a_loaded_dump_reports_the_line_of_the_script() {
    let node = Node::start();
    let script = "PRAGMA foreign_keys=OFF;\nBEGIN;\nPRAGMA writable_schema=ON;\n\nCREATE TABLE t(\na);\nDROP TABLE missing;\nCOMMIT;\n";
    let (code, _, stderr) = run_script(node.shell_command(&[]), script);
    assert!(code == 1 && stderr.contains("(line 7)"), "{stderr}");
}

#[test]
fn statements_end_at_semicolons_and_only_results_are_printed() {
    let node = start_node_with_user_table();
    let script = "\u{feff}/* a comment */\n.mode csv\nDELETE FROM User\n/* only;\nthis one */\nWHERE id = 2;\r\n\
                  VACUUM;\nSELECT 'a;\n\n.quit\n-- b' AS text";
    let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
    assert_eq!((code, stderr.as_str()), (0, ""));
    assert_eq!(stdout, "1 row affected\n0 rows affected\ntext\n\"a;\n\n.quit\n-- b\"\n");
    assert_eq!(query_user_ids(&node), "1");
}

#[test]
fn a_script_stops_at_its_first_error_and_reports_the_line() {
    let node = start_node_with_user_table();
    for (script, line) in [
        ("SELECT 1;\n\n-- copy\nINSERT INTO missing\nSELECT * FROM User;\n", 4),
        (".tabels\n", 1),
        (
            "/* a\nb */\nBEGIN;\nDELETE FROM Post;\nDELETE FROM\nmissing;\nCOMMIT;\n",
            5,
        ),
        ("BEGIN;\nDELETE FROM Post;\nBEGIN;\nCOMMIT;\n", 3),
        ("SELECT missing; BEGIN; DELETE FROM Post;\nCOMMIT;\n", 1),
    ] {
        let script = format!("{script}DELETE FROM User;\n");
        let (code, _, stderr) = run_script(node.shell_command(&[]), &script);
        assert!(
            code == 1 && stderr.starts_with(&format!("stdin:{line}: ")),
            "{script}{stderr}"
        );
        // An error in a file that is run with `.read` also stops the script that contains the `.read` command.
        let path = node.write_file("script.sql", &script);
        let (code, _, stderr) = run_script(node.shell_command(&[]), format!(".read {path}\nDELETE FROM User;\n"));
        assert!(
            code == 1 && stderr.starts_with(&format!("{path}:{line}: ")),
            "{script}{stderr}"
        );
        assert_eq!(query_user_ids(&node), "1 2", "{script}");
        assert_eq!(node.execute("SELECT * FROM Post"), "author\n1\n", "{script}");
    }
}

#[test]
fn continue_on_error_runs_the_rest_and_still_exits_with_1() {
    let node = start_node_with_user_table();
    let script = "DELETE FROM missing;\nINSERT INTO User VALUES(3);\nINSERT INTO User VALUES(3);\n";
    let (code, _, stderr) = run_script(node.shell_command(&["--continue-on-error"]), script);
    let expected = "stdin:1: Error: no such table: missing\nstdin:3: Error: UNIQUE constraint failed: User.id\n";
    assert_eq!((code, stderr.as_str()), (1, expected));
    assert_eq!(query_user_ids(&node), "1 2 3");
}

#[test]
fn release_ends_a_failed_transaction_that_savepoint_began() {
    let node = start_node_with_user_table();
    let script = "SAVEPOINT a;\nDELETE FROM missing;\nSAVEPOINT a;\nRELEASE a;\nINSERT INTO User VALUES(3);\nRELEASE a;\n\
                  INSERT INTO User VALUES(4);\n";
    let (code, _, stderr) = run_script(node.shell_command(&["--continue-on-error"]), script);
    assert!(
        code == 1 && stderr.contains("stdin:6: Error: nothing was committed"),
        "{stderr}"
    );
    assert_eq!(query_user_ids(&node), "1 2 4");
}

#[test]
fn a_script_that_ends_early_exits_with_1() {
    let node = start_node_with_user_table();
    assert_eq!(run_script(node.shell_command(&[]), ".exit 1\nDELETE FROM User;\n").0, 1);
    let read = format!(
        ".read {}",
        node.write_file("script.sql", "SELECT 1;\nDELETE FROM User;\n")
    );
    let (reader, closed_stdout) = std::io::pipe().unwrap();
    drop(reader);
    let status = node.shell_command(&["-e", &read]).stdout(closed_stdout).status();
    assert_eq!(status.unwrap().code(), Some(1));
    assert_eq!(query_user_ids(&node), "1 2");
}

#[test]
fn invalid_utf8_is_rejected_instead_of_replaced() {
    let node = start_node_with_user_table();
    let (code, _, stderr) = run_script(
        node.shell_command(&[]),
        b"BEGIN;\nINSERT INTO Post VALUES('Zo\xeb');\nCOMMIT;\n",
    );
    assert!(code == 1 && stderr.contains("stdin:2: invalid UTF-8"), "{stderr}");
    assert_eq!(node.execute("SELECT * FROM Post"), "author\n1\n");
}

#[test]
fn script_piped_to_rqlite_stops_after_a_statement_that_the_shell_rejects() {
    let node = start_node_with_user_table();
    let read = format!(
        ".read {}\nDELETE FROM User\n",
        node.write_file("migration.sql", PRISMA_TABLE_REBUILD_SCRIPT)
    );
    for script in [
        "CREATE TABLE copy(\n  id\n);\nDROP TABLE User;\n",
        "DELETE FROM User\n/* only\nthis one */\nWHERE id = 2;\n",
        "BEGIN\nBEGIN\nROLLBACK\nDELETE FROM User\n",
        &read,
    ] {
        let (code, stdout, _) = run_script(node.rqlite_shell_command(&[]), script);
        assert!(code == 1 && stdout.contains("ERR! "), "{script}{stdout}");
        assert_eq!(query_user_ids(&node), "1 2", "{script}");
    }
}

/// Each expected output is from `sqlite3` 3.40.
#[test]
fn sqlite3_commands_print_what_sqlite3_prints() {
    let node = Node::start();
    let row = "SELECT 1 AS a, NULL AS b, 'x;y' AS c;";
    for (script, expected) in [
        (".mode list\nCREATE TABLE t(a);\nROW", "1||x;y\n"),
        (".headers ON\n.mode list\nSELECT * FROM t;\nROW", "a|b|c\n1||x;y\n"),
        (".separator ;\nROW\n.mode list\nROW", "1;;x;y\n1||x;y\n"),
        (".separator \"\\t\" ' '\n.nullvalue -\nROW", "1\t-\tx;y "),
        (".mode csv\n.headers no\n.separator ;\nROW", "1;;\"x;y\"\n"),
        (".mode tabs\nROW\n.mode list\nROW", "1\t\tx;y\n1||x;y\n"),
        (".mode quote\n.separator ::\nROW", "1::NULL::'x;y'\n"),
        (
            r#".print a   "b  \"c" 'd\n' e\n\101 it's done;"#,
            "a b  \"c d\\n e\nA it's done;\n",
        ),
        (
            ".mode list\nBEGIN;\nROW\n.print\n.separator ,\nROW\nCOMMIT;",
            "1||x;y\n\n1,,x;y\n",
        ),
        (
            ".dbconfig defensive off\n.dbconfig enable_fkey on\n.mode list\nPRAGMA foreign_keys;",
            "          defensive off\n        enable_fkey on\n1\n",
        ),
    ] {
        let (code, stdout, stderr) = run_script(node.shell_command(&[]), script.replace("ROW", row));
        assert_eq!((code, stdout.as_str()), (0, expected), "{script}: {stderr}");
    }
}

#[test]
fn bail_selects_whether_a_script_stops_at_an_error() {
    let node = Node::start();
    for (setting, is_stopped) in [("ON", true), ("off", false)] {
        let script = format!(".bail {setting}\nSELECT * FROM nothing;\n.print reached\n");
        let (code, stdout, _) = run_script(node.shell_command(&[]), &script);
        assert_eq!((code, stdout.contains("reached")), (1, !is_stopped), "{setting}");
        let (code, stdout, _) = run_script(node.rqlite_shell_command(&[]), &script);
        assert_eq!((code, stdout.contains("reached")), (i32::from(is_stopped), !is_stopped));
    }
}

#[test]
fn transaction_with_output_commands_is_atomic() {
    let node = start_node_with_user_table();
    for failure in [
        "SELECT * FROM nothing;",
        ".dbconfig enable_trigger off",
        ".dbconfig enable_fkey off",
    ] {
        for (before, after) in [(failure, ".print reached"), (".print", failure)] {
            let script = format!("BEGIN;\nDELETE FROM Post;\n{before}\n{after}\nDELETE FROM Post;\nCOMMIT;\n");
            let (code, stdout, _) = run_script(node.shell_command(&[]), &script);
            assert_eq!((code, stdout.contains("reached")), (1, false), "{script}");
            assert_eq!(run_script(node.shell_command(&[]), format!(".bail off\n{script}")).0, 1);
            assert_eq!(node.execute("SELECT count(*) AS n FROM Post"), "n\n1\n", "{script}");
        }
    }
}

#[test]
fn import_uses_the_selected_separator() {
    let node = Node::start();
    let file = node.write_file("rows.txt", "a:b,c\n1:x,y\n");
    let script = format!(".separator :\n.import {file} t\nSELECT \"b,c\", a FROM t;");
    let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
    assert!(code == 0 && stdout.ends_with("\nx,y:1\n"), "{stdout}{stderr}");
}

#[test]
fn options_of_sqlite3_are_not_mistaken_for_names() {
    let node = Node::start();
    let file = node.write_file("rows.txt", "a|b,c\n1|x,y\n");
    let script = format!(".mode list\n.import --csv {file} t\nSELECT c, \"a|b\" FROM t;");
    let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
    assert!(code == 0 && stdout.ends_with("\ny|1|x\n"), "{stdout}{stderr}");
    for command in [
        ".dump --data-only t",
        ".backup --async copy.db",
        ".once -x",
        ".schema --indent",
        ".import --csv --skip 1 FILE t",
        ".import FILE t --skip 1",
    ] {
        let (code, _, stderr) = run_script(node.shell_command(&[]), command.replace("FILE", &file));
        assert!(
            code == 1 && stderr.contains("unsupported option -"),
            "{command}: {stderr}"
        );
    }
}

#[test]
fn commands_accept_the_arguments_of_sqlite3() {
    let node = start_node_with_user_table();
    let backup = node.write_file("copy.db", "");
    let script = format!(".dbconfig trusted_schema off\n.backup main {backup}\n.schema Us%\n");
    let (code, stdout, stderr) = run_script(node.shell_command(&[]), script);
    assert!(code == 0 && stdout.contains("trusted_schema on\n"), "{stdout}{stderr}");
    assert_eq!(stdout.matches("CREATE TABLE").count(), 1, "{stdout}");
    assert!(std::fs::read(backup).unwrap().starts_with(b"SQLite format 3"));
}

#[test]
fn write_on_a_full_disk_is_an_ordinary_error() {
    let node = Node::start_with(&["-disk-watermark=1000000000000000000"]);
    let create = "CREATE TABLE t AS SELECT zeroblob(1000000);";
    let (code, _, errors) = run_script(node.shell_command(&[]), create);
    assert_eq!(code, 1, "{errors}");
    assert!(errors.contains("disk nearly full"), "{errors}");
    assert!(!errors.contains("507") && !errors.contains("may"), "{errors}");
}
