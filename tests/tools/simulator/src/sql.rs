//! Reads the workload's tables from a node, for the checkers.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use protocol::request::{Statement, Value};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use store::Node;

use crate::history::{Effect, FinalState, WriteId};
use crate::linearizability::RegisterAction;
use crate::lists::ListStep;
use crate::workload::{self, make_statement};

/// Timeout for acquiring a reader connection. The simulator runs one query at a time, so a connection is always
/// available and the timeout is never reached.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// Reads a register.
pub fn read_register(node: &Node, register: u64) -> Result<i64, String> {
    let results = run_queries(node, &workload::register_statements(register, RegisterAction::Read(0)))?;
    let row = results.first().and_then(|rows| rows.first());
    row.map(|row| integer_at(row, 0))
        .ok_or_else(|| "no such register".to_owned())
}

/// What a client's read returns: the sequence numbers of its rows in the `log` table, the value of each counter by ID,
/// and the total balance of all accounts.
pub type ClientView = (Vec<u64>, BTreeMap<u64, i64>, i64);

/// Reads the [`ClientView`] of `client` from one snapshot.
pub fn read_client_view(node: &Node, client: u64) -> Result<ClientView, String> {
    let results = run_queries(
        node,
        &[
            make_statement("SELECT sequence FROM log WHERE client = ? ORDER BY rowid", &[client]),
            Statement::new("SELECT id, n FROM counter"),
            Statement::new("SELECT sum(balance) FROM account"),
        ],
    )?;
    let [rows, counters, sum] = <[_; 3]>::try_from(results).map_err(|_| "wrong number of results".to_owned())?;
    let rows = rows.iter().map(|row| unsigned_at(row, 0)).collect();
    Ok((
        rows,
        to_id_value_map(&counters),
        sum.first().map_or(0, |row| integer_at(row, 0)),
    ))
}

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
    let [rows, counters, accounts, counted, registers, lists, loaded] =
        <[_; 7]>::try_from(results).map_err(|_| "wrong number of results".to_owned())?;
    Ok(FinalState {
        node: name.to_owned(),
        rows: rows.iter().map(|row| parse_log_row(row)).collect(),
        counters: to_id_value_map(&counters),
        accounts: to_id_value_map(&accounts),
        registers: to_id_value_map(&registers),
        lists: lists
            .iter()
            .map(|row| (unsigned_at(row, 0), parse_list_items(row.get(1))))
            .collect(),
        loaded: loaded
            .iter()
            .map(|row| (unsigned_at(row, 0), unsigned_at(row, 1)))
            .collect(),
        trigger_row_count: counted.first().map_or(0, |row| integer_at(row, 0)),
        hash,
    })
}

fn parse_log_row(row: &[Value]) -> (WriteId, Effect) {
    let id = WriteId {
        client: unsigned_at(row, 0),
        sequence: unsigned_at(row, 1),
    };
    let (a, b) = (unsigned_at(row, 3), unsigned_at(row, 4));
    let effect = match row.get(2) {
        Some(Value::Text(kind)) if kind == "increment" => Effect::Increment { counter: a },
        Some(Value::Text(kind)) if kind == "move" => Effect::Transfer { from: a, to: b },
        Some(Value::Text(kind)) if kind == "failing" => Effect::Failing,
        _ => Effect::Row,
    };
    (id, effect)
}

fn to_id_value_map(rows: &[Vec<Value>]) -> BTreeMap<u64, i64> {
    rows.iter()
        .map(|row| (unsigned_at(row, 0), integer_at(row, 1)))
        .collect()
}

/// Parses the items of a list. An invalid value yields an item that was never appended, so that the checker reports it.
pub fn parse_list_items(value: Option<&Value>) -> Vec<i64> {
    match value {
        Some(Value::Text(text)) => workload::parse_list(text).unwrap_or_else(|| vec![i64::MIN]),
        Some(Value::Integer(_) | Value::Real(_) | Value::InvalidText(_) | Value::Blob(_)) | None => vec![i64::MIN],
    }
}

/// Runs a read-only list-append transaction, and returns its steps with the observed lists filled in.
pub fn read_lists(node: &Node, steps: &[ListStep]) -> Result<Vec<ListStep>, String> {
    let results = run_queries(node, &workload::list_statements(steps))?;
    let seen = results
        .iter()
        .map(|rows| parse_list_items(rows.first().and_then(|row| row.first())));
    let filled = steps.iter().zip(seen).map(|(step, seen)| match step {
        ListStep::Read { list, .. } => ListStep::Read {
            list: *list,
            seen: Some(seen),
        },
        ListStep::Append { .. } => step.clone(),
    });
    Ok(filled.collect())
}

fn integer_at(row: &[Value], column: usize) -> i64 {
    match row.get(column) {
        Some(Value::Integer(value)) => *value,
        _ => i64::MIN,
    }
}

fn unsigned_at(row: &[Value], column: usize) -> u64 {
    u64::try_from(integer_at(row, column)).unwrap_or(u64::MAX)
}

/// Runs queries on one snapshot of the node's current state. NULL is returned as the text `NULL`.
pub fn run_queries(node: &Node, statements: &[Statement]) -> Result<Vec<QueryRows>, String> {
    let readers = node.readers();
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
