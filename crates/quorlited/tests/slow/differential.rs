//! Runs generated sessions against Quorlite and against plain SQLite, and compares everything that a client can see.
//!
//! Each seed interleaves the requests of three clients. Each client uses one of the client APIs (a "front end", e.g.
//! libSQL over WebSocket), and sends each request to a random node of a three-node cluster. The same request also runs
//! on a plain SQLite connection, the oracle, which provides the expected result.
//!
//! The test compares rows, column names, error codes and messages, change counts, last rowids, autocommit state and the
//! final content of the database. After each step, the change feed consumers and live queries in [`consumer`] must also
//! match the oracle.
//!
//! To run other seeds than the default ones, set e.g. `QUORLITE_SESSION_SEEDS=100..200`.

mod client;
mod consumer;
mod generate;
mod migration_tools;
mod oracle;

use std::fmt::Write as _;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::process::Command;

use futures_util::FutureExt as _;
use launcher::TestServer;
use serde_json::{Value, json};

use self::client::{Client, FRONT_ENDS};
use self::consumer::Consumers;
use self::generate::{Action, Constraints, Generator, SCHEMA, Statement};
use self::oracle::Oracle;
use crate::support::cluster::TestCluster;
use crate::support::server::temp_data_dir;

const SEEDS_DEFAULT: Range<u64> = 0..10;
const STEPS_PER_SEED: usize = 150;

/// The intentional differences between Quorlite and a SQLite connection. Each pair contains the text that describes the
/// difference in docs/reference/compatibility.md, and how this test accounts for the difference.
const DIFFERENCES: &[(&str, &str)] = &[
    (
        "A write waits for the write lock",
        "only one client writes at a time (`Oracle::may_write`)",
    ),
    (
        "A transaction can write after another client has committed",
        "a client with an outdated snapshot does not write (`Oracle::may_write`)",
    ),
    (
        "The snapshot is taken at the first statement",
        "the oracle reads the schema before a transaction's first statement",
    ),
    (
        "`BEGIN READONLY` and `BEGIN CONCURRENT` are accepted",
        "the oracle uses BEGIN, and in a read-only transaction it runs only what SQLite reports as read-only",
    ),
    (
        "`BEGIN CONCURRENT` withholds hidden row IDs",
        "a seed that inserts hidden rowids does not use this mode (`Generator::uses_concurrent`)",
    ),
    (
        "A TEMP object lasts until the end of its transaction",
        "TEMP tables are created and dropped in the same batch",
    ),
    (
        "The final `ROLLBACK` of a libSQL batch always succeeds",
        "only whether that step ran is compared",
    ),
    (
        "In libSQL protocol versions 1 and 2, writes fail after an implicit rollback",
        "the client then sends ROLLBACK (`Client::acknowledge_rollback`)",
    ),
    (
        "Foreign keys are enforced by default on libSQL streams",
        "the oracle starts with the front end's default",
    ),
    (
        "`DROP TABLE` fails if it would change rows in other tables",
        "no foreign key refers to a table that is dropped",
    ),
    (
        "Rows that SQLite changes internally are not counted",
        "no statement that is generated changes rows internally",
    ),
    (
        "Without a session, each request to `/db/*` is a new connection",
        "`FrontEnd::Token` does not compare counters, change settings or begin with SAVEPOINT",
    ),
    (
        "On `/db/*`, `RETURNING` replaces the counters with rows",
        "`FrontEnd::clear_unreported_fields` removes the counters",
    ),
    (
        "On `/db/*`, parameter names must begin with a letter",
        "only libSQL clients use `$1` and `:_id`",
    ),
];

/// What a client observes about one statement.
#[derive(Clone, Debug, Default, PartialEq)]
struct ObservedResult {
    columns: Vec<String>,
    rows: Vec<Vec<Value>>,
    /// The number of changed rows, after an INSERT, UPDATE or DELETE.
    changes: Option<i64>,
    /// The last rowid, after an INSERT.
    rowid: Option<i64>,
    /// The name of the extended result code, and the message.
    error: Option<(String, String)>,
}

/// What a client observes about a request.
#[derive(Clone, Debug, PartialEq)]
enum Response {
    /// The results of the statements that ran.
    Results(Vec<ObservedResult>),
    /// The parameter names and column names, and whether the statement is read-only.
    Description(Vec<Option<String>>, Vec<String>, bool),
}

fn seeds() -> Range<u64> {
    std::env::var("QUORLITE_SESSION_SEEDS").map_or(SEEDS_DEFAULT, |text| {
        let (start, end) = text.split_once("..").unwrap();
        start.parse().unwrap()..end.parse().unwrap()
    })
}

/// Drops all tables and views in the cluster and creates the initial schema. Returns a new oracle with the same schema.
async fn reset(node: &TestServer) -> Oracle {
    let list = r#"["SELECT 'DROP ' || type || ' ' || name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite%'"]"#;
    let listed = node.post("/db/query", list).await.json();
    let drops = listed["results"][0]["values"].as_array().into_iter().flatten();
    let statements: Vec<Value> = drops.map(|row| row[0].clone()).chain([json!(SCHEMA)]).collect();
    let response = node.post_text("/db/execute", &json!(statements).to_string()).await;
    assert!(!response.contains("error"), "{response}");
    Oracle::new(SCHEMA)
}

/// Compares the schema and all rows on `node` with the oracle's.
async fn assert_same_content(node: &TestServer, oracle: &Oracle, history: &str) {
    for (query, expected) in oracle.content() {
        let response = node
            .post("/db/query?level=linearizable&sqlite_code", &json!([query]).to_string())
            .await;
        let actual = client::parse_native_result(&response.json()["results"][0]);
        assert_eq!(actual.rows, expected, "{query}\n{history}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn interleaved_sessions_behave_like_sqlite_connections() {
    let cluster = TestCluster::form().await;
    let mut failed_seeds = Vec::new();
    for seed in seeds() {
        if AssertUnwindSafe(compare_sessions(&cluster, seed))
            .catch_unwind()
            .await
            .is_err()
        {
            failed_seeds.push(seed);
        }
    }
    assert!(failed_seeds.is_empty(), "failed seeds: {failed_seeds:?}");
}

/// Runs the three sessions of `seed`, and panics at the first difference.
async fn compare_sessions(cluster: &TestCluster, seed: u64) {
    let mut generator = Generator::new(seed);
    let mut oracle = reset(&cluster.nodes[0]).await;
    let mut history = format!("seed {seed}\n");
    let mut consumers = Consumers::open(&cluster.nodes, &oracle).await;
    let mut clients = Vec::new();
    for position in 0..3 {
        let front_end = FRONT_ENDS[(usize::try_from(seed).unwrap() + position) % FRONT_ENDS.len()];
        clients.push(Client::connect(front_end, generator.pick(&cluster.nodes)).await);
        oracle.connect(front_end.is_libsql());
    }
    for step in 0..STEPS_PER_SEED + clients.len() {
        let (id, action) = match step.checked_sub(STEPS_PER_SEED) {
            Some(id) if oracle.is_autocommit(id) => continue,
            Some(id) => (id, Action::Execute(Statement::plain("ROLLBACK"))),
            None => {
                let id = generator.below(clients.len());
                let constraints = Constraints {
                    front_end: clients[id].front_end,
                    is_autocommit: oracle.is_autocommit(id),
                    may_write: oracle.may_write(id),
                };
                (id, generator.next_action(&constraints))
            }
        };
        let client = &mut clients[id];
        let node = generator.below(cluster.nodes.len());
        writeln!(history, "client {id} ({:?}, node {node}): {action:?}", client.front_end).unwrap();
        let was_in_transaction = !oracle.is_autocommit(id);
        let mut expected = oracle.run(id, &action);
        let actual = client.run(&cluster.nodes[node], &action).await;
        client.front_end.clear_unreported_fields(&mut expected);
        assert_eq!(actual, expected, "{history}");
        if let Some(is_autocommit) = client.is_autocommit(&cluster.nodes[node]).await {
            assert_eq!(is_autocommit, oracle.is_autocommit(id), "autocommit\n{history}");
        } else if oracle.is_autocommit(id) {
            client.forget_transaction();
        }
        if was_in_transaction && oracle.is_autocommit(id) {
            client.acknowledge_rollback(&cluster.nodes[node], &actual).await;
        }
        consumers.assert_converged(&oracle, &history).await;
    }
    assert_same_content(generator.pick(&cluster.nodes), &oracle, &history).await;
    // End with a write that affects every consumer. To receive that write, each consumer must first read all earlier
    // messages, which exposes any incorrect message that is still unread.
    let last = "INSERT INTO parent(id, n) VALUES(1000, 1000)";
    cluster.nodes[0]
        .post_text("/db/execute", &json!([last]).to_string())
        .await;
    oracle.execute(0, &Statement::plain(last));
    consumers.assert_converged(&oracle, &history).await;
}

/// Returns a command that runs `quorlite`.
fn shell_command() -> Command {
    let shell = launcher::find_program("quorlite");
    assert!(
        shell.exists(),
        "{} is missing: cargo build -p quorlite",
        shell.display()
    );
    Command::new(shell)
}

/// Runs generated scripts in the shell and on the oracle, and compares the results.
///
/// Like `sqlite3 -bail`, the shell stops at the first error and rolls back an open transaction. Each seed therefore
/// runs many short scripts instead of one long script.
#[tokio::test(flavor = "multi_thread")]
async fn shell_scripts_behave_like_sqlite_scripts() {
    let (temp_dir, dir) = temp_data_dir();
    let node = TestServer::start(&dir, &[]).await;
    let path = temp_dir.path().join("script.sql");
    for seed in seeds() {
        let mut generator = Generator::new(seed);
        let mut oracle = reset(&node).await;
        let mut history = format!("seed {seed}\n");
        for _ in 0..8 {
            let (script, expected_rows, is_success) = generate_script(&mut generator, &mut oracle);
            write!(history, "-- next script\n{script}").unwrap();
            std::fs::write(&path, script).unwrap();
            let mut command = shell_command();
            command.args(["-H", &node.http, "--mode", "jsonl"]);
            let output = command.stdin(std::fs::File::open(&path).unwrap()).output().unwrap();
            let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
            assert_eq!(output.status.success(), is_success, "{stderr}\n{history}");
            if is_success {
                let rows = stdout.lines().filter_map(|line| serde_json::from_str(line).ok());
                assert_eq!(rows.collect::<Vec<Value>>(), expected_rows, "{history}");
            }
            assert_same_content(&node, &oracle, &history).await;
        }
    }
}

/// Generates a script while the oracle runs it. Returns the script, the rows that it prints, and whether it succeeds.
fn generate_script(generator: &mut Generator, oracle: &mut Oracle) -> (String, Vec<Value>, bool) {
    let id = oracle.connect(false);
    let mut script = String::new();
    let mut printed = Vec::new();
    for step in 0.. {
        let statement = match step {
            12.. if oracle.is_autocommit(id) => break,
            12.. => Statement::plain(generator.choose(&["COMMIT", "COMMIT", "ROLLBACK"])),
            _ => generator.next_script_statement(oracle.is_autocommit(id)),
        };
        writeln!(script, "{}\n;", statement.sql).unwrap();
        let observed = oracle.execute(id, &statement);
        if observed.error.is_some() {
            // The shell must not reach this statement.
            script.push_str("COMMIT;\nDELETE FROM parent;\n");
            oracle.execute(id, &Statement::plain("ROLLBACK"));
            return (script, printed, false);
        }
        let to_object = |row: &Vec<Value>| observed.columns.iter().cloned().zip(row.iter().cloned()).collect();
        printed.extend(observed.rows.iter().map(to_object).map(Value::Object));
    }
    (script, printed, true)
}

#[test]
fn each_intentional_difference_is_documented() {
    let page = include_str!("../../../../docs/reference/compatibility.md");
    let (_, section) = page.split_once("## Differences from a SQLite connection").unwrap();
    let table = section.lines().skip_while(|line| !line.starts_with("| ---")).skip(1);
    let rows = table.map_while(|line| line.strip_prefix("| ")?.split(" | ").next());
    let known: Vec<&str> = DIFFERENCES.iter().map(|(difference, _)| *difference).collect();
    assert_eq!(rows.collect::<Vec<_>>(), known);
}
