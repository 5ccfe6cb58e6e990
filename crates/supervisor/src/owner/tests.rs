//! Runs owners and standbys against a fake cluster that drops responses and replays requests much later.
//!
//! Owners are replaced at random but keep running, and a former owner must not be able to change anything. After each
//! takeover, the new owner must have every acknowledged commit.

use std::collections::BTreeSet;
use std::io::{BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use client::NodePool;
use http_wire::{Request, Response};
use rusqlite::types::{Value as SqlValue, ValueRef};
use rusqlite::{Connection, params_from_iter};
use serde_json::{Value, json};

use super::{
    Owner, OwnerError, compact_if_due, execute_until_accepted, read_application, register_application, take_over,
};
use crate::cluster::{ClusterClient, ClusterError};
use crate::copy::{LocalCopy, first_log_key};
use crate::files::FileReconciler;
use crate::manifest::{DataDir, Manifest, STATE_DIR};
use crate::tracker::Tracker;

/// A small page size, so that many changes hit the same page.
const PAGE_BYTES: usize = 512;

struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// A fake cluster backed by an in-memory database.
struct FakeCluster {
    connection: Connection,
    rng: Rng,
    /// Requests that will be replayed later, each as a flag that marks it as a write, and its statements.
    delayed: Vec<(bool, Value)>,
    is_faulty: bool,
}

impl FakeCluster {
    fn run_transaction(&mut self, is_write: bool, statements: &Value) -> Value {
        let transaction = self.connection.transaction().unwrap();
        let mut results = Vec::new();
        for statement in statements.as_array().unwrap() {
            match run_statement(&transaction, is_write, statement) {
                Ok(result) => results.push(result),
                Err(error) => {
                    let code = match error.sqlite_error().map(|error| error.extended_code) {
                        Some(rusqlite::ffi::SQLITE_CONSTRAINT_NOTNULL) => "SQLITE_CONSTRAINT_NOTNULL",
                        _ => "SQLITE_ERROR",
                    };
                    return json!({"results": [{"error": error.to_string(), "sqlite_code": code}]});
                }
            }
        }
        transaction.commit().unwrap();
        json!({ "results": results })
    }

    /// Handles a request. Returns `None` to simulate a lost request or response.
    fn handle_request(&mut self, is_write: bool, statements: Value) -> Option<Value> {
        if self.is_faulty && !self.delayed.is_empty() && self.rng.below(4) == 0 {
            let chosen = self.rng.below(self.delayed.len() as u64) as usize;
            let (is_write, statements) = self.delayed.swap_remove(chosen);
            self.run_transaction(is_write, &statements);
        }
        let roll = if self.is_faulty { self.rng.below(10) } else { 9 };
        if roll < 3 && is_write {
            self.delayed.push((is_write, statements.clone()));
        }
        if roll == 0 {
            return None;
        }
        let response = self.run_transaction(is_write, &statements);
        (roll != 1).then_some(response)
    }
}

fn run_statement(connection: &Connection, is_write: bool, statement: &Value) -> rusqlite::Result<Value> {
    let sql_and_parameters = statement.as_array().unwrap();
    let parameters = sql_and_parameters[1..].iter().map(|value| match value {
        Value::Null => SqlValue::Null,
        Value::Number(number) => SqlValue::Integer(number.as_i64().unwrap()),
        Value::String(text) => match text.strip_prefix("x'") {
            Some(digits) => {
                let digits = digits.trim_end_matches('\'').as_bytes();
                let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
                SqlValue::Blob(digits.chunks(2).map(byte).collect())
            }
            None => SqlValue::Text(text.clone()),
        },
        other => panic!("unexpected parameter {other}"),
    });
    let sql = sql_and_parameters[0].as_str().unwrap();
    if is_write {
        let rows = connection.prepare_cached(sql)?.execute(params_from_iter(parameters))?;
        return Ok(json!({"rows_affected": rows, "last_insert_id": connection.last_insert_rowid()}));
    }
    let mut prepared = connection.prepare_cached(sql)?;
    let columns = prepared.column_count();
    let mut rows = prepared.query(params_from_iter(parameters))?;
    let mut values = Vec::new();
    while let Some(row) = rows.next()? {
        let cells = (0..columns).map(|column| match row.get_ref(column).unwrap() {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => json!(number),
            ValueRef::Text(text) => json!(std::str::from_utf8(text).unwrap()),
            ValueRef::Blob(bytes) => json!(base64::engine::general_purpose::STANDARD.encode(bytes)),
            ValueRef::Real(number) => json!(number),
        });
        values.push(Value::Array(cells.collect()));
    }
    Ok(json!({ "values": values }))
}

/// Serves the fake cluster over HTTP until the test ends, and returns its URL.
fn start_http_server(server: &Arc<Mutex<FakeCluster>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let server = Arc::clone(server);
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let server = Arc::clone(&server);
            std::thread::spawn(move || serve_connection(&stream.unwrap(), &server));
        }
    });
    url
}

fn serve_connection(stream: &TcpStream, server: &Mutex<FakeCluster>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let request = Request::read(&mut reader).ok()?;
        let statements = serde_json::from_slice(&request.body).unwrap_or_default();
        let is_write = request.target.starts_with("/db/execute");
        let mut response = server.lock().unwrap().handle_request(is_write, statements)?;
        if !request.target.contains("sqlite_code")
            && let Some(result) = response.pointer_mut("/results/0").and_then(Value::as_object_mut)
        {
            result.remove("sqlite_code");
        }
        let response = Response::new(200, response.to_string());
        (&*stream).write_all(&response.encode()).ok()?;
    }
}

fn make_node_pool(url: String) -> NodePool {
    let settings = client::ClientSettings {
        endpoints: client::Endpoints::parse(&url).unwrap(),
        credentials: None,
        timeout: std::time::Duration::from_secs(60),
        tls: client::ClientTlsOptions::default(),
    };
    NodePool::new(settings, std::time::Duration::from_secs(60)).unwrap()
}

/// An owner, and the content that the test expects the owner's file to have.
struct TestOwner {
    owner: Arc<Mutex<Owner>>,
    file: i64,
    /// The file's content after the last acknowledged commit.
    content: Vec<u8>,
}

/// Returns the content of `a.db`, the only file in `copy`.
fn read_file_content(copy: &LocalCopy) -> Vec<u8> {
    copy.truncate_files().unwrap();
    let live = copy.latest_files();
    assert!(live.len() <= 1);
    live.get("a.db")
        .map_or_else(Vec::new, |id| std::fs::read(copy.local_path(*id)).unwrap())
}

fn become_owner(nodes: &NodePool, app: i64, rng: &mut Rng, dir: &Path) -> TestOwner {
    let cluster = ClusterClient::new(nodes).unwrap();
    let epoch = rng.below(1 << 30) as i64 + 1;
    loop {
        match read_application(&cluster, app) {
            Ok(seen) if seen.epoch == epoch => break,
            Ok(seen) => drop(take_over(&cluster, &seen, epoch, &json!({}))),
            Err(ClusterError::Unknown(_)) => {}
            Err(error) => panic!("{error}"),
        }
    }
    let copy = LocalCopy::fetch_with_retry(&cluster, app, &dir.join(epoch.to_string())).unwrap();
    let (content, file) = (read_file_content(&copy), copy.latest_files().get("a.db").copied());
    let mut owner = Owner::new(cluster, app, epoch, copy);
    let file = file.unwrap_or_else(|| owner.create_file("a.db", PAGE_BYTES as u32).unwrap());
    TestOwner {
        owner: Arc::new(Mutex::new(owner)),
        file,
        content,
    }
}

/// Commits random changes to the owner's file. Returns the file's new content and the result of the commit.
fn commit_random_change(running: &TestOwner, rng: &mut Rng) -> (Vec<u8>, Result<(), OwnerError>) {
    let mut new = running.content.clone();
    let pages = (new.len() / PAGE_BYTES) as u64;
    let pages = (pages + rng.below(4)).saturating_sub(rng.below(3)).clamp(1, 12) as usize;
    new.resize(pages * PAGE_BYTES, 0);
    for _ in 0..=rng.below(3) {
        let at = rng.below(new.len() as u64) as usize;
        new[at] = rng.below(256) as u8;
    }
    let mut owner = running.owner.lock().unwrap();
    let mut transaction = owner.begin_commit();
    let stored = transaction
        .begin_file(running.file, Some(new.len() as u64))
        .and_then(|()| {
            for (number, page) in new.chunks(PAGE_BYTES).enumerate() {
                transaction.put_page(number as u32, page)?;
            }
            transaction.finish()
        });
    drop(owner);
    (new, stored)
}

fn run_random_scenario(seed: u64) {
    let dir = tempfile::tempdir().unwrap();
    let server = Arc::new(Mutex::new(FakeCluster {
        connection: Connection::open_in_memory().unwrap(),
        rng: Rng(seed),
        delayed: Vec::new(),
        is_faulty: true,
    }));
    let nodes = make_node_pool(start_http_server(&server));
    let cluster = ClusterClient::new(&nodes).unwrap();
    let app = register_application(&cluster, "a").unwrap();
    let mut rng = Rng(seed + 1_000_000);
    let mut current = become_owner(&nodes, app, &mut rng, dir.path());
    let mut former: Vec<TestOwner> = Vec::new();
    for step in 0..60 {
        match rng.below(20) {
            0..=11 => {
                let (content, stored) = commit_random_change(&current, &mut rng);
                stored.unwrap_or_else(|error| panic!("seed {seed}, step {step}: {error}"));
                current.content = content;
            }
            12..=14 => {
                current.owner.lock().unwrap().commits_since_compaction = super::COMMITS_PER_COMPACTION;
                compact_if_due(&cluster, &current.owner, |owner| owner).unwrap();
            }
            15..=16 => {
                let next = become_owner(&nodes, app, &mut rng, dir.path());
                assert!(
                    next.content == current.content,
                    "seed {seed}, step {step}: a commit was lost"
                );
                former.push(std::mem::replace(&mut current, next));
            }
            17 => {
                let copy = LocalCopy::fetch_with_retry(&cluster, app, &dir.path().join("standby")).unwrap();
                assert!(
                    read_file_content(&copy) == current.content,
                    "seed {seed}, step {step}: a standby's copy differs from the last acknowledged commit"
                );
            }
            _ => {
                if let Some(old) = former.pop() {
                    if rng.below(2) == 0 {
                        let (_, stored) = commit_random_change(&old, &mut rng);
                        // A former owner's commit normally fails with `TakenOver`. A commit that changes nothing is not
                        // sent, so it may succeed.
                        assert!(
                            !matches!(stored, Err(OwnerError::CommitsLost)),
                            "seed {seed}, step {step}"
                        );
                    } else {
                        old.owner.lock().unwrap().commits_since_compaction = super::COMMITS_PER_COMPACTION;
                        let _ = compact_if_due(&cluster, &old.owner, |owner| owner);
                    }
                }
            }
        }
    }
    let last = become_owner(&nodes, app, &mut rng, dir.path());
    assert!(
        last.content == current.content,
        "seed {seed}: a commit was lost at the end"
    );
}

#[test]
fn delayed_and_duplicated_requests_lose_no_commits() {
    for seed in 0..6 {
        run_random_scenario(seed);
    }
}

#[test]
fn commit_fails_when_the_cluster_has_lost_commits() {
    let dir = tempfile::tempdir().unwrap();
    let server = Arc::new(Mutex::new(FakeCluster {
        connection: Connection::open_in_memory().unwrap(),
        rng: Rng(1),
        delayed: Vec::new(),
        is_faulty: false,
    }));
    let nodes = make_node_pool(start_http_server(&server));
    let app = register_application(&ClusterClient::new(&nodes).unwrap(), "a").unwrap();
    let mut rng = Rng(2);
    let mut owner = become_owner(&nodes, app, &mut rng, dir.path());
    for _ in 0..3 {
        let (content, stored) = commit_random_change(&owner, &mut rng);
        stored.unwrap();
        owner.content = content;
    }
    let restore = "DELETE FROM quorlite_run_log WHERE k=(SELECT max(k) FROM quorlite_run_log)";
    server.lock().unwrap().connection.execute_batch(restore).unwrap();
    let (_, stored) = commit_random_change(&owner, &mut rng);
    assert!(matches!(stored, Err(OwnerError::CommitsLost)), "{stored:?}");
}

#[test]
fn takeover_is_detected_by_result_code_and_not_by_message() {
    let server = Arc::new(Mutex::new(FakeCluster {
        connection: Connection::open_in_memory().unwrap(),
        rng: Rng(1),
        delayed: Vec::new(),
        is_faulty: false,
    }));
    let cluster = ClusterClient::new(&make_node_pool(start_http_server(&server))).unwrap();
    let create = json!(["CREATE TABLE t(a CHECK(a IS NOT NULL AND a > 1))"]);
    cluster.execute(&[create]).unwrap();
    // `total_changes()` also counts rolled-back rows, so only the first attempt violates the CHECK constraint. The
    // error message quotes the constraint, and therefore contains "NOT NULL".
    let statements = [
        json!(["INSERT INTO t VALUES(2)"]),
        json!(["INSERT INTO t VALUES(total_changes())"]),
    ];
    execute_until_accepted(&cluster, &statements).unwrap();

    let app = register_application(&cluster, "a").unwrap();
    let former_epoch = 7;
    let fencing = json!([super::COMPACTION_FENCING_SQL, former_epoch, first_log_key(app), app]);
    let result = execute_until_accepted(&cluster, &[fencing]);
    assert!(matches!(result, Err(OwnerError::TakenOver)), "{result:?}");
}

/// A database's first commit is stored by comparing all of its pages, and later commits by recording page writes. A
/// transaction that changes both kinds of database must still reach the cluster atomically.
#[test]
fn transaction_that_includes_a_new_database_is_stored_as_one_commit() {
    let dir = tempfile::tempdir().unwrap();
    let server = Arc::new(Mutex::new(FakeCluster {
        connection: Connection::open_in_memory().unwrap(),
        rng: Rng(1),
        delayed: Vec::new(),
        is_faulty: false,
    }));
    let nodes = make_node_pool(start_http_server(&server));
    let app = register_application(&ClusterClient::new(&nodes).unwrap(), "a").unwrap();
    let owner = become_owner(&nodes, app, &mut Rng(2), dir.path()).owner;
    let owner = Arc::into_inner(owner).unwrap().into_inner().unwrap();
    let root = dir.path().join("data");
    std::fs::create_dir_all(root.join(STATE_DIR)).unwrap();
    let data_dir = DataDir {
        root: root.clone(),
        excludes: Vec::new(),
    };
    let files = FileReconciler::new(data_dir, Manifest::new(), BTreeSet::new()).unwrap();
    let mut tracker = Tracker::new(owner, files);
    let execute = |name: &str, sql: &str| Connection::open(root.join(name)).unwrap().execute_batch(sql).unwrap();
    execute("old.db", "CREATE TABLE t(a)");
    tracker.reconcile_databases(vec!["old.db".to_owned()]).unwrap();

    // SQLite commits a multi-database transaction by deleting the super-journal, which lists the databases' journals.
    execute("old.db", "CREATE TABLE u(a)");
    execute("new.db", "CREATE TABLE t(a)");
    let journals = format!("{0}/old.db-journal\0{0}/new.db-journal\0", root.display());
    std::fs::write(root.join("old.db-mj123456789"), journals).unwrap();
    tracker.handle_unlink("old.db-mj123456789", Path::new("/")).unwrap();

    // `more` is 1 if the next log row belongs to the same commit.
    let sql = "SELECT path, more FROM quorlite_run_log JOIN quorlite_run_file ON id=file ORDER BY k";
    let rows = tracker.owner.cluster.query(&[json!([sql])]).unwrap();
    assert_eq!(json!(rows[0]), json!([["old.db", 0], ["new.db", 1], ["old.db", 0]]));
}
