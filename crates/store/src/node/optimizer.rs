//! Refreshes outdated planner statistics (`POST /db/optimize` and `-auto-optimize-int`).
//!
//! SQLite's `PRAGMA optimize` estimates sizes from the page layout, which differs between nodes (invariant D3). The
//! leader therefore chooses the tables with a read, and proposes `ANALYZE` for each of them like a client's write, so
//! that other writes can run in between.
//!
//! Each `ANALYZE` examines every row. A sample misjudges the number of rows per key, and makes more queries slower than
//! faster.

use std::ops::ControlFlow;
use std::time::Duration;

use protocol::error::SqlError;
use protocol::request::{ReadLevel, Statement};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sqlite::{QueryCancelToken, QueryOptions};
use tracing::info;

use crate::environment::Runner;
use crate::error::{DiscardedWrite, Error};
use crate::node::reader::{ReadRequest, Reader};
use crate::node::writer::Writer;

/// Statistics are outdated when their table has grown or shrunk by this factor, as in `PRAGMA optimize`.
const SIZE_FACTOR: i64 = 10;

/// Lists the quoted name of each table, and the number of rows that its statistics record. The number is NULL if the
/// table or one of its indexes has no statistics, or if a non-empty index has no samples. That is the case after an
/// import from a database whose `ANALYZE` examined only some rows.
///
/// The statistics of a WITHOUT ROWID table's primary key have the table's name. Our `ANALYZE` ignores FTS5's `_data`
/// and `_idx` tables.
const SELECT_TABLES: &str = r#"
    SELECT printf('main."%w"', t.name), iif(NOT EXISTS (
        SELECT 1 FROM pragma_index_list(t.name) AS i
        WHERE lower(iif(t.wr AND i.origin = 'pk', t.name, i.name)) NOT IN (
            SELECT lower(idx) FROM stat1 WHERE idx NOT NULL
            AND (CAST(stat AS INTEGER) = 0 OR lower(idx) IN (SELECT lower(idx) FROM stat4)))
    ), sizes.row_count, NULL)
    FROM pragma_table_list AS t
    LEFT JOIN (SELECT lower(tbl) AS name, max(CAST(stat AS INTEGER)) AS row_count FROM stat1 GROUP BY 1) AS sizes
        ON sizes.name = lower(t.name)
    WHERE t.schema = 'main' AND lower(t.name) NOT GLOB 'sqlite_*'
    AND (t.type = 'table' OR t.type = 'shadow' AND t.name NOT GLOB '*_data' AND t.name NOT GLOB '*_idx')
    ORDER BY t.name"#;

/// Finds the tables whose planner statistics are outdated, and analyzes them.
#[derive(Clone)]
pub struct Optimizer {
    pub(super) reader: Reader,
    pub(super) writer: Writer,
    pub(super) runner: Runner,
}

impl Optimizer {
    /// Analyzes the outdated tables, and returns their number (leader only). `timeout` limits each wait for other writes
    /// or for a quorum.
    ///
    /// # Errors
    ///
    /// Stops at the first failure. The tables that have been analyzed by then keep their new statistics.
    pub async fn optimize(&self, timeout: Duration) -> Result<u64, Error> {
        let read = ReadRequest::new(ReadLevel::Weak, timeout);
        self.reader.confirm_read(read).await?;
        let reader = self.reader.clone();
        let finding = self.runner.run_low_priority(move || find_outdated_tables(&reader));
        let tables = finding.await??;
        for table in &tables {
            info!(%table, "updating planner statistics");
            self.writer.execute_sql(&format!("ANALYZE {table}"), timeout).await?;
        }
        Ok(tables.len() as u64)
    }
}

/// Returns the quoted names of the outdated tables. Blocks the calling thread.
fn find_outdated_tables(reader: &Reader) -> Result<Vec<String>, Error> {
    // Only the first ANALYZE creates the statistics tables.
    let existing = query(
        reader,
        "SELECT name FROM sqlite_schema WHERE name GLOB 'sqlite_stat[14]'",
    )?;
    let [stat1, stat4] = ["sqlite_stat1", "sqlite_stat4"].map(|name| {
        if existing.iter().any(|row| row.name == name) {
            format!("SELECT * FROM {name}")
        } else {
            "SELECT NULL AS tbl, NULL AS idx, NULL AS stat WHERE false".to_owned()
        }
    });
    let sql = format!("WITH stat1 AS ({stat1}), stat4 AS ({stat4}) {SELECT_TABLES}");
    let mut outdated = Vec::new();
    for Row { name, count } in query(reader, &sql)? {
        let sql = match count {
            None => format!("SELECT 1 FROM {name} LIMIT 1"),
            Some(recorded) => format!(
                "SELECT 1 FROM (SELECT count(*) AS n FROM {name}) \
                 WHERE n >= {recorded} * {SIZE_FACTOR} OR n * {SIZE_FACTOR} <= {recorded}"
            ),
        };
        if !query(reader, &sql)?.is_empty() {
            outdated.push(name);
        }
    }
    Ok(outdated)
}

fn query(reader: &Reader, sql: &str) -> Result<Vec<Row>, Error> {
    let options = QueryOptions {
        is_internal: true,
        ..QueryOptions::default()
    };
    let mut sink = CollectedRows::default();
    let mut connection = reader.pool().check_out(Duration::MAX)?;
    connection.query(&[Statement::new(sql)], &options, &mut sink, &QueryCancelToken::new())?;
    let Some(error) = sink.error else { return Ok(sink.rows) };
    let message = format!("could not check the planner statistics: {}", error.message);
    Err(Error::Discarded(DiscardedWrite::Failed(message)))
}

/// The text and the integer in a row of one of the queries above.
#[derive(Default)]
struct Row {
    name: String,
    count: Option<i64>,
}

#[derive(Default)]
struct CollectedRows {
    rows: Vec<Row>,
    error: Option<SqlError>,
}

impl RowSink for CollectedRows {
    fn columns(&mut self, _: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        let row = self.rows.push_mut(Row::default());
        for cell in cells {
            match cell {
                CellRef::Text(name) => row.name = String::from_utf8_lossy(name).into_owned(),
                CellRef::Integer(count) => row.count = Some(*count),
                CellRef::Null | CellRef::Real(_) | CellRef::Blob(_) => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _: Duration) -> ControlFlow<()> {
        if let ResultEnd::Failed(error) = end {
            self.error = Some(error);
        }
        ControlFlow::Continue(())
    }
}
