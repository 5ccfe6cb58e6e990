//! Transfers the manifest and the chunks of ordinary files (see [`crate::manifest`]) to and from the cluster.
//!
//! A chunk is always uploaded before the first entry that refers to it. Uploading a chunk changes no file, so uploads
//! need no ordering and run concurrently with commits. Entries are changed and chunks are deleted only through
//! [`Owner::commit_statements`](crate::owner::Owner::commit_statements).

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::Error;
use crate::cluster::{ClusterClient, ClusterError, JsonRow, JsonStatement, decode_blob, encode_blob};
use crate::manifest::{Entry, Manifest, hash_chunk, is_contained};
use crate::owner::{OwnerError, execute_until_accepted};

/// Target size of one upload request. The size is small because commits wait while the cluster applies the request.
const UPLOAD_REQUEST_BYTES: usize = 256 * 1024;
/// Number of chunks that are downloaded per request.
const CHUNKS_PER_REQUEST: usize = 32;
/// Number of entries or hashes that are listed per request.
const ROWS_PER_REQUEST: usize = 2000;

/// Returns the statement that stores `entry` at `path` in the cluster's manifest, or deletes the path if `entry` is
/// `None`.
pub fn entry_statement(app: i64, path: &Path, entry: Option<&Entry>) -> JsonStatement {
    // The data directory itself has an empty path. Prefix a slash, so that no key is empty.
    let key = encode_blob(&[b"/", path.as_os_str().as_bytes()].concat());
    let entry = entry.map(|entry| json!(entry).to_string());
    match entry {
        Some(entry) => json!(["REPLACE INTO quorlite_run_entry VALUES(?, ?, ?)", app, key, entry]),
        None => json!(["DELETE FROM quorlite_run_entry WHERE app=? AND path=?", app, key]),
    }
}

/// Downloads the manifest of application `app`.
pub fn fetch_manifest(cluster: &ClusterClient, app: i64) -> Result<Manifest, ClusterError> {
    let sql = "SELECT path, entry FROM quorlite_run_entry WHERE app=? AND path>? ORDER BY path LIMIT ?";
    let corrupt = |reason: String| ClusterError::Rejected(format!("the manifest in the cluster is corrupt: {reason}"));
    let mut manifest = Manifest::new();
    for row in list_rows(cluster, sql, app, |key| Ok(encode_blob(&decode_blob(key)?)))? {
        let path = PathBuf::from(OsStr::from_bytes(decode_blob(&row[0])?.get(1..).unwrap_or_default()));
        let entry = serde_json::from_str(row[1].as_str().unwrap_or_default());
        let entry: Entry = entry.map_err(|error| corrupt(error.to_string()))?;
        // Reject path traversal. Check the hashes too, because they are used as file names in the chunk cache.
        if !is_contained(&path) || entry.chunks.iter().any(|hash| hash.contains(['/', '.'])) {
            return Err(corrupt(format!(
                "the entry for {} refers to another directory",
                path.display()
            )));
        }
        manifest.insert(path, entry);
    }
    Ok(manifest)
}

/// Returns the hashes of all chunks that the cluster stores for application `app`.
pub fn list_chunks(cluster: &ClusterClient, app: i64) -> Result<BTreeSet<String>, ClusterError> {
    let sql = "SELECT hash FROM quorlite_run_chunk WHERE app=? AND hash>? ORDER BY hash LIMIT ?";
    let rows = list_rows(cluster, sql, app, |key| Ok(key.clone()))?;
    Ok(rows.iter().filter_map(|row| row[0].as_str()).map(Into::into).collect())
}

/// Runs a query that is paginated by its first column. `to_parameter` converts that column to a query parameter.
fn list_rows(
    cluster: &ClusterClient,
    sql: &str,
    app: i64,
    to_parameter: fn(&Value) -> Result<Value, ClusterError>,
) -> Result<Vec<JsonRow>, ClusterError> {
    let mut rows: Vec<JsonRow> = Vec::new();
    loop {
        // The empty string sorts before every hash and every BLOB.
        let after = rows.last().map_or(Ok(json!("")), |row| to_parameter(&row[0]))?;
        let page = cluster.query_with_retry(&[json!([sql, app, after, ROWS_PER_REQUEST])])?;
        let is_last = page[0].len() < ROWS_PER_REQUEST;
        rows.extend(page.into_iter().flatten());
        if is_last {
            return Ok(rows);
        }
    }
}

/// Uploads chunks in batches.
pub struct ChunkUpload {
    /// The application's ID and the owner's epoch.
    lease: (i64, i64),
    /// Hashes of all chunks that were passed to [`ChunkUpload::add`].
    pub hashes: BTreeSet<String>,
    /// The statements of the batch that has not been sent yet. The caller must execute them, or call
    /// [`ChunkUpload::flush`].
    pub unsent: Vec<JsonStatement>,
    unsent_bytes: usize,
}

impl ChunkUpload {
    /// Starts an upload for the given application ID and epoch.
    pub fn new(lease: (i64, i64)) -> ChunkUpload {
        ChunkUpload {
            lease,
            hashes: BTreeSet::new(),
            unsent: Vec::new(),
            unsent_bytes: 0,
        }
    }

    /// Adds a chunk, and sends the batch if it is full.
    pub fn add(&mut self, cluster: &ClusterClient, hash: &str, data: &[u8]) -> Result<(), OwnerError> {
        if !self.hashes.insert(hash.to_owned()) {
            return Ok(());
        }
        let sql =
            "INSERT OR IGNORE INTO quorlite_run_chunk SELECT id, ?, ? FROM quorlite_run_app WHERE id=? AND epoch=?";
        let (app, epoch) = self.lease;
        self.unsent.push(json!([sql, hash, encode_blob(data), app, epoch]));
        self.unsent_bytes += sql.len() + data.len();
        if self.unsent_bytes >= UPLOAD_REQUEST_BYTES {
            self.flush(cluster)?;
        }
        Ok(())
    }

    /// Sends the current batch.
    pub fn flush(&mut self, cluster: &ClusterClient) -> Result<(), OwnerError> {
        self.unsent_bytes = 0;
        if self.unsent.is_empty() {
            return Ok(());
        }
        execute_until_accepted(cluster, &std::mem::take(&mut self.unsent))
    }
}

/// Local copies of the cluster's chunks. A standby fills the cache, so that it has little to download at a takeover.
pub struct ChunkCache {
    /// The directory that contains one file per chunk.
    pub dir: PathBuf,
    /// The application's ID.
    pub app: i64,
}

impl ChunkCache {
    /// Deletes the chunks that the cluster no longer has, and downloads new chunks while `is_needed` returns `true`.
    pub fn refresh(&self, cluster: &ClusterClient, is_needed: impl Fn() -> bool) -> Result<(), Error> {
        let hashes = list_chunks(cluster, self.app)?;
        for file in std::fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            if !hashes.contains(&*file.file_name().to_string_lossy()) {
                std::fs::remove_file(file.path()).map_err(Error::file(&file.path()))?;
            }
        }
        self.fetch(cluster, hashes.iter().take_while(|_| is_needed())).map(drop)
    }

    /// Downloads the chunks that are not cached yet. Returns whether the cluster had all of them.
    pub fn fetch<'h>(&self, cluster: &ClusterClient, hashes: impl Iterator<Item = &'h String>) -> Result<bool, Error> {
        std::fs::create_dir_all(&self.dir).map_err(Error::file(&self.dir))?;
        let mut missing = hashes.filter(|hash| !self.dir.join(hash).exists()).peekable();
        let mut is_complete = true;
        while missing.peek().is_some() {
            let sql = "SELECT data FROM quorlite_run_chunk WHERE app=? AND hash=?";
            let batch = missing.by_ref().take(CHUNKS_PER_REQUEST);
            let queries: Vec<JsonStatement> = batch.map(|hash| json!([sql, self.app, hash])).collect();
            for rows in cluster.query_with_retry(&queries)? {
                is_complete &= !rows.is_empty();
                for row in rows {
                    let data = decode_blob(&row[0])?;
                    let location = self.dir.join(hash_chunk(&data));
                    std::fs::write(&location, data).map_err(Error::file(&location))?;
                }
            }
        }
        Ok(is_complete)
    }

    /// Returns the data of a chunk. The cache is never fsynced, so a crash can corrupt a cached chunk. Such a chunk is
    /// downloaded again.
    pub fn read(&self, cluster: &ClusterClient, hash: &String) -> Result<Vec<u8>, Error> {
        let read = || {
            std::fs::read(self.dir.join(hash))
                .ok()
                .filter(|data| hash_chunk(data) == *hash)
        };
        if let Some(data) = read() {
            return Ok(data);
        }
        let _ = std::fs::remove_file(self.dir.join(hash));
        self.fetch(cluster, std::iter::once(hash))?;
        read()
            .ok_or_else(|| ClusterError::Rejected(format!("chunk {hash} is missing or corrupt in the cluster")).into())
    }
}
