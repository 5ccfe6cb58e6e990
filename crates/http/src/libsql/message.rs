//! Reads the messages of Hrana, libSQL's protocol: JSON into operations.
//!
//! ```text
//!  {"baton":…, "requests":[{"type":"execute","stmt":{"sql":…,"args":[…]}}, …]}   /v2/pipeline, /v3/pipeline
//!  {"baton":…, "batch":{"steps":[{"condition":…,"stmt":…}, …]}}                  /v3/cursor
//! ```
//!
//! A field that is missing and one that is `null` mean the same. Unknown fields are ignored.

use std::collections::BTreeMap;

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use command::request::{Parameter, Value};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::json::reader::count_items;

/// Base64 as clients expect it: read with and without padding, written without. `libsql-client-go` reads padded text as
/// nothing.
pub const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The levels of conditions inside one another.
const CONDITION_DEPTH_MAX: usize = 32;

/// Bytes of one message. An error of `serde` quotes a string in full, with up to six bytes for each.
const BYTES_MAX: usize = 32 << 20;

/// Items of arrays and objects in one message. Each takes up to some hundred bytes once it is parsed.
const ITEMS_MAX: usize = 1_000_000;

/// A request that breaks the protocol, and is answered with status 400 as a whole.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:.1000}")]
pub struct Invalid(pub String);

/// The body of a pipeline.
#[derive(Debug, Deserialize)]
pub struct Pipeline<'j> {
    /// The stream to go on with; `None` begins one.
    pub baton: Option<String>,
    #[serde(borrow)]
    requests: Option<Vec<RequestJson<'j>>>,
}

/// The body of a cursor.
#[derive(Debug, Deserialize)]
pub struct Cursor<'j> {
    /// The stream to go on with; `None` begins one.
    pub baton: Option<String>,
    #[serde(borrow)]
    batch: BatchJson<'j>,
}

/// The body of version 1 for one statement.
#[derive(Debug, Deserialize)]
pub struct Execute<'j> {
    #[serde(borrow)]
    stmt: StatementJson<'j>,
}

/// A request on a stream.
#[derive(Clone, Debug, PartialEq)]
pub enum StreamRequest {
    /// Runs one statement.
    Execute(Statement),
    /// Runs statements under conditions.
    Batch(Vec<Step>),
    /// Runs a text of many statements, up to the first error.
    Sequence(Text),
    /// Describes the first statement of a text.
    Describe(Text),
    /// Stores a text under a number.
    StoreSql(i32, String),
    /// Forgets the text of this number.
    CloseSql(i32),
    /// Returns whether no transaction is open.
    GetAutocommit,
    /// Ends the stream.
    Close,
    /// Ends the stream of a WebSocket.
    CloseStream,
}

impl StreamRequest {
    /// Returns the name of this request, which is that of its response.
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

    /// Returns the bytes of all texts that this request names by their numbers in `texts`.
    pub fn stored_bytes(&self, texts: &BTreeMap<i32, String>) -> usize {
        match self {
            Self::Execute(statement) => statement.text.stored_bytes(texts),
            Self::Batch(steps) => steps.iter().map(|step| step.statement.text.stored_bytes(texts)).sum(),
            Self::Sequence(text) | Self::Describe(text) => text.stored_bytes(texts),
            Self::StoreSql(..) | Self::CloseSql(_) | Self::GetAutocommit | Self::Close | Self::CloseStream => 0,
        }
    }

    /// Replaces the numbers of texts by the texts themselves, as far as `texts` has them.
    pub fn insert_texts(&mut self, texts: &BTreeMap<i32, String>) {
        let insert = |text: &mut Text| {
            if let Text::Stored(id) = text
                && let Some(sql) = texts.get(id)
            {
                *text = Text::Sql(sql.clone());
            }
        };
        match self {
            Self::Execute(statement) => insert(&mut statement.text),
            Self::Batch(steps) => steps.iter_mut().for_each(|step| insert(&mut step.statement.text)),
            Self::Sequence(text) | Self::Describe(text) => insert(text),
            Self::StoreSql(..) | Self::CloseSql(_) | Self::GetAutocommit | Self::Close | Self::CloseStream => {}
        }
    }
}

/// A message from the client of a WebSocket.
#[derive(Clone, Debug, PartialEq)]
pub enum SocketMessage {
    /// Logs in, with a token if there is one.
    Hello(Option<String>),
    /// Sends a request, with a number that its answer repeats.
    Request(i32, SocketRequest),
}

/// A request on a WebSocket.
#[derive(Clone, Debug, PartialEq)]
pub enum SocketRequest {
    /// Opens a stream of this number.
    OpenStream(i32),
    /// Stores a text for all streams.
    StoreSql(i32, String),
    /// Forgets a text.
    CloseSql(i32),
    /// Sends a request to the stream of this number.
    OnStream(i32, StreamRequest),
}

/// A SQL text, or the number of a stored one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Text {
    /// The text itself.
    Sql(String),
    /// The number of a text that the stream has stored.
    Stored(i32),
}

impl Text {
    /// Returns the length of the text in `texts` that this names by its number; 0 for any other.
    pub fn stored_bytes(&self, texts: &BTreeMap<i32, String>) -> usize {
        match self {
            Self::Stored(id) => texts.get(id).map_or(0, String::len),
            Self::Sql(_) => 0,
        }
    }
}

/// A statement with its arguments.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// The text.
    pub text: Text,
    /// The arguments: all positional, or all named.
    pub parameters: Vec<Parameter>,
    /// Whether there are arguments of both kinds, which fails the statement.
    pub has_mixed_arguments: bool,
}

/// A statement of a batch.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The condition; `None` is always true.
    pub condition: Option<Condition>,
    /// The statement.
    pub statement: Statement,
}

/// A condition on the steps before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The step ran and succeeded.
    Ok(usize),
    /// The step did not succeed. A step that was skipped counts as well.
    Error(usize),
    /// The opposite.
    Not(Box<Self>),
    /// All of them.
    And(Vec<Self>),
    /// At least one of them.
    Or(Vec<Self>),
    /// No transaction is open.
    IsAutocommit,
}

#[derive(Debug, Deserialize)]
struct RequestJson<'j> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow)]
    stmt: Option<StatementJson<'j>>,
    #[serde(borrow)]
    batch: Option<BatchJson<'j>>,
    sql: Option<String>,
    sql_id: Option<i32>,
    /// The stream, on a WebSocket.
    stream_id: Option<i32>,
}

#[derive(Debug, Deserialize)]
struct SocketJson<'j> {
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
    named_args: Option<Vec<NamedJson<'j>>>,
}

#[derive(Debug, Deserialize)]
struct NamedJson<'j> {
    name: String,
    #[serde(borrow)]
    value: ValueJson<'j>,
}

#[derive(Debug, Deserialize)]
struct ValueJson<'j> {
    #[serde(rename = "type")]
    kind: String,
    /// The literal, since `serde_json` does not read every double exactly.
    #[serde(borrow)]
    value: Option<&'j RawValue>,
    base64: Option<String>,
}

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

/// Reads a body.
///
/// # Errors
///
/// [`Invalid`], with the place in the text.
pub fn parse<'j, T: Deserialize<'j>>(body: &'j [u8]) -> Result<T, Invalid> {
    let text = str::from_utf8(body).map_err(|_| Invalid("the body is not valid UTF-8".to_owned()))?;
    if body.len() > BYTES_MAX {
        return Err(Invalid(format!(
            "the body is longer than {BYTES_MAX} bytes: split it into several requests"
        )));
    }
    if body.len() > ITEMS_MAX && count_items(body) > ITEMS_MAX {
        let text =
            format!("the body has more than {ITEMS_MAX} items in arrays and objects: split it into several requests");
        return Err(Invalid(text));
    }
    serde_json::from_str(text).map_err(|error| {
        Invalid(format!(
            "the body is no request of this protocol: {:.900}",
            error.to_string()
        ))
    })
}

impl Pipeline<'_> {
    /// Returns the requests.
    ///
    /// # Errors
    ///
    /// [`Invalid`], for the first that breaks the protocol.
    pub fn requests(self) -> Result<Vec<StreamRequest>, Invalid> {
        let requests = self.requests.unwrap_or_default();
        requests.into_iter().map(RequestJson::read).collect()
    }
}

impl Cursor<'_> {
    /// Returns the steps.
    ///
    /// # Errors
    ///
    /// [`Invalid`], for the first that breaks the protocol.
    pub fn steps(self) -> Result<Vec<Step>, Invalid> {
        self.batch.read()
    }
}

impl SocketMessage {
    /// Reads a message.
    ///
    /// # Errors
    ///
    /// [`Invalid`], if it breaks the protocol.
    pub fn read(text: &str) -> Result<Self, Invalid> {
        let message: SocketJson<'_> = parse(text.as_bytes())?;
        match (message.kind.as_str(), message.request_id, message.request) {
            ("hello", _, _) => Ok(Self::Hello(message.jwt)),
            ("request", Some(id), Some(request)) => Ok(Self::Request(id, request.read_for_socket()?)),
            ("request", _, _) => Err(Invalid("a request needs request_id and request".to_owned())),
            (kind, _, _) => Err(Invalid(format!("there is no message of type {kind:?}"))),
        }
    }
}

impl Execute<'_> {
    /// Returns the statement.
    ///
    /// # Errors
    ///
    /// [`Invalid`], if it breaks the protocol.
    pub fn statement(self) -> Result<Statement, Invalid> {
        self.stmt.read()
    }
}

impl RequestJson<'_> {
    /// Reads a request on a WebSocket, where texts belong to all streams.
    fn read_for_socket(self) -> Result<SocketRequest, Invalid> {
        let stream = self.stream_id;
        let stream = || stream.ok_or_else(|| Invalid("the request needs stream_id".to_owned()));
        Ok(match self.kind.as_str() {
            "open_stream" => SocketRequest::OpenStream(stream()?),
            "close_stream" => SocketRequest::OnStream(stream()?, StreamRequest::CloseStream),
            _ => match self.read()? {
                StreamRequest::StoreSql(id, sql) => SocketRequest::StoreSql(id, sql),
                StreamRequest::CloseSql(id) => SocketRequest::CloseSql(id),
                request => SocketRequest::OnStream(stream()?, request),
            },
        })
    }

    fn read(self) -> Result<StreamRequest, Invalid> {
        let Self {
            kind,
            stmt,
            batch,
            sql,
            sql_id,
            stream_id: _,
        } = self;
        let missing = |field: &str| Invalid(format!("a request of type {kind} needs {field}"));
        Ok(match kind.as_str() {
            "execute" => StreamRequest::Execute(stmt.ok_or_else(|| missing("stmt"))?.read()?),
            "batch" => StreamRequest::Batch(batch.ok_or_else(|| missing("batch"))?.read()?),
            "sequence" => StreamRequest::Sequence(text(sql, sql_id)?),
            "describe" => StreamRequest::Describe(text(sql, sql_id)?),
            "store_sql" => StreamRequest::StoreSql(
                sql_id.ok_or_else(|| missing("sql_id"))?,
                sql.ok_or_else(|| missing("sql"))?,
            ),
            "close_sql" => StreamRequest::CloseSql(sql_id.ok_or_else(|| missing("sql_id"))?),
            "get_autocommit" => StreamRequest::GetAutocommit,
            "close" => StreamRequest::Close,
            _ => return Err(Invalid(format!("there is no request of type {kind:?}"))),
        })
    }
}

fn text(sql: Option<String>, sql_id: Option<i32>) -> Result<Text, Invalid> {
    match (sql, sql_id) {
        (Some(sql), None) => Ok(Text::Sql(sql)),
        (None, Some(id)) => Ok(Text::Stored(id)),
        (Some(_), Some(_)) => Err(Invalid("there must be sql or sql_id, not both".to_owned())),
        (None, None) => Err(Invalid("there must be sql or sql_id".to_owned())),
    }
}

impl BatchJson<'_> {
    fn read(self) -> Result<Vec<Step>, Invalid> {
        let steps = self.steps.unwrap_or_default().into_iter().enumerate();
        let read = |(place, step): (usize, StepJson<'_>)| {
            Ok(Step {
                condition: step.condition.map(|condition| condition.read(place, 0)).transpose()?,
                statement: step.stmt.read()?,
            })
        };
        steps.map(read).collect()
    }
}

impl ConditionJson {
    /// Reads the condition of the step at `place`.
    fn read(self, place: usize, depth: usize) -> Result<Condition, Invalid> {
        if depth > CONDITION_DEPTH_MAX {
            return Err(Invalid("the conditions of a step nest too deeply".to_owned()));
        }
        let step = || match self.step {
            Some(step) if step < place => Ok(step),
            Some(step) => Err(Invalid(format!(
                "the condition of step {place} names step {step}, which does not come before it"
            ))),
            None => Err(Invalid(format!("the condition of step {place} names no step"))),
        };
        let all = |conditions: Option<Vec<Self>>| {
            let conditions = conditions.unwrap_or_default().into_iter();
            conditions
                .map(|condition| condition.read(place, depth + 1))
                .collect::<Result<Vec<_>, _>>()
        };
        Ok(match self.kind.as_str() {
            "ok" => Condition::Ok(step()?),
            "error" => Condition::Error(step()?),
            "not" => {
                let inner = self
                    .cond
                    .ok_or_else(|| Invalid("a condition \"not\" needs cond".to_owned()))?;
                Condition::Not(Box::new(inner.read(place, depth + 1)?))
            }
            "and" => Condition::And(all(self.conds)?),
            "or" => Condition::Or(all(self.conds)?),
            "is_autocommit" => Condition::IsAutocommit,
            kind => return Err(Invalid(format!("there is no condition of type {kind:?}"))),
        })
    }
}

impl StatementJson<'_> {
    fn read(self) -> Result<Statement, Invalid> {
        let (args, named) = (self.args.unwrap_or_default(), self.named_args.unwrap_or_default());
        let has_mixed_arguments = !args.is_empty() && !named.is_empty();
        let mut parameters = Vec::with_capacity(args.len() + named.len());
        for value in args {
            parameters.push(Parameter::positional(value.read()?));
        }
        for argument in named {
            let name = argument.name.trim_start_matches([':', '@', '$']);
            parameters.push(Parameter::named(name, argument.value.read()?));
        }
        Ok(Statement {
            text: text(self.sql, self.sql_id)?,
            parameters,
            has_mixed_arguments,
        })
    }
}

impl ValueJson<'_> {
    fn read(self) -> Result<Option<Value>, Invalid> {
        let literal = self.value.map_or("null", RawValue::get);
        let wrong = || Invalid(format!("{literal} is no value of type {}", self.kind));
        Ok(Some(match self.kind.as_str() {
            "null" => return Ok(None),
            "integer" => {
                let digits: String = serde_json::from_str(literal).map_err(|_| wrong())?;
                Value::Integer(digits.parse().map_err(|_| wrong())?)
            }
            // A number in JSON is one for Rust as well. JavaScript writes infinities and NaN as null.
            "float" if literal == "null" => return Ok(None),
            "float" => Value::Real(literal.parse().map_err(|_| wrong())?),
            "text" => Value::Text(serde_json::from_str(literal).map_err(|_| wrong())?),
            "blob" => {
                let bytes = BASE64.decode(self.base64.unwrap_or_default());
                let bytes = bytes.map_err(|_| Invalid("the base64 of a blob cannot be read".to_owned()))?;
                Value::Blob(bytes.into())
            }
            kind => return Err(Invalid(format!("there is no value of type {kind:?}"))),
        }))
    }
}
