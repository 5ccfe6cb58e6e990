//! Tests promotions and demotions through the shell, and `.web`.

use std::fs;

use launcher::Node;

use crate::node::{http_get, run_with_stdin, wait_until};

fn is_voter(node: &Node) -> bool {
    let nodes = http_get(node.port, "/nodes?nonvoters").unwrap();
    let nodes: serde_json::Value = serde_json::from_str(&nodes[nodes.find('{').unwrap()..]).unwrap();
    nodes[node.id()]["voter"] == true
}

#[test]
fn leader_is_demoted_and_promoted_through_a_follower() {
    let nodes = Node::start_cluster();
    wait_until("three voters", || nodes.iter().all(is_voter));
    let id = nodes[0].id();
    let output = run_with_stdin(&mut nodes[1].shell_command(&[]), format!(".demote {id}\n"));
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        format!("{id} is a read replica.\n"),
        "{output:?}"
    );
    wait_until("the demotion", || !is_voter(&nodes[0]));

    let host = nodes[2].http_address();
    let promote = |id: &str| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorlite"));
        command.args(["node", "promote", id, "-H", &host]).output().unwrap()
    };
    assert_eq!(
        String::from_utf8_lossy(&promote(&id).stdout),
        format!("{id} is a voter.\n")
    );
    wait_until("the promotion", || is_voter(&nodes[0]));
    let unknown = promote("nobody");
    assert_eq!(unknown.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&unknown.stderr).ends_with("404 Not Found: node not found in cluster\n"),
        "{unknown:?}"
    );
}

#[test]
fn web_passes_the_url_to_the_first_browser_that_exists() {
    let node = Node::start();
    let record = node.path("opened");
    let script = node.write_file("browser.sh", format!("echo \"$1\" >{record}"));
    let mut shell = node.shell_command(&[]);
    let output = run_with_stdin(
        shell.env("BROWSER", format!("no-such-browser:sh {script} %s#x")),
        ".web\n",
    );
    let url = format!("http://{}/console/", node.http_address());
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        format!("Opening the web console at {url}\n")
    );
    wait_until("the browser", || {
        fs::read_to_string(&record).is_ok_and(|text| text == format!("{url}#x\n"))
    });
}
