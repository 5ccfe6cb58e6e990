//! Runs the scripts in `tests/conformance/scripts/` against a single node, a follower in a three-node cluster, and
//! nodes without a leader.
//!
//! Expected responses come from the API specification, never from the server's current behavior. A failing case
//! therefore indicates either a server bug or a misreading of the specification.
//!
//! `CONFORMANCE=results` runs only the scripts whose name contains `results`.
//!
//! `cargo test` omits these tests. `.ci/run` runs them with `--test conformance`.

#![allow(clippy::unwrap_used, reason = "a test's failure is a panic")]

mod pattern;
mod script;
#[cfg(test)]
mod tests;

#[allow(dead_code, reason = "each test program uses only some of the helpers")]
#[path = "../support"]
mod support {
    pub mod cluster;
    pub mod server;
}

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use http_wire::{Request, Response};
use launcher::TestServer;

use pattern::{Pattern, Placeholders};
use script::{Exchange, Scenario, Script, TestCase};
use support::cluster::TestCluster;

/// How many times each `/db/query` request is sent. The server uses one code path for a new statement and another for a
/// statement that it has executed before, and both must be tested.
const QUERY_REPEATS: usize = 3;

#[tokio::test]
async fn single_node_conforms() {
    run_scenario(Scenario::SingleNode).await.unwrap();
}

#[tokio::test]
async fn follower_conforms() {
    run_scenario(Scenario::Follower).await.unwrap();
}

#[tokio::test]
async fn leaderless_follower_conforms() {
    run_scenario(Scenario::Leaderless).await.unwrap();
}

#[tokio::test]
async fn leader_without_quorum_conforms() {
    run_scenario(Scenario::LeaderWithoutQuorum).await.unwrap();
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

async fn run_scenario(scenario: Scenario) -> Result<()> {
    let filter = std::env::var("CONFORMANCE").unwrap_or_default();
    let mut case_count = 0;
    let mut failures = Vec::new();
    for (name, script) in load_scripts()?.iter().filter(|(name, _)| name.contains(&filter)) {
        let cases: Vec<&TestCase> = script.cases.iter().filter(|case| case.runs_in(scenario)).collect();
        if cases.is_empty() {
            continue;
        }
        let (cluster, ids) = start_cluster(scenario, &script.flags).await;
        for case in &cases {
            if let Err(failure) = run_case(&cluster, &ids, scenario, case).await {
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

/// Returns the running nodes of `scenario`, and their IDs in the same order.
async fn start_cluster(scenario: Scenario, flags: &[String]) -> (TestCluster, Vec<&'static str>) {
    let flags = Vec::from_iter(flags.iter().map(String::as_str));
    if scenario == Scenario::SingleNode {
        let mut cluster = TestCluster::default();
        let node = cluster.spawn_node("n1", &flags);
        node.wait_ready().await;
        cluster.nodes.push(node);
        return (cluster, vec!["n1"]);
    }
    let mut cluster = TestCluster::form_with(&flags).await;
    let ids = vec!["n1", "n2", "n3"];
    let leader = cluster.wait_for_leader().await;
    let survivor = match scenario {
        Scenario::SingleNode | Scenario::Follower => return (cluster, ids),
        Scenario::Leaderless => choose_follower(leader),
        Scenario::LeaderWithoutQuorum => leader,
    };
    // Dropping the other nodes kills them.
    cluster.nodes = vec![cluster.nodes.remove(survivor)];
    cluster.nodes[0]
        .wait_for("/leader", |response| response.status == 503)
        .await;
    (cluster, vec![ids[survivor]])
}

/// Returns the position of the first node that is not the leader.
fn choose_follower(leader: usize) -> usize {
    usize::from(leader == 0)
}

/// Sends each request of a test case, and fails at the first unexpected response.
async fn run_case(cluster: &TestCluster, ids: &[&str], scenario: Scenario, case: &TestCase) -> Result<()> {
    let (here, leader) = match scenario {
        Scenario::SingleNode | Scenario::Leaderless | Scenario::LeaderWithoutQuorum => (0, 0),
        Scenario::Follower => {
            let leader = cluster.wait_for_leader().await;
            (choose_follower(leader), leader)
        }
    };
    let nodes = &cluster.nodes;
    if case.waits_for_apply {
        let target = "/status?key=store.raft.applied_index";
        let applied = nodes[leader].get(target).await.json().as_u64();
        anyhow::ensure!(applied.is_some(), "the applied index is not a number");
        nodes[here]
            .wait_for(target, |response| response.json().as_u64() >= applied)
            .await;
    }
    let names = build_placeholders(nodes, ids, here, leader);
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
            let response = request.send(&nodes[here].http)?;
            check_response_matches(exchange, &response, &names)
                .with_context(|| format!("> {} {}", exchange.method, exchange.target))?;
        }
    }
    Ok(())
}

/// Returns the values of the placeholders that describe the cluster, such as `<leader.raft>`. The prefix `here` refers
/// to the node under test, `leader` to the leader, and `peer` to a node that is neither of those. A node's ID can also
/// be used as the prefix, as in `<n1.http>`.
fn build_placeholders(nodes: &[TestServer], ids: &[&str], here: usize, leader: usize) -> Placeholders {
    let mut names = Placeholders::new();
    let mut prefixes = vec![("here", here), ("leader", leader)];
    for (position, id) in ids.iter().enumerate() {
        prefixes.push((id, position));
        names.insert(format!("{id}.leads"), (position == leader).to_string());
        if position != here && position != leader {
            prefixes.push(("peer", position));
        }
    }
    for (prefix, position) in prefixes {
        names.insert(format!("{prefix}.id"), ids[position].to_owned());
        names.insert(format!("{prefix}.http"), nodes[position].http.clone());
        names.insert(format!("{prefix}.raft"), nodes[position].raft.clone());
    }
    // The expected X-RQLITE-SERVED-BY header for an operation that runs on the leader.
    let served_by = if here == leader {
        &nodes[here].http
    } else {
        &nodes[leader].raft
    };
    names.insert("leader.served-by".to_owned(), served_by.clone());
    names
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
