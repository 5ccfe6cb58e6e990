//! Runs queries on a node's reader connections and collects the rows.

use std::ops::ControlFlow;
use std::time::Duration;

use protocol::request::{Cell, Row, Statement, Value};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use store::Node;

/// Timeout for acquiring a reader connection. The simulator runs one query at a time, so a connection is always
/// available and the timeout is never reached.
const READER_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs `sql` on `node` and returns its rows, or the node's error message.
pub fn query_rows(node: &Node, sql: &str) -> Result<Vec<Row>, String> {
    let readers = node.reader().pool();
    let mut lease = readers.check_out(READER_TIMEOUT).map_err(|error| error.to_string())?;
    let mut rows = RowCollector::default();
    let options = sqlite::QueryOptions::default();
    lease
        .query(
            &[Statement::new(sql)],
            &options,
            &mut rows,
            &sqlite::QueryCancelToken::new(),
        )
        .map_err(|error| error.to_string())?;
    match rows.failure {
        None => Ok(rows.rows),
        Some(failure) => Err(failure),
    }
}

/// Collects the rows of a query.
#[derive(Default)]
struct RowCollector {
    rows: Vec<Row>,
    failure: Option<String>,
}

impl RowSink for RowCollector {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let value = |cell: &CellRef<'_>| match cell {
            CellRef::Null => None,
            CellRef::Integer(value) => Some(Value::Integer(*value)),
            CellRef::Real(value) => Some(Value::Real(*value)),
            CellRef::Text(text) => Some(Value::from_text(text)),
            CellRef::Blob(bytes) => Some(Value::Blob(bytes.to_vec().into())),
        };
        let cells = cells.iter().map(|cell| Cell { value: value(cell) });
        self.rows.push(Row { cells: cells.collect() });
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        if let ResultEnd::Failed(error) = end {
            self.failure = Some(error.message);
        }
        ControlFlow::Continue(())
    }
}
