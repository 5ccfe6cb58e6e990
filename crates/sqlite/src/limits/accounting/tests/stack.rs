//! Tests the stack limit with chains of virtual tables, each of which reads its content from the previous table.

use std::thread;

use rusqlite::Connection;

use crate::integrity::pages;
use crate::limits::accounting;
use crate::limits::accounting::{MemoryScope, ReadDenial};
use crate::limits::sizes::{COMMITTED_STACK_BYTES_MAX, NESTED_STACK_BYTES_MAX, STACK_BYTES};
use crate::storage::disk;
use crate::{Error, clock};

/// On x86-64, preparing such a chain takes 20 MB of stack, and running it takes 4 MB.
const CHAIN_LENGTH: usize = 5000;

/// Without a list of columns, FTS4 reads the previous table while a statement is prepared.
const RECURSES_IN_PARSER: &str = "";
const RECURSES_WHILE_RUNNING: &str = "a, ";

/// Runs `test` on the normal stack size, with the tables `f1`, `f2` and so on, whose arguments begin with `columns`.
/// The definitions are stored directly, because creating them would take too long.
fn run_with_chain(columns: &str, test: fn(&Connection)) {
    let schema = format!(
        "CREATE TABLE f0(a); INSERT INTO f0 VALUES('end'); PRAGMA writable_schema=ON;
         WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < {CHAIN_LENGTH})
         INSERT INTO sqlite_schema SELECT 'table', 'f' || n, 'f' || n, 0,
             format('CREATE VIRTUAL TABLE f%d USING fts4({columns}content=f%d)', n, n - 1) FROM number;
         PRAGMA writable_schema=RESET"
    );
    let run = move || {
        let connection = clock::open_plain_database().unwrap();
        connection.execute_batch(&schema).unwrap();
        test(&connection);
    };
    let thread = thread::Builder::new().stack_size(STACK_BYTES).spawn(run);
    thread.unwrap().join().unwrap();
}

fn read_table(connection: &Connection, number: usize) -> rusqlite::Result<String> {
    connection.query_row(&format!("SELECT a FROM f{number}"), [], |row| row.get(0))
}

#[test]
fn long_chain_fails_a_read_like_a_denied_allocation() {
    for columns in [RECURSES_IN_PARSER, RECURSES_WHILE_RUNNING] {
        run_with_chain(columns, |connection| {
            let _scope = MemoryScope::for_read();
            read_table(connection, CHAIN_LENGTH).unwrap_err();
            assert!(matches!(accounting::take_memory_denial(), Some(ReadDenial::Stack)));
            disk::check_failure("read").unwrap();
            assert_eq!(read_table(connection, 20).unwrap(), "end");
        });
    }
}

#[test]
fn scans_and_internal_statements_are_limited_too() {
    run_with_chain(RECURSES_IN_PARSER, |connection| {
        let scanned = accounting::run_scan("scanning", || Ok(read_table(connection, CHAIN_LENGTH)));
        assert!(matches!(scanned, Err(Error::StackExhausted)), "{scanned:?}");

        read_table(connection, CHAIN_LENGTH).unwrap_err();
        assert!(matches!(disk::check_failure("read"), Err(Error::StackExhausted)));
    });
}

#[test]
fn integrity_check_does_not_report_a_denied_stack_as_denied_memory() {
    run_with_chain(RECURSES_IN_PARSER, |connection| {
        let check = || Ok(pages::check_tables(connection, &[format!("f{CHAIN_LENGTH}")]));
        let report = accounting::run_scan("checking", check).unwrap().unwrap();
        assert!(report.skip_reason.unwrap().ends_with("nested too deeply"));
    });
}

#[test]
fn committed_write_may_use_more_stack() {
    run_with_chain(RECURSES_IN_PARSER, |connection| {
        let write = |number, stack_bytes_max| {
            let _scope = MemoryScope::for_write(1 << 30, stack_bytes_max);
            let value = read_table(connection, number);
            disk::check_failure("write").map(|()| value.unwrap())
        };
        let tentative = write(1000, NESTED_STACK_BYTES_MAX);
        assert!(matches!(tentative, Err(Error::StackExhausted)), "{tentative:?}");
        assert_eq!(write(1000, COMMITTED_STACK_BYTES_MAX).unwrap(), "end");
        let committed = write(CHAIN_LENGTH, COMMITTED_STACK_BYTES_MAX);
        assert!(matches!(committed, Err(Error::StackExhausted)), "{committed:?}");
    });
}
