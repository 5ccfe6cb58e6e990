//! Opens and replaces the node's database, and provides readers for it.
//!
//! Each version of the database is a *generation* in its own directory, and [`GenerationStore`] records which
//! generation is current. For example, a snapshot from the leader is written to a new directory and then made current.
//! After that switch, the readers open the new file and apply reopens its writer. The old directory is deleted when its
//! last user is dropped.

pub(crate) mod budget;
pub(crate) mod spill;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use apply::GenerationSwitch;
use apply::read_pause::ReadPause;
use parking_lot::Mutex;
use protocol::version::ClusterVersion;
use sqlite::{
    DatabaseOptions, Extensions, FileRemover, ForkPool, Generation, GenerationStore, MonotonicClock, PageChecksums,
    PendingGeneration, ReaderPool, ReaderPoolOptions, SharedTimeZone,
};
use tracing::warn;

use crate::config::{Config, EXTENSIONS_DIR};
use crate::database::budget::DiskBudget;
use crate::environment::Runner;
use crate::error::{Error, error_chain};
use crate::jobs::Jobs;

/// Maximum number of idle read connections. Each one retains its page cache.
const READERS_IDLE_MAX: usize = 4;

/// Maximum time that a read waits for a connection when all connections are in use.
const READER_WAIT_MAX: Duration = Duration::from_secs(10);

/// How often a node that is shutting down checks whether a new generation is still being written.
const PENDING_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Finds the page checksums of the current database. Unlike [`Databases::current`], this never waits for the disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct CurrentChecksums(Arc<Mutex<Arc<PageChecksums>>>);

impl CurrentChecksums {
    pub(crate) fn get(&self) -> Arc<PageChecksums> {
        self.0.lock().clone()
    }

    fn switch(&self, current: &Generation) {
        *self.0.lock() = current.checksums().clone();
    }
}

/// A node's current database, and the generations that are still being written or read.
pub struct Databases {
    generations: Mutex<GenerationStore>,
    checksums: CurrentChecksums,
    readers: Arc<ReaderPool>,
    forks: Arc<ForkPool>,
    read_pause: Arc<ReadPause>,
    options: DatabaseOptions,
    compresses_transfers: bool,
    /// See [`Self::kept_bytes`].
    kept_bytes: AtomicU64,
    /// Locked while the kept database is replaced or deleted.
    kept_lock: Mutex<()>,
    /// The disk space that readers of whole databases and slow clients may use.
    pub(crate) budget: Arc<DiskBudget>,
    /// The transfers, backups and restores that are running.
    pub(crate) jobs: Jobs,
}

impl Databases {
    /// Opens the current generation, or creates the first one.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Sqlite`] if the files cannot be opened or were not written by Quorlite.
    pub(crate) fn open(config: &Config, runner: Runner) -> Result<Self, Error> {
        Self::new(GenerationStore::open_with(&config.dir, choose_remover(runner))?, config)
    }

    /// Like [`Self::open`], for temporary databases, which have no page checksums.
    pub(crate) fn open_scratch(config: &Config, runner: Runner) -> Result<Self, Error> {
        Self::new(
            GenerationStore::open_scratch(&config.dir, choose_remover(runner))?,
            config,
        )
    }

    fn new(generations: GenerationStore, config: &Config) -> Result<Self, Error> {
        let checksums = CurrentChecksums::default();
        checksums.switch(generations.current());
        let budget = Arc::new(DiskBudget::new(generations.current().db_dir(), config));
        let options = DatabaseOptions {
            foreign_keys: config.foreign_keys,
            extensions: Extensions::open(config.extensions.clone(), &config.dir.join(EXTENSIONS_DIR))?,
            limits: config.limits,
            read_disk_budget: Some(budget.clone()),
            // Another member may run the previous release, so only a log entry may raise the version.
            initial_version: Some(ClusterVersion::OLDEST),
            time_zone: SharedTimeZone::new(config.time_zone.clone()),
            ..DatabaseOptions::default()
        };
        let readers_options = ReaderPoolOptions {
            connections_max: config.readers_max,
            idle_max: READERS_IDLE_MAX,
            wait_max: READER_WAIT_MAX,
            read_age_max: config.read_age_max,
            ..ReaderPoolOptions::default()
        };
        // Tokio's clock is virtual in the simulator.
        let clock: MonotonicClock = Arc::new(|| tokio::time::Instant::now().into_std());
        let readers = ReaderPool::new(
            generations.current().clone(),
            options.clone(),
            readers_options,
            Arc::clone(&clock),
        );
        let readers = Arc::new(readers);
        Ok(Self {
            budget,
            checksums,
            jobs: Jobs::default(),
            kept_bytes: AtomicU64::new(generations.current().measure_kept_copy()),
            kept_lock: Mutex::default(),
            generations: Mutex::new(generations),
            forks: Arc::new(ForkPool::new(
                readers.clone(),
                options.clone(),
                // The transaction that acquires the write lock briefly has two forks, while it moves to the latest
                // data.
                config.transactions.open_max.saturating_add(1),
                clock,
            )),
            read_pause: Arc::default(),
            readers,
            options,
            compresses_transfers: config.compresses_databases,
        })
    }

    /// Returns the options with which every connection is opened.
    pub fn options(&self) -> &DatabaseOptions {
        &self.options
    }

    /// Returns whether databases are compressed when they are sent to other nodes.
    pub(crate) fn compresses_transfers(&self) -> bool {
        self.compresses_transfers
    }

    /// Returns the available and enabled extensions.
    pub(crate) fn extensions(&self) -> &Extensions {
        &self.options.extensions
    }

    /// Returns the monotonic clock that is used to measure how long a read snapshot has been open.
    pub(crate) fn clock(&self) -> MonotonicClock {
        Arc::new(Instant::now)
    }

    /// Returns the current generation. Its directory is not deleted while the returned handle exists.
    pub fn current(&self) -> Generation {
        self.generations.lock().current().clone()
    }

    /// Returns a handle to the page checksums of whichever generation is current.
    pub(crate) fn checksums(&self) -> &CurrentChecksums {
        &self.checksums
    }

    /// Returns the path of the current database file.
    pub fn path(&self) -> PathBuf {
        self.generations.lock().current().database()
    }

    /// Returns the directory that contains all generations.
    pub(crate) fn generations_dir(&self) -> PathBuf {
        self.generations.lock().current().db_dir().to_owned()
    }

    /// Returns the pool of read-only connections to the current generation.
    pub(crate) fn readers(&self) -> Arc<ReaderPool> {
        self.readers.clone()
    }

    /// Returns the pool of forks of the current generation. A fork is a private copy-on-write view of the database, in
    /// which an interactive transaction runs.
    pub(crate) fn forks(&self) -> Arc<ForkPool> {
        self.forks.clone()
    }

    /// Returns the pause that delays new reads while a checkpoint waits for the open reads.
    pub(crate) fn read_pause(&self) -> &Arc<ReadPause> {
        &self.read_pause
    }

    /// Creates an empty directory for the next generation.
    pub(crate) fn begin_generation(&self) -> Result<PendingGeneration, sqlite::Error> {
        self.generations.lock().begin_generation()
    }

    /// Waits until no new generation is being written. Even a canceled database transfer keeps writing to its
    /// generation until the blocking operation in progress has finished.
    pub(crate) async fn wait_for_pending_generations(&self) {
        while self.generations.lock().is_building() {
            tokio::time::sleep(PENDING_POLL_INTERVAL).await;
        }
    }

    /// Durably makes `pending` the current generation. The caller must reopen the writer.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. If an fsync failed, the process must exit (invariant D5).
    pub fn switch(&self, pending: PendingGeneration) -> Result<GenerationSwitch, sqlite::Error> {
        let previous = self.current();
        let current = self.generations.lock().switch(pending)?;
        self.checksums.switch(&current);
        self.readers.switch(current.clone());
        Ok(GenerationSwitch { current, previous })
    }

    /// Like [`Self::switch`], but keeps the files of the previous database instead of deleting them. Used when that
    /// database is unusable. Returns the new generation and the directory that now contains the previous database.
    pub(crate) fn switch_keeping_previous(
        &self,
        pending: PendingGeneration,
    ) -> Result<(Generation, PathBuf), sqlite::Error> {
        let (generation, previous_dir) = self.generations.lock().replace_corrupt(pending)?;
        self.checksums.switch(&generation);
        self.readers.switch(generation.clone());
        self.kept_bytes.store(generation.measure_kept_copy(), Ordering::Relaxed);
        Ok((generation, previous_dir))
    }
}

/// The newest corrupt or diverged database, which is kept for inspection until the node needs its disk space.
impl Databases {
    /// Keeps the current database, which must be replaced next, and returns its new path. Blocks on the disk.
    pub(crate) fn keep_current(&self) -> Result<PathBuf, sqlite::Error> {
        let _guard = self.kept_lock.lock();
        let current = self.current();
        let kept = current.keep_copy();
        self.kept_bytes.store(current.measure_kept_copy(), Ordering::Relaxed);
        kept
    }

    /// Returns the size of the kept database in bytes, or 0 if there is none. Does not block, and does not notice if an
    /// operator has deleted it.
    pub(crate) fn kept_bytes(&self) -> u64 {
        self.kept_bytes.load(Ordering::Relaxed)
    }

    /// Deletes the kept database, if there is one. Blocks on the disk.
    pub(crate) fn discard_kept(&self) {
        let _guard = self.kept_lock.lock();
        if self.kept_bytes.swap(0, Ordering::Relaxed) == 0 {
            return;
        }
        match self.current().remove_kept_copy() {
            Ok(None) => {}
            Ok(Some(dir)) => {
                warn!(dir = %dir.display(), "deleted the database from before the last repair, because disk space is low")
            }
            Err(error) => warn!(
                error = error_chain(&error),
                "could not delete the database from before the last repair"
            ),
        }
    }
}

/// Returns how a node with `runner` deletes large files.
pub(crate) fn choose_remover(runner: Runner) -> FileRemover {
    match runner {
        Runner::Threads => FileRemover::Incremental,
        Runner::Inline => FileRemover::Immediate,
    }
}
