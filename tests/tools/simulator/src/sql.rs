//! Reads the workload's tables from a node, for the checkers.

use std::ops::ControlFlow;
use std::time::Duration;

use checkers::json::{
    self, ResultRows, integer_column, parse_list_items, parse_log_row, unsigned_column, values_by_id,
};
use protocol::request::{Statement, Value};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use store::Node;

use crate::history::FinalState;

/// Timeout for acquiring a reader connection. The simulator runs one query at a time, so a connection is always
/// available and the timeout is never reached.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// The queries that read all tables that the checkers examine.
pub const CONTENT_QUERIES: [&str; 7] = [
    "SELECT client, sequence, kind, a, b FROM log ORDER BY rowid",
    "SELECT id, n FROM counter",
    "SELECT id, balance FROM account",
    "SELECT n FROM counted",
    "SELECT id, v FROM register",
    "SELECT id, items FROM list",
    "SELECT load, row FROM loaded",
];

/// The rows of one query result.
pub type QueryRows = Vec<Vec<Value>>;

/// Reads the node's full workload state.
pub fn read_content(node: &Node, name: &str, hash: u64) -> Result<FinalState, String> {
    let results = run_queries(node, &CONTENT_QUERIES.map(Statement::new))?;
    parse_content(name, hash, results)
}

/// Builds a [`FinalState`] from the results of [`CONTENT_QUERIES`]. Fails if the number of results is wrong.
pub fn parse_content(name: &str, hash: u64, results: Vec<QueryRows>) -> Result<FinalState, String> {
    let results = Vec::from_iter(results.iter().map(to_json_rows));
    let [rows, counters, accounts, counted, registers, lists, loaded] =
        <[_; 7]>::try_from(results).map_err(|_| "wrong number of results".to_owned())?;
    Ok(FinalState {
        node: name.to_owned(),
        rows: rows.iter().map(|row| parse_log_row(row)).collect(),
        counters: values_by_id(&counters),
        accounts: values_by_id(&accounts),
        registers: values_by_id(&registers),
        lists: lists
            .iter()
            .map(|row| (unsigned_column(row, 0), parse_list_items(row.get(1))))
            .collect(),
        loaded: loaded
            .iter()
            .map(|row| (unsigned_column(row, 0), unsigned_column(row, 1)))
            .collect(),
        trigger_row_count: counted.first().map_or(0, |row| integer_column(row, 0)),
        hash,
    })
}

/// Converts rows to the JSON values that the checkers examine.
pub fn to_json_rows(rows: &QueryRows) -> ResultRows {
    let convert_row = |row: &Vec<Value>| row.iter().map(Some).map(json::encode_value).collect();
    rows.iter().map(convert_row).collect()
}

/// Runs queries on one snapshot of the node's current state. NULL is returned as the text `NULL`.
pub fn run_queries(node: &Node, statements: &[Statement]) -> Result<Vec<QueryRows>, String> {
    let readers = node.reader().pool();
    let mut rows = RowCollector::default();
    let options = sqlite::QueryOptions {
        transaction: true,
        ..sqlite::QueryOptions::default()
    };
    // Like the server, first try to run the queries inline on the calling thread. If that does not complete, run them
    // again from the start on a connection from the reader pool.
    if readers.query_inline(statements, &options, &mut rows) {
        return rows.into_results();
    }
    rows = RowCollector::default();
    let mut lease = readers.check_out(READER_TIMEOUT).map_err(|error| error.to_string())?;
    lease
        .query(statements, &options, &mut rows, &sqlite::QueryCancelToken::new())
        .map_err(|error| error.to_string())?;
    rows.into_results()
}

/// Collects the rows of each query.
#[derive(Default)]
struct RowCollector {
    results: Vec<Vec<Vec<Value>>>,
    failure: Option<String>,
}

impl RowCollector {
    fn into_results(self) -> Result<Vec<Vec<Vec<Value>>>, String> {
        match self.failure {
            None => Ok(self.results),
            Some(failure) => Err(failure),
        }
    }
}

impl RowSink for RowCollector {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        self.results.push(Vec::new());
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let value = |cell: &CellRef<'_>| match cell {
            CellRef::Null => Value::Text("NULL".to_owned()),
            CellRef::Integer(value) => Value::Integer(*value),
            CellRef::Real(value) => Value::Real(*value),
            CellRef::Text(text) => Value::Text(String::from_utf8_lossy(text).into_owned()),
            CellRef::Blob(bytes) => Value::Blob(bytes.to_vec().into()),
        };
        if let Some(result) = self.results.last_mut() {
            result.push(cells.iter().map(value).collect());
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        if let ResultEnd::Failed(error) = end {
            self.failure = Some(error.message);
        }
        ControlFlow::Continue(())
    }
}
