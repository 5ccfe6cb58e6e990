//! Tests that a server survives the import of corrupt SQLite files. The server may either reject or accept each file,
//! but must not crash.
//!
//! To try more files than CI does, run `HOSTILE_FILES=500 HOSTILE_SEED=7 cargo test -p quorlited --test slow hostile`.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use launcher::{Addresses, TestResponse, TestServer};
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use crate::support::cluster::TestCluster;
use crate::support::server::{assert_same_content, run_quorlited, temp_data_dir};

/// Number of files to try if `HOSTILE_FILES` is not set.
const DEFAULT_FILE_COUNT: u64 = 24;

/// The server is killed and restarted each time that this many files have been sent to it.
const FILES_PER_RESTART: u64 = 8;

/// One in this many files is sent to `/boot` instead of `/db/load`.
const FILES_PER_BOOT_IMPORT: u64 = 4;

const INDEXED_TABLE_SQL: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT); CREATE INDEX t_a ON t(a);
                       WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 100) INSERT INTO t SELECT i, 'row ' || i FROM n";

/// Corrupts the index entry for row 50 in a way that `PRAGMA quick_check` does not detect. A later write to that row
/// does detect the corruption.
fn corrupt_index(connection: &Connection) {
    let as_index = |sql: &str| {
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)
            .unwrap();
        let change = format!("UPDATE sqlite_schema SET sql='{sql}' WHERE name='t_a'; PRAGMA writable_schema=RESET");
        connection.execute_batch(&change).unwrap();
    };
    as_index("CREATE INDEX t_a ON t(iif(id=50, 1, a))");
    connection.execute_batch("REINDEX t_a").unwrap();
    as_index("CREATE INDEX t_a ON t(a)");
}

/// Creates a database, lets `make` populate it, and returns the bytes of the file.
fn build_database_file(make: impl FnOnce(&Connection)) -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file.sqlite");
    let connection = Connection::open(&path).unwrap();
    make(&connection);
    drop(connection);
    std::fs::read(path).unwrap()
}

fn build_file_with_corrupt_index() -> Bytes {
    let bytes = build_database_file(|connection| {
        connection.execute_batch(INDEXED_TABLE_SQL).unwrap();
        corrupt_index(connection);
        let quick: String = connection
            .query_row("PRAGMA quick_check", [], |row| row.get(0))
            .unwrap();
        assert_eq!(quick, "ok");
    });
    bytes.into()
}

/// Returns the path of a stopped node's database file.
fn database_path(dir: &Path) -> PathBuf {
    let entries = std::fs::read_dir(dir.join("db")).unwrap();
    let mut files = entries.map(|entry| entry.unwrap().path().join("db.sqlite"));
    files.find(|file| file.is_file()).unwrap()
}

async fn execute_successfully(server: &TestServer, sql: &str) {
    let response = server.post_text("/db/execute", &format!("[\"{sql}\"]")).await;
    assert!(!response.contains("error"), "{sql}: {response}");
}

async fn kill_server(mut server: TestServer) {
    server.send_signal("KILL");
    server.wait_for_exit().await;
}

#[tokio::test]
async fn single_node_rejects_a_file_with_a_corrupt_index() {
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    execute_successfully(&server, "CREATE TABLE t(id INTEGER PRIMARY KEY, a)").await;
    for (target, expected) in [("/db/load", 500), ("/boot", 400)] {
        let (status, response) = server.post_bytes(target, build_file_with_corrupt_index()).await;
        assert_eq!(status, expected, "{target}: {response}");
        assert!(
            response.contains("index t_a") && response.contains("REINDEX") && response.contains(".dump"),
            "{response}"
        );
    }
    execute_successfully(&server, "INSERT INTO t VALUES(50, 'new')").await;
    kill_server(server).await;
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    execute_successfully(&server, "DELETE FROM t WHERE id=50").await;
}

#[tokio::test]
async fn cluster_rejects_a_file_with_a_corrupt_index() {
    let mut cluster = TestCluster::form().await;
    execute_successfully(&cluster.nodes[0], "CREATE TABLE t(id INTEGER PRIMARY KEY, a)").await;
    for node in &cluster.nodes {
        let (status, response) = node.post_bytes("/db/load", build_file_with_corrupt_index()).await;
        assert!(status == 500 && response.contains("index t_a"), "{status}: {response}");
    }
    execute_successfully(&cluster.nodes[1], "INSERT INTO t VALUES(50, 'new')").await;
    assert_same_content(&cluster.nodes).await;
    let addresses: Vec<Addresses> = cluster
        .nodes
        .iter()
        .map(|node| Addresses {
            http: node.http.clone(),
            raft: node.raft.clone(),
        })
        .collect();
    for node in std::mem::take(&mut cluster.nodes) {
        kill_server(node).await;
    }
    for (position, name) in ["n1", "n2", "n3"].into_iter().enumerate() {
        let node = TestServer::spawn(&cluster.dir(position), &addresses[position], &["-node-id", name]);
        cluster.nodes.push(node);
    }
    for node in &cluster.nodes {
        node.wait_ready().await;
    }
    execute_successfully(&cluster.nodes[2], "DELETE FROM t WHERE id=50").await;
    assert_same_content(&cluster.nodes).await;
}

#[tokio::test]
async fn single_node_with_a_corrupt_index_keeps_running_and_can_be_repaired_offline() {
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    for sql in INDEXED_TABLE_SQL.split(';') {
        execute_successfully(&server, &sql.replace('\n', " ")).await;
    }
    server.stop().await;
    corrupt_index(&Connection::open(database_path(&dir)).unwrap());

    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    let delete = r#"["DELETE FROM t WHERE id=50"]"#;
    let failed = server.post_text("/db/execute", delete).await;
    assert!(failed.contains("database disk image is malformed"), "{failed}");
    server.wait_for_log("name=database_corrupt").await;
    server.stop().await;

    let (code, out, output) = run_quorlited(&["check", "--reindex", dir.to_str().unwrap()]);
    assert_eq!(code, Some(0), "{out}{output}");
    assert!(output.contains("rebuilt the indexes"), "{output}");
    let server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    let is_repaired = |response: &TestResponse| response.json()["corruption"] == "";
    server.wait_for("/status?key=store.divergence", is_repaired).await;
    let deleted = server.post_text("/db/execute", delete).await;
    assert!(deleted.contains(r#""rows_affected":1"#), "{deleted}");
}

/// A small deterministic random number generator.
struct TestRng(u64);

impl TestRng {
    fn next(&mut self) -> u64 {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn next_below(&mut self, end: usize) -> usize {
        (self.next() % end.max(1) as u64) as usize
    }
}

const SCHEMA_SQL: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT UNIQUE, b, c AS (length(a)) STORED);
    CREATE INDEX t_b ON t(b, a DESC); CREATE INDEX t_part ON t(b) WHERE b>50; CREATE INDEX t_low ON t(lower(a));
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 400) INSERT INTO t(a, b) SELECT 'Row ' || i, i%97 FROM n;
    INSERT INTO t(a, b) VALUES('long', randomblob(20000));
    CREATE TABLE w(k TEXT PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO w SELECT a, b FROM t WHERE id<200;
    CREATE TABLE gone(x); INSERT INTO gone SELECT randomblob(500) FROM t; DROP TABLE gone;
    CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT OR REPLACE INTO w VALUES(old.a, old.id); END;
    CREATE VIEW v AS SELECT count(*) AS n FROM t JOIN w ON w.k=t.a;
    ANALYZE;";

/// Returns valid databases with various page sizes, encodings, vacuum modes and virtual tables.
fn build_valid_files() -> Vec<Vec<u8>> {
    let kinds = [
        ("", "CREATE VIRTUAL TABLE f USING fts5(x)"),
        (
            "PRAGMA page_size=512; PRAGMA auto_vacuum=FULL; PRAGMA encoding='UTF-16le'",
            "CREATE VIRTUAL TABLE f USING fts4(x)",
        ),
        (
            "PRAGMA page_size=65536; PRAGMA auto_vacuum=INCREMENTAL",
            "CREATE VIRTUAL TABLE f USING fts5(x, content='', contentless_delete=1)",
        ),
        (
            "PRAGMA journal_mode=WAL; PRAGMA page_size=1024",
            "CREATE VIRTUAL TABLE f USING fts3(x); CREATE VIRTUAL TABLE r USING rtree(id, a, b);
             INSERT INTO r SELECT id, id, id+1 FROM t",
        ),
    ];
    let make = |(first, last): (&str, &str)| {
        build_database_file(|connection| {
            let fts_insert = "INSERT INTO f(rowid, x) SELECT id, a || ' word' || id FROM t";
            let setup = format!("{first}; {SCHEMA_SQL} {last}; {fts_insert}");
            connection.execute_batch(&setup).unwrap();
        })
    };
    kinds.into_iter().map(make).collect()
}

fn read_page_size(file: &[u8]) -> usize {
    match u16::from_be_bytes([file[16], file[17]]) {
        1 => 65536,
        bytes => usize::from(bytes),
    }
}

/// Applies one random kind of corruption to a database file, and returns a description of the corruption.
fn corrupt_randomly(file: &mut Vec<u8>, rng: &mut TestRng) -> &'static str {
    match rng.next_below(11) {
        0 => {
            let at = rng.next_below(file.len());
            file[at] ^= 1 << rng.next_below(8);
            "bit flip"
        }
        1 => {
            file.truncate(rng.next_below(file.len()));
            "truncation"
        }
        2 => {
            let at = 16 + rng.next_below(84);
            file[at] = rng.next() as u8;
            "file header"
        }
        3 => {
            let keywords = ["CREATE", "INDEX", "TABLE", "UNIQUE", "rowid", "USING", "AFTER"];
            let text = keywords[rng.next_below(keywords.len())].as_bytes();
            if let Some(at) = file.windows(text.len()).position(|window| window == text) {
                file[at + rng.next_below(text.len())] = b"A (;'x"[rng.next_below(6)];
            }
            "the schema"
        }
        kind => corrupt_page(file, rng, kind),
    }
}

fn corrupt_page(file: &mut [u8], rng: &mut TestRng, kind: usize) -> &'static str {
    let size = read_page_size(file);
    let pages = file.len() / size;
    let page = rng.next_below(pages) * size;
    match kind {
        4 => {
            (0..8).for_each(|_| file[page + rng.next_below(size)] = rng.next() as u8);
            "bytes of a page"
        }
        5 => {
            // Corrupt the B-tree page header or the start of the cell pointer array that follows it.
            let start = if page == 0 { 100 } else { page };
            (0..2).for_each(|_| file[start + rng.next_below(24)] = rng.next() as u8);
            "page header"
        }
        6 => {
            file[page..page + size].fill(0);
            "a page of zeros"
        }
        7 => {
            let other = rng.next_below(pages) * size;
            file.copy_within(other..other + size, page);
            "misplaced page"
        }
        8 => {
            // Corrupt one of the two freelist fields in the file header: the first freelist page or the number of free
            // pages.
            file[32 + rng.next_below(8)] = rng.next_below(pages + 2) as u8;
            "freelist"
        }
        9 => {
            // With `auto_vacuum`, the second page is a pointer map, which records each page's parent.
            file[size + rng.next_below(50)] = rng.next_below(pages + 2) as u8;
            "the second page"
        }
        _ => {
            // Change one byte in the second half of an index leaf page (page type 10), where the index entries are
            // stored. The changed entry is often still well formed.
            let indexes: Vec<usize> = (0..pages).filter(|position| file[position * size] == 10).collect();
            if let Some(index) = indexes.get(rng.next_below(indexes.len())) {
                let at = (index + 1) * size - 1 - rng.next_below(size / 2);
                file[at] = file[at].wrapping_add(1);
            }
            "index entry"
        }
    }
}

/// Ordinary writes that run after each attempt to import a corrupt file. Any of these writes may return an SQL error,
/// but none may crash the server.
const WRITE_WORKLOAD: [&str; 16] = [
    "INSERT INTO t(a, b) VALUES('new', 7)",
    "INSERT OR REPLACE INTO t(a, b) VALUES('Row 50', 8)",
    "UPDATE t SET b=b+1 WHERE id%7=0",
    "UPDATE t SET a=a || 'x' WHERE id%11=0",
    "DELETE FROM t WHERE id%13=0",
    "INSERT OR REPLACE INTO w SELECT a, id FROM t",
    "DELETE FROM w WHERE k>'Row 3'",
    "INSERT INTO f(rowid, x) VALUES(5000, 'another word')",
    "DELETE FROM f WHERE rowid=17",
    "INSERT INTO r VALUES(5000, 1, 2)",
    "CREATE TABLE more(a, b UNIQUE)",
    "INSERT INTO more SELECT randomblob(3000), id FROM t",
    "ALTER TABLE t ADD COLUMN d DEFAULT 5",
    "DROP TABLE more",
    "ANALYZE",
    "VACUUM",
];

const READ_WORKLOAD: &str = r#"["SELECT count(*), sum(length(a)), max(b) FROM t", "SELECT * FROM t ORDER BY b, a LIMIT 20", "SELECT * FROM v",
    "SELECT count(*) FROM f WHERE f MATCH 'word5'", "SELECT count(*) FROM r WHERE a<50", "SELECT * FROM w ORDER BY k DESC LIMIT 5"]"#;

fn env_number_or_default(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

#[tokio::test]
async fn hostile_files_do_not_crash_the_server() {
    let valid = build_valid_files();
    let mut rng = TestRng(env_number_or_default("HOSTILE_SEED", 1));
    let (_temp_dir, dir) = temp_data_dir();
    let addresses = Addresses::free();
    let mut server = TestServer::spawn(&dir, &addresses, &[]);
    server.wait_ready().await;
    let mut accepted = 0;
    let mut rejected = 0;
    for number in 0..env_number_or_default("HOSTILE_FILES", DEFAULT_FILE_COUNT) {
        let kind = rng.next_below(valid.len());
        let mut file = valid[kind].clone();
        let how = corrupt_randomly(&mut file, &mut rng);
        let target = if number % FILES_PER_BOOT_IMPORT == 0 {
            "/boot"
        } else {
            "/db/load"
        };
        eprintln!("file {number}, kind {kind}, corruption: {how}, endpoint {target}");
        let (status, response) = server.post_bytes(target, file.into()).await;
        match status {
            200 if !response.contains("error") => accepted += 1,
            200 | 400 | 500 | 503 => {
                // The server does not recognize a file that is truncated near its start as a database, and treats it as
                // SQL text or as an empty body.
                let expected_errors = [
                    "invalid SQLite data",
                    "syntax error",
                    "body is empty",
                    "EOF",
                    "NUL character",
                    "UTF-8",
                ];
                assert!(
                    expected_errors.iter().any(|text| response.contains(text)),
                    "{status}: {response}"
                );
                rejected += 1;
            }
            _ => panic!("{status}: {response}"),
        }
        for sql in WRITE_WORKLOAD {
            let response = server.post("/db/execute", &format!("[\"{sql}\"]")).await;
            assert_eq!(response.status, 200, "{sql}: {}", response.body);
        }
        let read = server.post("/db/query", READ_WORKLOAD).await;
        assert_eq!(read.status, 200, "{}", read.body);
        if number % FILES_PER_RESTART == FILES_PER_RESTART - 1 {
            kill_server(server).await;
            server = TestServer::spawn(&dir, &addresses, &[]);
            server.wait_ready().await;
        }
    }
    assert!(accepted > 0 && rejected > 0, "{accepted} accepted, {rejected} rejected");
}
