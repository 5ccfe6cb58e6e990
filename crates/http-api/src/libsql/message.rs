//! Parses Hrana's JSON messages into requests.
//!
//! ```text
//!  {"baton":…, "requests":[{"type":"execute","stmt":{"sql":…,"args":[…]}}, …]}   /v2/pipeline, /v3/pipeline
//!  {"baton":…, "batch":{"steps":[{"condition":…,"stmt":…}, …]}}                  /v3/cursor
//! ```
//!
//! A missing field is equivalent to `null`. Unknown fields are ignored.

use std::borrow::Cow;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use protocol::request::Value;
use serde::Deserialize;
use serde_json::value::RawValue;
use service::read::run_cpu_bound;

use crate::libsql::surrogates::replace_unpaired_surrogates;

/// The Base64 codec for BLOBs. It accepts input with or without padding, but never writes padding, because
/// `libsql-client-go` decodes a padded value as an empty BLOB.
pub const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Maximum nesting depth of a batch step's condition.
const CONDITION_DEPTH_MAX: usize = 32;

/// Maximum size of a request body or WebSocket message. This limit also bounds the memory for error messages: a `serde`
/// error quotes the offending string in full, using up to six bytes per input byte.
pub const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// A protocol violation, which fails the whole request with status 400.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:.1000}")]
pub struct HranaProtocolError(pub String);

/// The body of a pipeline request.
#[derive(Debug, Deserialize)]
pub struct PipelineBody<'j> {
    /// The baton (the encoded stream state) from the previous response, which continues that stream. `None` opens a new
    /// stream.
    pub baton: Option<String>,
    #[serde(borrow)]
    requests: Option<Vec<RequestJson<'j>>>,
}

/// The body of a `/v3/cursor` or `/v1/batch` request.
#[derive(Debug, Deserialize)]
pub struct CursorBody<'j> {
    /// The baton (the encoded stream state) from the previous response, which continues that stream. `None` opens a new
    /// stream.
    pub baton: Option<String>,
    #[serde(borrow)]
    batch: BatchJson<'j>,
}

/// The body of a `/v1/execute` request.
#[derive(Debug, Deserialize)]
pub struct ExecuteBody<'j> {
    #[serde(borrow)]
    stmt: StatementJson<'j>,
}

/// A request on a Hrana stream, which is the protocol's equivalent of a database connection.
#[derive(Clone, Debug, PartialEq)]
pub enum StreamRequest {
    /// Runs one statement.
    Execute(HranaStatement),
    /// Runs a list of statements, each with an optional condition, e.g. that an earlier statement succeeded.
    Batch(Vec<BatchStep>),
    /// Runs a multi-statement SQL string, stopping at the first error.
    Sequence(SqlSource),
    /// Describes the first statement of a SQL string without executing it.
    Describe(SqlSource),
    /// Stores a SQL string under an ID.
    StoreSql(i32, String),
    /// Removes the stored SQL with this ID.
    CloseSql(i32),
    /// Reports whether the stream is in autocommit mode, i.e. no transaction is open.
    GetAutocommit,
    /// Closes the stream.
    Close,
    /// Closes a stream on a WebSocket.
    CloseStream,
}

impl StreamRequest {
    /// Returns the request's type name. The response carries the same name.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Execute(_) => "execute",
            Self::Batch(_) => "batch",
            Self::Sequence(_) => "sequence",
            Self::Describe(_) => "describe",
            Self::StoreSql(..) => "store_sql",
            Self::CloseSql(_) => "close_sql",
            Self::GetAutocommit => "get_autocommit",
            Self::Close => "close",
            Self::CloseStream => "close_stream",
        }
    }

    /// Returns the SQL of all statements in the request.
    pub fn sql_sources(&mut self) -> Vec<&mut SqlSource> {
        match self {
            Self::Execute(statement) => vec![&mut statement.text],
            Self::Batch(steps) => steps.iter_mut().map(|step| &mut step.statement.text).collect(),
            Self::Sequence(text) | Self::Describe(text) => vec![text],
            Self::StoreSql(..) | Self::CloseSql(_) | Self::GetAutocommit | Self::Close | Self::CloseStream => {
                Vec::new()
            }
        }
    }
}

/// A message from a WebSocket client.
#[derive(Clone, Debug, PartialEq)]
pub enum SocketMessage {
    /// Authenticates, optionally with a token.
    Hello(Option<String>),
    /// A request and its ID. The response carries the same ID.
    Request(i32, SocketRequest),
}

/// A request on a WebSocket.
#[derive(Clone, Debug, PartialEq)]
pub enum SocketRequest {
    /// Opens a stream with this ID.
    OpenStream(i32),
    /// Stores a SQL string for all streams on the connection.
    StoreSql(i32, String),
    /// Removes a stored SQL string.
    CloseSql(i32),
    /// A request for the stream with this ID.
    OnStream(i32, StreamRequest),
}

/// A SQL string, or the ID of a string that the client stored earlier with a `store_sql` request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlSource {
    /// The SQL itself.
    Inline(String),
    /// The ID of stored SQL.
    Stored(i32),
}

impl SqlSource {
    /// Returns the SQL text, or an empty string if this is the ID of stored SQL.
    pub fn inline_text(&self) -> &str {
        match self {
            Self::Inline(text) => text,
            Self::Stored(_) => "",
        }
    }
}

/// A statement with its arguments.
#[derive(Clone, Debug, PartialEq)]
pub struct HranaStatement {
    /// The statement's SQL.
    pub text: SqlSource,
    /// The statement's arguments.
    pub arguments: Arguments,
}

/// The arguments of a statement, as the client sent them. `None` is NULL.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Arguments {
    /// The positional arguments.
    pub positional: Vec<Option<Value>>,
    /// The named arguments. A name may include its prefix, as in `:id`.
    pub named: Vec<(String, Option<Value>)>,
}

/// One step of a batch.
#[derive(Clone, Debug, PartialEq)]
pub struct BatchStep {
    /// The condition for running the step. If it is `None`, the step always runs.
    pub condition: Option<StepCondition>,
    /// The statement.
    pub statement: HranaStatement,
}

/// A condition on the outcome of earlier steps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepCondition {
    /// The step with this index ran and succeeded.
    Ok(usize),
    /// The step with this index failed or was skipped.
    Error(usize),
    /// The inner condition is false.
    Not(Box<Self>),
    /// All conditions are true.
    And(Vec<Self>),
    /// At least one condition is true.
    Or(Vec<Self>),
    /// No transaction is open.
    IsAutocommit,
}

#[derive(Debug, Deserialize)]
struct RequestJson<'j> {
    #[serde(rename = "type", borrow)]
    kind: Cow<'j, str>,
    #[serde(borrow)]
    stmt: Option<StatementJson<'j>>,
    #[serde(borrow)]
    batch: Option<BatchJson<'j>>,
    sql: Option<String>,
    sql_id: Option<i32>,
    /// The stream ID. Only used on a WebSocket.
    stream_id: Option<i32>,
}

#[derive(Debug, Deserialize)]
struct SocketMessageJson<'j> {
    #[serde(rename = "type")]
    kind: String,
    jwt: Option<String>,
    request_id: Option<i32>,
    #[serde(borrow)]
    request: Option<RequestJson<'j>>,
}

#[derive(Debug, Deserialize)]
struct StatementJson<'j> {
    sql: Option<String>,
    sql_id: Option<i32>,
    #[serde(borrow)]
    args: Option<Vec<ValueJson<'j>>>,
    #[serde(borrow)]
    named_args: Option<Vec<NamedArgumentJson<'j>>>,
}

#[derive(Debug, Deserialize)]
struct NamedArgumentJson<'j> {
    name: String,
    #[serde(borrow)]
    value: ValueJson<'j>,
}

#[derive(Debug, Deserialize)]
struct ValueJson<'j> {
    #[serde(rename = "type", borrow)]
    kind: Cow<'j, str>,
    /// Kept as raw JSON because `serde_json` does not parse every double exactly.
    #[serde(borrow)]
    value: Option<&'j RawValue>,
    base64: Option<String>,
}

/// A JSON string that is copied only if it contains an escape sequence.
#[derive(Debug, Deserialize)]
struct JsonText<'j>(#[serde(borrow)] Cow<'j, str>);

#[derive(Debug, Deserialize)]
struct BatchJson<'j> {
    #[serde(borrow)]
    steps: Option<Vec<StepJson<'j>>>,
}

#[derive(Debug, Deserialize)]
struct StepJson<'j> {
    condition: Option<ConditionJson>,
    #[serde(borrow)]
    stmt: StatementJson<'j>,
}

#[derive(Debug, Deserialize)]
struct ConditionJson {
    #[serde(rename = "type")]
    kind: String,
    step: Option<usize>,
    cond: Option<Box<Self>>,
    conds: Option<Vec<Self>>,
}

/// Parses a request body or WebSocket message. For invalid JSON, the returned error includes the line and column.
pub fn parse_message<'j, T: Deserialize<'j>>(body: &'j [u8]) -> Result<T, HranaProtocolError> {
    let text = str::from_utf8(body).map_err(|_| HranaProtocolError("request body is not valid UTF-8".to_owned()))?;
    if body.len() > MESSAGE_BYTES_MAX {
        return Err(HranaProtocolError(format!(
            "request body exceeds {MESSAGE_BYTES_MAX} bytes; split it into several requests"
        )));
    }
    run_cpu_bound(body.len() as u64 / 8, || serde_json::from_str(text))
        .map_err(|error| HranaProtocolError(format!("invalid Hrana request: {:.900}", error.to_string())))
}

impl PipelineBody<'_> {
    /// Validates and returns the requests.
    pub fn into_requests(self) -> Result<Vec<StreamRequest>, HranaProtocolError> {
        let requests = self.requests.unwrap_or_default();
        requests.into_iter().map(RequestJson::parse).collect()
    }
}

impl CursorBody<'_> {
    /// Validates and returns the steps.
    pub fn into_steps(self) -> Result<Vec<BatchStep>, HranaProtocolError> {
        self.batch.parse()
    }
}

impl SocketMessage {
    /// Parses and validates a message.
    pub fn parse(text: &str) -> Result<Self, HranaProtocolError> {
        let json = replace_unpaired_surrogates(text.as_bytes());
        let message: SocketMessageJson<'_> = parse_message(&json)?;
        match (message.kind.as_str(), message.request_id, message.request) {
            ("hello", _, _) => Ok(Self::Hello(message.jwt)),
            ("request", Some(id), Some(request)) => Ok(Self::Request(id, request.parse_for_socket()?)),
            ("request", _, _) => Err(HranaProtocolError(
                "a message of type \"request\" requires the fields request_id and request".to_owned(),
            )),
            (kind, _, _) => Err(HranaProtocolError(format!("unknown message type {kind:?}"))),
        }
    }
}

impl ExecuteBody<'_> {
    /// Validates and returns the statement.
    pub fn into_statement(self) -> Result<HranaStatement, HranaProtocolError> {
        self.stmt.parse()
    }
}

impl RequestJson<'_> {
    /// Parses a WebSocket request. On a WebSocket, stored SQL belongs to the connection instead of a stream.
    fn parse_for_socket(self) -> Result<SocketRequest, HranaProtocolError> {
        let stream = self.stream_id;
        let stream = || stream.ok_or_else(|| HranaProtocolError("request requires stream_id".to_owned()));
        Ok(match &*self.kind {
            "open_stream" => SocketRequest::OpenStream(stream()?),
            "close_stream" => SocketRequest::OnStream(stream()?, StreamRequest::CloseStream),
            _ => match self.parse()? {
                StreamRequest::StoreSql(id, sql) => SocketRequest::StoreSql(id, sql),
                StreamRequest::CloseSql(id) => SocketRequest::CloseSql(id),
                request => SocketRequest::OnStream(stream()?, request),
            },
        })
    }

    fn parse(self) -> Result<StreamRequest, HranaProtocolError> {
        let Self {
            kind,
            stmt,
            batch,
            sql,
            sql_id,
            stream_id: _,
        } = self;
        let missing = |field: &str| HranaProtocolError(format!("request of type {kind} requires the field {field}"));
        Ok(match &*kind {
            "execute" => StreamRequest::Execute(stmt.ok_or_else(|| missing("stmt"))?.parse()?),
            "batch" => StreamRequest::Batch(batch.ok_or_else(|| missing("batch"))?.parse()?),
            "sequence" => StreamRequest::Sequence(parse_sql_source(sql, sql_id)?),
            "describe" => StreamRequest::Describe(parse_sql_source(sql, sql_id)?),
            "store_sql" => StreamRequest::StoreSql(
                sql_id.ok_or_else(|| missing("sql_id"))?,
                sql.ok_or_else(|| missing("sql"))?,
            ),
            "close_sql" => StreamRequest::CloseSql(sql_id.ok_or_else(|| missing("sql_id"))?),
            "get_autocommit" => StreamRequest::GetAutocommit,
            "close" => StreamRequest::Close,
            _ => return Err(HranaProtocolError(format!("unknown request type {kind:?}"))),
        })
    }
}

/// Parses each item of a list that may be missing. Collecting into a `Result` would lose the length of the list, and
/// reallocate.
fn parse_list<J, T>(
    list: Option<Vec<J>>,
    parse: impl Fn(J) -> Result<T, HranaProtocolError>,
) -> Result<Vec<T>, HranaProtocolError> {
    let list = list.unwrap_or_default();
    let mut parsed = Vec::with_capacity(list.len());
    for item in list {
        parsed.push(parse(item)?);
    }
    Ok(parsed)
}

fn parse_sql_source(sql: Option<String>, sql_id: Option<i32>) -> Result<SqlSource, HranaProtocolError> {
    match (sql, sql_id) {
        (Some(sql), None) => Ok(SqlSource::Inline(sql)),
        (None, Some(id)) => Ok(SqlSource::Stored(id)),
        (Some(_), Some(_)) => Err(HranaProtocolError(
            "the fields sql and sql_id are mutually exclusive".to_owned(),
        )),
        (None, None) => Err(HranaProtocolError(
            "either the sql field or the sql_id field is required".to_owned(),
        )),
    }
}

impl BatchJson<'_> {
    fn parse(self) -> Result<Vec<BatchStep>, HranaProtocolError> {
        let steps = self.steps.unwrap_or_default().into_iter().enumerate();
        let parse_step = |(step_index, step): (usize, StepJson<'_>)| {
            Ok(BatchStep {
                condition: step
                    .condition
                    .map(|condition| condition.parse(step_index, 0))
                    .transpose()?,
                statement: step.stmt.parse()?,
            })
        };
        steps.map(parse_step).collect()
    }
}

impl ConditionJson {
    /// Parses the condition of the step at index `step_index`.
    fn parse(self, step_index: usize, depth: usize) -> Result<StepCondition, HranaProtocolError> {
        if depth > CONDITION_DEPTH_MAX {
            return Err(HranaProtocolError(
                "batch step conditions are nested too deeply; use fewer levels of \"and\", \"or\" and \"not\""
                    .to_owned(),
            ));
        }
        let step = || match self.step {
            Some(step) if step < step_index => Ok(step),
            Some(step) => Err(HranaProtocolError(format!(
                "condition of step {step_index} refers to step {step}, which is not an earlier step"
            ))),
            None => Err(HranaProtocolError(format!(
                "condition of step {step_index} does not specify which earlier step to check; set its step field"
            ))),
        };
        let parse_all = |conditions: Option<Vec<Self>>| {
            let conditions = conditions.unwrap_or_default().into_iter();
            conditions
                .map(|condition| condition.parse(step_index, depth + 1))
                .collect::<Result<Vec<_>, _>>()
        };
        Ok(match self.kind.as_str() {
            "ok" => StepCondition::Ok(step()?),
            "error" => StepCondition::Error(step()?),
            "not" => {
                let inner = self.cond.ok_or_else(|| {
                    HranaProtocolError("condition of type \"not\" requires the field cond".to_owned())
                })?;
                StepCondition::Not(Box::new(inner.parse(step_index, depth + 1)?))
            }
            "and" => StepCondition::And(parse_all(self.conds)?),
            "or" => StepCondition::Or(parse_all(self.conds)?),
            "is_autocommit" => StepCondition::IsAutocommit,
            kind => return Err(HranaProtocolError(format!("unknown condition type {kind:?}"))),
        })
    }
}

impl StatementJson<'_> {
    fn parse(self) -> Result<HranaStatement, HranaProtocolError> {
        Ok(HranaStatement {
            text: parse_sql_source(self.sql, self.sql_id)?,
            arguments: Arguments {
                positional: parse_list(self.args, ValueJson::parse)?,
                named: parse_list(self.named_args, |argument| Ok((argument.name, argument.value.parse()?)))?,
            },
        })
    }
}

impl ValueJson<'_> {
    fn parse(self) -> Result<Option<Value>, HranaProtocolError> {
        let literal = self.value.map_or("null", RawValue::get);
        let invalid_value = || HranaProtocolError(format!("{literal} is not a valid value of type {}", self.kind));
        Ok(Some(match &*self.kind {
            "null" => return Ok(None),
            "integer" => {
                let JsonText(digits) = serde_json::from_str(literal).map_err(|_| invalid_value())?;
                Value::Integer(digits.parse().map_err(|_| invalid_value())?)
            }
            // JavaScript serializes infinities and NaN as `null`, which is bound as SQL NULL. Every JSON number is also
            // valid Rust float syntax, so the next arm can parse the literal directly.
            "float" if literal == "null" => return Ok(None),
            "float" => Value::Real(literal.parse().map_err(|_| invalid_value())?),
            "text" => Value::Text(serde_json::from_str(literal).map_err(|_| invalid_value())?),
            "blob" => {
                let bytes = BASE64.decode(self.base64.unwrap_or_default());
                let bytes = bytes.map_err(|_| HranaProtocolError("invalid base64 in blob value".to_owned()))?;
                Value::Blob(bytes.into())
            }
            kind => return Err(HranaProtocolError(format!("unknown value type {kind:?}"))),
        }))
    }
}
