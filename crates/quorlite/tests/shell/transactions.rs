//! Tests transactions in scripts. Either all statements take effect at COMMIT or none do, and a failed or unfinished
//! transaction makes the shell exit with code 1.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::Command;

use http_wire::{Request, Response};
use launcher::Node;

use crate::node::run_with_stdin;

fn start_node_with_accounts() -> Node {
    let node = Node::start();
    node.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER CHECK(balance >= 0))");
    node.execute("INSERT INTO account VALUES(1, 100), (2, 0)");
    node
}

fn query_balances(node: &Node) -> String {
    node.execute("SELECT group_concat(balance) AS balances FROM account")
        .replace("balances\n", "")
        .trim()
        .trim_matches('"')
        .to_owned()
}

/// Pipes `script` into the shell, invoked as `rqlite` (line mode). Returns the exit code and the output without
/// prompts.
fn run_piped_script(node: &Node, script: &str) -> (i32, String) {
    let output = run_with_stdin(&mut node.rqlite_shell_command(&[]), script);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let text = text.replace(&format!("127.0.0.1:{}> ", node.port), "");
    (output.status.code().unwrap(), text)
}

const TRANSFER_SQL: &str = "UPDATE account SET balance = balance - 70 WHERE id = 1;\n\
                    UPDATE account SET balance = balance + 70 WHERE id = 2;\n";

#[test]
fn rollback_and_a_missing_commit_change_nothing() {
    let node = start_node_with_accounts();
    let (code, printed) = run_piped_script(&node, &format!("BEGIN;\n{TRANSFER_SQL}ROLLBACK;\n"));
    assert_eq!((code, query_balances(&node).as_str()), (0, "100,0"), "{printed}");
    assert!(printed.contains("1 row affected\n1 row affected"), "{printed}");
    // The statements before a ROLLBACK are executed, so their errors are reported even though nothing is committed.
    let (code, printed) = run_piped_script(&node, &format!("BEGIN;\n{TRANSFER_SQL}{TRANSFER_SQL}ROLLBACK;\n"));
    assert_eq!((code, query_balances(&node).as_str()), (1, "100,0"), "{printed}");
    assert!(printed.contains("CHECK constraint failed"), "{printed}");
    for begin in [
        "BEGIN",
        "BEGIN;",
        "-- now\nBEGIN IMMEDIATE;",
        "/* now */ begin exclusive transaction",
        "SAVEPOINT a;",
    ] {
        let (code, printed) = run_piped_script(&node, &format!("{begin}\n{TRANSFER_SQL}"));
        assert_eq!(
            (code, query_balances(&node).as_str()),
            (1, "100,0"),
            "{begin}: {printed}"
        );
        assert!(
            printed.contains("ERR! the input ended before COMMIT"),
            "{begin}: {printed}"
        );
    }
    let (code, printed) = run_piped_script(&node, &format!("BEGIN;\n{TRANSFER_SQL}quit\n"));
    assert_eq!((code, query_balances(&node).as_str()), (1, "100,0"), "{printed}");
}

#[test]
fn nothing_runs_after_a_mistyped_begin() {
    let node = start_node_with_accounts();
    for begin in ["BEGIN IMEDIATE;", "START TRANSACTON", "SAVEPOINT;"] {
        let (code, printed) = run_piped_script(&node, &format!("{begin}\n{TRANSFER_SQL}COMMIT;\n"));
        assert_eq!(
            (code, query_balances(&node).as_str()),
            (1, "100,0"),
            "{begin}: {printed}"
        );
        assert!(printed.contains("ERR! syntax error"), "{begin}: {printed}");
    }
}

#[test]
fn nothing_runs_after_a_begin_in_a_multi_line_statement() {
    let node = start_node_with_accounts();
    for begin in ["BEGIN\nTRANSACTION;", "/* all\nor nothing */ BEGIN;"] {
        let (_, printed) = run_piped_script(&node, &format!("{begin}\n{TRANSFER_SQL}ROLLBACK;\n"));
        assert_eq!(query_balances(&node), "100,0", "{begin}: {printed}");
    }
    let file = node.write_file(
        "psql.sql",
        format!("\\set ON_ERROR_STOP on\nBEGIN;\n{TRANSFER_SQL}ROLLBACK;\n"),
    );
    let (_, printed) = run_piped_script(&node, &format!(".read {file}\n"));
    assert_eq!(query_balances(&node), "100,0", "{printed}");
}

#[test]
fn accepts_postgresql_transaction_syntax() {
    let node = start_node_with_accounts();
    let (code, printed) = run_piped_script(
        &node,
        "BEGIN READ ONLY;\nWITH x AS (SELECT 1) DELETE FROM account;\nCOMMIT;\n",
    );
    assert_eq!((code, query_balances(&node).as_str()), (1, "100,0"), "{printed}");
    let line = TRANSFER_SQL.replace('\n', " ");
    let (code, printed) = run_piped_script(
        &node,
        &format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {line}COMMIT WORK;\n"),
    );
    assert_eq!((code, query_balances(&node).as_str()), (0, "30,70"), "{printed}");
}

#[test]
fn commit_is_atomic() {
    let node = start_node_with_accounts();
    for (begin, commit) in [("BEGIN;", "COMMIT;"), ("BEGIN CONCURRENT", "END")] {
        let query = "SELECT sum(balance) AS total FROM account;\n";
        let (code, printed) = run_piped_script(&node, &format!("{begin}\n{TRANSFER_SQL}{query}{commit}\n"));
        assert_eq!((code, query_balances(&node).as_str()), (0, "30,70"), "{printed}");
        let results = "1 row affected\n1 row affected\n+-------+\n| total |\n+-------+\n| 100   |\n+-------+\nbye~";
        assert!(printed.contains(results), "{printed}");
        // The second transfer fails at its first statement, and the statement after the transaction still runs.
        let (code, printed) = run_piped_script(
            &node,
            &format!("{begin}\n{TRANSFER_SQL}{commit}\nDELETE FROM account WHERE id = 1;\n"),
        );
        assert_eq!((code, query_balances(&node).as_str()), (1, "70"), "{printed}");
        assert!(
            printed.contains(
                "ERR! the transaction was rolled back because this statement failed: UPDATE account SET balance = balance - 70"
            ),
            "{printed}"
        );
        node.execute("DELETE FROM account; INSERT INTO account VALUES(1, 100), (2, 0)");
    }
    // A transaction can be on one line, or spread over several `-e` options.
    let line = TRANSFER_SQL.replace('\n', " ");
    let (code, printed) = run_piped_script(&node, &format!("BEGIN; {line}COMMIT;\nBEGIN; {line}COMMIT;\n"));
    assert_eq!((code, query_balances(&node).as_str()), (1, "30,70"), "{printed}");
    let run = |args: &[&str]| node.shell_command(args).output().unwrap().status.code();
    assert_eq!(
        run(&["-e", "BEGIN", "-e", "DELETE FROM account", "-e", "ROLLBACK"]),
        Some(0)
    );
    assert_eq!(run(&["-e", "BEGIN; DELETE FROM account", "-e", "SELECT 1"]), Some(1));
    assert_eq!(query_balances(&node), "30,70");
    assert_eq!(run(&["-e", "BEGIN; DELETE FROM account", "-e", "COMMIT"]), Some(0));
    assert_eq!(node.execute("SELECT count(*) AS n FROM account"), "n\n0\n");
}

#[test]
fn savepoints_roll_back_partially_and_errors_abort() {
    let node = start_node_with_accounts();
    let script = "BEGIN;\nUPDATE account SET balance = 1;\nSAVEPOINT a;\nUPDATE account SET balance = 2;\n\
                  ROLLBACK TO a;\nRELEASE a;\nCOMMIT;\n";
    let (code, printed) = run_piped_script(&node, script);
    assert_eq!((code, query_balances(&node).as_str()), (0, "1,1"), "{printed}");
    let hidden_error = "SAVEPOINT a;\nINSERT INTO account VALUES(3, -1);\nROLLBACK TO a;";
    for mistake in ["BEGIN;", "ROLLBACK TO b;", hidden_error, ".tables", ".read nothing.sql"] {
        let (code, printed) = run_piped_script(&node, &format!("BEGIN;\nDELETE FROM account;\n{mistake}\nCOMMIT;\n"));
        assert_eq!(
            (code, query_balances(&node).as_str()),
            (1, "1,1"),
            "{mistake}: {printed}"
        );
        assert!(
            printed.contains("; the transaction was rolled back") || printed.contains("ERR! nothing was committed"),
            "{mistake}: {printed}"
        );
    }
}

/// Output of `sqlite3 .dump`, in which a child row precedes its parent row.
const SQLITE3_DUMP: &str = "PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE visit(
  id INTEGER PRIMARY KEY, -- of the visit; not of the pet
  pet REFERENCES pet(id)
);
INSERT INTO visit VALUES(1,7);
CREATE TABLE pet(id INTEGER PRIMARY KEY, nick TEXT);
INSERT INTO pet VALUES(7,'momo;

BEGIN');
CREATE VIEW visitors AS
SELECT nick FROM visit JOIN pet ON pet.id = visit.pet;
CREATE TRIGGER gone AFTER DELETE ON pet
BEGIN
  DELETE FROM visit WHERE pet = old.id;
END;
COMMIT;
";

#[test]
fn dumps_load_atomically() {
    let check = |node: &Node, code: i32, printed: &str| {
        assert_eq!(code, 0, "{printed}");
        assert_eq!(node.execute("SELECT nick FROM visitors"), "nick\n\"momo;\n\nBEGIN\"\n");
        // Loading a second dump that creates the same `pet` table fails, and is rolled back completely.
        let broken = SQLITE3_DUMP.replace("visit", "call").replace("momo", "rex");
        let (code, printed) = run_piped_script(node, &broken);
        assert_eq!(
            (code, printed.contains("table pet already exists")),
            (1, true),
            "{printed}"
        );
        assert!(!node.execute("SELECT name FROM sqlite_schema").contains("call"));
    };
    let node = Node::start();
    let set = ["settings", "-p", &node.port.to_string(), "set", "foreign_keys=on"];
    let status = Command::new(env!("CARGO_BIN_EXE_quorlite")).args(set).status();
    assert!(status.unwrap().success());
    let (code, printed) = run_piped_script(&node, SQLITE3_DUMP);
    check(&node, code, &printed);
    // A PRAGMA applies to later transactions in the script.
    let orphan = "BEGIN; INSERT INTO visit VALUES(5, 99); COMMIT;\n";
    let (code, printed) = run_piped_script(&node, orphan);
    assert_eq!(
        (code, printed.contains("FOREIGN KEY constraint failed")),
        (1, true),
        "{printed}"
    );
    let (code, printed) = run_piped_script(&node, &format!("PRAGMA foreign_keys=OFF;\n{orphan}"));
    assert_eq!((code, printed.contains("1 row affected")), (0, true), "{printed}");
    let node = Node::start();
    let file = node.write_file("dump.sql", SQLITE3_DUMP);
    let output = node.shell_command(&["-e", &format!(".read {file}")]).output().unwrap();
    check(
        &node,
        output.status.code().unwrap(),
        &String::from_utf8(output.stderr).unwrap(),
    );
}

/// A dump of a full-text search (FTS5) table. The dump creates the table by inserting directly into `sqlite_schema`.
const FULL_TEXT_DUMP: &str = "PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
PRAGMA writable_schema=ON;
INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'CREATE VIRTUAL TABLE f using fts5(t)');
CREATE TABLE IF NOT EXISTS 'f_data'(id INTEGER PRIMARY KEY, block BLOB);
INSERT INTO f_data VALUES(1,X'0102');
INSERT INTO f_data VALUES(10,X'000000000101010001010101');
INSERT INTO f_data VALUES(137438953473,X'00000018063068656c6c6f0102020105776f726c64010203040a');
CREATE TABLE IF NOT EXISTS 'f_idx'(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
INSERT INTO f_idx VALUES(1,X'',2);
CREATE TABLE IF NOT EXISTS 'f_content'(id INTEGER PRIMARY KEY, c0);
INSERT INTO f_content VALUES(1,'hello world');
CREATE TABLE IF NOT EXISTS 'f_docsize'(id INTEGER PRIMARY KEY, sz BLOB);
INSERT INTO f_docsize VALUES(1,X'02');
CREATE TABLE IF NOT EXISTS 'f_config'(k PRIMARY KEY, v) WITHOUT ROWID;
INSERT INTO f_config VALUES('version',4);
PRAGMA writable_schema=OFF;
COMMIT;
";

#[test]
fn loads_dumps_of_full_text_tables() {
    let node = Node::start();
    let (code, printed) = run_piped_script(&node, FULL_TEXT_DUMP);
    assert_eq!((code, printed.contains("The dump was loaded.")), (0, true), "{printed}");
    assert_eq!(
        node.execute("SELECT t FROM f WHERE f MATCH 'hello'"),
        "t\nhello world\n"
    );
    let (code, printed) = run_piped_script(&node, FULL_TEXT_DUMP);
    assert_eq!(
        (code, printed.contains("ERR! the transaction was rolled back: ")),
        (1, true),
        "{printed}"
    );
}

/// Starts a gateway to `node` that forwards the first COMMIT but responds to it with status 503, and that responds to
/// every later COMMIT with `later_response`. Returns the gateway's address.
fn start_gateway(node: &Node, later_response: Response) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let node_address = node.http_address();
    let later_response = later_response.with_header("Connection", "close").encode();
    std::thread::spawn(move || {
        let mut has_seen_commit = false;
        for client in listener.incoming() {
            let mut client = client.unwrap();
            let Ok(request) = Request::read(&mut client) else {
                continue;
            };
            let is_commit = request.body == b"COMMIT";
            let mut response = Vec::new();
            if is_commit && has_seen_commit {
                response.clone_from(&later_response);
            } else {
                let mut upstream = request.with_header("Connection", "close").start(&node_address).unwrap();
                upstream.read_to_end(&mut response).unwrap();
                if is_commit {
                    has_seen_commit = true;
                    response = Response::new(503, "").with_header("Connection", "close").encode();
                }
            }
            // The shell may have disconnected after a timeout.
            client.write_all(&response).ok();
        }
    });
    address
}

#[test]
fn a_gateway_cannot_decide_the_outcome_of_a_resent_commit() {
    let node = start_node_with_accounts();
    for (balance, status, body) in [(5, 409, r#"{"error":"conflict"}"#), (6, 200, "{}")] {
        let gateway = start_gateway(&node, Response::new(status, body));
        // The savepoint makes the shell use an interactive transaction.
        let script = format!("BEGIN;\nSAVEPOINT a;\nUPDATE account SET balance = {balance};\nCOMMIT;\n");
        let output = run_with_stdin(
            Command::new(env!("CARGO_BIN_EXE_quorlite")).args(["-H", &gateway]),
            script,
        );
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(query_balances(&node), format!("{balance},{balance}"), "{error}");
        assert_eq!(output.status.code(), Some(1), "{error}");
        assert!(error.contains("The outcome of the transaction is unknown"), "{error}");
        assert!(error.contains(&format!("a gateway responded with {status}")), "{error}");
        assert!(!error.contains("rolled back"), "{error}");
    }
}

#[test]
fn withheld_row_id_is_not_printed() {
    let node = start_node_with_accounts();
    node.execute("CREATE TABLE tag(name TEXT PRIMARY KEY)");
    // Without the savepoint, the shell would send the transaction as one request, which reports every ID.
    let inserts = "SAVEPOINT s;\nINSERT INTO tag VALUES('a');\nINSERT INTO account VALUES(7, 0);\n";
    let (code, printed) = run_piped_script(&node, &format!(".changes on\nBEGIN CONCURRENT;\n{inserts}COMMIT;\n"));
    assert_eq!(code, 0, "{printed}");
    assert!(
        printed.contains("1 row affected\n1 row affected\nlast insert ID: 7\n"),
        "{printed}"
    );
}
