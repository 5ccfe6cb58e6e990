//! What the recovery commands share: confirmation prompts, and requests that report progress.

use std::io::{self, BufRead as _, BufReader, IsTerminal as _};

use anyhow::bail;
use bytesize::ByteSize;
use common::responses::task::{Stage, TaskLine};
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::client::{ApiClient, ClientError, Method, OutgoingRequest, StatusCode};
use crate::report::{OutcomeUnknown, StatusLine, prompt_for_confirmation};

/// The option that confirms a command in advance.
#[derive(clap::Args)]
pub struct ConfirmationArguments {
    /// Do not prompt for confirmation.
    #[arg(short, long)]
    yes: bool,
}

impl ConfirmationArguments {
    /// Returns whether the user has confirmed in advance.
    pub fn is_given(&self) -> bool {
        self.yes
    }

    pub fn is_needed(&self) -> bool {
        !self.yes && io::stdin().is_terminal()
    }

    /// Returns whether the user has not confirmed in advance, and cannot be prompted.
    pub fn is_unavailable(&self) -> bool {
        !self.yes && !io::stdin().is_terminal()
    }

    /// Prompts with `question` if confirmation is needed, and fails unless the user agrees.
    pub fn confirm(&self, question: &str) -> anyhow::Result<()> {
        if !self.is_needed() {
            return Ok(());
        }
        prompt_for_confirmation(question)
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
pub fn run_task<T: DeserializeOwned>(client: &ApiClient, kind: TaskKind, path: &str) -> anyhow::Result<T> {
    run_task_with_details(client, kind, path, |IgnoredAny| Ok(()))
}

/// Like [`run_task`], and passes each detail that precedes the result to `on_detail`.
pub fn run_task_with_details<T: DeserializeOwned, D: DeserializeOwned>(
    client: &ApiClient,
    kind: TaskKind,
    path: &str,
    mut on_detail: impl FnMut(D) -> anyhow::Result<()>,
) -> anyhow::Result<T> {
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
    let invalid = |error| kind.convert_error(ClientError::Json(error));
    for line in BufReader::new(response).lines() {
        let line = line.map_err(|error| kind.convert_error(error.into()))?;
        match serde_json::from_str(&line).map_err(invalid)? {
            TaskLine::Error { error, .. } if kind != TaskKind::Restore => bail!("{error}"),
            TaskLine::Error { error, code } if code.as_deref() == Some("outcome_unknown") => {
                bail!(OutcomeUnknown(error))
            }
            TaskLine::Error { error, .. } => bail!("{error}; nothing was changed"),
            TaskLine::Result { result } => return serde_json::from_value(result).map_err(invalid),
            TaskLine::Detail { detail } => on_detail(serde_json::from_value(detail).map_err(invalid)?)?,
            TaskLine::Progress { progress } => status.show(&format_progress(progress)),
            TaskLine::Unknown {} => status.show("running"),
        }
    }
    Err(kind.convert_error(ClientError::ConnectionLost(
        "the response ended without a result".to_owned(),
    )))
}

/// Formats a progress report, e.g. `downloading: 1.5 MB of 20.0 MB`.
fn format_progress(stage: Stage) -> String {
    let size = |bytes| ByteSize(bytes).display().si();
    match stage {
        Stage::Waiting => "waiting".to_owned(),
        Stage::Uploading { bytes: None } => "uploading".to_owned(),
        Stage::Uploading { bytes: Some(bytes) } => format!("uploading: {}", size(bytes)),
        Stage::Downloading { bytes, total_bytes } => format!("downloading: {} of {}", size(bytes), size(total_bytes)),
        Stage::Searching { bytes, total_bytes } => format!("searching: {} of {}", size(bytes), size(total_bytes)),
        Stage::Checking => "checking".to_owned(),
        Stage::Replaying { index } => format!("replaying: entry {index}"),
        Stage::Comparing => "comparing".to_owned(),
        Stage::Replicating { bytes, total_bytes } => format!("replicating: {} of {}", size(bytes), size(total_bytes)),
        Stage::Applying => "applying".to_owned(),
        Stage::Archiving => "restored; waiting for the first backup".to_owned(),
    }
}
