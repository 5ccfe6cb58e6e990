//! Tests which queries run inline, and how readers learn their cost.

use std::ops::ControlFlow;

use protocol::request::{Parameter, Statement, Value};
use protocol::rows::CellRef;

use super::InlineOutcome;
use crate::read::reader::tests::reader::{Fixture, RecordingSink, run_query};
use crate::read::reader::{QueryOptions, Reader};

fn single_statement(sql: &str) -> Vec<Statement> {
    vec![Statement::new(sql)]
}

fn statement_with_parameter(sql: &str, value: i64) -> Vec<Statement> {
    let mut statement = Statement::new(sql);
    statement
        .parameters
        .push(Parameter::positional(Some(Value::Integer(value))));
    vec![statement]
}

/// Returns the query's output, or `None` if it did not run inline.
fn try_inline(reader: &mut Reader, statements: &[Statement], options: &QueryOptions) -> Option<Vec<String>> {
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Continue(()),
    };
    if !reader.shared.statement_profiles.can_run_inline(statements, options) {
        return None;
    }
    let outcome = reader.query_inline(statements, options, &mut sink).unwrap();
    assert!(reader.is_reusable());
    (outcome == InlineOutcome::Done).then_some(sink.lines)
}

fn try_inline_with_defaults(reader: &mut Reader, statements: &[Statement]) -> Option<Vec<String>> {
    try_inline(reader, statements, &QueryOptions::default())
}

fn run_without_inlining(reader: &mut Reader, statements: &[Statement]) -> Vec<String> {
    run_query(reader, statements, &QueryOptions::default())
}

/// Runs a query twice, which is enough to profile it.
fn run_until_profiled(reader: &mut Reader, statements: &[Statement]) -> Vec<String> {
    run_without_inlining(reader, statements);
    run_without_inlining(reader, statements)
}

#[test]
fn statement_runs_inline_from_its_third_run() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let query = statement_with_parameter("SELECT nick FROM pet WHERE id=?", 2);
    for _ in 0..2 {
        assert_eq!(try_inline_with_defaults(&mut reader, &query), None);
        run_without_inlining(&mut reader, &query);
    }
    let lines = ["nick: varchar(36)", "Rex", "."].map(str::to_owned);
    assert_eq!(try_inline_with_defaults(&mut reader, &query).unwrap(), lines);
}

#[test]
fn inline_results_match_non_inline_results() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    for sql in [
        "SELECT 1",
        "SELECT upper(nick), coalesce(weight, 0) FROM pet ORDER BY nick DESC LIMIT 5",
        "SELECT sum(weight), max(id) FROM pet GROUP BY nick",
        "WITH p AS (SELECT id FROM pet) SELECT * FROM p JOIN pet USING(id)",
        "SELECT json_extract('{\"a\":7}', '$.a')",
        "SELECT id FROM pet WHERE id IN (SELECT id+1 FROM pet)",
    ] {
        let expected = run_until_profiled(&mut reader, &single_statement(sql));
        assert_eq!(
            try_inline_with_defaults(&mut reader, &single_statement(sql)),
            Some(expected),
            "{sql}"
        );
    }
}

#[test]
fn statement_with_unbounded_step_never_runs_inline() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    for sql in [
        "SELECT count(*) FROM pet",
        "SELECT nick FROM pet WHERE nick LIKE 'M%'",
        "SELECT value FROM json_each('[1]')",
        "SELECT randomblob(5) IS NULL",
        "SELECT printf('%d', 1)",
        "SELECT name FROM pragma_table_info('pet')",
        "PRAGMA table_info(pet)",
        "EXPLAIN SELECT 1",
        "SELECT 1; SELECT 2",
        "DELETE FROM pet",
        "SELECT nothing",
        "",
    ] {
        for _ in 0..4 {
            if sql.is_empty() {
                continue;
            }
            assert_eq!(
                try_inline_with_defaults(&mut reader, &single_statement(sql)),
                None,
                "{sql}"
            );
            run_without_inlining(&mut reader, &single_statement(sql));
        }
    }
}

#[test]
fn query_that_exceeds_quantum_is_not_inlined_until_short_again() {
    let fixture = Fixture::new();
    fixture
        .writer
        .execute_batch("CREATE TABLE n(i INTEGER PRIMARY KEY); WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<20000) INSERT INTO n SELECT i FROM c")
        .unwrap();
    let mut reader = fixture.open_reader();
    let query = |from| statement_with_parameter("SELECT max(+i) FROM n WHERE i>?", from);
    let short = run_until_profiled(&mut reader, &query(19_990));
    assert_eq!(
        try_inline_with_defaults(&mut reader, &query(19_990)),
        Some(short.clone())
    );

    assert_eq!(try_inline_with_defaults(&mut reader, &query(0)), None);
    assert_eq!(
        try_inline_with_defaults(&mut reader, &query(19_990)),
        None,
        "the query is now profiled as long"
    );
    assert_eq!(run_without_inlining(&mut reader, &query(0)), short);
    assert_eq!(try_inline_with_defaults(&mut reader, &query(19_990)), None);
    assert_eq!(run_without_inlining(&mut reader, &query(19_990)), short);
    assert_eq!(try_inline_with_defaults(&mut reader, &query(19_990)), Some(short));
}

#[test]
fn full_sink_aborts_inline_query() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let query = single_statement("SELECT id FROM pet");
    run_until_profiled(&mut reader, &query);
    let mut sink = RecordingSink {
        lines: Vec::new(),
        on_row: || ControlFlow::Break(()),
    };
    let outcome = reader.query_inline(&query, &QueryOptions::default(), &mut sink);
    assert_eq!(outcome.unwrap(), InlineOutcome::Declined);
    assert_eq!(try_inline_with_defaults(&mut reader, &query), None);
}

#[test]
fn multiple_statements_run_inline_only_without_transaction() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let both = [single_statement("SELECT 1"), single_statement("SELECT 2")].concat();
    run_until_profiled(&mut reader, &both);
    assert!(try_inline_with_defaults(&mut reader, &both).is_some());
    let options = QueryOptions {
        transaction: true,
        ..QueryOptions::default()
    };
    assert_eq!(try_inline(&mut reader, &both, &options), None);
    assert!(try_inline(&mut reader, &both[..1], &options).is_some());
}

#[test]
fn schema_change_discards_profile() {
    let fixture = Fixture::new();
    fixture.writer.execute_batch("CREATE VIEW v AS SELECT 7 AS n").unwrap();
    let mut reader = fixture.open_reader();
    let query = single_statement("SELECT n FROM v");
    run_until_profiled(&mut reader, &query);
    assert!(try_inline_with_defaults(&mut reader, &query).is_some());
    fixture
        .writer
        .execute_batch("DROP VIEW v; CREATE VIEW v AS SELECT count(*) AS n FROM pet")
        .unwrap();
    // The inline attempt detects the schema change before it runs the statement, which is no longer short.
    assert_eq!(try_inline_with_defaults(&mut reader, &query), None);
    run_until_profiled(&mut reader, &query);
    assert_eq!(try_inline_with_defaults(&mut reader, &query), None);
}

#[test]
fn inline_query_does_not_wait_for_lock() {
    let fixture = Fixture::new();
    // In rollback journal mode, a writer blocks readers.
    fixture.writer.execute_batch("PRAGMA journal_mode=DELETE").unwrap();
    let mut reader = fixture.open_reader();
    let query = single_statement("SELECT id FROM pet");
    run_until_profiled(&mut reader, &query);
    assert!(try_inline_with_defaults(&mut reader, &query).is_some());
    fixture.writer.execute_batch("BEGIN EXCLUSIVE").unwrap();
    assert_eq!(try_inline_with_defaults(&mut reader, &query), None);
}

#[test]
fn query_that_encounters_a_large_value_is_rerun_without_the_limit() {
    let fixture = Fixture::new();
    let sql = "UPDATE pet SET nick=hex(zeroblob(50000)) WHERE id=2";
    fixture.writer.execute_batch(sql).unwrap();
    let mut reader = fixture.open_reader();
    let query = |id| statement_with_parameter("SELECT length(upper(nick)) FROM pet WHERE id=?", id);
    run_until_profiled(&mut reader, &query(1));
    assert!(try_inline_with_defaults(&mut reader, &query(1)).is_some());
    assert_eq!(try_inline_with_defaults(&mut reader, &query(2)), None);
    assert_eq!(run_without_inlining(&mut reader, &query(2))[1], "100000");
}

#[test]
fn long_error_message_is_not_lost_inline() {
    let fixture = Fixture::new();
    // The value is within the length limit for inline queries, but an error message that quotes it is not.
    let sql = "UPDATE pet SET nick=hex(zeroblob(4090)) WHERE id=2";
    fixture.writer.execute_batch(sql).unwrap();
    let mut reader = fixture.open_reader();
    let sql = "SELECT json_extract('{}', iif(id=1, '$', nick)) FROM pet WHERE id=?";
    let query = |id| statement_with_parameter(sql, id);
    run_until_profiled(&mut reader, &query(1));
    assert!(try_inline_with_defaults(&mut reader, &query(1)).is_some());
    assert_eq!(try_inline_with_defaults(&mut reader, &query(2)), None);
    assert!(run_without_inlining(&mut reader, &query(2))[1].contains("bad JSON path"));
}

#[test]
fn statement_whose_plan_examines_a_parameter_is_reused() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    for sql in [
        "SELECT b.nick FROM pet a JOIN pet b ON b.weight=a.weight WHERE a.id=?",
        "SELECT nick FROM pet WHERE weight=? ORDER BY id",
        "SELECT nick FROM pet LIMIT ?",
    ] {
        let query = statement_with_parameter(sql, 2);
        let expected = run_without_inlining(&mut reader, &query);
        run_until_profiled(&mut reader, &query);
        assert_eq!(try_inline_with_defaults(&mut reader, &query), Some(expected), "{sql}");
        let omitted = run_without_inlining(&mut reader, &single_statement(sql)).concat();
        assert!(omitted.contains("not enough args"), "{omitted}");
    }
}

#[test]
fn results_do_not_depend_on_earlier_parameters() {
    let fixture = Fixture::new();
    let schema = "CREATE TABLE t(a, b, c); CREATE INDEX partial ON t(c) WHERE a=5 AND b=6;
                  INSERT INTO t VALUES(5, 6, 1), (5, 7, 2), (5, 1, 3), (5, 0, 4), (1, 6, 5)";
    fixture.writer.execute_batch(schema).unwrap();
    let mut reader = fixture.open_reader();
    for sql in [
        "SELECT c FROM t WHERE a=? AND b=? ORDER BY c",
        "SELECT c FROM t WHERE a=?1 AND b=?2 ORDER BY c LIMIT ?2",
        "SELECT c FROM t WHERE a=? ORDER BY c LIMIT ?",
    ] {
        for values in [[5, 6], [5, 7], [5, 1], [5, 0], [5, 6], [1, 6], [5, 2]] {
            let mut query = single_statement(sql);
            let parameters = values.map(|value| Parameter::positional(Some(Value::Integer(value))));
            query[0].parameters.extend(parameters);
            let expected = run_without_inlining(&mut fixture.open_reader(), &query);
            assert_eq!(run_without_inlining(&mut reader, &query), expected, "{sql} {values:?}");
        }
    }
}

#[test]
fn borrowed_values_are_unbound_however_an_execution_ends() {
    let fixture = Fixture::new();
    let reader = fixture.open_reader();
    let (statement, _) = reader.cached_connection.prepare("SELECT ?, json(?), ?").unwrap();
    let mut statement = statement.unwrap();
    for (json, steps) in [("1", 0), ("1", 1), ("1", 2), ("malformed", 1)] {
        let mut execution = statement.begin();
        execution.bind(1, CellRef::Integer(7)).unwrap();
        execution.bind(2, CellRef::Text(json.as_bytes())).unwrap();
        execution.bind(3, CellRef::Blob(b"blob")).unwrap();
        for _ in 0..steps {
            assert_eq!(execution.step().is_ok(), json == "1");
        }
        drop(execution);
        let mut execution = statement.begin();
        execution.step().unwrap();
        assert!(matches!(
            execution.row().unwrap(),
            [CellRef::Integer(7), CellRef::Null, CellRef::Null]
        ));
    }
}
