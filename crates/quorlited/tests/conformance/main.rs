//! Runs the scripts in `tests/conformance/scripts/` against a single node, a follower in a three-node cluster, and
//! nodes without a leader.
//!
//! Expected responses come from the API specification, never from the server's current behavior. A failing case
//! therefore indicates either a server bug or a misreading of the specification.
//!
//! `CONFORMANCE=results` runs only the scripts whose name contains `results`.
//!
//! `cargo test` omits these tests. `.ci/run` runs them with `--test conformance`.

mod pattern;
mod script;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use http_wire::{Request, Response};
use launcher::{Node, ProcessCluster};

use pattern::{Pattern, Placeholders};
use script::{Exchange, Scenario, Script, TestCase};

/// How many times each `/db/query` request is sent. The server uses one code path for a new statement and another for a
/// statement that it has executed before, and both must be tested.
const QUERY_REPEATS: usize = 3;

#[test]
fn single_node_conforms() {
    run_scenario(Scenario::SingleNode).unwrap();
}

#[test]
fn follower_conforms() {
    run_scenario(Scenario::Follower).unwrap();
}

#[test]
fn leaderless_follower_conforms() {
    run_scenario(Scenario::Leaderless).unwrap();
}

#[test]
fn leader_without_quorum_conforms() {
    run_scenario(Scenario::LeaderWithoutQuorum).unwrap();
}

fn script_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/conformance/scripts")
}

/// Returns the name and contents of every script, sorted by name.
fn load_scripts() -> Result<Vec<(String, Script)>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(script_dir())? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "txt") {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let script = Script::parse(&std::fs::read_to_string(&path)?).with_context(|| name.clone())?;
            found.push((name, script));
        }
    }
    found.sort_by(|(left, _), (right, _)| left.cmp(right));
    anyhow::ensure!(!found.is_empty(), "no script in {}", script_dir().display());
    Ok(found)
}

fn run_scenario(scenario: Scenario) -> Result<()> {
    let filter = std::env::var("CONFORMANCE").unwrap_or_default();
    let mut case_count = 0;
    let mut failures = Vec::new();
    for (name, script) in load_scripts()?.iter().filter(|(name, _)| name.contains(&filter)) {
        let cases: Vec<&TestCase> = script.cases.iter().filter(|case| case.runs_in(scenario)).collect();
        if cases.is_empty() {
            continue;
        }
        let cluster = start_cluster(scenario, &script.flags).with_context(|| name.clone())?;
        for case in &cases {
            if let Err(failure) = run_case(&cluster, scenario, case) {
                failures.push(format!("{name}.txt:{} {}\n{failure:#}\n", case.line, case.title));
            }
        }
        case_count += cases.len();
    }
    anyhow::ensure!(case_count > 0 || !filter.is_empty(), "no test case was run");
    anyhow::ensure!(
        failures.is_empty(),
        "{} of {case_count} cases failed\n\n{}",
        failures.len(),
        failures.join("\n")
    );
    Ok(())
}

fn start_cluster(scenario: Scenario, flags: &[String]) -> Result<ProcessCluster> {
    match scenario {
        Scenario::SingleNode => ProcessCluster::start(1, flags),
        Scenario::Follower => ProcessCluster::start(3, flags),
        Scenario::Leaderless => {
            let mut cluster = ProcessCluster::start(3, flags)?;
            cluster.kill_all_nodes_except(|cluster| cluster.wait_for_follower())?;
            Ok(cluster)
        }
        Scenario::LeaderWithoutQuorum => {
            let mut cluster = ProcessCluster::start(3, flags)?;
            cluster.kill_all_nodes_except(|cluster| cluster.wait_for_leader())?;
            Ok(cluster)
        }
    }
}

/// Sends each request of a test case, and fails at the first unexpected response.
fn run_case(cluster: &ProcessCluster, scenario: Scenario, case: &TestCase) -> Result<()> {
    let (here, leader) = match scenario {
        Scenario::SingleNode | Scenario::Leaderless | Scenario::LeaderWithoutQuorum => {
            (&cluster.nodes()[0], &cluster.nodes()[0])
        }
        Scenario::Follower => (cluster.wait_for_follower()?, cluster.wait_for_leader()?),
    };
    if case.waits_for_apply {
        cluster.wait_applied(here)?;
    }
    let names = build_placeholders(cluster, here, leader);
    for exchange in &case.exchanges {
        let body = pattern::substitute(&exchange.body, &names)?;
        let target = String::from_utf8(pattern::substitute(&exchange.target, &names)?)?;
        let headers = exchange.headers.iter().map(|(name, value)| (&**name, &**value));
        let request = Request::new(&exchange.method, &target, body).with_headers(headers);
        let times = if target.starts_with("/db/query") {
            QUERY_REPEATS
        } else {
            1
        };
        for _ in 0..times {
            let response = request.send(&here.http_address())?;
            check_response_matches(exchange, &response, &names)
                .with_context(|| format!("> {} {}", exchange.method, exchange.target))?;
        }
    }
    Ok(())
}

/// Returns the values of the placeholders that describe the cluster, such as `<leader.raft>`. The prefix `here` refers
/// to the node under test, `leader` to the leader, and `peer` to a node that is neither of those. A node's ID can also
/// be used as the prefix, as in `<n1.http>`.
fn build_placeholders(cluster: &ProcessCluster, here: &Node, leader: &Node) -> Placeholders {
    let mut names = Placeholders::new();
    for node in cluster.nodes() {
        add_node_placeholders(&mut names, &node.id(), node);
        names.insert(format!("{}.leads", node.id()), (node.id() == leader.id()).to_string());
        if node.id() != here.id() && node.id() != leader.id() {
            add_node_placeholders(&mut names, "peer", node);
        }
    }
    add_node_placeholders(&mut names, "here", here);
    add_node_placeholders(&mut names, "leader", leader);
    // The expected X-RQLITE-SERVED-BY header for an operation that runs on the leader.
    let served_by = if here.id() == leader.id() {
        &here.http_address()
    } else {
        &leader.raft_address
    };
    names.insert("leader.served-by".to_owned(), served_by.clone());
    names
}

fn add_node_placeholders(names: &mut Placeholders, prefix: &str, node: &Node) {
    names.insert(format!("{prefix}.id"), node.id());
    names.insert(format!("{prefix}.http"), node.http_address());
    names.insert(format!("{prefix}.raft"), node.raft_address.clone());
}

fn check_response_matches(exchange: &Exchange, response: &Response, names: &Placeholders) -> Result<()> {
    let expected = &exchange.expected;
    anyhow::ensure!(
        expected.status == response.status,
        "got status {}, expected {}: {}",
        response.status,
        expected.status,
        response.text()
    );
    for (name, value) in &expected.headers {
        let found = response.headers.get(name);
        let is_match = match (value, found) {
            (Some(value), Some(found)) => Pattern::parse(value, names)?.matches(found.as_bytes()),
            (None, None) => true,
            (Some(_), None) | (None, Some(_)) => false,
        };
        anyhow::ensure!(is_match, "header {name}: got {found:?}, expected {value:?}");
    }
    let body = Pattern::parse(&expected.body, names)?;
    anyhow::ensure!(
        body.matches(&response.body),
        "  wanted {}\n  got    {}",
        expected.body,
        response.text()
    );
    Ok(())
}
