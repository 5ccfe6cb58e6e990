//! Finds tables that have outgrown their planner statistics.
//!
//! If `ANALYZE` saw 4 rows, SQLite may scan a table even for a lookup by primary key, however large the table has become.
//! New statistics can also make plans worse, so the user decides, and the result is a note instead of a problem.

use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde_json::json;

use crate::client::{ApiClient, OutgoingRequest, RequestTimeout, Upload};
use crate::output::text::replace_control_chars;
use crate::syntax::quote_identifier;

/// The time for all queries together. Tables that have not been counted by then are omitted.
const TIME_LIMIT: Duration = Duration::from_secs(2);

/// Number of tables that one query counts, which saves round trips.
const TABLES_PER_QUERY: usize = 20;

/// Query for each analyzed table, its recorded number of rows, and the number at which it has outgrown them. A partial
/// index records only its own rows. Larger tables are skipped, so that no count reads more than a million rows.
const SELECT_ANALYZED_TABLES: &str = "SELECT tbl, recorded, max(10000, 10 * recorded) FROM (\
    SELECT tbl, min(CAST(stat AS INTEGER)) AS recorded FROM sqlite_stat1 \
    WHERE tbl COLLATE NOCASE IN (SELECT name FROM pragma_table_list WHERE schema='main' AND type='table') \
    AND NOT EXISTS (SELECT 1 FROM pragma_index_list(tbl) WHERE partial AND name=idx COLLATE NOCASE) \
    GROUP BY tbl COLLATE NOCASE) WHERE recorded BETWEEN 0 AND 100000 ORDER BY recorded, tbl";

/// Returns a note for each table that has outgrown its statistics. A failed query only omits its notes.
pub fn list_statistics_notes(client: &ApiClient) -> Vec<String> {
    let deadline = Instant::now() + TIME_LIMIT;
    let tables: Vec<(String, u64, u64)> = query_values(client, SELECT_ANALYZED_TABLES, deadline).unwrap_or_default();
    let mut notes = Vec::new();
    for batch in tables.chunks(TABLES_PER_QUERY) {
        let counts = Vec::from_iter(batch.iter().map(|(name, _, threshold)| {
            let name = quote_identifier(name);
            format!("(SELECT count(*) FROM (SELECT 1 FROM {name} LIMIT {threshold}))")
        }));
        let sql = format!("SELECT {}", counts.join(", "));
        let [counts]: [Vec<u64>; 1] = query_values(client, &sql, deadline).unwrap_or_default();
        for ((name, recorded, threshold), count) in batch.iter().zip(counts) {
            if count >= *threshold {
                let name = replace_control_chars(&quote_identifier(name)).into_owned();
                notes.push(format!(
                    "Note: table {name} has at least {count} rows, but its planner statistics record {recorded}, which \
                     can make queries slow. To update them, send POST /db/optimize, or run: ANALYZE {name}"
                ));
            }
        }
    }
    notes
}

/// Runs `sql` on the connected node's own database, which needs no leader. Returns `None` if there are no rows.
fn query_values<T: DeserializeOwned>(client: &ApiClient, sql: &str, deadline: Instant) -> Option<T> {
    if Instant::now() >= deadline {
        return None;
    }
    let body = Upload::json(json!([sql]).to_string());
    let request = OutgoingRequest::post("db/query?skip_statistics&level=none", body);
    let response = client.fetch(&request.with_timeout(RequestTimeout::Until(deadline)));
    T::deserialize(&response.ok()?.json().ok()?["results"][0]["values"]).ok()
}
