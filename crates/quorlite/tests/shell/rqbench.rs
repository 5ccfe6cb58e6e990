//! `rqbench` against a real node, both under its own name and as a subcommand.

use std::process::Command;

use launcher::Node;

#[test]
fn sends_the_requested_statements_and_prints_a_report() {
    let node = Node::start();
    let address = format!("127.0.0.1:{}", node.port);
    let link = node.path("rqbench");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_quorlite"), &link).unwrap();
    let create = "CREATE TABLE foo(id INTEGER PRIMARY KEY)";
    let insert = "INSERT INTO foo DEFAULT VALUES";
    let output = Command::new(&link)
        .args([
            "-a", &address, "-n", "20", "-b", "3", "-m", "10", "-x", "-o", create, insert,
        ])
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0), "{text}");
    for words in [
        format!("Test target: http://{address}/db/execute"),
        "20 requests completed in ".to_owned(),
        "Total duration: ".to_owned(),
        "Requests/sec: ".to_owned(),
        "Statements/sec: ".to_owned(),
    ] {
        assert!(text.contains(&words), "{words}: {text}");
    }
    assert_eq!(node.execute("SELECT count(*) FROM foo"), "count(*)\n60\n");
    let bench = |words: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = command
            .args(["bench", "--rqbench", "--a", &address])
            .args(words)
            .output()
            .unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, text) = bench(&["-q", "-n", "5", insert]);
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("Queued tester wait request took "), "{text}");
    assert_eq!(node.execute("SELECT count(*) FROM foo"), "count(*)\n65\n");
    let (code, text) = bench(&["INSERT INTO nowhere VALUES(1)"]);
    assert!(code == Some(1) && text.contains("no such table: nowhere"), "{text}");
    assert_eq!(bench(&[]).0, Some(1));
}
