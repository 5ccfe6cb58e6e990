//! Tests the limits of the statistics table. The server's API tests cover what is counted.

use std::time::Duration;

use super::StatementStatistics;
use super::normalized::{ColumnNames, NormalizedStatement, SQL_BYTES_MAX};
use super::recorder::{Sample, StatementRecorder};
use super::table::{STATEMENTS_MAX, TEXT_BYTES_MAX};

fn record(recorder: &mut StatementRecorder, sql: &str, elapsed_ms: u64) {
    let sample = Sample {
        elapsed: Duration::from_millis(elapsed_ms),
        ..Sample::default()
    };
    recorder.record(Some(&NormalizedStatement::new(sql, &ColumnNames::default())), sample);
}

#[test]
fn unique_statements_stay_within_the_limits_and_do_not_evict_a_slow_statement() {
    for (count, padding) in [(3 * STATEMENTS_MAX, 0), (400, 2 * SQL_BYTES_MAX)] {
        let statistics = StatementStatistics::default();
        let mut recorder = StatementRecorder::new(statistics.clone());
        record(&mut recorder, "SELECT slow", 5000);
        for number in 0..count {
            record(&mut recorder, &format!("SELECT c{number}{}", "_".repeat(padding)), 1);
        }
        recorder.publish();
        let snapshot = statistics.snapshot();
        let texts = snapshot.statements.iter().map(|statement| statement.sql.as_str());
        assert!(snapshot.statements.len() <= STATEMENTS_MAX);
        assert!(texts.clone().map(str::len).sum::<usize>() <= TEXT_BYTES_MAX);
        assert!(texts.clone().any(|sql| sql == "SELECT slow"));
        assert_eq!(snapshot.statements.len() + snapshot.evictions as usize, count + 1);
    }
}

#[test]
fn case_and_whitespace_do_not_distinguish_statements() {
    let statistics = StatementStatistics::default();
    let mut recorder = StatementRecorder::new(statistics.clone());
    record(&mut recorder, "SELECT a FROM t WHERE b=1", 2);
    record(&mut recorder, "select A\nfrom t where b = :b;", 3);
    recorder.publish();
    statistics.merge(&statistics.snapshot());
    let [statement] = &statistics.snapshot().statements[..] else {
        panic!("{statistics:?}");
    };
    assert_eq!(statement.sql, "SELECT a FROM t WHERE b=?");
    let counters = statement.counters;
    assert_eq!(
        (counters.calls, counters.total_ns, counters.max_ns),
        (4, 10_000_000, 3_000_000)
    );
}
