//! Fuzzes the request body parser against a reference model built on serde_json, and checks round trips.

mod model;

use http_api::json::reader;
use http_api::json::writer::{self, JsonWriter, Pretty};
use prost::Message;
use protocol::request::{Parameter, Statement, Value};

use crate::meter::{Meter, with_memory_limit};

/// Parses `data` as a request body.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let parsed = with_memory_limit(meter, data.len(), || reader::parse_statements(data));
    let text = String::from_utf8_lossy(data);
    match str::from_utf8(data).ok().and_then(model::parse_statements) {
        Some(expected) => assert_eq!(parsed, expected, "{text}"),
        None => assert!(parsed.is_err(), "{text}: {parsed:?}"),
    }
    if let Ok(statements) = parsed {
        check_log_round_trip(&statements);
        check_json_round_trip(&statements);
    }
}

/// Checks that statements are unchanged after being encoded in the Raft log's protobuf format and decoded again.
fn check_log_round_trip(statements: &[Statement]) {
    for statement in statements {
        let read = Statement::decode(statement.encode_to_vec().as_slice());
        assert_eq!(read.as_ref(), Ok(statement));
    }
}

/// Checks that statements round-trip through the JSON writer, with and without indentation.
fn check_json_round_trip(statements: &[Statement]) {
    for pretty in [Pretty::No, Pretty::Yes] {
        let mut json = JsonWriter::new(pretty);
        json.begin_array();
        statements
            .iter()
            .for_each(|statement| write_statement(&mut json, statement));
        json.end_array();
        let text = String::from_utf8_lossy(&json.out);
        let read = reader::parse_statements(&json.out).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(read.len(), statements.len(), "{text}");
        for (read, written) in read.iter().zip(statements) {
            assert!(
                is_equivalent_statement(read, written),
                "{written:?} was read back as {read:?}: {text}"
            );
        }
    }
}

fn write_statement(json: &mut JsonWriter, statement: &Statement) {
    json.begin_array();
    json.string(&statement.sql);
    for Parameter { name, value } in &statement.parameters {
        // Positional parameters are written as bare values, and named parameters as objects.
        if name.is_empty() {
            write_value(json, value.as_ref());
        } else {
            json.begin_object();
            json.key(name);
            write_value(json, value.as_ref());
            json.end_object();
        }
    }
    json.end_array();
}

/// Writes `value` as a JSON statement parameter.
pub fn write_value(json: &mut JsonWriter, value: Option<&Value>) {
    match value {
        None => json.null(),
        Some(Value::Integer(value)) => json.integer(*value),
        Some(Value::Real(value)) => json.value(|out| writer::push_float(out, *value)),
        Some(Value::Text(text)) => json.string(text),
        Some(Value::Blob(bytes) | Value::InvalidText(bytes)) => {
            json.begin_array();
            bytes.iter().for_each(|byte| json.integer(*byte));
            json.end_array();
        }
    }
}

fn is_equivalent_statement(read: &Statement, written: &Statement) -> bool {
    let mut pairs = read.parameters.iter().zip(&written.parameters);
    read.sql == written.sql
        && read.parameters.len() == written.parameters.len()
        && pairs.all(|(read, written)| {
            read.name == written.name && is_equivalent_value(read.value.as_ref(), written.value.as_ref())
        })
}

/// Returns whether `read`, the result of a JSON round trip, is equivalent to the original value `written`. A real such
/// as `2.0` is written as `2`, so it may be read back as an integer.
pub fn is_equivalent_value(read: Option<&Value>, written: Option<&Value>) -> bool {
    match (read, written) {
        (Some(Value::Integer(read)), Some(Value::Real(written))) => *read as f64 == *written,
        _ => read == written,
    }
}
