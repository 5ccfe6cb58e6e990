//! Imports and exports against a real node: what goes in comes out, and nothing stays of what fails.

use crate::node::{Node, pipe};

/// The exit code, and what is said on stdout and then on stderr.
fn run(node: &Node, line: &str) -> (i32, String) {
    let output = node.shell(&["-e", line]).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(said).unwrap())
}

#[test]
fn rows_go_in_and_come_out_again() {
    let node = Node::start();
    let rows: String = (0..12_345)
        .map(|n| format!("{n},{}.5,\"name, {n}\",0{n}\n", n % 7))
        .collect();
    let text = format!("id,weight,name,zip\n{rows}");
    let (from, to) = (node.write("pets.csv", &text), node.path("out.csv"));
    let (code, said) = run(&node, &format!(".import {from} pets"));
    assert_eq!(code, 0, "{said}");
    assert!(
        said.contains("new table pets(id INTEGER, weight REAL, name TEXT, zip TEXT)"),
        "{said}"
    );
    assert_eq!(
        node.execute("SELECT count(*), sum(id), sum(weight), typeof(zip) FROM pets"),
        format!(
            "count(*),sum(id),sum(weight),typeof(zip)\n12345,{},{},text\n",
            12_344 * 12_345 / 2,
            {
                let sum: u64 = (0..12_345_u64).map(|n| n % 7).sum();
                sum as f64 + 12_345.0 * 0.5
            }
        )
    );
    let (code, said) = run(&node, &format!(".export {to} pets"));
    assert_eq!((code, said.contains("12345 rows")), (0, true), "{said}");
    assert_eq!(std::fs::read_to_string(&to).unwrap(), text);
    // The other forms carry the same rows.
    for name in ["pets.tsv", "pets.jsonl"] {
        let file = node.path(name);
        let table = name.replace('.', "_");
        for line in [
            format!(".export {file} SELECT * FROM pets"),
            format!(".import {file} {table}"),
        ] {
            let (code, said) = run(&node, &line);
            assert_eq!(code, 0, "{line}: {said}");
        }
        let difference = format!("SELECT count(*) AS n FROM (SELECT * FROM pets EXCEPT SELECT * FROM {table})");
        assert_eq!(node.execute(&difference), "n\n0\n", "{name}");
    }
}

#[test]
fn one_bad_line_is_named_and_nothing_stays() {
    let node = Node::start();
    node.execute("CREATE TABLE pets(id INTEGER PRIMARY KEY, name TEXT)");
    node.execute("INSERT INTO pets VALUES(7000, 'here before')");
    let rows: String = (1..=9_000).map(|n| format!("{n},x\n")).collect();
    let file = node.write("pets.csv", format!("id,name\n{rows}"));
    let (code, said) = run(&node, &format!(".import {file} pets"));
    assert_eq!(code, 1, "{said}");
    assert!(said.contains("line 7001: UNIQUE constraint failed: pets.id"), "{said}");
    assert_eq!(node.execute("SELECT count(*) AS n FROM pets"), "n\n1\n");
    let file = node.write("short.csv", "id,name\n1,a\n2\n");
    let (code, said) = run(&node, &format!(".import {file} new"));
    assert_eq!((code, said.contains("line 3")), (1, true), "{said}");
    assert!(!run(&node, ".tables").1.contains("new"));
}

#[test]
fn a_table_that_a_killed_import_left_is_told_of() {
    let node = Node::start();
    node.execute("CREATE TABLE \"pets: unfinished import 4711\"(id INTEGER)");
    let file = node.write("pets.csv", "id\n1\n");
    let advice = "Unless it still runs somewhere: DROP TABLE \"pets: unfinished import 4711\";";
    let (code, said) = run(&node, &format!(".import {file} pets"));
    assert_eq!((code, said.contains(advice)), (0, true), "{said}");
    let (_, said) = run(&node, &format!(".import {file} others"));
    assert!(!said.contains(advice), "{said}");
    let (_, said) = run(&node, ".doctor");
    assert!(said.contains(advice), "{said}");
    node.execute("DROP TABLE \"pets: unfinished import 4711\";");
    let (_, said) = run(&node, ".doctor");
    assert!(said.contains("All is well."), "{said}");
}

#[test]
fn what_is_undone_is_not_told_as_done() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(id INTEGER PRIMARY KEY)");
    let output = node
        .shell(&["--csv", "-e", "INSERT INTO pet VALUES(1); INSERT INTO pet VALUES(1)"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "");
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "Error: UNIQUE constraint failed: pet.id\n\
         Nothing was changed: statements that are sent together succeed or fail together.\n"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), "n\n0\n");
    let mixed = "INSERT INTO pet VALUES(1); SELECT id FROM pet; DELETE FROM pet";
    assert_eq!(node.execute(mixed), "1 row affected\nid\n1\n1 row affected\n");
}

#[test]
fn exit_codes_are_those_of_scripts() {
    let node = Node::start();
    assert_eq!(run(&node, "SELECT * FROM nothing").0, 1);
    assert_eq!(run(&node, "SELECT 1").0, 0);
    let broken = "SELECT * FROM nothing;\nSELECT 1;\n";
    assert_eq!(pipe(&mut node.shell(&[]), broken).status.code(), Some(1));
    assert_eq!(pipe(&mut node.rqlite_shell(&[]), broken).status.code(), Some(0));
    let output = node
        .shell(&["--json", "-e", "SELECT 1 AS a; SELECT 2 AS b"])
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("\"b\": 2"), "{text}");
}

#[test]
fn statements_of_the_command_line_run_in_order_until_one_fails() {
    let node = Node::start();
    let words = [
        "--csv",
        "-e",
        "CREATE TABLE pet(nick TEXT)",
        "-e",
        "INSERT INTO pet VALUES('momo'), (NULL)",
        "-e",
        "SELECT nick FROM pet",
        "-e",
        "SELECT * FROM pets",
        "-e",
        "DELETE FROM pet",
    ];
    let output = node.shell(&words).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    // NULL is a cell that imports as NULL again, and errors are no data.
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "0 row affected\n2 rows affected\nnick\nmomo\n\"\"\n"
    );
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "Error: no such table: pets\n"
    );
    assert_eq!(node.execute("SELECT count(*) AS n FROM pet"), "n\n2\n");
}

#[test]
fn a_mistyped_table_leaves_the_file_as_it_was() {
    let node = Node::start();
    node.execute("CREATE TABLE pet(nick TEXT)");
    for (name, command) in [("pets.csv", ".export"), ("pets.sql", ".dump")] {
        let file = node.write(name, "precious");
        let (code, said) = run(&node, &format!("{command} {file} pets"));
        assert_eq!((code, said.contains("no such table: pets")), (1, true), "{said}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious", "{command}");
        assert!(!std::path::Path::new(&format!("{file}.part")).exists());
        assert_eq!(run(&node, &format!("{command} {file} pet")).0, 0);
        assert_ne!(std::fs::read_to_string(&file).unwrap(), "precious", "{command}");
    }
}

#[test]
fn a_file_of_longer_statements_is_read_with_e() {
    let node = Node::start();
    let text = "CREATE TABLE pet(\n  nick TEXT\n);\nINSERT INTO pet VALUES('momo'), ('rex');\n\nDELETE FROM pet\n\nWHERE nick = 'rex';\n";
    let file = node.write("pets.sql", text);
    let (code, said) = run(&node, &format!(".read {file}"));
    assert_eq!(code, 0, "{said}");
    assert_eq!(node.execute("SELECT nick FROM pet"), "nick\nmomo\n");
}
