//! The write side of replication: takeover, storing commits, and log compaction.
//!
//! Only one machine, the owner, may change an application's files in the cluster. It appends each commit to a log
//! table. Periodically it *compacts* the log by writing the changed pages to a page table and deleting old log rows.
//!
//! | Table | Contents |
//! | --- | --- |
//! | `quorlite_run_app` | one row per application: owner, epoch, heartbeat counter, and last compacted log key (`fold`) |
//! | `quorlite_run_log` | commits, with consecutive keys that start at `application ID << 48` |
//! | `quorlite_run_page` | all pages as of the last compaction, keyed by `(file ID << 32) + page` |
//! | `quorlite_run_file` | each database's path, and its length as of the last compaction |
//! | `quorlite_run_entry`, `quorlite_run_chunk` | ordinary files ([`crate::manifest`]) |
//! | `quorlite_run_copy` | the replication progress of each standby |
//!
//! Invariants:
//! * A commit is inserted directly after a row with the same epoch, and a takeover inserts a row at the next free key.
//!   This fences the former owner. For example, if its last commit has key 7, the takeover claims key 8, and a delayed
//!   commit fails with a primary key conflict.
//! * Every request states its preconditions, so it is safe to retry or delay.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{
    ClusterClient, ClusterError, JsonStatement, encode_blob, integer_column, log_message, with_retry,
};
use crate::copy::{LocalCopy, first_log_key, page_key};
use crate::delta::DeltaEncoder;

#[cfg(test)]
mod tests;

/// The tables that all applications share.
const SCHEMA: &[&str] = &[
    "CREATE TABLE IF NOT EXISTS quorlite_run_app(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, \
     epoch INTEGER NOT NULL, owner TEXT, beat INTEGER NOT NULL, fold INTEGER NOT NULL, successor INTEGER, \
     is_importing INTEGER)",
    "CREATE TABLE IF NOT EXISTS quorlite_run_log(k INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, more INTEGER NOT NULL, \
     file INTEGER, body BLOB)",
    "CREATE TABLE IF NOT EXISTS quorlite_run_page(k INTEGER PRIMARY KEY, seq INTEGER NOT NULL, data BLOB NOT NULL)",
    "CREATE TABLE IF NOT EXISTS quorlite_run_file(id INTEGER PRIMARY KEY AUTOINCREMENT, app INTEGER NOT NULL, \
     path TEXT NOT NULL, page_size INTEGER NOT NULL, bytes INTEGER)",
    "CREATE TABLE IF NOT EXISTS quorlite_run_entry(app INTEGER, path BLOB, entry TEXT NOT NULL, \
     PRIMARY KEY(app, path))",
    "CREATE TABLE IF NOT EXISTS quorlite_run_chunk(app INTEGER, hash TEXT, data BLOB NOT NULL, PRIMARY KEY(app, hash))",
    "CREATE TABLE IF NOT EXISTS quorlite_run_copy(app INTEGER, machine TEXT, address TEXT, epoch INTEGER NOT NULL, \
     k INTEGER NOT NULL, seen INTEGER NOT NULL, PRIMARY KEY(app, machine, address)) WITHOUT ROWID",
];

/// The first statement of every compaction request. The statement fails the transaction unless the given epoch still
/// owns the application and no other compaction has completed in the meantime. To force the failure, it sets `epoch` to
/// NULL, which violates a NOT NULL constraint.
const COMPACTION_FENCING_SQL: &str =
    "UPDATE quorlite_run_app SET epoch=CASE WHEN epoch=? AND fold=? THEN epoch END WHERE id=?";

/// A log row is full once its uncompressed body reaches this many bytes. A larger transaction spans several rows.
const BODY_BYTES_MAX: usize = 1024 * 1024;
/// Number of log rows (normally one per commit) that triggers a compaction. This limits how much of the log a new owner
/// has to replay.
const COMMITS_PER_COMPACTION: usize = 2000;
/// A compaction is triggered when the log rows written since the last compaction total this many bytes.
const BYTES_PER_COMPACTION: usize = 64 * 1024 * 1024;
/// Target total size in bytes of the pages in one compaction request. The size is small because the application's
/// commits wait while the cluster applies the request.
const COMPACTION_REQUEST_BYTES: usize = 256 * 1024;
/// Delay before retrying a compaction or upload request that the cluster rejected.
const REJECTED_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Number of log rows deleted per request.
const ROWS_PER_DELETION: usize = 50;

/// An error that forces the owner to stop.
#[derive(Debug, thiserror::Error)]
pub enum OwnerError {
    /// Another machine now owns the application.
    #[error("another machine has taken over the application")]
    TakenOver,
    /// The cluster is missing commits that it had acknowledged.
    #[error(
        "the cluster is missing commits that it had acknowledged; check whether the cluster was restored from a \
         backup"
    )]
    CommitsLost,
    /// A local file could not be read or written.
    #[error("could not replicate the data directory: {0}")]
    Disk(#[from] io::Error),
    /// The cluster rejected a request.
    #[error(transparent)]
    Rejected(#[from] ClusterError),
}

/// An application's row in `quorlite_run_app`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Application {
    /// The application's ID.
    pub id: i64,
    /// Random ID of the `quorlite run` process that took over most recently, which serves as that process's fencing
    /// token. It is 0 before the first takeover, and negative while the application is being removed.
    pub epoch: i64,
    /// Address and name of the owner as JSON. Empty if there is no owner, e.g. after a clean shutdown.
    pub owner: String,
    /// A counter that the owner increments once per second.
    pub heartbeat: i64,
    /// Epoch of the standby that `quorlite run move` has selected as the next owner.
    pub successor: Option<i64>,
    /// Whether an import has started and not finished, so that the cluster may have only some of the files.
    pub is_importing: bool,
}

impl Application {
    /// Returns a text field of the owner's description, or an empty string if there is no owner.
    pub fn owner_field(&self, name: &str) -> String {
        let owner: Value = serde_json::from_str(&self.owner).unwrap_or_default();
        owner[name].as_str().unwrap_or_default().to_owned()
    }
}

/// Creates the tables and the application's row if they do not exist, and returns the application's ID.
pub fn register_application(cluster: &ClusterClient, name: &str) -> Result<i64, ClusterError> {
    let tables = json!(["SELECT count(*) FROM sqlite_schema WHERE name GLOB 'quorlite_run_*' AND type='table'"]);
    let found = cluster.query_with_retry(&[tables])?;
    if found[0].first().map_or(0, |row| integer_column(row, 0)) < SCHEMA.len() as i64 {
        let schema: Vec<JsonStatement> = SCHEMA.iter().map(|sql| json!([sql])).collect();
        with_retry(|| cluster.execute(&schema))?;
    }
    let insert = [
        json!([
            "INSERT INTO quorlite_run_app(name, epoch, beat, fold) VALUES(?, 0, 0, 0) ON CONFLICT DO NOTHING",
            name
        ]),
        json!(["UPDATE quorlite_run_app SET fold=id<<48 WHERE name=? AND fold=0", name]),
    ];
    with_retry(|| cluster.execute(&insert))?;
    let id = cluster.query_with_retry(&[json!(["SELECT id FROM quorlite_run_app WHERE name=?", name])])?;
    Ok(id[0].first().map_or(0, |row| integer_column(row, 0)))
}

/// Reads the application's row, without retrying.
pub fn read_application(cluster: &ClusterClient, id: i64) -> Result<Application, ClusterError> {
    let rows = cluster.query(&[json!([
        "SELECT epoch, owner, beat, successor, is_importing FROM quorlite_run_app WHERE id=?",
        id
    ])])?;
    let row = rows[0]
        .first()
        .ok_or_else(|| ClusterError::Rejected("the application no longer exists in the cluster".to_owned()))?;
    Ok(Application {
        id,
        epoch: integer_column(row, 0),
        owner: row[1].as_str().unwrap_or_default().to_owned(),
        heartbeat: integer_column(row, 2),
        successor: row[3].as_i64(),
        is_importing: integer_column(row, 4) != 0,
    })
}

/// Tries to become the owner, provided that the application's epoch and heartbeat counter still match `seen`. `epoch`
/// is the caller's own epoch, and `owner` is the JSON description of the caller's machine. If the outcome is unknown,
/// the next [`read_application`] shows whether the takeover succeeded.
///
/// # Errors
///
/// Returns [`ClusterError::NotNullViolation`] if another machine took over first, or if the current owner has sent
/// another heartbeat.
pub fn take_over(cluster: &ClusterClient, seen: &Application, epoch: i64, owner: &Value) -> Result<(), ClusterError> {
    let id = seen.id;
    let statements = [
        json!([
            "UPDATE quorlite_run_app SET epoch=CASE WHEN epoch=? AND beat=? THEN ? END, owner=?, beat=beat+1, \
             successor=NULL WHERE id=?",
            seen.epoch,
            seen.heartbeat,
            epoch,
            owner.to_string(),
            id
        ]),
        json!([
            "INSERT INTO quorlite_run_log SELECT 1+max(fold, coalesce((SELECT max(k) FROM quorlite_run_log WHERE k BETWEEN ? AND ?), \
             0)), epoch, 0, NULL, NULL FROM quorlite_run_app WHERE id=?",
            first_log_key(id),
            first_log_key(id + 1) - 1,
            id
        ]),
        json!(["DELETE FROM quorlite_run_copy WHERE app=? AND epoch=?", id, epoch]),
    ];
    cluster.execute(&statements).map(drop)
}

/// Stores an application's commits in the cluster.
pub struct Owner {
    /// The connection that commits use.
    pub cluster: ClusterClient,
    app: i64,
    epoch: i64,
    /// The local copy of the replicated files, as of the last commit.
    pub copy: LocalCopy,
    commits_since_compaction: usize,
    bytes_since_compaction: usize,
    compacting: Option<CompactingPages>,
}

/// The pages that the running compaction has yet to upload, keyed by file ID and page number. The value is the page's
/// old content if the page has changed since the compaction began, and `None` otherwise.
type CompactingPages = BTreeMap<(i64, u32), Option<Vec<u8>>>;

impl Owner {
    /// Creates an owner. `copy` must be up to date through the log row that [`take_over`] inserted.
    pub fn new(cluster: ClusterClient, app: i64, epoch: i64, copy: LocalCopy) -> Owner {
        Owner {
            cluster,
            app,
            epoch,
            // Compact the former owner's commits at the next opportunity.
            commits_since_compaction: if copy.uncompacted.is_empty() {
                0
            } else {
                COMMITS_PER_COMPACTION
            },
            copy,
            bytes_since_compaction: 0,
            compacting: None,
        }
    }

    /// Starts a commit.
    pub fn begin_commit(&mut self) -> CommitWriter<'_> {
        CommitWriter {
            owner: self,
            current: None,
            buffered_row: None,
        }
    }

    /// Returns the application's ID and this owner's epoch.
    pub fn lease(&self) -> (i64, i64) {
        (self.app, self.epoch)
    }

    /// Executes `statements` in the same transaction as an empty log row. Like a commit, they therefore take effect
    /// exactly once, in log order, and only while this machine is the owner.
    pub fn commit_statements(&mut self, statements: Vec<JsonStatement>) -> Result<(), OwnerError> {
        self.append_row((None, &[]), false, statements)
    }

    /// Sets [`Application::is_importing`].
    pub fn set_importing(&mut self, is_importing: bool) -> Result<(), OwnerError> {
        let sql = "UPDATE quorlite_run_app SET is_importing=? WHERE id=?";
        self.commit_statements(vec![json!([sql, i64::from(is_importing), self.app])])
    }

    /// Creates a file in the cluster and returns its ID. The file has no content until its first commit.
    pub fn create_file(&mut self, path: &str, page_size: u32) -> Result<i64, OwnerError> {
        let insert = json!([
            "INSERT INTO quorlite_run_file(app, path, page_size) SELECT id, ?, ? FROM quorlite_run_app WHERE id=? AND epoch=?",
            path,
            page_size,
            self.app,
            self.epoch
        ]);
        // A retry may insert a duplicate row. This is harmless, because only the ID in the last response is used.
        let results = with_retry(|| self.cluster.execute(std::slice::from_ref(&insert)))?;
        if results[0]["rows_affected"] != 1 {
            return Err(OwnerError::TakenOver);
        }
        let id = results[0]["last_insert_id"].as_i64().unwrap_or_default();
        self.copy.add_file(id, path, page_size)?;
        Ok(id)
    }

    /// Appends a row to the log. Retries until the row is stored, ownership is lost, or the cluster turns out to have
    /// lost commits. `has_more` marks a row that is not the last of its commit. `statements` run in the same
    /// transaction.
    fn append_row(
        &mut self,
        (file, body): (Option<i64>, &[u8]),
        has_more: bool,
        mut statements: Vec<JsonStatement>,
    ) -> Result<(), OwnerError> {
        let k = self.copy.last_key + 1;
        // If the previous row is missing or has another epoch, the subquery yields NULL and the insert fails. The
        // comparison with `fold`, the last compacted log key, rejects a delayed duplicate of a row that compaction has
        // already deleted.
        let insert = json!([
            "INSERT INTO quorlite_run_log VALUES(?, (SELECT epoch FROM quorlite_run_log WHERE k=? AND epoch=? AND \
             k>=(SELECT fold FROM quorlite_run_app WHERE id=k>>48)), ?, ?, ?)",
            k,
            k - 1,
            self.epoch,
            i64::from(has_more),
            file,
            encode_blob(body)
        ]);
        statements.insert(0, insert);
        let mut is_logged = false;
        loop {
            match with_retry(|| self.cluster.execute(&statements)) {
                Ok(_) => break,
                Err(failure) => {
                    if self.check_row_stored(k)? {
                        break;
                    }
                    // The cluster rejected the insert, e.g. because of a quota, a full disk or a missing permission.
                    // Keep retrying, which blocks the commit until an operator fixes the cause.
                    if !is_logged {
                        log_message(&format!(
                            "the cluster rejected a commit; the application is blocked until a retry succeeds: \
                             {failure}"
                        ));
                        is_logged = true;
                    }
                    std::thread::sleep(Duration::from_millis(500));
                }
            }
        }
        self.copy.last_key = k;
        self.commits_since_compaction += 1;
        self.bytes_since_compaction += body.len();
        Ok(())
    }

    /// Determines why the insert of row `k` was rejected. Returns `true` if an earlier attempt succeeded, `false` if
    /// the insert should be retried, and an error if ownership or commits were lost.
    fn check_row_stored(&self, k: i64) -> Result<bool, OwnerError> {
        let statements = [
            json!(["SELECT epoch FROM quorlite_run_app WHERE id=?", self.app]),
            json!(["SELECT k, epoch FROM quorlite_run_log WHERE k IN (?, ?)", k, k - 1]),
        ];
        let rows = match self.cluster.query_with_retry(&statements) {
            Ok(rows) => rows,
            Err(ClusterError::Denied(_)) => return Ok(false),
            Err(failure) => return Err(failure.into()),
        };
        let epoch_of = |k: i64| {
            rows[1]
                .iter()
                .find(|row| integer_column(row, 0) == k)
                .map(|row| integer_column(row, 1))
        };
        let is_owner = rows[0].first().is_some_and(|row| integer_column(row, 0) == self.epoch);
        match (epoch_of(k), epoch_of(k - 1)) {
            // Only this process writes rows with its epoch, and it uses each key once. This row must therefore have
            // been stored by an earlier attempt of the same insert.
            (Some(epoch), _) if epoch == self.epoch => Ok(true),
            (Some(_), _) => Err(OwnerError::TakenOver),
            (None, Some(epoch)) if epoch == self.epoch && is_owner => Ok(false),
            (None, Some(_)) if !is_owner => Err(OwnerError::TakenOver),
            (None, _) => Err(OwnerError::CommitsLost),
        }
    }

    /// Saves a page's current content before the page is overwritten, if the running compaction has yet to upload the
    /// page (copy-on-write).
    fn preserve_page(&mut self, file: i64, page: u32) -> io::Result<()> {
        if let Some(preserved @ None) = self
            .compacting
            .as_mut()
            .and_then(|compacting| compacting.get_mut(&(file, page)))
        {
            *preserved = Some(self.copy.read_partial_page(file, page)?);
        }
        Ok(())
    }

    /// Sets a file's length in the local copy. If this truncates the file, first saves the content of any removed pages
    /// that the running compaction has yet to upload.
    fn set_length(&mut self, file: i64, length: Option<u64>) -> io::Result<()> {
        let Some(stored) = self.copy.files.get(&file) else {
            return Ok(());
        };
        if length < stored.length {
            let first = (length.unwrap_or_default() / u64::from(stored.page_size)) as u32;
            let compacting = self.compacting.iter().flatten();
            let truncated: Vec<u32> = compacting
                .filter(|((id, page), preserved)| *id == file && *page >= first && preserved.is_none())
                .map(|((_, page), _)| *page)
                .collect();
            for page in truncated {
                self.preserve_page(file, page)?;
            }
        }
        self.copy.set_length(file, length)
    }
}

/// Writes one commit to the cluster. The commit is complete when [`CommitWriter::finish`] returns successfully.
pub struct CommitWriter<'o> {
    owner: &'o mut Owner,
    current: Option<FileChanges>,
    /// The file ID and body of an encoded row. The row is buffered until the writer knows whether more rows follow in
    /// this commit.
    buffered_row: Option<(i64, Vec<u8>)>,
}

/// The changes collected so far for the current file.
struct FileChanges {
    file: i64,
    length: Option<u64>,
    encoder: DeltaEncoder,
    is_changed: bool,
}

impl CommitWriter<'_> {
    /// Starts adding changes to `file`, and finishes the previous file. `length` is the file's size in bytes after the
    /// commit, or `None` if the commit deletes the file.
    pub fn begin_file(&mut self, file: i64, length: Option<u64>) -> Result<(), OwnerError> {
        self.finish_file()?;
        let stored = self.owner.copy.files.get(&file);
        let before = stored.map(|stored| stored.length);
        // The new length takes effect only when the file is finished, so `put_page` treats pages beyond the old end of
        // the file as new.
        self.current = Some(FileChanges {
            file,
            length,
            encoder: DeltaEncoder::new(length),
            is_changed: before != Some(length),
        });
        Ok(())
    }

    /// Adds a page of the current file. Pages are numbered from 0.
    pub fn put_page(&mut self, page: u32, content: &[u8]) -> Result<(), OwnerError> {
        let Some(current) = &mut self.current else {
            return Ok(());
        };
        let file = current.file;
        let old = self.owner.copy.read_page(file, page)?;
        if !current.encoder.add_page(page, old.as_deref(), content) {
            return Ok(());
        }
        current.is_changed = true;
        let is_full = current.encoder.len() >= BODY_BYTES_MAX;
        self.owner.preserve_page(file, page)?;
        let k = self.owner.copy.last_key + 1 + i64::from(self.buffered_row.is_some());
        self.owner.copy.write_page(file, page, content, k)?;
        if is_full {
            let full = std::mem::replace(&mut current.encoder, DeltaEncoder::new(current.length));
            current.is_changed = false;
            self.queue_row(file, full)?;
        }
        Ok(())
    }

    fn finish_file(&mut self) -> Result<(), OwnerError> {
        let Some(current) = self.current.take() else {
            return Ok(());
        };
        if current.is_changed {
            self.queue_row(current.file, current.encoder)?;
        }
        self.owner.set_length(current.file, current.length)?;
        Ok(())
    }

    /// Buffers a row, and appends the previously buffered row to the log. The previous row is now known not to be the
    /// last row of its commit.
    fn queue_row(&mut self, file: i64, encoder: DeltaEncoder) -> Result<(), OwnerError> {
        if let Some((file, body)) = self.buffered_row.replace((file, encoder.finish()?)) {
            self.owner.append_row((Some(file), &body), true, Vec::new())?;
        }
        Ok(())
    }

    /// Writes the last row of the commit, and blocks until the cluster has stored it. Sends nothing if the commit
    /// changed nothing.
    pub fn finish(mut self) -> Result<(), OwnerError> {
        self.finish_file()?;
        if let Some((file, body)) = self.buffered_row.take() {
            self.owner.append_row((Some(file), &body), false, Vec::new())?;
            self.owner.copy.remove_superseded_files();
        }
        Ok(())
    }
}

/// The work of one compaction.
struct CompactionPlan {
    /// Log key up to which this compaction covers the log.
    through: i64,
    /// Log key up to which the previous compaction covered the log.
    previous: i64,
    /// ID, page size and length of each file. The length is -1 for a deleted file.
    lengths: Vec<(i64, u32, i64)>,
    pages: Vec<(i64, u32)>,
}

/// Compacts the log if a compaction is due: writes the pages that changed since the last compaction to the page table,
/// and deletes old log rows.
///
/// `lock` protects the value that contains the [`Owner`], and `owner` extracts the `Owner` from that value. The lock is
/// released during requests to the cluster, so that commits can continue.
pub fn compact_if_due<T>(
    cluster: &ClusterClient,
    lock: &Mutex<T>,
    owner: fn(&mut T) -> &mut Owner,
) -> Result<(), OwnerError> {
    let locked = || lock.lock().unwrap_or_else(PoisonError::into_inner);
    let (app, epoch, plan) = {
        let mut guard = locked();
        let owner = owner(&mut guard);
        match owner.plan_compaction() {
            Some(plan) => (owner.app, owner.epoch, plan),
            None => return Ok(()),
        }
    };
    let guard_statement = json!([COMPACTION_FENCING_SQL, epoch, plan.previous, app]);
    let mut pages = plan.pages.iter();
    loop {
        let mut statements = vec![guard_statement.clone()];
        let mut bytes = 0;
        {
            let mut guard = locked();
            let owner = owner(&mut guard);
            for (file, page) in pages.by_ref() {
                let preserved = owner
                    .compacting
                    .as_mut()
                    .and_then(|compacting| compacting.remove(&(*file, *page)));
                let content = match preserved.flatten() {
                    Some(content) => content,
                    None => owner.copy.read_partial_page(*file, *page)?,
                };
                if content.is_empty() {
                    continue;
                }
                bytes += content.len();
                statements.push(json!([
                    "INSERT INTO quorlite_run_page VALUES(?, ?, ?) ON CONFLICT(k) DO UPDATE SET seq=excluded.seq, data=excluded.data \
                     WHERE excluded.seq>seq",
                    page_key(*file, *page),
                    plan.through,
                    encode_blob(&content)
                ]));
                if bytes >= COMPACTION_REQUEST_BYTES {
                    break;
                }
            }
        }
        if statements.len() == 1 {
            break;
        }
        execute_until_accepted(cluster, &statements)?;
    }
    finish_compaction(cluster, app, epoch, &plan)?;
    let mut guard = locked();
    let owner = owner(&mut guard);
    owner.compacting = None;
    owner.copy.compacted_through = plan.through;
    Ok(())
}

impl Owner {
    fn plan_compaction(&mut self) -> Option<CompactionPlan> {
        let is_due = self.commits_since_compaction >= COMMITS_PER_COMPACTION
            || self.bytes_since_compaction >= BYTES_PER_COMPACTION;
        if !is_due || self.copy.last_key <= self.copy.compacted_through {
            return None;
        }
        (self.commits_since_compaction, self.bytes_since_compaction) = (0, 0);
        let pages: Vec<(i64, u32)> = std::mem::take(&mut self.copy.uncompacted).into_keys().collect();
        self.compacting = Some(pages.iter().map(|page| (*page, None)).collect());
        let files = self.copy.latest_files().into_values();
        let lengths = files.filter_map(|id| {
            let file = self.copy.files.get(&id)?;
            let length = file.length.map_or(-1, |length| length as i64);
            Some((id, file.page_size, length))
        });
        Some(CompactionPlan {
            through: self.copy.last_key,
            previous: self.copy.compacted_through,
            lengths: lengths.collect(),
            pages,
        })
    }
}

/// Records the new compaction key and file lengths in the cluster, then deletes the log rows and files that are no
/// longer needed.
fn finish_compaction(cluster: &ClusterClient, app: i64, epoch: i64, plan: &CompactionPlan) -> Result<(), OwnerError> {
    let mut statements = vec![
        json!([COMPACTION_FENCING_SQL, epoch, plan.previous, app]),
        json!(["UPDATE quorlite_run_app SET fold=? WHERE id=?", plan.through, app]),
    ];
    for (file, page_size, length) in &plan.lengths {
        let pages = (*length).max(0).cast_unsigned().div_ceil(u64::from(*page_size)) as u32;
        statements.push(json!(["UPDATE quorlite_run_file SET bytes=? WHERE id=?", length, file]));
        statements.push(json!([
            "DELETE FROM quorlite_run_page WHERE k BETWEEN ? AND ?",
            page_key(*file, pages),
            page_key(*file, u32::MAX)
        ]));
    }
    if let Err(error) = execute_until_accepted(cluster, &statements) {
        // `COMPACTION_FENCING_SQL` also fails if an earlier attempt of this request succeeded but its response was
        // lost. Check for that case.
        let query = json!(["SELECT epoch, fold FROM quorlite_run_app WHERE id=?", app]);
        let rows = cluster.query_with_retry(&[query])?;
        let is_done = rows[0]
            .first()
            .is_some_and(|row| integer_column(row, 0) == epoch && integer_column(row, 1) == plan.through);
        if !is_done {
            return Err(error);
        }
    }
    if let Err(failure) = delete_obsolete_data(cluster, app, plan.previous) {
        // The next compaction will delete these rows.
        log_message(&format!("could not delete old commits from the cluster: {failure}"));
    }
    Ok(())
}

/// Deletes the log rows up to key `previous`, which the previous compaction covered. Also deletes each file that a
/// newer file with the same path has replaced.
fn delete_obsolete_data(cluster: &ClusterClient, app: i64, previous: i64) -> Result<(), ClusterError> {
    // Keep the rows after `previous`, because a standby that started its download before the latest compaction still
    // needs them.
    let rows = json!([
        "DELETE FROM quorlite_run_log WHERE k IN (SELECT k FROM quorlite_run_log WHERE k BETWEEN ? AND ? AND body IS NOT NULL LIMIT ?)",
        first_log_key(app),
        previous,
        ROWS_PER_DELETION
    ]);
    repeat_delete_until_done(cluster, &rows)?;
    let replaced = json!([
        "SELECT DISTINCT old.id FROM quorlite_run_file old JOIN quorlite_run_file new USING(app, path) \
         WHERE app=? AND new.id>old.id AND new.bytes IS NOT NULL",
        app
    ]);
    for row in &cluster.query_with_retry(&[replaced])?[0] {
        let id = integer_column(row, 0);
        let pages = json!([
            "DELETE FROM quorlite_run_page WHERE k IN (SELECT k FROM quorlite_run_page WHERE k BETWEEN ? AND ? LIMIT 500)",
            page_key(id, 0),
            page_key(id, u32::MAX)
        ]);
        repeat_delete_until_done(cluster, &pages)?;
        let file = json!(["DELETE FROM quorlite_run_file WHERE id=?", id]);
        with_retry(|| cluster.execute(std::slice::from_ref(&file)))?;
    }
    Ok(())
}

/// Repeats a `DELETE` until it affects no rows.
pub fn repeat_delete_until_done(cluster: &ClusterClient, statement: &JsonStatement) -> Result<(), ClusterError> {
    while with_retry(|| cluster.execute(std::slice::from_ref(statement)))?[0]["rows_affected"]
        .as_i64()
        .is_some_and(|rows| rows > 0)
    {}
    Ok(())
}

/// Sends a compaction or upload request. Returns [`OwnerError::TakenOver`] if [`COMPACTION_FENCING_SQL`] fails. Retries
/// after any other error, e.g. a full disk.
pub fn execute_until_accepted(cluster: &ClusterClient, statements: &[JsonStatement]) -> Result<(), OwnerError> {
    let mut is_logged = false;
    loop {
        match with_retry(|| cluster.execute(statements)) {
            Ok(_) => return Ok(()),
            Err(ClusterError::NotNullViolation(_)) => return Err(OwnerError::TakenOver),
            Err(failure) if !is_logged => {
                log_message(&format!("the cluster rejected a write; retrying: {failure}"));
                is_logged = true;
            }
            Err(_) => {}
        }
        std::thread::sleep(REJECTED_RETRY_DELAY);
    }
}
