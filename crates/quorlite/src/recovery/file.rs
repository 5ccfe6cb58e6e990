//! Loads a SQLite file or a SQL dump into the cluster, for `quorlite restore file` and the shell's `.restore`.

use std::io::{self, BufRead as _, BufReader};
use std::path::Path;

use anyhow::{anyhow, bail};
use common::text::{TextReader, UTF_8};
use flate2::read::MultiGzDecoder;
use serde_json::Value;
use sql_syntax::{ScriptKind, ScriptScanner};

use crate::client::completeness::GZIP_MAGIC;
use crate::client::files::{InputFile, check_gzip_has_no_journal};
use crate::client::upload::{FileFormat, ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout, SessionHeaders, StatusCode, Upload};
use crate::recovery::task::TaskKind;
use crate::report::{OutcomeUnknown, StatusLine};

const AGE_MAGIC: &[u8] = b"age-encryption.org/";

/// The text with which `/db/load` introduces the reason for rejecting a SQLite file. As in rqlite, that response has
/// status 500, like the response to a load with an unknown outcome.
const FILE_REJECTED_MARKER: &str = "error swapping databases: ";

/// The errors of a dump that inserts a child row before its parent's table, unique index or row.
const FOREIGN_KEY_ERRORS: [&str; 3] = [
    "no such table: main.",
    "foreign key mismatch",
    "FOREIGN KEY constraint failed",
];

/// Turns foreign keys off, and records their violations. It has no line break, so that line numbers do not change.
const SUSPEND_FOREIGN_KEYS: &str =
    "PRAGMA foreign_keys=OFF; CREATE TEMP TABLE quorlite_violations AS SELECT * FROM pragma_foreign_key_check;";

/// Fails with [`ORPHAN_ERROR`] if there is a violation that [`SUSPEND_FOREIGN_KEYS`] has not recorded.
const CHECK_FOREIGN_KEYS: &str = "\n;CREATE TEMP TABLE quorlite_orphans(child NOT NULL); \
    INSERT INTO temp.quorlite_orphans SELECT NULL FROM \
    (SELECT * FROM pragma_foreign_key_check EXCEPT SELECT * FROM temp.quorlite_violations); \
    DROP TABLE temp.quorlite_orphans; DROP TABLE temp.quorlite_violations;";

const ORPHAN_ERROR: &str = "NOT NULL constraint failed: quorlite_orphans";

const ORPHAN_MESSAGE: &str = "FOREIGN KEY constraint failed: the file leaves rows without a parent row; to load it anyway, \
    start it with PRAGMA foreign_keys=OFF";

/// A file that is ready to be restored.
pub struct RestoreFile {
    input: InputFile,
    /// Whether the file is a SQLite database instead of SQL text.
    pub is_sqlite: bool,
    /// The size after decompression and decoding.
    pub bytes: u64,
}

impl RestoreFile {
    /// Opens a file or a pipe, and decompresses it if it is compressed with gzip.
    ///
    /// # Errors
    ///
    /// Fails if the file is empty, encrypted, a malformed dump, or incomplete without a WAL or a hot journal.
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
        let (is_sqlite, mut bytes) = input.inspect()?;
        if !is_sqlite {
            let dump = BufReader::new(input.reopen()?);
            bytes = StatusLine::show_during("checking", || check_dump(dump)).map_err(ClientError::file(path))?;
        }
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
        sql_suffix: &str,
    ) -> anyhow::Result<Result<Value, String>> {
        if self.is_sqlite {
            return self.send(client, session, FileFormat::Sqlite);
        }
        let send_sql = |prefix: &str, check: &str| {
            let prefix = prefix.to_owned();
            let suffix = format!("{check}{sql_suffix}");
            self.send(client, session, FileFormat::Sql { prefix, suffix })
        };
        match send_sql("", "")? {
            // D1's exports and Python's `iterdump()` ignore the order of parents and children. The first attempt enforces
            // foreign keys, because other scripts rely on their actions. On rqlite, that attempt is not atomic.
            Err(error) if FOREIGN_KEY_ERRORS.iter().any(|it| error.starts_with(it)) && is_quorlite(client)? => {
                Ok(send_sql(SUSPEND_FOREIGN_KEYS, CHECK_FOREIGN_KEYS)?.map_err(|error| {
                    if error.starts_with(ORPHAN_ERROR) {
                        ORPHAN_MESSAGE.to_owned()
                    } else {
                        error
                    }
                }))
            }
            outcome => Ok(outcome),
        }
    }

    fn send(
        &self,
        client: &ApiClient,
        session: &SessionHeaders,
        format: FileFormat,
    ) -> anyhow::Result<Result<Value, String>> {
        let counter = ProgressCounter::new(Some(self.bytes), ProgressUnit::Bytes);
        let _progress = ProgressBar::show(&counter);
        let upload = Upload::file(self.input.path(), format, &counter);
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

/// Checks a dump before any of it is sent, and returns its length in UTF-8.
fn check_dump(dump: impl io::BufRead) -> io::Result<u64> {
    let mut text = TextReader::new(dump, UTF_8);
    let mut scanner = ScriptScanner::default();
    let mut bytes = 0;
    while let chunk @ [_, ..] = text.fill_buf()? {
        scanner.push(chunk).map_err(io::Error::other)?;
        let length = chunk.len();
        text.consume(length);
        bytes += length as u64;
    }
    scanner.finish(ScriptKind::Dump).map_err(io::Error::other)?;
    Ok(bytes)
}

fn is_quorlite(client: &ApiClient) -> Result<bool, ClientError> {
    let response = client.send(&OutgoingRequest::get("version"))?;
    Ok(response.header("x-quorlite-cluster-id").is_some())
}
