//! A local copy of the application's databases as they are stored in the cluster. The copy is separate from the live
//! files that the application reads and writes.
//!
//! The owner is the machine that currently runs the application, and a standby is a machine that waits to take over
//! from it. A standby keeps its copy up to date, so that it has little to fetch when it takes over. The owner compares
//! new pages with its copy, so that a commit stores only the differences.
//!
//! ```text
//!  quorlite_run_page ── pages as of the last compaction ──┐
//!  quorlite_run_log  ── later commits ────────────────────┴──► one file per row of quorlite_run_file
//! ```
//!
//! Invariant: a log row is applied only to pages that are older than that row. This requires a check, because while a
//! compaction is in progress, `quorlite_run_page` already contains some pages that are newer than the last completed
//! compaction. For example, a page that already includes all changes up to log key 90 must not receive the delta from
//! key 85.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use serde_json::json;

use crate::cluster::{ClusterClient, ClusterError, JsonRow, decode_blob, integer_column};
use crate::delta::{decode_delta, decompress};
use crate::manifest::is_contained;
use crate::wal::read_at;

/// Number of `quorlite_run_page` rows that are fetched per request.
const PAGES_PER_REQUEST: usize = 1000;
/// Number of `quorlite_run_log` rows that are fetched per request. A row can be about 1 MiB.
const ROWS_PER_REQUEST: usize = 32;

/// Returns the lowest `quorlite_run_log` key that can belong to the application with ID `app`. The upper 16 bits of a
/// key contain the application ID.
pub fn first_log_key(app: i64) -> i64 {
    app << 48
}

/// Returns the key of a page in `quorlite_run_page`.
pub fn page_key(file: i64, page: u32) -> i64 {
    file << 32 | i64::from(page)
}

/// A replicated database file.
#[derive(Debug)]
pub struct StoredFile {
    /// Path relative to the data directory.
    pub path: String,
    /// Page size in bytes.
    pub page_size: u32,
    /// Size in bytes, or `None` before the first commit and after the file is deleted.
    pub length: Option<u64>,
    /// Whether a commit has deleted the file.
    is_removed: bool,
    content: File,
}

/// A failure to update the local copy.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// A request to the cluster failed.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A local file could not be read or written.
    #[error("could not access the local copy of the replicated files: {0}")]
    Disk(#[from] io::Error),
    /// The cluster no longer has log rows that the copy needs, because the copy fell behind or the cluster was restored
    /// from a backup. The whole copy must be fetched again.
    #[error("the local copy is too far behind the cluster")]
    Stale,
}

/// The local copy of one application's replicated files.
#[derive(Debug)]
pub struct LocalCopy {
    dir: PathBuf,
    app: i64,
    /// All files by ID.
    pub files: BTreeMap<i64, StoredFile>,
    /// Key of the last `quorlite_run_log` row that this copy has received.
    pub last_key: i64,
    /// Epoch of the log row `last_key`, or `None` if no log row has been read yet.
    last_epoch: Option<i64>,
    /// The `quorlite_run_log` rows up to and including this key have been compacted, which means that their changes
    /// have been merged into `quorlite_run_page`.
    pub compacted_through: i64,
    /// Pages that are newer in this copy than in `quorlite_run_page`. Maps a file ID and page number to the key of the
    /// last log row that changed the page.
    pub uncompacted: BTreeMap<(i64, u32), i64>,
    /// Pages fetched from `quorlite_run_page` that are ahead of the log position of this copy. Maps a file ID and page
    /// number to the log key of the compaction that wrote the page. Log rows up to that key must not be applied to the
    /// page.
    newer_pages: BTreeMap<(i64, u32), i64>,
    pending: PendingRows,
}

/// The log rows of a transaction whose last row has not arrived yet. Their bodies are buffered on disk, because a
/// transaction can be as large as the database.
#[derive(Debug, Default)]
struct PendingRows {
    epoch: i64,
    /// Log key, file ID and body length of each row.
    rows: Vec<(i64, i64, u64)>,
    bodies: Option<File>,
}

impl PendingRows {
    fn push(&mut self, dir: &Path, (k, file): (i64, i64), body: &[u8]) -> io::Result<()> {
        let bodies = match &mut self.bodies {
            Some(bodies) => bodies,
            none => none.insert(tempfile::tempfile_in(dir)?),
        };
        bodies.write_all(body)?;
        self.rows.push((k, file, body.len() as u64));
        Ok(())
    }
}

impl LocalCopy {
    /// Downloads all replicated files of application `app` into `dir`, replacing the directory's contents. The owner
    /// (the machine that runs the application) may keep committing during the download.
    fn fetch(cluster: &ClusterClient, app: i64, dir: &Path) -> Result<LocalCopy, CopyError> {
        if dir.exists() {
            std::fs::remove_dir_all(dir)?;
        }
        std::fs::create_dir_all(dir)?;
        let mut copy = LocalCopy {
            dir: dir.to_owned(),
            app,
            files: BTreeMap::new(),
            last_key: first_log_key(app),
            last_epoch: None,
            compacted_through: 0,
            uncompacted: BTreeMap::new(),
            newer_pages: BTreeMap::new(),
            pending: PendingRows::default(),
        };
        let mut seen = -1;
        loop {
            let compacted = copy.fetch_compacted_through(cluster)?;
            copy.fetch_files(cluster)?;
            for file in copy.files.keys().copied().collect::<Vec<_>>() {
                copy.fetch_pages(cluster, file, (seen, compacted))?;
            }
            // The file lengths must come from the same compaction as the pages. If another compaction has completed in
            // the meantime, loop again to fetch the pages that it wrote.
            if copy.fetch_files(cluster)? == compacted {
                copy.compacted_through = compacted;
                copy.last_key = compacted;
                break;
            }
            seen = compacted;
        }
        copy.newer_pages.retain(|_, seq| *seq > copy.compacted_through);
        copy.truncate_files()?;
        while copy.fetch_commits(cluster)? {}
        Ok(copy)
    }

    /// Like [`LocalCopy::fetch`], but retries if the cluster does not respond, or if log rows that the copy still needs
    /// are deleted during the download.
    pub fn fetch_with_retry(cluster: &ClusterClient, app: i64, dir: &Path) -> Result<LocalCopy, CopyError> {
        loop {
            match LocalCopy::fetch(cluster, app, dir) {
                Err(CopyError::Stale | CopyError::Cluster(ClusterError::Unknown(_))) => {}
                fetched => return fetched,
            }
        }
    }

    /// Truncates each file to its committed length. Skips files that contain pages newer than the last applied log row,
    /// because those pages may lie beyond the committed length.
    pub fn truncate_files(&self) -> io::Result<()> {
        for (id, file) in &self.files {
            if self
                .newer_pages
                .range((*id, 0)..=(*id, u32::MAX))
                .all(|(_, seq)| *seq <= self.last_key)
            {
                file.content.set_len(file.length.unwrap_or_default())?;
            }
        }
        Ok(())
    }

    /// Returns the key and epoch of the last log row in this copy. The epoch identifies the period of ownership during
    /// which the row was written. It is 0 if this copy never read the row, e.g. because compaction had already deleted
    /// it.
    pub fn last_row(&self) -> (i64, i64) {
        (self.last_key, self.last_epoch.unwrap_or_default())
    }

    fn fetch_compacted_through(&self, cluster: &ClusterClient) -> Result<i64, ClusterError> {
        let rows = cluster.query_with_retry(&[json!(["SELECT fold FROM quorlite_run_app WHERE id=?", self.app])])?;
        rows[0]
            .first()
            .map(|row| integer_column(row, 0))
            .ok_or_else(missing_application_error)
    }

    /// Fetches the list of files and their lengths as of the last compaction, and returns that compaction's log key.
    fn fetch_files(&mut self, cluster: &ClusterClient) -> Result<i64, CopyError> {
        let rows = cluster.query_with_retry(&[
            json!(["SELECT fold FROM quorlite_run_app WHERE id=?", self.app]),
            json!([
                "SELECT id, path, page_size, bytes FROM quorlite_run_file WHERE app=?",
                self.app
            ]),
        ])?;
        for row in &rows[1] {
            let bytes = row.get(3).and_then(serde_json::Value::as_i64);
            self.add_file_if_missing(row)?;
            if let Some(file) = self.files.get_mut(&integer_column(row, 0)) {
                file.length = bytes.and_then(|bytes| u64::try_from(bytes).ok());
                file.is_removed = bytes == Some(-1);
            }
        }
        let app_row = rows[0].first().ok_or_else(missing_application_error)?;
        Ok(integer_column(app_row, 0))
    }

    /// Adds the file that a `quorlite_run_file` row (ID, path, page size) describes, unless the copy has that file.
    fn add_file_if_missing(&mut self, row: &JsonRow) -> io::Result<()> {
        let (id, path) = (integer_column(row, 0), row[1].as_str().unwrap_or_default());
        if self.files.contains_key(&id) {
            return Ok(());
        }
        self.add_file(id, path, integer_column(row, 2) as u32)
    }

    /// Adds a file that exists in the cluster. The file is empty until its pages are written.
    pub fn add_file(&mut self, id: i64, path: &str, page_size: u32) -> io::Result<()> {
        if !is_contained(Path::new(path)) {
            return Err(io::Error::other(format!(
                "database {path} is outside the data directory"
            )));
        }
        let content = File::options()
            .create(true)
            .truncate(true)
            .read(true)
            .write(true)
            .open(self.dir.join(id.to_string()))?;
        let file = StoredFile {
            path: path.to_owned(),
            page_size,
            length: None,
            is_removed: false,
            content,
        };
        self.files.insert(id, file);
        Ok(())
    }

    /// Fetches the pages of `file` that were compacted at a log key greater than `seen`. `seen` is the log key up to
    /// which the previous download pass fetched all pages, or -1 in the first pass. `compacted` is the log key of the
    /// last completed compaction. Pages that are newer than `compacted` are also recorded in `newer_pages`.
    fn fetch_pages(
        &mut self,
        cluster: &ClusterClient,
        file: i64,
        (seen, compacted): (i64, i64),
    ) -> Result<(), CopyError> {
        let mut from = page_key(file, 0);
        loop {
            let query = json!([
                "SELECT k, seq, data FROM quorlite_run_page WHERE k BETWEEN ? AND ? AND seq>? ORDER BY k LIMIT ?",
                from,
                page_key(file, u32::MAX),
                seen,
                PAGES_PER_REQUEST
            ]);
            let rows = cluster.query_with_retry(&[query])?;
            let Some(stored) = self.files.get(&file) else {
                return Ok(());
            };
            for row in &rows[0] {
                let page = (integer_column(row, 0) & i64::from(u32::MAX)) as u32;
                stored
                    .content
                    .write_all_at(&decode_blob(&row[2])?, u64::from(page) * u64::from(stored.page_size))?;
                if integer_column(row, 1) > compacted {
                    self.newer_pages.insert((file, page), integer_column(row, 1));
                }
                from = integer_column(row, 0) + 1;
            }
            if rows[0].len() < PAGES_PER_REQUEST {
                return Ok(());
            }
        }
    }

    /// Fetches and applies the next batch of log rows. Returns `true` if the batch was full, so that more rows may be
    /// available.
    pub fn fetch_commits(&mut self, cluster: &ClusterClient) -> Result<bool, CopyError> {
        let rows = cluster.query(&[
            json!(["SELECT fold FROM quorlite_run_app WHERE id=?", self.app]),
            json!([
                "SELECT k, epoch, more, file, body FROM quorlite_run_log WHERE k BETWEEN ? AND ? ORDER BY k LIMIT ?",
                self.last_key,
                first_log_key(self.app + 1) - 1,
                ROWS_PER_REQUEST
            ]),
        ])?;
        let mut log = rows[1].iter().peekable();
        // If this copy has already read a log row, the result must start with that same row. This proves that the
        // cluster's log still continues from the state of this copy.
        if let Some(epoch) = self.last_epoch {
            let is_same = |row: &&JsonRow| integer_column(row, 0) == self.last_key && integer_column(row, 1) == epoch;
            log.next_if(is_same).ok_or(CopyError::Stale)?;
        } else {
            log.next_if(|row| integer_column(row, 0) == self.last_key);
        }
        for row in log {
            if integer_column(row, 0) != self.last_key + 1 {
                return Err(CopyError::Stale);
            }
            self.apply_row(cluster, row)?;
        }
        let compacted = rows[0].first().map_or(0, |row| integer_column(row, 0));
        if compacted > self.compacted_through {
            self.compacted_through = compacted;
            self.uncompacted.retain(|_, k| *k > compacted);
        }
        Ok(rows[1].len() == ROWS_PER_REQUEST)
    }

    /// Applies a log row, or buffers it until the last row of its transaction arrives.
    fn apply_row(&mut self, cluster: &ClusterClient, row: &JsonRow) -> Result<(), CopyError> {
        let (k, epoch, has_more) = (
            integer_column(row, 0),
            integer_column(row, 1),
            integer_column(row, 2) != 0,
        );
        if self.pending.epoch != epoch || row[4].is_null() {
            // Discard any buffered rows. They belong to a transaction that a former owner never completed.
            self.pending = PendingRows {
                epoch,
                ..PendingRows::default()
            };
        }
        // A log row without a file ID contains no pages. It marks a takeover or a change to the manifest.
        if !row[3].is_null() {
            let (file, body) = (integer_column(row, 3), decode_blob(&row[4])?);
            if !self.files.contains_key(&file) {
                self.fetch_new_files(cluster)?;
            }
            if has_more {
                self.pending.push(&self.dir, (k, file), &body)?;
            } else {
                self.apply_pending_rows()?;
                self.apply_delta(k, file, &body)?;
                self.remove_superseded_files();
            }
        }
        self.last_key = k;
        self.last_epoch = Some(epoch);
        Ok(())
    }

    fn fetch_new_files(&mut self, cluster: &ClusterClient) -> Result<(), CopyError> {
        let query = json!([
            "SELECT id, path, page_size FROM quorlite_run_file WHERE app=?",
            self.app
        ]);
        for row in &cluster.query_with_retry(&[query])?[0] {
            self.add_file_if_missing(row)?;
        }
        Ok(())
    }

    fn apply_pending_rows(&mut self) -> io::Result<()> {
        let pending = std::mem::take(&mut self.pending);
        self.pending.epoch = pending.epoch;
        let Some(mut bodies) = pending.bodies else {
            return Ok(());
        };
        bodies.seek(SeekFrom::Start(0))?;
        for (k, file, length) in pending.rows {
            let mut body = vec![0; length as usize];
            bodies.read_exact(&mut body)?;
            self.apply_delta(k, file, &body)?;
        }
        Ok(())
    }

    fn apply_delta(&mut self, k: i64, file: i64, body: &[u8]) -> io::Result<()> {
        let Some(stored) = self.files.get_mut(&file) else {
            // The file has since been replaced and deleted from the cluster.
            return Ok(());
        };
        let content = decompress(body)?;
        let (length, changes) = decode_delta(&content, stored.page_size as usize)?;
        for change in changes {
            let page = (file, change.page);
            if self.newer_pages.get(&page).is_some_and(|seq| *seq >= k) {
                continue;
            }
            let at = u64::from(change.page) * u64::from(stored.page_size) + u64::from(change.offset);
            stored.content.write_all_at(change.bytes, at)?;
            self.uncompacted.insert(page, k);
        }
        // Do not truncate a file that has pages newer than this log row. The file may have grown since the row was
        // written, so those pages may lie beyond the length that the row records.
        let has_newer = self
            .newer_pages
            .range((file, 0)..=(file, u32::MAX))
            .any(|(_, seq)| *seq >= k);
        if !has_newer {
            stored.content.set_len(length.unwrap_or_default())?;
        }
        stored.length = length;
        stored.is_removed = length.is_none();
        Ok(())
    }

    /// Deletes each file that has been replaced by a newer file with the same path.
    pub fn remove_superseded_files(&mut self) {
        let live_files = self.latest_files();
        let superseded = |id: &i64, file: &StoredFile| live_files.get(&file.path).is_some_and(|newest| newest > id);
        for (id, _) in self.files.extract_if(.., |id, file| superseded(id, file)) {
            // A leftover file only wastes disk space until the next start.
            let _ = std::fs::remove_file(self.dir.join(id.to_string()));
        }
    }

    /// Maps each path to the ID of the newest committed file with that path. The result includes deleted files, whose
    /// `length` is `None`.
    pub fn latest_files(&self) -> BTreeMap<String, i64> {
        let committed = self
            .files
            .iter()
            .filter(|(_, file)| file.length.is_some() || file.is_removed);
        committed.map(|(id, file)| (file.path.clone(), *id)).collect()
    }

    /// Maps the path of each file that currently exists to its ID.
    pub fn live_files(&self) -> BTreeMap<String, i64> {
        let mut files = self.latest_files();
        files.retain(|_, id| self.files[id].length.is_some());
        files
    }

    /// Reads a page. Returns `None` if the file does not contain the whole page.
    pub fn read_page(&self, file: i64, page: u32) -> io::Result<Option<Vec<u8>>> {
        let Some(stored) = self.files.get(&file) else {
            return Ok(None);
        };
        let mut content = vec![0; stored.page_size as usize];
        let at = u64::from(page) * u64::from(stored.page_size);
        let is_inside = at + u64::from(stored.page_size) <= stored.length.unwrap_or_default();
        let is_complete = is_inside && read_at(&stored.content, &mut content, at)? == content.len();
        Ok(is_complete.then_some(content))
    }

    /// Reads a page of `file`. The result is shorter than the page size if the file ends within the page, and empty if
    /// the page is beyond the end of the file.
    pub fn read_partial_page(&self, file: i64, page: u32) -> io::Result<Vec<u8>> {
        let Some(stored) = self.files.get(&file) else {
            return Ok(Vec::new());
        };
        let mut content = vec![0; stored.page_size as usize];
        let count = read_at(
            &stored.content,
            &mut content,
            u64::from(page) * u64::from(stored.page_size),
        )?;
        content.truncate(count);
        Ok(content)
    }

    /// Writes a page to the copy. `k` is the key of the log row in which the owner will store the change.
    pub fn write_page(&mut self, file: i64, page: u32, content: &[u8], k: i64) -> io::Result<()> {
        if let Some(stored) = self.files.get(&file) {
            let at = u64::from(page) * u64::from(stored.page_size);
            stored.content.write_all_at(content, at)?;
            self.uncompacted.insert((file, page), k);
        }
        Ok(())
    }

    /// Sets a file's length after one of the owner's commits. `None` marks the file as deleted.
    pub fn set_length(&mut self, file: i64, length: Option<u64>) -> io::Result<()> {
        if let Some(stored) = self.files.get_mut(&file) {
            stored.content.set_len(length.unwrap_or_default())?;
            stored.length = length;
            stored.is_removed = length.is_none();
        }
        Ok(())
    }

    /// Returns the local path where the content of `file` is stored.
    pub fn local_path(&self, file: i64) -> PathBuf {
        self.dir.join(file.to_string())
    }
}

fn missing_application_error() -> ClusterError {
    ClusterError::Rejected("the application no longer exists in the cluster".to_owned())
}
