//! Large scripts that are piped into the shell.

use std::fmt::Write as _;

use launcher::Node;

use crate::node::run_with_stdin;

/// An interactive transaction is limited to 64 MiB, but the transaction in a piped dump must load even if it is larger.
#[test]
fn a_piped_dump_of_100_mb_is_loaded() {
    let node = Node::start();
    let mut dump = String::from("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(\n  id, body\n);\n");
    let body = "x".repeat(100_000);
    for id in 0..1_000 {
        writeln!(dump, "INSERT INTO t VALUES({id},'{body}');").unwrap();
    }
    let output = run_with_stdin(&mut node.shell_command(&[]), dump + "COMMIT;\n");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(
        node.execute("SELECT sum(length(body)) AS bytes FROM t"),
        "bytes\n100000000\n"
    );
}
