//! Runs `quorlite bench` against real nodes, and compares its report with their data.

use std::process::{Command, Output};

use launcher::Node;

/// Runs `quorlite bench` with `arguments`, followed by `options`, which are separated by spaces.
fn run_bench(node: &Node, arguments: &[&str], options: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command.args(["bench", "--host", &node.http_address()]);
    command.args(arguments).args(options.split_whitespace());
    command.output().unwrap()
}

/// Returns the count in the line `name` of the report of a successful run.
fn parse_count(output: &Output, name: &str) -> u64 {
    assert!(output.status.success(), "{output:?}");
    let report = str::from_utf8(&output.stdout).unwrap();
    let line = report.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_once(',').unwrap().0.trim().parse().unwrap()
}

fn count_rows(node: &Node, table: &str) -> u64 {
    let csv = node.execute(&format!("SELECT count(*) FROM {table}"));
    csv.lines().last().unwrap().parse().unwrap()
}

#[test]
fn every_write_reaches_the_server_once_and_is_counted() {
    let node = Node::start();
    let mut rows = 0;
    for batch in [1, 100] {
        let output = run_bench(
            &node,
            &["write"],
            &format!("--clients 8 --duration 100ms --batch {batch}"),
        );
        let statements = parse_count(&output, "statements");
        assert_eq!(statements, parse_count(&output, "requests") * batch);
        rows += statements;
        assert_eq!(count_rows(&node, "bench_write"), rows);
    }
}

#[test]
fn the_read_workload_fills_its_table_once() {
    let node = Node::start();
    for options in ["--duration 50ms", "--duration 50ms --batch 5"] {
        assert!(parse_count(&run_bench(&node, &["read"], options), "requests") > 0);
        assert_eq!(count_rows(&node, "bench_read"), 10_000);
    }
}

#[test]
fn a_statement_can_read_or_write_at_a_fixed_rate() {
    let node = Node::start();
    node.execute("CREATE TABLE t(a)");
    for sql in ["INSERT INTO t VALUES('\"')", "SELECT 'error' AS error FROM t"] {
        let output = run_bench(&node, &["-e", sql], "--clients 4 --rate 100 --duration 200ms --batch 2");
        assert_eq!(parse_count(&output, "requests"), 20);
        assert_eq!(count_rows(&node, "t"), 40);
    }
}

#[test]
fn clients_are_distributed_across_the_hosts() {
    // The nodes are not in one cluster, so each has only the rows that it received.
    let nodes = [Node::start(), Node::start()];
    for node in &nodes {
        node.execute("CREATE TABLE t(a)");
    }
    let other = nodes[1].http_address();
    let options = format!("--alternatives {other} --clients 2 --rate 4 --duration 1s");
    let output = run_bench(&nodes[0], &["-e", "INSERT INTO t VALUES(1)"], &options);
    let rows = nodes.each_ref().map(|node| count_rows(node, "t"));
    assert_eq!(rows[0] + rows[1], parse_count(&output, "requests"));
    assert!(rows[0] > 0 && rows[1] > 0, "{rows:?}");
}

#[test]
fn a_failed_statement_ends_the_run_and_rolls_back_its_batch() {
    let node = Node::start();
    node.execute("CREATE TABLE t(a UNIQUE)");
    let output = run_bench(&node, &["-e", "INSERT INTO t VALUES(1)"], "--batch 2");
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0), "{output:?}");
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("request failed: UNIQUE constraint failed"), "{error}");
    assert_eq!(count_rows(&node, "t"), 0);
}

#[test]
fn only_development_builds_cause_warnings() {
    let output = run_bench(&Node::start(), &["-e", "SELECT 1"], "--duration 10ms");
    let stderr = String::from_utf8_lossy(&output.stderr);
    for program in ["quorlite", "the server"] {
        let warning = format!("{program} is a development build");
        assert_eq!(stderr.contains(&warning), cfg!(debug_assertions), "{stderr}");
    }
}
