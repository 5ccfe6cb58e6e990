//! The statements that `quorlite bench` sends.

use std::sync::Arc;

use serde_json::{Value, json};

/// Number of rows in `bench_read`.
const READ_TABLE_ROWS: u64 = 10_000;
/// The distance between the keys of consecutive reads. It is coprime to [`READ_TABLE_ROWS`], so the reads visit every
/// row, in a scattered order.
const READ_KEY_STRIDE: u64 = 7_919;

/// A workload that needs no tables of the user.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum BuiltInWorkload {
    /// Insert a row of about 50 bytes into the table bench_write.
    Write,
    /// Select one of the 10,000 rows of the table bench_read by its key, at the consistency level weak.
    Read,
}

/// The statement that the clients repeat.
#[derive(Debug, Clone)]
pub enum Workload {
    /// A statement on one of the benchmark's own tables.
    BuiltIn(BuiltInWorkload),
    /// The user's SQL, which may read or write.
    Statement(Arc<str>),
}

/// A POST request to a data endpoint.
pub struct SqlRequest {
    /// Path and query string, without a leading slash.
    pub path: String,
    /// A JSON array of statements.
    pub body: String,
}

impl SqlRequest {
    /// Creates a request that runs `statements` in one transaction.
    fn new(endpoint: &str, statements: Vec<Value>) -> SqlRequest {
        let query = match statements.len() {
            0 | 1 => "",
            _ if endpoint.contains('?') => "&transaction",
            _ => "?transaction",
        };
        SqlRequest {
            path: format!("{endpoint}{query}"),
            body: Value::Array(statements).to_string(),
        }
    }
}

impl Workload {
    /// Returns the request that creates and fills the workload's table, if it has one. The request is idempotent.
    pub fn build_setup_request(&self) -> Option<SqlRequest> {
        let create = |table| {
            json!(format!(
                "CREATE TABLE IF NOT EXISTS {table} (k INTEGER PRIMARY KEY, v TEXT NOT NULL)"
            ))
        };
        let fill = "INSERT OR IGNORE INTO bench_read \
                    WITH RECURSIVE number(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM number WHERE k < ?) \
                    SELECT k, printf('%040d', k) FROM number";
        let statements = match self {
            Workload::BuiltIn(BuiltInWorkload::Write) => vec![create("bench_write")],
            Workload::BuiltIn(BuiltInWorkload::Read) => vec![create("bench_read"), json!([fill, READ_TABLE_ROWS])],
            Workload::Statement(_) => return None,
        };
        Some(SqlRequest::new("db/execute", statements))
    }

    /// Returns a request with `batch` statements. `number` counts the requests of the run, starting at 0.
    pub fn build_request(&self, number: u64, batch: u16) -> SqlRequest {
        let endpoint = match self {
            Workload::BuiltIn(BuiltInWorkload::Write) => "db/execute",
            Workload::BuiltIn(BuiltInWorkload::Read) => "db/query?level=weak",
            Workload::Statement(_) => "db/request?level=weak",
        };
        let batch = u64::from(batch);
        let numbers = number * batch..(number + 1) * batch;
        SqlRequest::new(endpoint, numbers.map(|number| self.build_statement(number)).collect())
    }

    fn build_statement(&self, number: u64) -> Value {
        match self {
            Workload::BuiltIn(BuiltInWorkload::Write) => {
                json!(["INSERT INTO bench_write(v) VALUES(?)", format!("{number:040}")])
            }
            Workload::BuiltIn(BuiltInWorkload::Read) => {
                let key = number * READ_KEY_STRIDE % READ_TABLE_ROWS + 1;
                json!(["SELECT v FROM bench_read WHERE k = ?", key])
            }
            Workload::Statement(sql) => json!(**sql),
        }
    }
}
