//! The local files of backups, restores, imports and exports.

use std::fs::{File, Permissions, TryLockError};
use std::io::{self, BufWriter, ErrorKind, Read as _, Write};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use common::{pg_dump, sqlite_header};
use tempfile::NamedTempFile;

use crate::client::completeness::read_complete_backup;
use crate::client::upload::{ProgressBar, ProgressCounter, ProgressUnit};
use crate::client::{ApiClient, ClientError, OutgoingRequest, RequestTimeout};

/// Number of bytes that are copied from a pipe between two updates of the progress bar.
const COPY_CHUNK_BYTES: u64 = 1024 * 1024;

/// A backup contains the whole database, so only its owner may read it.
const BACKUP_MODE: u32 = 0o600;

/// The mode of other files, which only the umask restricts.
pub const DEFAULT_MODE: u32 = 0o666;

/// A completed download.
pub struct Download {
    /// The size of the file.
    pub bytes: u64,
    /// The log index that the server reported for the content.
    pub index: Option<u64>,
}

/// Saves the backup at the URL `path` in `file`, and shows the progress. An existing file is replaced only when the
/// backup is provably complete and durable. Fails if SQLite would apply an old WAL or journal to the new file.
pub fn download_to_file(client: &ApiClient, path: &str, file: &Path) -> Result<Download, ClientError> {
    check_output_has_no_journal(file)?;
    let counter = ProgressCounter::new(None, ProgressUnit::Bytes);
    let _progress = ProgressBar::show(&counter);
    let response = client.fetch(&OutgoingRequest::get(path).with_timeout(RequestTimeout::None))?;
    let index = response.header("x-quorlite-index").and_then(|index| index.parse().ok());
    write_atomically(file, BACKUP_MODE, |path| {
        let mut output = File::create(path).map_err(ClientError::file(path))?;
        let mut bytes = 0;
        read_complete_backup(response, |chunk| {
            counter.add(chunk.len() as u64);
            bytes += chunk.len() as u64;
            output.write_all(chunk).map_err(ClientError::file(path))
        })?;
        if path.is_file() {
            output.sync_all().map_err(ClientError::file(path))?;
        }
        // An application may have written to the old file during the download.
        check_output_has_no_journal(file)?;
        Ok(Download { bytes, index })
    })
}

/// Calls `write` with a temporary path next to `path`, and then renames the temporary file to `path`. If `write` fails,
/// any existing file at `path` is preserved. If `path` exists but is not a regular file, it is passed to `write`
/// directly. Otherwise, the new file has at most the permissions in `mode`.
pub fn write_atomically<T>(
    path: &Path,
    mode: u32,
    write: impl FnOnce(&Path) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    // A device or a pipe, such as /dev/stdout, must not be replaced by a rename.
    if path.exists() && !path.is_file() {
        return write(path);
    }
    // Replace the target of a symbolic link, not the link. For example, /dev/stdout is a link to a redirected output.
    let path = &path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let temp_path = append_suffix(path, ".part");
    let _lock = lock_temp_file(&temp_path, mode)?;
    let result = write(&temp_path).and_then(|value| {
        std::fs::rename(&temp_path, path).map_err(ClientError::file(path))?;
        Ok(value)
    });
    if result.is_err() {
        let _ = std::fs::remove_file(&temp_path);
    }
    result
}

/// Creates and locks the file at `path`, so that overlapping runs of a cron job cannot mix their output.
fn lock_temp_file(path: &Path, mode: u32) -> Result<File, ClientError> {
    // An interrupted command may have left a file with more permissions.
    if let Ok(leftover) = path.metadata() {
        let restricted = Permissions::from_mode(leftover.permissions().mode() & mode);
        std::fs::set_permissions(path, restricted).map_err(ClientError::file(path))?;
    }
    let opened = File::options().create(true).append(true).mode(mode).open(path);
    let file = opened.map_err(ClientError::file(path))?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => Err(ClientError::Usage(format!(
            "another command is writing {}; wait for it to finish, or choose another file name",
            path.display()
        ))),
        // Some network file systems do not support locks.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

/// An input that can be read several times, e.g. to detect its format and to resend it after a failover. A pipe can be
/// read only once, so its content is kept in a temporary file.
#[derive(Debug)]
pub struct InputFile {
    /// The path that the user specified.
    pub name: PathBuf,
    copy: Option<NamedTempFile>,
}

impl InputFile {
    /// Opens the file at `name`. If it is a pipe, reads the pipe to its end. Fails for the output of `pg_dump`.
    pub fn open(name: &Path) -> Result<InputFile, ClientError> {
        check_is_not_pg_dump_directory(name)?;
        let input = Self::open_or_copy(name)?;
        if pg_dump::is_dump(&input.read_head(pg_dump::HEAD_BYTES)?) {
            return Err(ClientError::PgDump(name.to_owned()));
        }
        Ok(input)
    }

    fn open_or_copy(name: &Path) -> Result<InputFile, ClientError> {
        let mut input = InputFile {
            name: name.to_owned(),
            copy: None,
        };
        let file = input.reopen()?;
        // On macOS, opening such a path duplicates a descriptor, so even a regular file does not start over.
        let is_descriptor = name.starts_with("/dev/stdin") || name.starts_with("/dev/fd");
        if name.is_file() && !is_descriptor {
            return Ok(input);
        }
        if name.is_dir() {
            return Err(ClientError::file(name)(ErrorKind::IsADirectory.into()));
        }
        let counter = ProgressCounter::new(None, ProgressUnit::Bytes);
        let _progress = ProgressBar::show(&counter);
        input.replace_content("copy", |out| {
            loop {
                let count = io::copy(&mut (&file).take(COPY_CHUNK_BYTES), out)?;
                counter.add(count);
                if count < COPY_CHUNK_BYTES {
                    return Ok(());
                }
            }
        })?;
        Ok(input)
    }

    /// Returns the path of a regular file with the content.
    pub fn path(&self) -> &Path {
        self.copy.as_ref().map_or(self.name.as_path(), NamedTempFile::path)
    }

    /// Opens the content at its start.
    pub fn reopen(&self) -> Result<File, ClientError> {
        File::open(self.path()).map_err(ClientError::file(&self.name))
    }

    /// Returns the first `count` bytes, or fewer if the content is shorter.
    pub fn read_head(&self, count: usize) -> Result<Vec<u8>, ClientError> {
        let mut head = Vec::new();
        let read = self.reopen()?.take(count as u64).read_to_end(&mut head);
        read.map_err(ClientError::file(&self.name))?;
        Ok(head)
    }

    /// Uses the output of `write` as the content from now on, without changing the user's file. `verb` names the
    /// operation in an error message.
    pub fn replace_content(
        &mut self,
        verb: &str,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), ClientError> {
        let copy = NamedTempFile::new().and_then(|copy| {
            let mut out = BufWriter::new(copy);
            write(&mut out)?;
            Ok(out.into_inner()?)
        });
        self.copy = Some(copy.map_err(|error| {
            let name = self.name.display();
            let directory = std::env::temp_dir();
            ClientError::Usage(format!("could not {verb} {name} to {}: {error}", directory.display()))
        })?);
        Ok(())
    }

    /// Returns whether the content is a SQLite database, and its length in bytes.
    ///
    /// # Errors
    ///
    /// Fails for a database whose content depends on a WAL or a hot journal.
    pub fn inspect(&self) -> Result<(bool, u64), ClientError> {
        let length = self.path().metadata().map_err(ClientError::file(&self.name))?.len();
        let is_sqlite = self.read_head(sqlite_header::MAGIC.len())? == sqlite_header::MAGIC;
        if is_sqlite && let Some(journal) = find_journal(&self.name, "")? {
            return Err(ClientError::Usage(format!(
                "{0} is incomplete without {1}; make a complete copy with: sqlite3 {0} \".backup copy.sqlite\", and \
                 restore that copy",
                self.name.display(),
                journal.display()
            )));
        }
        Ok((is_sqlite, length))
    }
}

/// Fails if `path` is a directory that `pg_dump` has written.
pub fn check_is_not_pg_dump_directory(path: &Path) -> Result<(), ClientError> {
    if pg_dump::is_dump_directory(path) {
        return Err(ClientError::PgDump(path.to_owned()));
    }
    Ok(())
}

/// Fails if the gzip file at `path`, e.g. `app.db.gz`, was compressed without its WAL or hot journal.
pub fn check_gzip_has_no_journal(path: &Path) -> Result<(), ClientError> {
    let original = path.with_extension("");
    let journal = match find_journal(&original, ".gz")? {
        Some(compressed) => Some(compressed),
        // An uncompressed journal belongs to the original file if that file still exists.
        None if original.exists() => None,
        None => find_journal(&original, "")?,
    };
    journal.map_or(Ok(()), |journal| {
        Err(ClientError::Usage(format!(
            "{} is incomplete without {}; decompress the files, make a complete copy with: sqlite3 {} \".backup \
             copy.sqlite\", and restore that copy",
            path.display(),
            journal.display(),
            original.display()
        )))
    })
}

fn check_output_has_no_journal(path: &Path) -> Result<(), ClientError> {
    find_journal(path, "")?.map_or(Ok(()), |journal| {
        Err(ClientError::Usage(format!(
            "SQLite would apply {1} to the new {0} and corrupt it; choose another file name, or close the programs that \
             use {0} and delete {1}",
            path.display(),
            journal.display()
        )))
    })
}

/// Returns the WAL or hot journal that SQLite would apply when it opens `database`, if there is one. `extension` is
/// appended to the journal's name.
///
/// Source: <https://sqlite.org/howtocorrupt.html#_mispairing_database_files_and_hot_journals>
fn find_journal(database: &Path, extension: &str) -> Result<Option<PathBuf>, ClientError> {
    // SQLite follows symbolic links before it derives the names.
    let database = database.canonicalize().unwrap_or_else(|_| database.to_owned());
    for suffix in ["-wal", "-journal"] {
        let path = append_suffix(&database, &format!("{suffix}{extension}"));
        let mut first_byte = [0];
        match File::open(&path).and_then(|mut file| file.read(&mut first_byte)) {
            // Both files start with a magic number. SQLite empties a file, or zeroes its header, to invalidate it.
            Ok(_) if first_byte != [0] => return Ok(Some(path)),
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(ClientError::file(path)(error)),
        }
    }
    Ok(None)
}

fn append_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
