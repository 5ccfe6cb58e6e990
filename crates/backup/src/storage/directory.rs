//! The storage backend for a local or mounted directory.

use std::collections::BinaryHeap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use common::config_file::{ConfigObject, ConfigResult};
use futures_util::TryStreamExt;
use serde_json::json;
use tempfile::NamedTempFile;

use crate::blocking::{read_chunks, run_blocking};
use crate::error::Error;
use crate::storage::mount::MountCheck;
use crate::storage::object::{Chunks, ListedObject, Objects, Page, paginate, single_chunk};

/// The file that describes the latest backup, as in rqlite.
const METADATA_FILE: &str = "METADATA.json";

/// The files that rqlite keeps next to its backups. A file system may ignore their case.
const RESERVED_NAMES: [&str; 3] = [METADATA_FILE, "METADATA.json.tmp", ".touch"];

/// A listing page has one object for each this many bytes of the memory limit, up to [`PAGE_SIZE_MAX`]. Pages are large,
/// because each page reads the whole directory.
const MEMORY_BYTES_PER_LISTED_OBJECT: usize = 1024;
const PAGE_SIZE_MAX: usize = 100_000;

/// The suffix of temporary files that are still being written.
const TEMP_SUFFIX: &str = ".unfinished";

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
pub(crate) struct Directory {
    pub dir: PathBuf,
    pub mount: Arc<MountCheck>,
}

impl Directory {
    /// Does not access the directory, which may be read-only or missing.
    pub fn new(sub: &ConfigObject) -> ConfigResult<Self> {
        let dir = PathBuf::from(sub.required_string("dir")?);
        let name = sub.required_string("name")?;
        if !dir.is_absolute() {
            return Err("`dir` must be an absolute path".to_owned());
        }
        let is_reserved = RESERVED_NAMES
            .iter()
            .any(|reserved| name.eq_ignore_ascii_case(reserved));
        if name.contains(['/', '\\']) || name.contains("..") || is_reserved {
            return Err(format!(
                "`name` must be a plain file name: it must not contain slashes or \"..\", and must not be one of {}",
                RESERVED_NAMES.join(", ")
            ));
        }
        let mount = Arc::new(MountCheck::new(dir.join(format!("{name}.archive"))));
        Ok(Self { dir, mount })
    }

    /// Fails if the directory has lost its repository, e.g. because its disk is not mounted.
    pub async fn check_mounted(&self) -> Result<(), Error> {
        let mount = self.mount.clone();
        let checked = run_blocking(move || mount.check()).await;
        checked.map(drop).map_err(Error::file("use the backup directory"))
    }

    /// Creates the directory if necessary, and checks that it is writable.
    pub fn check_writable(&self) -> Result<(), Error> {
        let what = format!("write to the backup directory {}", self.dir.display());
        self.create_temp_file(&self.dir).map(drop).map_err(Error::file(what))
    }

    /// Creates the directory `target_dir`, and a temporary file that only its owner can access. The file is deleted on
    /// drop.
    fn create_temp_file(&self, target_dir: &Path) -> io::Result<NamedTempFile> {
        let has_repository = self.mount.check()?;
        // An existing repository is never created again, because its disk may have been unmounted since the check.
        if !has_repository || target_dir.parent() == Some(&self.mount.repository) {
            let created = DirBuilder::new()
                .recursive(!has_repository)
                .mode(0o755)
                .create(target_dir);
            created.or_else(|error| if target_dir.is_dir() { Ok(()) } else { Err(error) })?;
        }
        let mut builder = tempfile::Builder::new();
        builder.prefix(".").suffix(TEMP_SUFFIX).tempfile_in(&self.dir)
    }

    /// See [`super::Destination::list`].
    pub(super) fn list(&self, prefix: &str, offset: &str) -> Objects<'static> {
        let (dir, start) = prefix.rsplit_once('/').unwrap_or(("", prefix));
        let (dir, start) = (self.dir.join(dir), start.to_owned());
        let count = (memory::limit() / MEMORY_BYTES_PER_LISTED_OBJECT).clamp(1, PAGE_SIZE_MAX);
        let mount = self.mount.clone();
        paginate(offset.to_owned(), move |after| {
            let (dir, start, mount) = (dir.clone(), start.clone(), mount.clone());
            run_blocking(move || mount.check().and_then(|_| list_page(&dir, &start, &after, count, 3)))
        })
    }

    pub fn get(&self, name: &str) -> io::Result<Chunks<'static>> {
        self.mount.check()?;
        File::open(self.dir.join(name)).map(read_chunks)
    }

    /// Writes the object to a temporary file, fsyncs it, renames it to `name`, and fsyncs its directory.
    pub async fn put(&self, name: &str, mut body: Chunks<'_>) -> io::Result<()> {
        let path = self.dir.join(name);
        let dir = path.parent().unwrap_or(&self.dir).to_owned();
        let mut file = self.create_temp_file(&dir)?;
        while let Some(chunk) = body.try_next().await? {
            file = run_blocking(move || file.write_all(&chunk).map(|()| file)).await?;
        }
        let persisting = run_blocking(move || {
            file.as_file().sync_all()?;
            file.persist(path)?;
            File::open(dir)?.sync_all()
        });
        persisting.await
    }

    /// Records for rqlite's tools that the file `name` is the latest backup, and removes abandoned temporary files.
    pub async fn announce(&self, name: &str, index: u64) -> Result<(), Error> {
        remove_abandoned_files(&self.dir);
        let metadata = json!({
            "id": index.to_string(),
            "timestamp": jiff::Timestamp::now().as_millisecond(),
            "name": self.dir.join(name).to_string_lossy(),
        });
        let put = self.put(METADATA_FILE, single_chunk(metadata.to_string())).await;
        put.map_err(Error::file(format!("write {}/{METADATA_FILE}", self.dir.display())))
    }
}

/// Returns the first `count` files in `dir` whose names begin with `start` and sort after `after`. Starts over if a file
/// vanishes, up to `attempts` times in total.
pub(super) fn list_page(dir: &Path, start: &str, after: &str, count: usize, attempts: u32) -> io::Result<Page> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Page::default()),
        entries => entries?,
    };
    let mut names = BinaryHeap::<String>::new();
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.as_str() <= after || !name.starts_with(start) {
            continue;
        }
        if names.len() < count {
            names.push(name);
        } else if let Some(mut largest) = names.peek_mut().filter(|largest| name < **largest) {
            *largest = name;
        }
    }
    let names = names.into_sorted_vec();
    let next = names.get(count - 1).cloned();
    let mut objects = Vec::new();
    for name in names {
        match fs::metadata(dir.join(&name)) {
            Ok(file) => objects.push(ListedObject {
                name,
                bytes: file.len(),
                version: format!("{}.{} {}", file.mtime(), file.mtime_nsec(), file.ino()),
            }),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            // A compaction may have replaced the file with another file that this listing has missed.
            Err(_) if attempts > 1 => return list_page(dir, start, after, count, attempts - 1),
            Err(_) => {}
        }
    }
    Ok((objects, next))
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
