//! Change feed consumers and live queries, which must converge to the oracle's content after each step.
//!
//! A consumer applies messages to its own copy of the data until that copy matches the oracle. If a message is missing,
//! the consumer times out. An incorrect message either fails to apply, or keeps the copy from matching after a later
//! step.

use launcher::TestServer;
use rusqlite::config::DbConfig;
use rusqlite::types::Value as SqliteValue;
use rusqlite::{Connection, params_from_iter};
use serde_json::Value;
use test_wait::TEST_TIMEOUT;

use super::oracle::{Content, Oracle, read_content};
use crate::support::streams::JsonLineStream;

/// The tables that the consumer with a table filter subscribes to. The generated statements also drop, alter and rename
/// `extra`.
const FILTERED_TABLES: [&str; 2] = ["parent", "extra"];

/// The SQL and the `key` parameter of each live query. The key is either empty or the query's first column.
const LIVE_QUERIES: [(&str, &str); 6] = [
    ("SELECT id, name, n FROM parent", "id"),
    (
        "SELECT name, count(late) FROM parent LEFT JOIN child ON parent.id = child.parent GROUP BY name",
        "",
    ),
    ("SELECT k FROM tag UNION ALL SELECT what FROM log", ""),
    ("SELECT * FROM extra", ""),
    (
        "SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite_' || char(37)",
        "name",
    ),
    ("PRAGMA user_version", ""),
];

pub struct Consumers<'n> {
    copies: [FeedCopy<'n>; 2],
    live_results: Vec<LiveResult>,
}

impl<'n> Consumers<'n> {
    /// Spreads the consumers over the three `nodes`, whose content must equal the oracle's.
    pub async fn open(nodes: &'n [TestServer], oracle: &Oracle) -> Self {
        nodes[0].post_text("/quorlite/settings", r#"{"changes":true}"#).await;
        let mut live_results = Vec::new();
        for ((sql, key), node) in LIVE_QUERIES.into_iter().zip(nodes.iter().cycle()) {
            let target = format!(
                "/db/subscribe?key={key}&q={}",
                sql.replace(' ', "+").replace('|', "%7C")
            );
            let stream = JsonLineStream::open(node, &target).await;
            live_results.push(LiveResult {
                sql,
                stream,
                rows: None,
            });
        }
        let content = oracle.content();
        let copies = [
            FeedCopy::open(&nodes[1], &[], &content).await,
            FeedCopy::open(&nodes[2], &FILTERED_TABLES, &content).await,
        ];
        Self { copies, live_results }
    }

    pub async fn assert_converged(&mut self, oracle: &Oracle, history: &str) {
        let content = oracle.content();
        for copy in &mut self.copies {
            let converged = tokio::time::timeout(TEST_TIMEOUT, copy.converge(&content)).await;
            assert_eq!(
                converged,
                Ok(Ok(())),
                "{:?}: {:?}\n{content:?}\n{history}",
                copy.tables,
                read_content(&copy.database)
            );
        }
        for live in &mut self.live_results {
            let expected = oracle.query(live.sql).map(sort_rows);
            let converged = tokio::time::timeout(TEST_TIMEOUT, live.converge(expected.as_ref())).await;
            assert!(
                converged.is_ok(),
                "{}: {:?} instead of {expected:?}\n{history}",
                live.sql,
                live.rows
            );
        }
    }
}

/// A copy of the database that is maintained from the change feed.
struct FeedCopy<'n> {
    node: &'n TestServer,
    /// The table filter, or empty for all tables.
    tables: &'static [&'static str],
    stream: JsonLineStream,
    database: Connection,
}

impl<'n> FeedCopy<'n> {
    /// Starts from `content`, which must be the current content of the cluster.
    async fn open(node: &'n TestServer, tables: &'static [&'static str], content: &Content) -> Self {
        let current = node.get("/db/query?visible_index&level=linearizable&q=SELECT+1").await;
        let target = format!(
            "/db/changes?tables={}&from={}",
            tables.join(","),
            current.json()["raft_index"]
        );
        let database = Connection::open_in_memory().unwrap();
        // Disable triggers and foreign keys in the copy, because the feed already contains the row changes that they
        // caused.
        database
            .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)
            .unwrap();
        database
            .execute_batch("PRAGMA foreign_keys=OFF; PRAGMA ignore_check_constraints=ON")
            .unwrap();
        let expected = filter_content(content, tables);
        let (definitions, others): (Vec<_>, Vec<_>) = expected[0].1.iter().partition(|object| object[1] == "table");
        for object in definitions.iter().chain(&others) {
            database.execute_batch(object[2].as_str().unwrap()).unwrap();
        }
        for (table, (_, rows)) in definitions.iter().zip(&expected[1..]) {
            for row in rows {
                let insert = format!("INSERT INTO {} VALUES({})", table[0], vec!["?"; row.len()].join(","));
                database
                    .execute(&insert, params_from_iter(row.iter().map(to_sqlite)))
                    .unwrap();
            }
        }
        let stream = JsonLineStream::open(node, &target).await;
        Self {
            node,
            tables,
            stream,
            database,
        }
    }

    async fn converge(&mut self, content: &Content) -> Result<(), String> {
        let expected = filter_content(content, self.tables);
        let mut is_between_writes = true;
        while !is_between_writes || read_content(&self.database) != expected {
            let message = self.stream.next().await;
            is_between_writes = message["id"].is_string();
            if message["reset"].is_u64() && !self.tables.is_empty() {
                *self = Self::open(self.node, self.tables, content).await;
                return Ok(());
            }
            self.apply(&message).map_err(|error| format!("{message}: {error}"))?;
            if !self.tables.is_empty() {
                // After `extra` is renamed to `spare`, the filter excludes it and the feed no longer updates it, so
                // discard its rows. Ignore the error if `spare` does not exist.
                self.database.execute_batch("DELETE FROM spare").ok();
            }
        }
        Ok(())
    }

    fn apply(&self, message: &Value) -> Result<(), Box<dyn std::error::Error>> {
        match (message["sql"].as_str(), message["events"].as_array()) {
            (Some(sql), _) => Ok(self.database.execute_batch(sql)?),
            (_, Some(events)) => events.iter().try_for_each(|event| self.apply_event(event)),
            _ if message["through"].is_u64() => Ok(()),
            _ => Err("unexpected message".into()),
        }
    }

    fn apply_event(&self, event: &Value) -> Result<(), Box<dyn std::error::Error>> {
        let table = &event["table"];
        if let Some(before) = event["before"].as_object() {
            let conditions: Vec<String> = before.keys().map(|column| format!("[{column}] IS ?")).collect();
            // `tag` is the only WITHOUT ROWID table. The other tables can contain duplicate rows.
            let key = if table == "tag" { "k" } else { "rowid" };
            let find = format!("SELECT {key} FROM {table} WHERE {} LIMIT 1", conditions.join(" AND "));
            let delete = format!("DELETE FROM {table} WHERE {key} = ({find})");
            if self
                .database
                .execute(&delete, params_from_iter(before.values().map(to_sqlite)))?
                != 1
            {
                return Err("the copy does not contain the old row".into());
            }
        }
        if let Some(after) = event["after"].as_object() {
            let columns: Vec<&str> = after.keys().map(String::as_str).collect();
            let insert = format!(
                "INSERT INTO {table}({}) VALUES({})",
                columns.join(","),
                vec!["?"; after.len()].join(",")
            );
            self.database
                .execute(&insert, params_from_iter(after.values().map(to_sqlite)))?;
        }
        Ok(())
    }
}

/// Returns the schema and rows that a consumer of `tables` should have.
fn filter_content(content: &Content, tables: &[&str]) -> Content {
    let names = content[0]
        .1
        .iter()
        .filter(|object| object[1] == "table")
        .map(|object| object[0].as_str().unwrap());
    let filtered = names.zip(&content[1..]).map(|(name, (query, rows))| {
        let is_received = tables.is_empty() || tables.contains(&name);
        (query.clone(), if is_received { rows.clone() } else { Vec::new() })
    });
    [content[0].clone()].into_iter().chain(filtered).collect()
}

fn to_sqlite(value: &Value) -> SqliteValue {
    match value {
        Value::Null => SqliteValue::Null,
        Value::String(text) => SqliteValue::Text(text.clone()),
        number => SqliteValue::Integer(number.as_i64().unwrap()),
    }
}

/// The result of a live query, maintained from its messages.
struct LiveResult {
    sql: &'static str,
    stream: JsonLineStream,
    /// The sorted rows, or `None` if the query has failed.
    rows: Option<Vec<Vec<Value>>>,
}

impl LiveResult {
    async fn converge(&mut self, expected: Option<&Vec<Vec<Value>>>) {
        while self.rows.as_ref() != expected {
            let message = self.stream.next().await;
            let listed =
                |name: &str| serde_json::from_value::<Vec<Vec<Value>>>(message[name].clone()).unwrap_or_default();
            if message["error"].is_string() || message["columns"].is_array() {
                self.rows = message["columns"].is_array().then(|| sort_rows(listed("rows")));
                continue;
            }
            let mut rows = self.rows.take().unwrap();
            for removed in listed("removed") {
                rows.swap_remove(rows.iter().position(|row| *row == removed).unwrap());
            }
            for changed in listed("changed") {
                let position = rows.iter().position(|row| row[0] == changed[0]).unwrap();
                rows[position] = changed;
            }
            rows.extend(listed("added"));
            self.rows = Some(sort_rows(rows));
        }
    }
}

fn sort_rows(mut rows: Vec<Vec<Value>>) -> Vec<Vec<Value>> {
    rows.sort_by_cached_key(|row| format!("{row:?}"));
    rows
}
