//! Checks the templates in `tests/robustness/grammar.txt`, and the limits that they have shown to be missing.
//!
//! The long suite runs each template at the largest accepted size, in `tests/robustness/test_grammar.py`.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{fs, thread};

use rusqlite::{Connection, ErrorCode};

const TEMPLATES: &str = include_str!("../../../../../../tests/robustness/grammar.txt");

/// Returns the rules of SQLite's grammar, such as `expr ::= expr AND expr`.
fn read_rules() -> Vec<String> {
    let source = fs::read_to_string(Path::new(patched_sqlite::INCLUDE_DIR).join("sqlite3.c")).unwrap();
    let lines = source
        .lines()
        .rev()
        .skip_while(|line| !line.ends_with(r#" ::= frame_opt","#));
    let rules = lines.map_while(|line| Some(line.split('"').nth(1)?.to_owned()));
    rules.collect()
}

/// Returns whether the right side of `rule` can contain its left side again.
fn is_recursive(rule: &str, rules: &[String]) -> bool {
    let (left, right) = rule.split_once(" ::=").unwrap();
    let mut reached = BTreeSet::new();
    let mut pending: Vec<&str> = right.split_whitespace().collect();
    while let Some(symbol) = pending.pop() {
        if symbol == left {
            return true;
        }
        if reached.insert(symbol) {
            let expansions = rules
                .iter()
                .filter_map(|rule| rule.strip_prefix(symbol)?.strip_prefix(" ::="));
            pending.extend(expansions.flat_map(str::split_whitespace));
        }
    }
    false
}

/// Returns the text of each line that has `label`.
fn list_lines(label: &str) -> impl Iterator<Item = &'static str> {
    TEMPLATES
        .lines()
        .filter_map(move |line| line.strip_prefix(label)?.strip_prefix(": "))
}

/// Repeats the text in braces `count` times.
fn expand(template: &str, count: usize) -> String {
    let mut sql = String::new();
    for (position, part) in template.split(['{', '}']).enumerate() {
        if position % 2 == 0 {
            sql += &part.replace('%', &count.to_string());
            continue;
        }
        for number in 1..=count {
            sql += &part
                .replace('#', &number.to_string())
                .replace('@', &(number - 1).to_string());
        }
    }
    sql
}

fn open_database() -> Connection {
    let connection = Connection::open_in_memory().unwrap();
    connection
        .execute_batch("CREATE TABLE t(a UNIQUE, b); INSERT INTO t VALUES(1, 1)")
        .unwrap();
    connection
}

#[test]
fn every_recursive_rule_has_a_template() {
    let rules = read_rules();
    let recursive = rules
        .iter()
        .map(String::as_str)
        .filter(|rule| is_recursive(rule, &rules));
    let recursive: BTreeSet<&str> = recursive.collect();
    let covered: BTreeSet<&str> = list_lines("rule").collect();
    let different: Vec<_> = recursive.symmetric_difference(&covered).collect();
    assert!(different.is_empty(), "update grammar.txt: {different:#?}");
}

#[test]
fn every_template_is_valid() {
    for (kind, context) in [
        ("expression", "SELECT $ FROM t"),
        ("select", "$"),
        ("write", "$"),
        ("script", "$"),
    ] {
        for template in list_lines(kind) {
            let sql = context.replace('$', &expand(template, 2));
            assert_eq!(open_database().execute_batch(&sql), Ok(()), "{sql}");
        }
    }
}

#[test]
fn no_context_makes_a_column_ambiguous() {
    let connection = open_database();
    for context in list_lines("select in query") {
        for template in list_lines("select") {
            let sql = context.replace('$', &expand(template, 2));
            if let Err(error) = connection.prepare(&sql) {
                assert!(!error.to_string().contains("ambiguous"), "{sql}: {error}");
            }
        }
    }
}

#[test]
fn compound_that_ends_in_values_is_limited() {
    let connection = open_database();
    for operator in ["UNION", "UNION ALL", "INTERSECT", "EXCEPT"] {
        for template in [
            format!("WITH u AS (SELECT 1) VALUES(0){{, (#)}} {operator} VALUES(1)"),
            format!("SELECT * FROM (VALUES(0){{, (# COLLATE nocase)}} {operator} VALUES(1))"),
            format!("VALUES(0){{ {operator} VALUES(#)}} {operator} VALUES(1)"),
        ] {
            connection.prepare(&expand(&template, 498)).unwrap();
            let error = connection.prepare(&expand(&template, 499)).unwrap_err();
            assert!(error.to_string().contains("too many terms"), "{template}: {error}");
        }
    }
}

#[test]
fn plain_values_are_unlimited_and_need_little_stack() {
    let run = || {
        let connection = open_database();
        for template in [
            "VALUES(0){,(1)}",
            "WITH u AS (SELECT 1) VALUES(0){,(1)}",
            "WITH u AS (VALUES(0){,(1)}) SELECT * FROM u UNION SELECT * FROM u ORDER BY 1",
            "WITH u AS (SELECT 1) SELECT count(*) FROM (VALUES(0){,(1)})",
            "WITH u(x) AS (VALUES(0){,(1)}) SELECT * FROM u WHERE x > 0",
            "WITH u AS (SELECT 1) SELECT 1 UNION VALUES(0){,(1)}",
            "SELECT a FROM t WHERE (a, b) IN ((0, 0){,(1,1)})",
            "CREATE VIEW v AS VALUES(0){,(1)}; SELECT count(*) FROM v",
        ] {
            connection.execute_batch(&expand(template, 5000)).unwrap();
        }
    };
    let thread = thread::Builder::new().stack_size(128 << 10).spawn(run);
    thread.unwrap().join().unwrap();
}

/// Makes `connection` call a progress handler every `steps` steps, and interrupts only the call with the given number.
fn interrupt_at(connection: &mut Connection, steps: i32, call: u32) {
    let calls = Arc::new(AtomicU32::new(0));
    let is_due = move || calls.fetch_add(1, Ordering::Relaxed) == call;
    connection.progress_handler(steps, Some(is_due)).unwrap();
}

#[test]
fn progress_handler_interrupts_parsing_and_compiling() {
    let mut connection = open_database();
    let schema = "CREATE TABLE n(c0{, c# AS (c@ + c@)})";
    connection.execute_batch(&expand(schema, 15)).unwrap();
    for sql in [
        &expand("SELECT 1 WINDOW w0 AS (){, w# AS (w0)}", 1000),
        &expand("{SELECT a + a AS a FROM (}SELECT a FROM t{)}", 15),
        "SELECT c15 FROM n",
    ] {
        interrupt_at(&mut connection, 500, 0);
        let error = connection.prepare(sql).unwrap_err();
        assert_eq!(error.sqlite_error_code(), Some(ErrorCode::OperationInterrupted));
        connection.prepare(sql).unwrap();
    }
}

/// Returns how often `sql` calls a progress handler.
fn count_progress_calls(connection: &mut Connection, sql: &str) -> u32 {
    let calls = Arc::new(AtomicU32::new(0));
    let counter = Arc::clone(&calls);
    let count = move || counter.fetch_add(1, Ordering::Relaxed) == u32::MAX;
    connection.progress_handler(500, Some(count)).unwrap();
    connection.execute_batch(sql).unwrap();
    calls.load(Ordering::Relaxed)
}

/// A rename searches the list of all names once for each name, without allocating memory.
#[test]
fn progress_handler_is_called_during_the_searches_of_a_rename() {
    for definition in [
        "CREATE VIEW v AS WITH c(c0{, c0}) AS (SELECT 0) SELECT 1",
        "CREATE VIEW v AS SELECT 1 IN (a{, a}) FROM t",
    ] {
        let [small, large] = [1000, 4000].map(|count| {
            let mut connection = open_database();
            connection.execute_batch(&expand(definition, count)).unwrap();
            count_progress_calls(&mut connection, "ALTER TABLE t RENAME a TO renamed")
        });
        assert!(large > 8 * small, "{definition}: {small} and {large} calls");
    }
}

#[test]
fn interrupted_schema_load_does_not_lose_the_statistics() {
    let schema = "CREATE TABLE n(a, b); CREATE INDEX selective ON n(a); CREATE INDEX other ON n(b);
        INSERT INTO n VALUES(1, 1), (2, 1), (3, 1), (4, 1); ANALYZE";
    let explain = "EXPLAIN QUERY PLAN SELECT * FROM n WHERE a = 1 AND b = 1";
    let mut connection = open_database();
    connection.execute_batch(schema).unwrap();
    for step in 0.. {
        connection.execute_batch("PRAGMA writable_schema=RESET").unwrap();
        interrupt_at(&mut connection, 1, step);
        let result = connection.execute_batch("SELECT * FROM n WHERE 0");
        connection.progress_handler(0, None::<fn() -> bool>).unwrap();
        let plan: String = connection.query_row(explain, [], |row| row.get(3)).unwrap();
        assert!(plan.contains("selective"), "{step}: {plan}");
        if result.is_ok() {
            break;
        }
    }
}

/// SQLite treats an interrupt like a failed allocation while it prepares a statement, even inside another statement.
#[test]
fn interrupt_at_any_step_is_reported_as_an_interrupt() {
    let schema =
        "CREATE TABLE n(a CHECK(a > 0)); CREATE INDEX i ON n(a); CREATE VIEW v AS SELECT sum(a) OVER () FROM n";
    let mut connection = open_database();
    connection.execute_batch(schema).unwrap();
    for sql in ["SELECT * FROM v", "ALTER TABLE n RENAME TO m"] {
        for step in (0..).step_by(test_size::choose(7, 1)) {
            // SQLite also calls the handler after a statement's last step, by which an autocommit would have happened.
            connection.execute_batch("BEGIN; PRAGMA writable_schema=RESET").unwrap();
            interrupt_at(&mut connection, 1, step);
            let result = connection.execute_batch(sql);
            connection.progress_handler(0, None::<fn() -> bool>).unwrap();
            if !connection.is_autocommit() {
                connection.execute_batch("ROLLBACK").unwrap();
            }
            let Err(error) = result else { break };
            let code = error.sqlite_error_code();
            assert_eq!(code, Some(ErrorCode::OperationInterrupted), "{sql}, {step}: {error}");
        }
    }
}
