//! Loads a SQLite file or a SQL dump into the cluster, for `quorlite restore file` and the shell's `.restore`.

use std::io::{self, BufReader};
use std::path::Path;

use anyhow::{anyhow, bail};
use flate2::read::MultiGzDecoder;
use serde_json::Value;

use crate::client::completeness::GZIP_MAGIC;
use crate::client::files::{InputFile, check_gzip_has_no_journal};
use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, SessionHeaders, StatusCode, Upload};
use crate::recovery::task::TaskKind;
use crate::report::{OutcomeUnknown, StatusLine};

const AGE_MAGIC: &[u8] = b"age-encryption.org/";

/// The text with which `/db/load` introduces the reason for rejecting a SQLite file. As in rqlite, that response has
/// status 500, like the response to a load with an unknown outcome.
const FILE_REJECTED_MARKER: &str = "error swapping databases: ";

/// A file that is ready to be restored.
pub struct RestoreFile {
    input: InputFile,
    /// Whether the file is a SQLite database instead of SQL text.
    pub is_sqlite: bool,
    /// The size after decompression.
    pub bytes: u64,
}

impl RestoreFile {
    /// Opens a file or a pipe, and decompresses it if it is compressed with gzip.
    ///
    /// # Errors
    ///
    /// Fails if the file is empty, encrypted, or incomplete without a WAL or a hot journal.
    pub fn open(path: &Path) -> Result<RestoreFile, ClientError> {
        let name = path.display();
        let mut input = InputFile::open(path)?;
        let head = input.read_head(AGE_MAGIC.len())?;
        if head == AGE_MAGIC {
            return Err(ClientError::Usage(format!(
                "{name} is encrypted; decrypt it with the age tool, or use quorlite restore backup"
            )));
        }
        if head.starts_with(GZIP_MAGIC) {
            check_gzip_has_no_journal(path)?;
            let mut decoder = MultiGzDecoder::new(BufReader::new(input.reopen()?));
            StatusLine::show_during("decompressing", || {
                input.replace_content("decompress", |out| io::copy(&mut decoder, out).map(drop))
            })?;
        }
        let (is_sqlite, bytes) = input.inspect()?;
        if bytes == 0 {
            return Err(ClientError::Usage(format!("{name} is empty")));
        }
        Ok(RestoreFile {
            input,
            is_sqlite,
            bytes,
        })
    }

    /// Sends the file to `/db/load` in `session`. SQL text is followed by `sql_suffix`. The inner `Result` contains the
    /// last statement's result (JSON null for a SQLite file), or the error message of the statement that failed.
    ///
    /// # Errors
    ///
    /// Fails if the request as a whole fails, with [`OutcomeUnknown`] if the restore may have taken effect.
    pub fn load(
        &self,
        client: &ApiClient,
        session: &SessionHeaders,
        sql_suffix: &'static str,
    ) -> anyhow::Result<Result<Value, String>> {
        let counter = ProgressCounter::new(Some(self.bytes), ProgressUnit::Bytes);
        let _progress = ProgressBar::show(&counter);
        let upload = if self.is_sqlite {
            Upload::file(self.input.path(), "application/octet-stream", "", &counter)
        } else {
            Upload::file(self.input.path(), "text/plain", sql_suffix, &counter)
        };
        let request = OutgoingRequest::post("db/load", upload).with_timeout(RequestTimeout::None);
        let response = client.fetch(&request.in_session(session));
        let response = response
            .and_then(|response| response.json())
            .map_err(|error| match error {
                ClientError::Status { status, body } if status == StatusCode::INTERNAL_SERVER_ERROR => {
                    match body.split_once(FILE_REJECTED_MARKER) {
                        Some((_, reason)) => anyhow!("{reason}; nothing was changed"),
                        None => OutcomeUnknown(body).into(),
                    }
                }
                error => TaskKind::Restore.convert_error(error),
            })?;
        let result = &response["results"][0];
        match (response["error"].as_str(), result["error"].as_str()) {
            (Some(error), _) | (_, Some(error)) if response["code"] == "outcome_unknown" => {
                bail!(OutcomeUnknown(error.to_owned()))
            }
            (Some(error), _) => bail!("{error}; nothing was changed"),
            (None, Some(error)) => Ok(Err(error.to_owned())),
            (None, None) => Ok(Ok(result.clone())),
        }
    }
}
