//! Serves the two legacy versions of the libSQL protocol, which DBeaver and Python's `libsql-client` still use. These
//! versions have no streams, so each request is independent.
//!
//! ```text
//!  POST /           {"statements":["SELECT 1", {"q":"SELECT ?","params":[7]}]}   values as plain JSON
//!  POST /v1/execute {"stmt":…}                                                   tagged values, as in later versions
//!  POST /v1/batch   {"batch":…}
//! ```

use base64::Engine;
use hyper::StatusCode;
use hyper::header::{HeaderMap, HeaderValue};
use memory::OutputBuffer;
use protocol::request::Value;
use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use service::Service;
use service::VERSION;
use service::read::run_cpu_bound;
use service::session::AttemptError;

use crate::endpoint::console::HOME_PATH;
use crate::json::writer::{JsonWriter, Pretty};
use crate::libsql::message::{
    self, Arguments, BASE64, CursorBody, ExecuteBody, HranaProtocolError, HranaStatement, SqlSource,
};
use crate::libsql::plan::{RequestPlanner, plan_request};
use crate::libsql::results::{ResultFormat, ResultWriter, write_batch_result};
use crate::libsql::stream::{HranaStream, StreamState};
use crate::libsql::transport::{JSON_CONTENT_TYPE, Keyed, error_response, ok_response, protocol_error_response};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The body of `POST /`.
#[derive(Deserialize)]
struct StatementsBody {
    statements: Vec<PlainStatement>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum PlainStatement {
    Text(String),
    WithParameters { q: String, params: Option<Json> },
}

/// Returns the server's name and version, which DBeaver displays.
///
/// A header contains the cluster ID, once the node has one. It needs no authentication, because a client checks it
/// before it sends credentials to a discovered address. Another header contains the cluster's name, which every user
/// must be able to see.
pub fn version_response(request: &ApiRequest) -> ApiResponse {
    let backend = request.state.startup.backend();
    let cluster_id = backend.map_or(0, |backend| backend.service.node().membership().cluster_id());
    let mut headers = HeaderMap::new();
    if cluster_id != 0
        && let Ok(value) = HeaderValue::try_from(format!("{cluster_id:016x}"))
    {
        headers.insert("x-quorlite-cluster-id", value);
    }
    if let Some(name) = &request.state.options.cluster_name
        && let Ok(value) = HeaderValue::try_from(name)
    {
        headers.insert("x-quorlite-cluster-name", value);
    }
    ApiResponse::text(StatusCode::OK, format!("Quorlite {VERSION}")).with_headers(headers)
}

/// Handles `POST /`: runs the statements atomically and responds with plain JSON values.
pub async fn handle_statements(
    request: &ApiRequest,
    service: &Service,
    body: &[u8],
    keyed: Keyed,
) -> Result<ApiResponse, AttemptError> {
    if body.is_empty() {
        // libSQL clients never send an empty body, so treat this request like `GET /` and redirect to the web console.
        return Ok(ApiResponse::redirect(StatusCode::FOUND, HOME_PATH));
    }
    let parsed = message::parse_message(body).and_then(|message: StatementsBody| {
        let statements = message.statements.into_iter().map(PlainStatement::parse);
        statements.collect::<Result<Vec<_>, _>>()
    });
    let statements = match parsed {
        Ok(statements) => statements,
        Err(protocol_error) => return Ok(protocol_error_response(&protocol_error)),
    };
    let mut stream = open_stream(request, service, body, keyed, |planner| {
        planner.add_atomic_statements(&statements)
    });
    let results = stream.execute_atomically(statements).await;
    stream.close().await;
    stream.finish().await?;
    let results = match results {
        Ok(results) => results,
        Err(error) => return Ok(error_response(StatusCode::BAD_REQUEST, &error)),
    };
    let converted = run_cpu_bound(results.len() as u64, || convert_to_plain_results(&results));
    Ok(match converted {
        Ok(plain) => ok_response(JSON_CONTENT_TYPE, plain),
        Err(error) => ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error),
    })
}

/// Handles `/v1/execute`: runs one statement.
pub async fn handle_execute(
    request: &ApiRequest,
    service: &Service,
    body: &[u8],
    keyed: Keyed,
) -> Result<ApiResponse, AttemptError> {
    let statement = match message::parse_message(body).and_then(ExecuteBody::into_statement) {
        Ok(statement) => statement,
        Err(protocol_error) => return Ok(protocol_error_response(&protocol_error)),
    };
    let mut stream = open_stream(request, service, body, keyed, |planner| {
        planner.add_statement(&statement.text)
    });
    let result = stream.execute(statement).await;
    stream.close().await;
    stream.finish().await?;
    Ok(match result {
        Ok(result) => ok_response(JSON_CONTENT_TYPE, [b"{\"result\":", &result[..], b"}"].concat()),
        Err(error) => error_response(StatusCode::BAD_REQUEST, &error),
    })
}

/// Handles `/v1/batch`: runs a batch of conditional statements.
pub async fn handle_batch(
    request: &ApiRequest,
    service: &Service,
    body: &[u8],
    keyed: Keyed,
) -> Result<ApiResponse, AttemptError> {
    let steps = match message::parse_message(body).and_then(CursorBody::into_steps) {
        Ok(steps) => steps,
        Err(error) => return Ok(protocol_error_response(&error)),
    };
    let mut results = ResultWriter::new(ResultFormat::Pipeline);
    let mut stream = open_stream(request, service, body, keyed, |planner| planner.add_batch(&steps));
    stream.is_closed_next = true;
    stream.run_batch(steps, &mut results).await;
    stream.close().await;
    stream.finish().await?;
    let mut out = OutputBuffer::from(&b"{\"result\":"[..]);
    write_batch_result(&results, &mut out);
    out.push(b'}');
    Ok(ok_response(JSON_CONTENT_TYPE, out))
}

/// Opens the stream for one request. `add_statements` passes the request's statements to the planner.
fn open_stream<'r>(
    request: &'r ApiRequest,
    service: &'r Service,
    body: &[u8],
    keyed: Keyed,
    add_statements: impl FnOnce(&mut RequestPlanner<'_>),
) -> HranaStream<'r> {
    let consistency = request.params.session_consistency();
    let stream = HranaStream::resume(service, &request.caller, StreamState::default(), consistency);
    let keyed = plan_request(keyed, &stream, body.len(), add_statements);
    stream.with_key(keyed)
}

impl PlainStatement {
    fn parse(self) -> Result<HranaStatement, HranaProtocolError> {
        let (text, params) = match self {
            Self::Text(text) => (text, None),
            Self::WithParameters { q, params } => (q, params),
        };
        let mut arguments = Arguments::default();
        match params {
            None | Some(Json::Null) => {}
            Some(Json::Array(values)) => {
                arguments.positional = values.iter().map(parse_plain_value).collect::<Result<_, _>>()?;
            }
            Some(Json::Object(values)) => {
                let named = values
                    .into_iter()
                    .map(|(name, value)| Ok((name, parse_plain_value(&value)?)));
                arguments.named = named.collect::<Result<_, _>>()?;
            }
            Some(_) => {
                return Err(HranaProtocolError(
                    "the params field must be an array or an object".to_owned(),
                ));
            }
        }
        let text = SqlSource::Inline(text);
        Ok(HranaStatement { text, arguments })
    }
}

/// Converts a plain JSON value to a SQLite value.
fn parse_plain_value(value: &Json) -> Result<Option<Value>, HranaProtocolError> {
    let invalid_value = || HranaProtocolError(format!("{value} is not a valid SQLite value"));
    Ok(Some(match value {
        Json::Null => return Ok(None),
        Json::Bool(value) => Value::Integer((*value).into()),
        Json::Number(number) => match (number.as_i64(), number.as_f64()) {
            (Some(value), _) => Value::Integer(value),
            (None, Some(value)) => Value::Real(value),
            (None, None) => return Err(invalid_value()),
        },
        Json::String(text) => Value::Text(text.clone()),
        Json::Object(_) => {
            let bytes = value["base64"].as_str().and_then(|text| BASE64.decode(text).ok());
            Value::Blob(bytes.ok_or_else(invalid_value)?.into())
        }
        Json::Array(_) => return Err(invalid_value()),
    }))
}

/// A result in the format that [`ResultWriter`] produces, in which each value is tagged with its type. Values are
/// borrowed as raw JSON, because a parsed tree would use forty times as much memory.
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

/// Converts comma-separated results whose values are tagged with their types to a JSON array of results with plain
/// values.
fn convert_to_plain_results(results: &[u8]) -> serde_json::Result<OutputBuffer> {
    let results = [b"[", results, b"]"].concat();
    let mut json = JsonWriter::new(Pretty::No);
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
            values.iter().for_each(|value| write_plain_value(&mut json, value));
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

fn write_plain_value(json: &mut JsonWriter, tagged: &TaggedValue<'_>) {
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
