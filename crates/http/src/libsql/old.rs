//! Serves the two oldest forms of the protocol, which DBeaver and Python's `libsql-client` still speak: requests without a
//! stream, each answered on its own.
//!
//! ```text
//!  POST /           {"statements":["SELECT 1", {"q":"SELECT ?","params":[7]}]}   values as plain JSON
//!  POST /v1/execute {"stmt":…}                                                   values as in later versions
//!  POST /v1/batch   {"batch":…}
//! ```

use base64::Engine;
use command::request::{Parameter, Value};
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use service::VERSION;

use crate::endpoint::console::HOME;
use crate::libsql::message::{self, BASE64, Cursor, Execute, Invalid, Statement, Text};
use crate::libsql::results::{Form, Results, StatementError, write_batch};
use crate::libsql::stream::Stream;
use crate::libsql::{JSON, answered, refused};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The body of `POST /`.
#[derive(Deserialize)]
struct Statements {
    statements: Vec<PlainStatement>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum PlainStatement {
    Text(String),
    WithParameters { q: String, params: Option<Json> },
}

/// Answers which server this is. DBeaver shows it.
pub fn version() -> ApiResponse {
    ApiResponse::text(StatusCode::OK, format!("Quorlite {VERSION}"))
}

/// Runs statements that succeed or fail together, and answers with plain values.
pub async fn statements(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    if body.is_empty() {
        // No client of this protocol sends that: the root leads to the console, whatever the method.
        return ApiResponse::redirect(StatusCode::FOUND, HOME);
    }
    let read = message::parse(&body).and_then(|message: Statements| {
        let statements = message.statements.into_iter().map(PlainStatement::read);
        statements.collect::<Result<Vec<_>, _>>()
    });
    let statements = match read {
        Ok(statements) => statements,
        Err(invalid) => return refused(&invalid),
    };
    let mut stream = Stream::new(request.service(), &request.caller);
    let results = stream.together(statements).await;
    stream.close().await;
    let results = match results {
        Ok(results) => results,
        Err(error) => return failed(&error),
    };
    // It was written by this process.
    let results: Vec<Json> = serde_json::from_slice(&[b"[", results.as_slice(), b"]"].concat()).unwrap_or_default();
    let results: Vec<Json> = results.iter().map(plain_result).collect();
    answered(JSON, Json::from(results).to_string().into_bytes())
}

/// Runs one statement.
pub async fn execute(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let statement = match message::parse(&body).and_then(Execute::statement) {
        Ok(statement) => statement,
        Err(invalid) => return refused(&invalid),
    };
    let mut stream = Stream::new(request.service(), &request.caller);
    let result = stream.execute(statement).await;
    stream.close().await;
    match result {
        Ok(result) => answered(JSON, [b"{\"result\":", result.as_slice(), b"}"].concat()),
        Err(error) => failed(&error),
    }
}

/// Runs statements under conditions.
pub async fn batch(request: &mut ApiRequest) -> ApiResponse {
    let body = match request.read_body().await {
        Ok(body) => body,
        Err(response) => return response,
    };
    let steps = match message::parse(&body).and_then(Cursor::steps) {
        Ok(steps) => steps,
        Err(invalid) => return refused(&invalid),
    };
    let mut results = Results::new(Form::Pipeline);
    let mut stream = Stream::new(request.service(), &request.caller);
    stream.batch(steps, &mut results).await;
    stream.close().await;
    let mut out = b"{\"result\":".to_vec();
    write_batch(&results, &mut out);
    out.push(b'}');
    answered(JSON, out)
}

/// Answers a request whose statement failed. Clients look for the text in different fields.
fn failed(error: &StatementError) -> ApiResponse {
    let body = json!({ "error": error.message, "message": error.message, "code": error.code });
    ApiResponse {
        status: StatusCode::BAD_REQUEST,
        ..answered(JSON, body.to_string().into_bytes())
    }
}

impl PlainStatement {
    fn read(self) -> Result<Statement, Invalid> {
        let (text, params) = match self {
            Self::Text(text) => (text, None),
            Self::WithParameters { q, params } => (q, params),
        };
        let parameters = match params {
            None | Some(Json::Null) => Vec::new(),
            Some(Json::Array(values)) => {
                let values = values
                    .iter()
                    .map(|value| Ok(Parameter::positional(plain_value(value)?)));
                values.collect::<Result<_, Invalid>>()?
            }
            Some(Json::Object(values)) => {
                let values = values.iter().map(|(name, value)| {
                    let name = name.trim_start_matches([':', '@', '$']);
                    Ok(Parameter::named(name, plain_value(value)?))
                });
                values.collect::<Result<_, Invalid>>()?
            }
            Some(_) => return Err(Invalid("params must be an array or an object".to_owned())),
        };
        Ok(Statement {
            text: Text::Sql(text),
            parameters,
            has_mixed_arguments: false,
        })
    }
}

/// Reads a value that stands in JSON as what it is.
fn plain_value(value: &Json) -> Result<Option<Value>, Invalid> {
    let wrong = || Invalid(format!("{value} is no value that SQLite can store"));
    Ok(Some(match value {
        Json::Null => return Ok(None),
        Json::Bool(value) => Value::Integer((*value).into()),
        Json::Number(number) => match (number.as_i64(), number.as_f64()) {
            (Some(value), _) => Value::Integer(value),
            (None, Some(value)) => Value::Real(value),
            (None, None) => return Err(wrong()),
        },
        Json::String(text) => Value::Text(text.clone()),
        Json::Object(_) => {
            let bytes = value["base64"].as_str().and_then(|text| BASE64.decode(text).ok());
            Value::Blob(bytes.ok_or_else(wrong)?.into())
        }
        Json::Array(_) => return Err(wrong()),
    }))
}

/// Converts a result of a later version.
fn plain_result(result: &Json) -> Json {
    let all = |value: &Json, plain: fn(&Json) -> Json| -> Json {
        value.as_array().into_iter().flatten().map(plain).collect()
    };
    json!({
        "results": {
            "columns": all(&result["cols"], |column| column["name"].clone()),
            "rows": all(&result["rows"], |row| row.as_array().into_iter().flatten().map(plain_cell).collect()),
            "rows_read": 0,
            "rows_written": result["affected_row_count"],
            "query_duration_ms": 0.0,
        }
    })
}

fn plain_cell(cell: &Json) -> Json {
    match cell["type"].as_str() {
        Some("integer") => {
            let digits = cell["value"].as_str().unwrap_or_default();
            digits.parse::<i64>().map_or(Json::Null, Json::from)
        }
        Some("blob") => json!({ "base64": cell["base64"] }),
        _ => cell["value"].clone(),
    }
}
