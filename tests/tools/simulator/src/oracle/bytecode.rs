//! Compares the bytecode of a cached statement with the bytecode that a new connection compiles much later.
//!
//! Comparing results would rarely reveal a plan that depends on the clock or on earlier statements, because two plans
//! usually store the same rows. For example, only an `INSERT … SELECT` that assigns rowids shows whether SQLite has
//! scanned a table or its index.

use anyhow::{Result, ensure};
use protocol::request::Statement;
use sqlite::DatabaseWriter;
use sqlite::write::inspection;

/// A time in the year 2096, which is later than every timestamp that the generated SQL stores.
const LATER_CLOCK_US: i64 = 4_000_000_000_000_000;

/// Checks that `writer` would run `statement` with the same bytecode as a new connection.
pub fn check_cached_statement(writer: &DatabaseWriter, statement: &Statement) -> Result<()> {
    let Some(pair) = inspection::describe_bytecode(writer, statement, LATER_CLOCK_US)? else {
        return Ok(());
    };
    let cached = normalize_bytecode(&pair.cached);
    let new = normalize_bytecode(&pair.new);
    ensure!(
        cached == new,
        "`{}` is cached with the bytecode\n{cached}\nbut a new connection compiles\n{new}",
        statement.sql
    );
    Ok(())
}

fn normalize_bytecode(bytecode: &str) -> String {
    let lines: Vec<String> = bytecode.lines().map(normalize_instruction).collect();
    lines.join("\n")
}

/// Removes what SQLite changes while it runs an instruction, and the operands that identify a connection.
fn normalize_instruction(line: &str) -> String {
    let parts: Vec<&str> = line.splitn(6, ' ').collect();
    match parts[..] {
        // P1 counts the executions.
        [opcode @ ("Init" | "Once"), _, p2, ..] => format!("{opcode} {p2}"),
        // P4 counts the schema reloads.
        ["Transaction", p1, p2, ..] => format!("Transaction {p1} {p2}"),
        // The first execution replaces these opcodes with faster ones.
        ["String8" | "String", _, p2, _, _, text] => format!("String {p2} {text}"),
        ["AggStep1", "0", p2, p3, p5, function] => format!("AggStep 0 {p2} {p3} {p5} {function}"),
        ["AggStep1", p1, p2, p3, p5, function] => format!("AggInverse {p1} {p2} {p3} {p5} {function}"),
        // P4 is an address.
        [opcode, p1, p2, p3, p5, p4] if p4.starts_with("vtab:") => format!("{opcode} {p1} {p2} {p3} {p5}"),
        _ => line.to_owned(),
    }
}
