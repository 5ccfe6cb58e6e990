//! The storage backend for a local or mounted directory.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::blocking::run_blocking;
use crate::error::{Error, StorageError};
use crate::storage::object::{BackupMetadata, Download, LIST_PAGE_SIZE, ListedObject, ObjectUpload, StoredBackup};

/// The file that describes the latest backup, as in rqlite.
const METADATA_FILE: &str = "METADATA.json";

/// The directory that holds the metadata of each backup, as `NAME.json`.
const METADATA_DIR: &str = ".metadata";

/// The suffix of temporary files that are still being written.
const TEMP_SUFFIX: &str = ".unfinished";

/// Number of bytes that are read at a time from a file in a backup directory.
const FILE_READ_CHUNK_BYTES: u64 = 256 * 1024;

/// A temporary file older than this is considered abandoned, because no backup takes this long to write.
const TEMP_FILE_AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// A local or mounted directory.
///
/// ```text
///  DIR/main.sqlite        the backup: written to a temporary file, fsynced and renamed
///  DIR/METADATA.json      {"id":"INDEX","timestamp":UNIX_MS,"name":"/full/path/of/latest","revision":"…"}
///  DIR/.metadata/NAME.json   the same for each backup, in place of the object metadata of a bucket
///  DIR/.….unfinished      temporary files, including files destined for a subdirectory
/// ```
#[derive(Debug)]
pub(super) struct Directory {
    pub dir: PathBuf,
}

impl Directory {
    /// Creates the configured directory if necessary, and checks that it is writable.
    pub fn new(sub: &ConfigObject) -> ConfigResult<Self> {
        let dir = PathBuf::from(sub.required_string("dir")?);
        let name = sub.required_string("name")?;
        if !dir.is_absolute() {
            return Err("`dir` must be an absolute path".to_owned());
        }
        if name.contains(['/', '\\']) || name.contains("..") || name == METADATA_FILE {
            return Err(
                "`name` must be a plain file name: it must not contain slashes or \"..\", and must not be \
                 METADATA.json"
                    .to_owned(),
            );
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let probed = created.and_then(|()| create_temp_file(&dir).map(drop));
        probed.map_err(|error| format!("`dir`: could not write to {}: {error}", dir.display()))?;
        Ok(Self { dir })
    }

    pub fn list(&self) -> Result<Vec<ListedObject>, Error> {
        list_dir(&self.dir).map_err(Error::file(format!("list {}", self.dir.display())))
    }

    /// See [`super::Destination::list_page`].
    pub fn list_page(&self, dir: &str, after: &str) -> Result<Vec<ListedObject>, Error> {
        let path = self.dir.join(dir);
        let mut page = match list_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            found => found.map_err(Error::file(format!("list {}", path.display())))?,
        };
        page.retain(|file| file.name.as_str() > after);
        page.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        page.truncate(LIST_PAGE_SIZE);
        Ok(page)
    }

    /// Streams the file called `name`.
    pub fn get(&self, name: &str) -> Result<Download, Error> {
        let path = self.dir.join(name);
        let file = File::open(&path).map_err(Error::file(format!("read {}", path.display())))?;
        Ok(Box::pin(stream::try_unfold(file, |file| async move {
            let read = run_blocking(move || {
                let mut bytes = Vec::new();
                (&file).take(FILE_READ_CHUNK_BYTES).read_to_end(&mut bytes)?;
                Ok((bytes, file))
            });
            let (bytes, file) = read
                .await
                .map_err(|error| StorageError::from_message(error.to_string()))?;
            Ok((!bytes.is_empty()).then(|| (bytes.into(), file)))
        })))
    }

    fn metadata_path(&self, name: &str) -> PathBuf {
        self.dir.join(METADATA_DIR).join(format!("{name}.json"))
    }

    /// Reads the metadata of the backup called `name`, which is empty if another program stored the file.
    pub fn read_metadata(&self, name: &str) -> Result<StoredBackup, Error> {
        let path = self.dir.join(name);
        let modified = fs::metadata(&path).and_then(|file| file.modified());
        let time = modified.map_err(Error::file(format!("read {}", path.display())))?;
        let path = self.metadata_path(name);
        let bytes = ignore_not_found(fs::read(&path)).map_err(Error::file(format!("read {}", path.display())))?;
        let metadata: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let field = |name: &str| metadata[name].as_str().unwrap_or_default();
        let metadata = BackupMetadata {
            index: field("id").parse().unwrap_or(0),
            revision: field("revision").to_owned(),
        };
        Ok(StoredBackup { metadata, time })
    }

    /// Writes the object to a temporary file, fsyncs it and renames it to `name`. For a backup, also replaces the
    /// metadata files.
    pub async fn put(&self, name: &str, upload: ObjectUpload<'_>) -> Result<u64, Error> {
        let path = self.dir.join(name);
        let what = || format!("write {}", path.display());
        let dir = path.parent().unwrap_or(&self.dir).to_owned();
        if upload.metadata.is_some() {
            remove_abandoned_files(&self.dir);
        }
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&dir);
        let mut file = created
            .and_then(|()| create_temp_file(&self.dir))
            .map_err(Error::file(what()))?;
        let mut body = upload.body;
        let mut sent = 0;
        while let Some(chunk) = body.next().await {
            let chunk = chunk.map_err(|error| Error::Copy(error.0))?;
            sent += chunk.len() as u64;
            file = run_blocking(move || file.write_all(&chunk).map(|()| file))
                .await
                .map_err(Error::file(what()))?;
            (upload.progress)(sent);
        }
        let metadata = upload.metadata.map(|backup| {
            json!({
                "id": backup.index.to_string(),
                "timestamp": chrono::Utc::now().timestamp_millis(),
                "name": path.to_string_lossy(),
                "revision": backup.revision,
            })
        });
        let written = path.clone();
        let metadata_path = self.metadata_path(name);
        let finished = run_blocking(move || {
            let Some(metadata) = metadata else {
                return persist_durably(file, &dir, &written);
            };
            // Remove the old metadata first. A crash then leaves a backup without a history, which is never
            // overwritten or expired, instead of a backup with the history of its predecessor.
            let metadata_dir = dir.join(METADATA_DIR);
            DirBuilder::new().recursive(true).mode(0o755).create(&metadata_dir)?;
            file.as_file().sync_all()?;
            ignore_not_found(fs::remove_file(&metadata_path))?;
            File::open(&metadata_dir)?.sync_all()?;
            persist_durably(file, &dir, &written)?;
            for (parent, path) in [(&metadata_dir, metadata_path), (&dir, dir.join(METADATA_FILE))] {
                let mut file = create_temp_file(&dir)?;
                file.write_all(metadata.to_string().as_bytes())?;
                persist_durably(file, parent, &path)?;
            }
            Ok(())
        });
        finished.await.map_err(Error::file(what()))?;
        Ok(sent)
    }

    pub fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.dir.join(name);
        let removed = fs::remove_file(&path).and_then(|()| ignore_not_found(fs::remove_file(self.metadata_path(name))));
        removed.map_err(Error::file(format!("remove {}", path.display())))
    }
}

fn ignore_not_found<T: Default>(result: io::Result<T>) -> io::Result<T> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        result => result,
    }
}

fn list_dir(dir: &Path) -> io::Result<Vec<ListedObject>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // The file may have been deleted since the directory was read.
        let Ok((modified, bytes)) = entry.metadata().and_then(|file| Ok((file.modified()?, file.len()))) else {
            continue;
        };
        found.push(ListedObject {
            modified_us: DateTime::<Utc>::from(modified).timestamp_micros(),
            name: entry.file_name().to_string_lossy().into_owned(),
            bytes,
        });
    }
    Ok(found)
}

/// Creates a temporary file that only its owner can access. The file is deleted on drop.
fn create_temp_file(dir: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .prefix(".")
        .suffix(TEMP_SUFFIX)
        .tempfile_in(dir)
}

/// Deletes temporary files left by killed processes. Recent files are kept, because another node may be writing them.
fn remove_abandoned_files(dir: &Path) {
    let is_abandoned = |path: &Path| {
        let modified = fs::metadata(path).and_then(|metadata| metadata.modified());
        let age = modified.ok().and_then(|at| at.elapsed().ok());
        path.to_string_lossy().ends_with(TEMP_SUFFIX) && age.is_some_and(|age| age > TEMP_FILE_AGE_MAX)
    };
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if is_abandoned(&entry.path()) {
            // Ignore errors, because a leftover file only wastes disk space.
            fs::remove_file(entry.path()).ok();
        }
    }
}

/// Fsyncs the file, renames it to `path`, and fsyncs the directory.
fn persist_durably(file: NamedTempFile, dir: &Path, path: &Path) -> io::Result<()> {
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}
