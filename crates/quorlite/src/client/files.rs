//! The local files of backups and restores.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout};

/// The magic string at the start of every SQLite database file.
const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

/// A completed download.
pub struct Download {
    /// The size of the file.
    pub bytes: u64,
    /// The log index that the server reported for the content.
    pub index: Option<u64>,
}

/// Saves the response to a GET request for `path` in `file`, and shows the progress. An existing file is replaced only
/// when the new content is complete and durable.
pub fn download_to_file(client: &ApiClient, path: &str, file: &Path) -> Result<Download, ClientError> {
    let counter = ProgressCounter::new(None, ProgressUnit::Bytes);
    let _progress = ProgressBar::show(&counter);
    let mut response = client.fetch(&OutgoingRequest::get(path).with_timeout(RequestTimeout::None))?;
    let index = response.header("x-quorlite-index").and_then(|index| index.parse().ok());
    write_atomically(file, |path| {
        let mut file = File::create(path).map_err(ClientError::file(path))?;
        let mut chunk = vec![0; 256 * 1024];
        let mut bytes = 0;
        while let count @ 1.. = response.read(&mut chunk)? {
            file.write_all(&chunk[..count]).map_err(ClientError::file(path))?;
            counter.add(count as u64);
            bytes += count as u64;
        }
        if path.is_file() {
            file.sync_all().map_err(ClientError::file(path))?;
        }
        Ok(Download { bytes, index })
    })
}

/// Calls `write` with a temporary path next to `path`, and then renames the temporary file to `path`. If `write` fails,
/// any existing file at `path` is preserved. If `path` exists but is not a regular file, it is passed to `write`
/// directly.
pub fn write_atomically<T>(path: &Path, write: impl FnOnce(&Path) -> Result<T, ClientError>) -> Result<T, ClientError> {
    // A device or a pipe, such as /dev/stdout, must not be replaced by a rename.
    if path.exists() && !path.is_file() {
        return write(path);
    }
    // Replace the target of a symbolic link, not the link. For example, /dev/stdout is a link to a redirected output.
    let path = &path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut temp_path = path.as_os_str().to_owned();
    temp_path.push(".part");
    let temp_path = PathBuf::from(temp_path);
    let result = write(&temp_path).and_then(|value| {
        std::fs::rename(&temp_path, path).map_err(ClientError::file(path))?;
        Ok(value)
    });
    if result.is_err() {
        let _ = std::fs::remove_file(&temp_path);
    }
    result
}

/// Returns whether the file at `path` is a SQLite database, and the file's length in bytes.
pub fn inspect_file(path: &Path) -> Result<(bool, u64), ClientError> {
    let file = File::open(path).map_err(ClientError::file(path))?;
    let length = file.metadata().map_err(ClientError::file(path))?.len();
    let mut head = Vec::new();
    file.take(SQLITE_MAGIC.len() as u64)
        .read_to_end(&mut head)
        .map_err(ClientError::file(path))?;
    Ok((head == SQLITE_MAGIC, length))
}
