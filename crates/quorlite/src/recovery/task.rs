//! What the recovery commands share: confirmation prompts, and requests that report progress.

use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Write as _};

use anyhow::bail;
use bytesize::ByteSize;
use serde_json::Value;

use crate::client::{ApiClient, ClientError, Method, OutgoingRequest, StatusCode};
use crate::report::{OutcomeUnknown, StatusLine, as_text};

/// The option that confirms a command in advance.
#[derive(clap::Args)]
pub struct ConfirmationArguments {
    /// Do not prompt for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl ConfirmationArguments {
    pub fn is_needed(&self) -> bool {
        !self.yes && io::stdin().is_terminal()
    }

    /// Prompts with `question` if confirmation is needed, and fails unless the user agrees.
    pub fn confirm(&self, question: &str) -> anyhow::Result<()> {
        if !self.is_needed() {
            return Ok(());
        }
        write!(io::stderr(), "{question} [y/N] ")?;
        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        match line.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => bail!("not confirmed; nothing was changed"),
        }
    }
}

/// Appends the parameters that have a value to `path`.
pub fn build_path(path: &str, parameters: &[(&str, Option<&str>)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(parameters.iter().filter_map(|(name, value)| Some((name, (*value)?))));
    format!("{path}?{}", query.finish())
}

/// Whether a task can change the database, in which case a lost response leaves its outcome unknown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TaskKind {
    /// A GET request.
    Preview,
    /// A POST request that does not change the database.
    Maintenance,
    /// A POST request that changes the database.
    Restore,
}

impl TaskKind {
    /// Converts the error of a request for this kind of task.
    pub fn convert_error(self, error: ClientError) -> anyhow::Error {
        match error {
            ClientError::ConnectionLost(_)
            | ClientError::Timeout(_)
            | ClientError::Interrupted
            | ClientError::Json(_)
            | ClientError::Status {
                status: StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT,
                ..
            } if self == Self::Restore => OutcomeUnknown(error.to_string()).into(),
            error => error.into(),
        }
    }
}

/// Runs a task whose response is a stream of JSON lines. Shows its progress on stderr, and returns its result.
pub fn run_task(client: &ApiClient, kind: TaskKind, path: &str) -> anyhow::Result<Value> {
    run_task_with_details(client, kind, path, |_| Ok(()))
}

/// Like [`run_task`], and passes each detail that precedes the result to `on_detail`.
pub fn run_task_with_details(
    client: &ApiClient,
    kind: TaskKind,
    path: &str,
    mut on_detail: impl FnMut(Value) -> anyhow::Result<()>,
) -> anyhow::Result<Value> {
    let request = OutgoingRequest {
        method: if kind == TaskKind::Preview {
            Method::GET
        } else {
            Method::POST
        },
        ..OutgoingRequest::get(path)
    };
    let response = client.fetch(&request).map_err(|error| kind.convert_error(error))?;
    let mut status = StatusLine::new();
    for line in BufReader::new(response).lines() {
        let line = line.map_err(ClientError::from);
        let message = line.and_then(|line| serde_json::from_str::<Value>(&line).map_err(ClientError::Json));
        let mut message = message.map_err(|error| kind.convert_error(error))?;
        match message["error"].as_str() {
            Some(error) if kind != TaskKind::Restore => bail!("{error}"),
            Some(error) if message["code"] == "outcome_unknown" => bail!(OutcomeUnknown(error.to_owned())),
            Some(error) => bail!("{error}; nothing was changed"),
            None if message["result"].is_object() => return Ok(message["result"].take()),
            None if message["detail"].is_object() => on_detail(message["detail"].take())?,
            None => status.show(&format_progress(&message["progress"])),
        }
    }
    Err(kind.convert_error(ClientError::ConnectionLost(
        "the response ended without a result".to_owned(),
    )))
}

/// Formats a progress report, e.g. `downloading: 1.5 MB of 20.0 MB`.
fn format_progress(progress: &Value) -> String {
    let stage = match as_text(&progress["stage"]) {
        "archiving" => "restored; waiting for the first backup",
        stage => stage,
    };
    let number = |name: &str| progress[name].as_u64();
    match (number("bytes"), number("total_bytes"), number("index")) {
        (Some(bytes), Some(total), _) => format!(
            "{stage}: {} of {}",
            ByteSize(bytes).display().si(),
            ByteSize(total).display().si()
        ),
        (Some(bytes), None, _) => format!("{stage}: {}", ByteSize(bytes).display().si()),
        (None, _, Some(index)) => format!("{stage}: entry {index}"),
        (None, _, None) => stage.to_owned(),
    }
}
