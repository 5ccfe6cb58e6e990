//! Transactions in scripts: all of their statements take effect at COMMIT, or none does and the exit code says so.

use std::process::Command;

use crate::node::{Node, pipe};

fn node_with_accounts() -> Node {
    let node = Node::start();
    node.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER CHECK(balance >= 0))");
    node.execute("INSERT INTO account VALUES(1, 100), (2, 0)");
    node
}

fn balances(node: &Node) -> String {
    node.execute("SELECT group_concat(balance) AS balances FROM account")
        .replace("balances\n", "")
        .trim()
        .trim_matches('"')
        .to_owned()
}

/// Pipes `script` into the shell in line mode. Returns the exit code and what it printed, without prompts.
fn piped(node: &Node, script: &str) -> (i32, String) {
    let output = pipe(&mut node.rqlite_shell(&[]), script);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let text = text.replace(&format!("127.0.0.1:{}> ", node.port), "");
    (output.status.code().unwrap(), text)
}

const MOVE: &str = "UPDATE account SET balance = balance - 70 WHERE id = 1;\n\
                    UPDATE account SET balance = balance + 70 WHERE id = 2;\n";

#[test]
fn rollback_and_a_missing_commit_change_nothing() {
    let node = node_with_accounts();
    let (code, said) = piped(&node, &format!("BEGIN;\n{MOVE}ROLLBACK;\n"));
    assert_eq!((code, balances(&node).as_str()), (0, "100,0"), "{said}");
    assert!(said.contains("ROLLBACK: 2 statements were not run."), "{said}");
    for begin in [
        "BEGIN",
        "BEGIN;",
        "-- now\nBEGIN IMMEDIATE;",
        "/* now */ begin exclusive transaction",
        "SAVEPOINT a;",
    ] {
        let (code, said) = piped(&node, &format!("{begin}\n{MOVE}"));
        assert_eq!((code, balances(&node).as_str()), (1, "100,0"), "{begin}: {said}");
        assert!(said.contains("ERR! the input ends before COMMIT"), "{begin}: {said}");
    }
    let (code, said) = piped(&node, &format!("BEGIN;\n{MOVE}quit\n"));
    assert_eq!((code, balances(&node).as_str()), (1, "100,0"), "{said}");
}

#[test]
fn nothing_runs_behind_a_mistyped_begin() {
    let node = node_with_accounts();
    for begin in ["BEGIN IMEDIATE;", "START TRANSACTON", "SAVEPOINT;"] {
        let (code, said) = piped(&node, &format!("{begin}\n{MOVE}COMMIT;\n"));
        assert_eq!((code, balances(&node).as_str()), (1, "100,0"), "{begin}: {said}");
        assert!(said.contains("was run: syntax error"), "{begin}: {said}");
    }
}

#[test]
fn nothing_runs_behind_a_begin_that_is_part_of_something_else() {
    let node = node_with_accounts();
    for begin in ["BEGIN\nTRANSACTION;", "/* all\nor nothing */ BEGIN;"] {
        let (_, said) = piped(&node, &format!("{begin}\n{MOVE}ROLLBACK;\n"));
        assert_eq!(balances(&node), "100,0", "{begin}: {said}");
    }
    let file = node.write("psql.sql", format!("\\set ON_ERROR_STOP on\nBEGIN;\n{MOVE}ROLLBACK;\n"));
    let (_, said) = piped(&node, &format!(".read {file}\n"));
    assert_eq!(balances(&node), "100,0", "{said}");
}

#[test]
fn the_words_of_postgresql_mean_the_same() {
    let node = node_with_accounts();
    let (code, said) = piped(
        &node,
        "BEGIN READ ONLY;\nWITH x AS (SELECT 1) DELETE FROM account;\nCOMMIT;\n",
    );
    assert_eq!((code, balances(&node).as_str()), (1, "100,0"), "{said}");
    let line = MOVE.replace('\n', " ");
    let (code, said) = piped(
        &node,
        &format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {line}COMMIT WORK;\n"),
    );
    assert_eq!((code, balances(&node).as_str()), (0, "30,70"), "{said}");
}

#[test]
fn commit_runs_all_or_nothing() {
    let node = node_with_accounts();
    for (begin, commit) in [("BEGIN;", "COMMIT;"), ("BEGIN CONCURRENT", "END")] {
        let query = "SELECT sum(balance) AS total FROM account;\n";
        let (code, said) = piped(&node, &format!("{begin}\n{MOVE}{query}{commit}\n"));
        assert_eq!((code, balances(&node).as_str()), (0, "30,70"), "{said}");
        let results = "1 row affected\n1 row affected\n+-------+\n| total |\n+-------+\n| 100   |\n+-------+\nbye~";
        assert!(said.contains(results), "{said}");
        // The second time it fails at its first statement, and what follows the transaction runs.
        let (code, said) = piped(
            &node,
            &format!("{begin}\n{MOVE}{commit}\nDELETE FROM account WHERE id = 1;\n"),
        );
        assert_eq!((code, balances(&node).as_str()), (1, "70"), "{said}");
        assert!(
            said.contains(
                "ERR! the transaction was undone, since this failed: UPDATE account SET balance = balance - 70"
            ),
            "{said}"
        );
        node.execute("DELETE FROM account; INSERT INTO account VALUES(1, 100), (2, 0)");
    }
    // In one line, and in several options.
    let line = MOVE.replace('\n', " ");
    let (code, said) = piped(&node, &format!("BEGIN; {line}COMMIT;\nBEGIN; {line}COMMIT;\n"));
    assert_eq!((code, balances(&node).as_str()), (1, "30,70"), "{said}");
    let run = |words: &[&str]| node.shell(words).output().unwrap().status.code();
    assert_eq!(
        run(&["-e", "BEGIN", "-e", "DELETE FROM account", "-e", "ROLLBACK"]),
        Some(0)
    );
    assert_eq!(run(&["-e", "BEGIN; DELETE FROM account", "-e", "SELECT 1"]), Some(1));
    assert_eq!(balances(&node), "30,70");
    assert_eq!(run(&["-e", "BEGIN; DELETE FROM account", "-e", "COMMIT"]), Some(0));
    assert_eq!(balances(&node), "");
}

#[test]
fn savepoints_and_other_errors_are_kept_apart() {
    let node = node_with_accounts();
    let script = "BEGIN;\nUPDATE account SET balance = 1;\nSAVEPOINT a;\nUPDATE account SET balance = -1;\n\
                  ROLLBACK TO a;\nRELEASE a;\nCOMMIT;\n";
    let (code, said) = piped(&node, script);
    assert_eq!((code, balances(&node).as_str()), (0, "1,1"), "{said}");
    for mistake in ["BEGIN;", "ROLLBACK TO b;", ".tables", ".read nothing.sql"] {
        let (code, said) = piped(&node, &format!("BEGIN;\nDELETE FROM account;\n{mistake}\nCOMMIT;\n"));
        assert_eq!((code, balances(&node).as_str()), (1, "1,1"), "{mistake}: {said}");
        assert!(
            said.contains("ERR! nothing of the transaction was run: "),
            "{mistake}: {said}"
        );
    }
}

/// Output of `sqlite3 .dump`, with a row before the one that it refers to.
const DUMP: &str = "PRAGMA foreign_keys=OFF;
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
fn dumps_are_loaded_whole() {
    let check = |node: &Node, code: i32, said: &str| {
        assert_eq!(code, 0, "{said}");
        assert_eq!(node.execute("SELECT nick FROM visitors"), "nick\n\"momo;\n\nBEGIN\"\n");
        // The second time nothing of it stays.
        let broken = DUMP.replace("visit", "call").replace("momo", "rex");
        let (code, said) = piped(node, &broken);
        assert_eq!((code, said.contains("table pet already exists")), (1, true), "{said}");
        assert!(!node.execute("SELECT name FROM sqlite_schema").contains("call"));
    };
    let node = Node::start();
    let set = ["settings", "-p", &node.port.to_string(), "set", "foreign_keys=on"];
    let status = Command::new(env!("CARGO_BIN_EXE_quorlite")).args(set).status();
    assert!(status.unwrap().success());
    let (code, said) = piped(&node, DUMP);
    check(&node, code, &said);
    // What a PRAGMA says holds for later transactions of the script.
    let orphan = "BEGIN; INSERT INTO visit VALUES(5, 99); COMMIT;\n";
    let (code, said) = piped(&node, orphan);
    assert_eq!(
        (code, said.contains("FOREIGN KEY constraint failed")),
        (1, true),
        "{said}"
    );
    let (code, said) = piped(&node, &format!("PRAGMA foreign_keys=OFF;\n{orphan}"));
    assert_eq!((code, said.contains("1 row affected")), (0, true), "{said}");
    let node = Node::start();
    let file = node.write("dump.sql", DUMP);
    let output = node.shell(&["-e", &format!(".read {file}")]).output().unwrap();
    check(
        &node,
        output.status.code().unwrap(),
        &String::from_utf8(output.stderr).unwrap(),
    );
}

/// The same of a full-text table, whose row of the schema is written by itself.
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
fn dumps_of_full_text_tables_are_loaded_too() {
    let node = Node::start();
    let (code, said) = piped(&node, FULL_TEXT_DUMP);
    assert_eq!((code, said.contains("The dump was loaded.")), (0, true), "{said}");
    assert_eq!(
        node.execute("SELECT t FROM f WHERE f MATCH 'hello'"),
        "t\nhello world\n"
    );
    let (code, said) = piped(&node, FULL_TEXT_DUMP);
    assert_eq!(
        (code, said.contains("ERR! the transaction was undone: ")),
        (1, true),
        "{said}"
    );
}
