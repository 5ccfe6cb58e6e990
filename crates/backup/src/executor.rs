//! The executor: turns a [`Plan`] into a database, and verifies every object on the way.
//!
//! If an object turns out to be missing or corrupt, the executor reads the catalog again, and plans *the same state*
//! without that object. For example, it replaces a corrupt backup with an older backup and more of the log. It never
//! settles for another state.

use std::fs;
use std::fs::File;
use std::path::{Path, PathBuf};

use common::responses::recovery::{Listing, RestorePoint};
use common::responses::task::Stage;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use protocol::history::Timeline;
use service::CancelOnDrop;
use sqlite::connection::extensions::Extensions;
use sqlite::storage::disk::has_reached_floor;
use sqlite::transfer::load;
use sqlite::{DatabaseOptions, QueryCancelToken};
use store::environment::{Runner, THREADS_MAX};
use store::history::{Origin, Point, RestoreRecord, TimelineId};
use store::node::archive::{ArchiveReplay, ArchiveSegment, RecoveryTarget, ReplayChecks, ReplayStop};
use store::node::backup::Revision;
use store::{BuiltIn, LocalExtension};
use tracing::warn;

use crate::blocking::run_blocking;
use crate::catalog::{Catalog, CorruptObjects, DatabasePosition, Run};
use crate::download::save_database;
use crate::error::{Error, ObjectFault, Rejection};
use crate::log::Access;
use crate::names::{Backup, BackupKind, Segment};
use crate::planner::{Plan, Planner};
use crate::reports::{Detail, Progress, RestoreRequest};
use crate::repository::{Repository, Settings, expect_object};
use crate::storage::encryption::EncryptionKey;
use crate::target::{Selector, Target, format_qualified_index};
use crate::timestamp::format_rfc3339;
use crate::{listing, planner};

/// Maximum number of log segments to prefetch. Most segments are small, so request latency dominates the download time.
const PREFETCHED_SEGMENTS_MAX: u64 = THREADS_MAX.segment_downloads as u64;

/// The entries of prefetched segments may use one part in this many of the memory limit.
const PREFETCH_MEMORY_DIVISOR: u64 = 32;

/// What the user of a restore can do if the replay does not reproduce the cluster's result.
const RESTORE_MISMATCH_ADVICE: &str = "restore a state at or after a later backup, which `quorlite backup now` takes \
    on a running cluster, use the release that the cluster was running, or accept the difference with --force";

/// One operation's request, and its view of a storage location.
#[derive(Clone)]
pub(crate) struct Reader<'r> {
    pub repository: &'r Repository,
    pub selector: Selector,
    pub target: Target,
    pub access: Access,
    /// Whether to skip the integrity check and the recorded hashes.
    is_forced: bool,
    /// The running node's database. `None` if there is no such database, or if it has never been written to.
    pub database: Option<Revision>,
    /// A time at which that database had all committed writes, if one is known.
    pub confirmed_us: Option<i64>,
    pub catalog: Catalog,
    pub corrupt: CorruptObjects,
    /// What the user can do if the replay does not reproduce the cluster's result.
    pub mismatch_advice: &'static str,
}

/// The result of a plan.
pub(crate) struct Restored {
    pub database: RebuiltDatabase,
    pub point: RestorePoint,
    /// The name of the backup that was used.
    pub backup: String,
    /// `None` for a foreign file.
    pub settings: Option<Settings>,
    /// The settings and the ancestry to install with the data.
    pub record: RestoreRecord,
    pub matched_hashes: u64,
    /// The corrupt objects that were bypassed.
    pub warnings: Vec<String>,
}

/// A database in a temporary directory.
pub(crate) struct RebuiltDatabase {
    dir: PathBuf,
    /// The available SQLite extensions.
    extensions: Vec<LocalExtension>,
    /// `None` if the downloaded backup already has the requested state.
    replay: Option<ArchiveReplay>,
}

impl<'r> Reader<'r> {
    /// Parses `request`, which resolves a relative time. If it names no history, `default` selects one. The catalog is
    /// empty until [`Self::open`] is called.
    pub fn new(repository: &'r Repository, request: &RestoreRequest, default: Selector) -> Result<Self, Error> {
        let target = match (request.name.as_str(), request.at.as_str()) {
            ("", at) => Target::parse(at),
            (name, "") => Ok(Target::Backup(name.to_owned())),
            _ => Err("specify a backup or a point in time, but not both".to_owned()),
        };
        Ok(Self {
            repository,
            selector: Selector::parse(&request.history, default).map_err(Error::Invalid)?,
            target: target.map_err(Error::Invalid)?,
            access: Access {
                keys: Some(repository.destination.list_key_ids(EncryptionKey::has_secret)),
                accepts_suspect: request.is_forced,
            },
            is_forced: request.is_forced,
            database: None,
            confirmed_us: None,
            catalog: Catalog::default(),
            corrupt: CorruptObjects::new(),
            mismatch_advice: RESTORE_MISMATCH_ADVICE,
        })
    }

    /// Reads the catalog, and determines whose the file with the configured name is.
    pub async fn open(mut self) -> Result<Self, Error> {
        // That file does not matter for the node's own history, and may take long to download.
        let needs_export = self.selector != Selector::Own || self.database.is_none();
        if needs_export {
            self.repository.identify_export().await?;
        }
        self.reload().await?;
        // Another program may have replaced the file in the meantime.
        if needs_export && self.catalog.has_unknown_export() {
            self.repository.hash_export().await?;
            self.reload().await?;
        }
        Ok(self)
    }

    pub async fn reload(&mut self) -> Result<(), Error> {
        self.catalog = self.repository.read_catalog(&self.corrupt).await?;
        if let Some(revision) = &self.database {
            let position = DatabasePosition::new(revision, self.confirmed_us);
            self.catalog.set_database(&revision.lineage, position);
        }
        Ok(())
    }

    /// Describes the catalog. A listing needs no secret key, so it shows what the configured keys could restore.
    pub fn list(mut self, detail: Detail) -> Listing {
        self.access.keys = Some(self.repository.destination.list_key_ids(|_| true));
        listing::list(&self.catalog, &self.access, detail)
    }

    pub fn plan(&self) -> Result<Plan, Rejection> {
        planner::plan(&self.catalog, self.selector, &self.target, &self.access)
    }

    /// Rebuilds the goal of `plan` in the empty directory `dir`. `extensions` are the available SQLite extensions.
    pub async fn execute(
        &self,
        plan: &Plan,
        dir: &Path,
        extensions: &[LocalExtension],
        progress: &Progress,
    ) -> Result<Restored, Error> {
        let dir = dir.join("replay");
        let mut exact = self.clone();
        exact.is_forced = false;
        exact.access.accepts_suspect = false;
        match exact.rebuild(plan.clone(), &dir, extensions, progress).await {
            // `--force` accepts a replay whose hashes differ only if no other backup gives the exact state.
            Err(Error::Invalid(reason)) if self.is_forced => {
                warn!(reason, "repeating the forced restore without comparing hashes");
                self.clone().rebuild(plan.clone(), &dir, extensions, progress).await
            }
            result => result,
        }
    }

    /// Rebuilds the goal of `plan` in `dir`, which it replaces. Plans again if an object turns out to be unusable.
    async fn rebuild(
        mut self,
        mut plan: Plan,
        dir: &Path,
        extensions: &[LocalExtension],
        progress: &Progress,
    ) -> Result<Restored, Error> {
        let mut warnings = Vec::new();
        let mut replay_error = None;
        loop {
            let database = RebuiltDatabase::create(dir, extensions)?;
            let (object, fault) = match self.build(&plan, database, progress).await {
                Ok(restored) => return Ok(Restored { warnings, ..restored }),
                // Running out of disk space does not mean that an object is corrupt.
                Err(error) if has_reached_floor(dir) => return Err(error),
                Err(Error::Corrupt { object, fault }) => (object, fault),
                // The database may have been corrupt when the backup was taken, so try one other backup.
                Err(error @ Error::Invalid(_)) if !plan.runs.is_empty() && replay_error.is_none() => {
                    let reason = format!("could not be replayed ({error})");
                    replay_error = Some(error);
                    (plan.backup.file_path(&self.catalog.name), ObjectFault::Unusable(reason))
                }
                Err(error) => return Err(replay_error.unwrap_or(error)),
            };
            // An object that has vanished since the listing was compacted, or has expired.
            let is_expected = fault == ObjectFault::Missing;
            let fault = format!("{object} {fault}");
            warn!(fault, "planning the restore again without an object");
            if !is_expected {
                warnings.push(fault.clone());
            }
            if !self.corrupt.insert(object) {
                return Err(Error::Invalid(fault));
            }
            self.reload().await?;
            plan = match Planner::new(&self.catalog, plan.history, self.access.clone()).replan(plan.goal) {
                Ok(plan) => plan,
                Err(error) => return Err(replay_error.unwrap_or(Error::Invalid(format!("{fault}, so {error}")))),
            };
        }
    }

    async fn build(&self, plan: &Plan, mut database: RebuiltDatabase, progress: &Progress) -> Result<Restored, Error> {
        let object = plan.backup.file_path(&self.catalog.name);
        let mut settings = self.download(&plan.backup, &database.backup_path(), progress).await?;
        // The hash of a backup also matches if the database was already corrupt. Without an alternative, the check is
        // left to whatever loads the result.
        if !self.is_forced && self.has_alternative(plan) {
            progress.set(Stage::Checking);
            let validated = database.validate_backup(settings.clone().unwrap_or_default()).await?;
            if let Err(sqlite::Error::InvalidDatabase(reason)) = validated {
                return Err(Error::corrupt(object, format!("fails the integrity check ({reason})")));
            }
        }
        let (mut index, mut clock_us) = (plan.backup.point.index, 0);
        if !plan.runs.is_empty() {
            progress.set(Stage::Replaying { index });
            let replay = database.open_backup(ArchiveReplay::begin).await?;
            if replay.index() != index {
                return Err(Error::corrupt(object, "belongs to another backup"));
            }
            let replay = self
                .replay_log(&plan.runs, plan.last.index, plan.until, replay, progress)
                .await?;
            let revision = replay.revision();
            (index, clock_us) = (replay.index(), revision.clock_us);
            settings = Some(Settings::of(&revision));
            database.replay = Some(replay);
        }
        let end = plan.history.end;
        let origin = if plan.history.is_own {
            Origin::Rewind
        } else {
            Origin::Restore
        };
        let timeline = Timeline {
            origin: origin.into(),
            history: self.catalog.inherited_history_id(end.timeline).0,
            parent: Some(end.into()),
            source: Some(Point { index, ..plan.last }.into()),
            ..Timeline::default()
        };
        let record = RestoreRecord {
            timeline,
            foreign_keys: settings.as_ref().map(|settings| settings.foreign_keys),
            time_zone: settings.as_ref().and_then(|settings| settings.time_zone.clone()),
        };
        let index = if plan.writer.is_none() { 0 } else { index };
        Ok(Restored {
            point: RestorePoint {
                index,
                time: format_rfc3339(if clock_us == 0 { plan.backup.clock_us } else { clock_us }),
                at: format_qualified_index(plan.writer, index),
            },
            backup: self.catalog.format_name(&plan.backup),
            settings,
            record,
            matched_hashes: database.replay.as_ref().map_or(0, ArchiveReplay::matched_hashes),
            warnings: Vec::new(),
            database,
        })
    }

    /// Returns whether the goal of `plan` can also be reached from another backup.
    fn has_alternative(&self, plan: &Plan) -> bool {
        let mut catalog = self.catalog.clone();
        catalog.lost.insert(plan.backup);
        let planner = Planner::new(&catalog, plan.history, self.access.clone());
        planner.replan(plan.goal).is_ok()
    }

    /// Saves `backup` to `path`, and returns the settings in its manifest.
    async fn download(&self, backup: &Backup, path: &Path, progress: &Progress) -> Result<Option<Settings>, Error> {
        let manifest = match backup.kind {
            BackupKind::Foreign => None,
            _ => Some(self.repository.fetch_manifest(backup).await?),
        };
        let object = backup.file_path(&self.catalog.name);
        let total_bytes = backup.bytes;
        let on_progress = |bytes| progress.set(Stage::Downloading { bytes, total_bytes });
        let saved = save_database(&self.repository.destination, &object, on_progress, path).await;
        let digest = saved.map_err(|error| expect_object(error, &object))?;
        match manifest {
            Some((settings, sha256)) if sha256 == digest.to_hex() => Ok(Some(settings)),
            None if backup.known_hash().is_none_or(|hash| hash == digest.to_prefix()) => Ok(None),
            _ => Err(Error::corrupt(object, "does not match its SHA-256")),
        }
    }

    /// Continues `replay` with the entries of `runs`, until it reaches `until` or else the entry `last_index`.
    pub async fn replay_log(
        &self,
        runs: &[Run],
        last_index: u64,
        until: RecoveryTarget,
        mut replay: ArchiveReplay,
        progress: &Progress,
    ) -> Result<ArchiveReplay, Error> {
        let (usual_checks, suspect_checks) = if self.is_forced {
            (ReplayChecks::None, ReplayChecks::None)
        } else {
            (ReplayChecks::All, ReplayChecks::LoggedResults)
        };
        replay.checks = usual_checks;
        for run in runs {
            let last = run.last().min(last_index);
            if last <= replay.index() {
                continue;
            }
            let needed = run.up_to(last);
            let segments = self.repository.list_run(&needed, replay.index(), &self.corrupt).await?;
            let mut segments = self.fetch_segments(segments);
            while let Some(mut segment) = segments.try_next().await? {
                let (timeline, index) = (TimelineId(segment.timeline), segment.range().1);
                segment.truncate_after(last);
                if self.catalog.tree.is_suspect(Point { timeline, index }) {
                    replay.checks = suspect_checks;
                }
                let applied = run_blocking(move || Ok((replay.apply(&segment, until), replay)));
                let stop;
                (stop, replay) = applied.await.map_err(Error::file("replay the log"))?;
                replay.checks = usual_checks;
                progress.set(Stage::Replaying { index: replay.index() });
                let stop = stop.map_err(|error| explain_replay_error(&error, &replay, self.mismatch_advice))?;
                if stop == ReplayStop::TargetReached {
                    return Ok(replay);
                }
            }
        }
        if replay.index() != last_index {
            let index = replay.index();
            let reason = format!("the replay ended at entry {index} instead of entry {last_index}");
            return Err(Error::Invalid(reason));
        }
        Ok(replay)
    }

    /// Downloads `segments` in the given order, with as many concurrent requests as the memory limit allows.
    pub fn fetch_segments(&self, segments: Vec<Segment>) -> BoxStream<'r, Result<ArchiveSegment, Error>> {
        let repository = self.repository;
        let largest = segments.iter().map(|segment| segment.entry_bytes).max().unwrap_or(0);
        let count = memory::limit() as u64 / PREFETCH_MEMORY_DIVISOR / largest.max(1);
        let fetches = stream::iter(segments).map(move |segment| repository.fetch_segment(segment));
        Box::pin(fetches.buffered(count.clamp(1, PREFETCHED_SEGMENTS_MAX) as usize))
    }
}

type OpenReplay = fn(&Path, Vec<LocalExtension>, Runner, &Path) -> Result<ArchiveReplay, store::Error>;

impl RebuiltDatabase {
    /// Creates the directory `dir`, and discards what an earlier attempt has left there.
    fn create(dir: &Path, extensions: &[LocalExtension]) -> Result<Self, Error> {
        if dir.exists() {
            fs::remove_dir_all(dir).map_err(Error::file(format!("remove {}", dir.display())))?;
        }
        fs::create_dir(dir).map_err(Error::file(format!("create {}", dir.display())))?;
        Ok(Self {
            dir: dir.to_owned(),
            extensions: extensions.to_vec(),
            replay: None,
        })
    }

    fn backup_path(&self) -> PathBuf {
        self.dir.join("backup.sqlite")
    }

    /// Runs the checks that precede a load on the downloaded backup. Dropping the future cancels them.
    async fn validate_backup(&mut self, settings: Settings) -> Result<Result<(), sqlite::Error>, Error> {
        // An index may depend on a function or a collation that an extension replaces.
        let find_extension = |name: &String| {
            let library = self.extensions.iter().find(|it| it.descriptor().name == *name).cloned();
            library.or_else(|| BuiltIn::from_name(name).map(LocalExtension::BuiltIn))
        };
        let options = DatabaseOptions {
            extensions: Extensions::new(settings.extensions.iter().filter_map(find_extension).collect()),
            ..DatabaseOptions::default()
        };
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let (path, token) = (self.backup_path(), cancel.0.clone());
        let should_continue = move || !token.is_cancelled();
        let validated = run_blocking(move || Ok(load::validate(&path, &options, should_continue).map(drop)));
        validated.await.map_err(Error::file("check the downloaded backup"))
    }

    async fn open_backup(&mut self, open: OpenReplay) -> Result<ArchiveReplay, Error> {
        let (dir, file, extensions) = (self.dir.join("database"), self.backup_path(), self.extensions.clone());
        let opened = run_blocking(move || {
            fs::create_dir(&dir)?;
            Ok(open(&dir, extensions, Runner::Threads, &file))
        });
        Ok(opened.await.map_err(Error::file("open the downloaded backup"))??)
    }

    /// Returns the path of a SQLite file with the restored data.
    pub async fn into_file(self) -> Result<PathBuf, Error> {
        let Some(replay) = self.replay else {
            return Ok(self.backup_path());
        };
        let path = self.dir.join("restored.sqlite");
        let file = File::create_new(&path);
        let saved = run_blocking(move || Ok(replay.save_database(&mut file?))).await;
        saved.map_err(Error::file(format!("write {}", path.display())))??;
        Ok(path)
    }

    /// Like [`Self::into_file`], without making a copy. The file is only suitable for checks, because it can contain
    /// the state of unfinished loads.
    pub async fn into_file_in_place(self) -> Result<PathBuf, Error> {
        let Some(replay) = self.replay else {
            return Ok(self.backup_path());
        };
        let closed = run_blocking(move || Ok(replay.close())).await;
        Ok(closed.map_err(Error::file("close the replayed database"))??)
    }

    /// Like [`Self::into_replay`], but later entries can be applied to the result. The backup must be replayable.
    pub async fn resume_replay(mut self) -> Result<ArchiveReplay, Error> {
        match self.replay.take() {
            Some(replay) => Ok(replay),
            None => self.open_backup(ArchiveReplay::begin).await,
        }
    }

    /// Opens the restored data as a database.
    pub async fn into_replay(mut self) -> Result<ArchiveReplay, Error> {
        match self.replay.take() {
            Some(replay) => Ok(replay),
            None => self.open_backup(ArchiveReplay::import).await,
        }
    }
}

/// Adds to a failed replay what can still be restored.
fn explain_replay_error(error: &store::Error, replay: &ArchiveReplay, mismatch_advice: &str) -> Error {
    if let store::Error::Sqlite(sqlite::Error::UndoRefused(reason)) = error {
        return Error::Invalid(reason.clone());
    }
    let last = replay.last_valid_index();
    let mut message = format!(
        "{}; the log is intact up to entry {last}, which you can restore",
        common::error_chain(error)
    );
    if matches!(error, store::Error::ArchiveMismatch(_)) {
        message = format!("{message}; {mismatch_advice}");
    }
    Error::Invalid(message)
}
