//! The storage backend for a local or mounted directory.

use std::collections::BinaryHeap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use common::config_file::{ConfigObject, ConfigResult};
use futures_util::{StreamExt, stream};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::blocking::run_blocking;
use crate::error::{Error, StorageError};
use crate::storage::object::{Download, ListedObject, ObjectUpload, Page};

/// The file that describes the latest backup, as in rqlite.
const METADATA_FILE: &str = "METADATA.json";

/// A listing page has one object for each this many bytes of the memory limit, up to [`PAGE_SIZE_MAX`]. Pages are large,
/// because each page reads the whole directory.
const MEMORY_BYTES_PER_LISTED_OBJECT: usize = 1024;
const PAGE_SIZE_MAX: usize = 100_000;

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
///  DIR/METADATA.json      {"id":"INDEX","timestamp":UNIX_MS,"name":"/full/path/of/latest"}
///  DIR/.….unfinished      temporary files, including files destined for a subdirectory
/// ```
#[derive(Debug)]
pub(super) struct Directory {
    pub dir: PathBuf,
}

impl Directory {
    /// Does not access the directory, which may be read-only or missing.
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
        Ok(Self { dir })
    }

    /// Creates the directory if necessary, and checks that it is writable.
    pub fn check_writable(&self) -> ConfigResult<()> {
        let created = DirBuilder::new().recursive(true).mode(0o755).create(&self.dir);
        let probed = created.and_then(|()| create_temp_file(&self.dir).map(drop));
        probed.map_err(|error| format!("`dir`: could not write to {}: {error}", self.dir.display()))
    }

    pub async fn list(&self) -> Result<Vec<ListedObject>, Error> {
        Ok(self.list_first("", "", usize::MAX).await?.objects)
    }

    /// See [`super::Destination::list_dir`].
    pub async fn list_page(&self, dir: &str, after: &str) -> Result<Page, Error> {
        let count = (memory::limit() / MEMORY_BYTES_PER_LISTED_OBJECT).clamp(1, PAGE_SIZE_MAX);
        self.list_first(dir, after, count).await
    }

    async fn list_first(&self, dir: &str, after: &str, count: usize) -> Result<Page, Error> {
        let path = self.dir.join(dir);
        let what = format!("list {}", path.display());
        let after = after.to_owned();
        let page = run_blocking(move || list_dir(&path, &after, count, 3)).await;
        page.map_err(Error::file(what))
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

    /// Writes the object to a temporary file, fsyncs it and renames it to `name`.
    pub async fn put(&self, name: &str, upload: ObjectUpload<'_>) -> Result<u64, Error> {
        let path = self.dir.join(name);
        let what = || format!("write {}", path.display());
        let dir = path.parent().unwrap_or(&self.dir).to_owned();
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
        let written = path.clone();
        let finished = run_blocking(move || persist_durably(file, &dir, &written));
        finished.await.map_err(Error::file(what()))?;
        Ok(sent)
    }

    /// Writes rqlite's description of the latest backup, and removes abandoned temporary files.
    pub async fn announce(&self, name: &str, index: u64) -> Result<(), Error> {
        remove_abandoned_files(&self.dir);
        let metadata = json!({
            "id": index.to_string(),
            "timestamp": Utc::now().timestamp_millis(),
            "name": self.dir.join(name).to_string_lossy(),
        });
        let upload = ObjectUpload::from_bytes(metadata.to_string().into());
        self.put(METADATA_FILE, upload).await.map(drop)
    }

    pub fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.dir.join(name);
        fs::remove_file(&path).map_err(Error::file(format!("remove {}", path.display())))
    }
}

/// Returns the first `count` files in `dir` whose names sort after `after`. Starts over if a file vanishes, up to
/// `attempts` times in total.
fn list_dir(dir: &Path, after: &str, count: usize, attempts: u32) -> io::Result<Page> {
    let mut page = Page {
        objects: Vec::new(),
        is_last: true,
    };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(page),
        entries => entries?,
    };
    let mut names = BinaryHeap::<String>::new();
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.as_str() <= after {
            continue;
        }
        if names.len() < count {
            names.push(name);
            continue;
        }
        page.is_last = false;
        if let Some(mut largest) = names.peek_mut().filter(|largest| name < **largest) {
            *largest = name;
        }
    }
    for name in names.into_sorted_vec() {
        match fs::metadata(dir.join(&name)) {
            Ok(file) => page.objects.push(ListedObject {
                modified_us: DateTime::<Utc>::from(file.modified()?).timestamp_micros(),
                bytes: file.len(),
                name,
            }),
            // A compaction may have replaced the file with one that this listing has missed.
            Err(error) if error.kind() == io::ErrorKind::NotFound && attempts > 1 => {
                return list_dir(dir, after, count, attempts - 1);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(page)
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
