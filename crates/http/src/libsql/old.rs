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
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use service::VERSION;
use service::read::run_long;

use crate::endpoint::console::HOME;
use crate::json::writer::{Pretty, Writer};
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
    match run_long(results.len() as u64, || plain_results(&results)) {
        Ok(plain) => answered(JSON, plain),
        Err(error) => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
    }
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

/// A result of a later version, as [`Results`] writes it. Texts are borrowed: a tree of all values would take forty times their length.
#[derive(Deserialize)]
struct TaggedResult<'j> {
    #[serde(borrow)]
    cols: Vec<TaggedColumn<'j>>,
    rows: Vec<&'j RawValue>,
    affected_row_count: i64,
}

#[derive(Deserialize)]
struct TaggedColumn<'j> {
    #[serde(borrow)]
    name: &'j RawValue,
}

#[derive(Deserialize)]
struct TaggedValue<'j> {
    #[serde(rename = "type")]
    kind: &'j str,
    #[serde(alias = "base64")]
    value: Option<&'j RawValue>,
}

/// Converts results of a later version, which are separated by commas, into an array of plain ones.
fn plain_results(results: &[u8]) -> serde_json::Result<Vec<u8>> {
    let results = [b"[", results, b"]"].concat();
    let mut json = Writer::new(Pretty::No);
    json.begin_array();
    for result in serde_json::from_slice::<Vec<&RawValue>>(&results)? {
        let result: TaggedResult<'_> = serde_json::from_str(result.get())?;
        json.begin_object();
        json.key("results");
        json.begin_object();
        json.key("columns");
        json.begin_array();
        result
            .cols
            .iter()
            .for_each(|column| json.raw(column.name.get().as_bytes()));
        json.end_array();
        json.key("rows");
        json.begin_array();
        for row in result.rows {
            let values: Vec<TaggedValue<'_>> = serde_json::from_str(row.get())?;
            json.begin_array();
            values.iter().for_each(|value| write_plain(&mut json, value));
            json.end_array();
        }
        json.end_array();
        json.key("rows_read");
        json.integer(0);
        json.key("rows_written");
        json.integer(result.affected_row_count);
        json.key("query_duration_ms");
        json.raw(b"0.0");
        json.end_object();
        json.end_object();
    }
    json.end_array();
    Ok(json.out)
}

fn write_plain(json: &mut Writer, tagged: &TaggedValue<'_>) {
    let value = tagged.value.map_or("null", RawValue::get);
    match tagged.kind {
        "integer" => json.raw(value.trim_matches('"').as_bytes()),
        "blob" => {
            json.begin_object();
            json.key("base64");
            json.raw(value.as_bytes());
            json.end_object();
        }
        _ => json.raw(value.as_bytes()),
    }
}
