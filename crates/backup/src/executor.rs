//! The executor: turns a [`Plan`] into a database, and verifies every object on the way.
//!
//! If an object turns out to be missing or corrupt, the executor reads the catalog again, and plans *the same state*
//! without that object. For example, it replaces a corrupt backup with an older backup and more of the log. It never
//! settles for another state.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt, stream};
use store::LocalExtension;
use store::environment::Runner;
use store::history::{Origin, Point, RestoreRecord, Timeline};
use store::node::archive::{ArchiveReplay, ArchiveSegment, ReplayStop};
use store::node::backup::Revision;
use tracing::warn;

use crate::blocking::run_blocking;
use crate::catalog::{Catalog, CorruptObjects, DatabasePosition};
use crate::download::save_database;
use crate::error::Error;
use crate::heads::Selector;
use crate::listing;
use crate::names::{Backup, BackupKind, Segment};
use crate::planner::log::{Access, Leg};
use crate::planner::target::Target;
use crate::planner::{self, Plan, Planner};
use crate::reports::{Listing, Progress, RestorePoint, RestoreRequest, Stage};
use crate::repository::{MISSING_REASON, Repository, Settings, attribute_corruption};
use crate::storage::encryption::EncryptionKey;
use crate::storage::object::Hasher;

/// Maximum number of log segments to prefetch. Most segments are small, so request latency dominates the download time.
const PREFETCHED_SEGMENTS_MAX: u64 = 16;

/// The entries of prefetched segments may use one part in this many of the memory limit.
const PREFETCH_MEMORY_DIVISOR: u64 = 32;

/// A storage location, and its catalog as one operation sees it.
pub(crate) struct Reader<'r> {
    pub repository: &'r Repository,
    pub catalog: Catalog,
    pub corrupt: CorruptObjects,
    /// The revision of the running node's database, and a time at which it had all committed writes (or 0).
    database: Option<(Revision, i64)>,
}

/// A rebuilt database in a temporary directory.
pub(crate) struct Restored {
    content: Content,
    dir: PathBuf,
    extensions: Vec<LocalExtension>,
    pub details: RestoreDetails,
}

enum Content {
    File(PathBuf),
    Replay(Box<ArchiveReplay>),
}

/// What was restored.
#[derive(Clone, Debug)]
pub(crate) struct RestoreDetails {
    pub plan: Plan,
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

impl<'r> Reader<'r> {
    /// Reads the catalog. `database` describes the running node, if there is one.
    pub async fn open(
        repository: &'r Repository,
        database: Option<(Revision, i64)>,
        selector: Selector,
    ) -> Result<Self, Error> {
        let mut reader = Self {
            repository,
            catalog: Catalog::default(),
            corrupt: CorruptObjects::new(),
            database: database.filter(|(revision, _)| !revision.is_pristine),
        };
        // Whose the exported file is does not matter for the node's own history, and may take long to find out.
        if selector == Selector::Own && reader.database.is_some() {
            reader.reload().await?;
        } else {
            reader.set_catalog(repository.read_complete_catalog(&reader.corrupt).await?);
        }
        Ok(reader)
    }

    pub async fn reload(&mut self) -> Result<(), Error> {
        self.set_catalog(self.repository.read_catalog(&self.corrupt).await?);
        Ok(())
    }

    fn set_catalog(&mut self, catalog: Catalog) {
        self.catalog = catalog;
        if let Some((revision, confirmed_us)) = &self.database {
            self.catalog
                .set_database(&revision.lineage, DatabasePosition::new(revision, *confirmed_us));
        }
    }

    /// Returns what a restore may use.
    pub fn access(&self, request: &RestoreRequest) -> Access {
        Access {
            keys: Some(self.repository.destination.list_key_ids(EncryptionKey::has_secret)),
            is_forced: request.is_forced,
        }
    }

    /// Describes the catalog. A listing needs no secret key, so it shows what the configured keys could restore.
    pub fn list(&self) -> Listing {
        let access = Access {
            keys: Some(self.repository.destination.list_key_ids(|_| true)),
            is_forced: false,
        };
        listing::list(&self.catalog, &access)
    }

    /// Plans `request`. If it names no history, `default` selects one.
    pub fn plan(&self, request: &RestoreRequest, default: Selector) -> Result<Plan, Error> {
        let selector = Selector::parse(&request.history, default).map_err(Error::Invalid)?;
        let target = match (request.name.as_str(), request.at.as_str()) {
            ("", at) => Target::parse(at).map_err(Error::Invalid)?,
            (name, "") => Target::Backup(name.to_owned()),
            _ => {
                return Err(Error::Invalid(
                    "specify a backup or a point in time, but not both".to_owned(),
                ));
            }
        };
        Ok(planner::plan(&self.catalog, selector, &target, &self.access(request))?)
    }

    /// Rebuilds the goal of `plan` in the empty directory `dir`. `extensions` are the available SQLite extensions.
    pub async fn execute(
        &mut self,
        plan: Plan,
        access: &Access,
        dir: &Path,
        extensions: Vec<LocalExtension>,
        progress: &Progress,
    ) -> Result<Restored, Error> {
        let dir = dir.join("replay");
        // `--force` accepts a replay whose hashes differ only if no other backup gives the exact state.
        if access.is_forced && !plan.legs.is_empty() {
            let exact = Access {
                is_forced: false,
                ..access.clone()
            };
            let corrupt = self.corrupt.clone();
            match self
                .rebuild(plan.clone(), &exact, dir.clone(), extensions.clone(), progress)
                .await
            {
                Err(Error::Invalid(reason)) => warn!(reason, "repeating the forced restore without comparing hashes"),
                result => return result,
            }
            self.corrupt = corrupt;
            self.reload().await?;
            fs::remove_dir_all(&dir).map_err(Error::file(format!("remove {}", dir.display())))?;
        }
        self.rebuild(plan, access, dir, extensions, progress).await
    }

    /// Creates `dir`, and rebuilds the goal of `plan` in it. Plans again if an object turns out to be unusable.
    async fn rebuild(
        &mut self,
        mut plan: Plan,
        access: &Access,
        dir: PathBuf,
        extensions: Vec<LocalExtension>,
        progress: &Progress,
    ) -> Result<Restored, Error> {
        let mut warnings = Vec::new();
        let mut replay_error = None;
        loop {
            fs::create_dir(&dir).map_err(Error::file(format!("create {}", dir.display())))?;
            let (object, reason) = match self.build(&plan, access, &dir, &extensions, progress).await {
                Ok((content, settings)) => {
                    let details = self.describe(plan, &content, settings, warnings);
                    return Ok(Restored {
                        content,
                        dir,
                        extensions,
                        details,
                    });
                }
                Err(Error::Corrupt { object, reason }) => (object, reason),
                // The database may have been corrupt when the backup was taken, so try one other backup.
                Err(error @ Error::Invalid(_)) if !plan.legs.is_empty() && replay_error.is_none() => {
                    let reason = format!("could not be replayed ({error})");
                    replay_error = Some(error);
                    (plan.backup.file_path(&self.catalog.name), reason)
                }
                Err(error) => return Err(replay_error.unwrap_or(error)),
            };
            let fault = format!("{object} {reason}");
            warn!(fault, "planning the restore again without an object");
            // An object that has vanished since the listing was compacted, or has expired.
            if reason != MISSING_REASON {
                warnings.push(fault.clone());
            }
            if !self.corrupt.insert(object) {
                return Err(Error::Invalid(fault));
            }
            self.reload().await?;
            let replanned = Planner::new(&self.catalog, plan.history, access.clone()).replan(plan.goal);
            plan = match replanned {
                Ok(plan) => plan,
                Err(rejection) => {
                    return Err(replay_error.unwrap_or(Error::Invalid(format!("{fault}, so {rejection}"))));
                }
            };
            fs::remove_dir_all(&dir).map_err(Error::file(format!("remove {}", dir.display())))?;
        }
    }

    fn describe(
        &self,
        plan: Plan,
        content: &Content,
        settings: Option<Settings>,
        warnings: Vec<String>,
    ) -> RestoreDetails {
        let (index, time_us, matched_hashes) = match content {
            Content::File(_) => (plan.backup.point.index, plan.backup.clock_us, 0),
            Content::Replay(replay) => {
                let time_us = Some(replay.revision().clock_us).filter(|time_us| *time_us != 0);
                (
                    replay.index(),
                    time_us.unwrap_or(plan.backup.clock_us),
                    replay.matched_hashes(),
                )
            }
        };
        let end = plan.history.point;
        let origin = if plan.history.is_own {
            Origin::Rewind
        } else {
            Origin::Restore
        };
        let timeline = Timeline {
            origin: origin.into(),
            history: self
                .catalog
                .histories
                .timeline(end.timeline)
                .map_or(end.timeline, |it| it.history),
            parent: Some(end),
            source: Some(Point { index, ..plan.last }),
            ..Timeline::default()
        };
        let foreign_keys = settings.as_ref().map(|settings| settings.foreign_keys);
        RestoreDetails {
            point: RestorePoint::new(plan.cluster, index, time_us),
            backup: self.catalog.format_name(&plan.backup),
            record: RestoreRecord { timeline, foreign_keys },
            plan,
            settings,
            matched_hashes,
            warnings,
        }
    }

    async fn build(
        &self,
        plan: &Plan,
        access: &Access,
        dir: &Path,
        extensions: &[LocalExtension],
        progress: &Progress,
    ) -> Result<(Content, Option<Settings>), Error> {
        let path = dir.join("backup.sqlite");
        let settings = self.download(&plan.backup, &path, progress).await?;
        if plan.legs.is_empty() {
            return Ok((Content::File(path), settings));
        }
        let replay = open_replay(dir, extensions.to_vec(), path, ArchiveReplay::begin).await?;
        if replay.index() != plan.backup.point.index {
            return Err(Error::Corrupt {
                object: plan.backup.file_path(&self.catalog.name),
                reason: "belongs to another backup".to_owned(),
            });
        }
        let replay = self.replay_log(plan, access, replay, progress).await?;
        let settings = Settings::of(&replay.revision());
        Ok((Content::Replay(Box::new(replay)), Some(settings)))
    }

    /// Saves `backup` to `path`, and returns the settings in its manifest.
    async fn download(&self, backup: &Backup, path: &Path, progress: &Progress) -> Result<Option<Settings>, Error> {
        let manifest = match backup.kind {
            BackupKind::Foreign => None,
            _ => Some(self.repository.fetch_manifest(backup).await?),
        };
        let object = backup.file_path(&self.catalog.name);
        let hasher = Hasher::new();
        let save = async {
            let progress = progress.clone();
            let total_bytes = backup.bytes;
            let mut bytes = 0;
            let chunks = self
                .repository
                .destination
                .get(&object, &hasher)
                .await?
                .inspect_ok(move |chunk| {
                    bytes = total_bytes.min(bytes + chunk.len() as u64);
                    progress.set(Stage::Downloading { bytes, total_bytes });
                });
            save_database(Box::pin(chunks), &object, path).await
        };
        save.await.map_err(|error| attribute_corruption(error, &object))?;
        let digest = hasher.finish();
        let is_intact = match &manifest {
            Some((_, sha256)) => *sha256 == digest.to_hex(),
            None => backup.hash == 0 || backup.hash == digest.prefix,
        };
        if !is_intact {
            let reason = "does not match its SHA-256".to_owned();
            return Err(Error::Corrupt { object, reason });
        }
        Ok(manifest.map(|(settings, _)| settings))
    }

    async fn replay_log(
        &self,
        plan: &Plan,
        access: &Access,
        mut replay: ArchiveReplay,
        progress: &Progress,
    ) -> Result<ArchiveReplay, Error> {
        let until = plan.until;
        for leg in &plan.legs {
            let last = leg.last.min(plan.last.index);
            if last <= replay.index() {
                continue;
            }
            let needed = Leg { last, ..*leg };
            let segments = self.repository.list_leg(&needed, replay.index(), &self.corrupt).await?;
            let mut segments = self.fetch_segments(segments);
            while let Some(mut segment) = segments.try_next().await? {
                let end = Point {
                    timeline: segment.timeline,
                    index: segment.range().1,
                };
                segment.truncate_after(last);
                if access.is_forced || self.catalog.histories.is_suspect(end) {
                    segment.discard_hashes();
                }
                let applied = run_blocking(move || Ok((replay.apply(&segment, until), replay)));
                let stop;
                (stop, replay) = applied.await.map_err(Error::file("replay the log"))?;
                progress.set(Stage::Replaying { index: replay.index() });
                if stop.map_err(|error| explain_replay_error(&error, &replay))? == ReplayStop::TargetReached {
                    return Ok(replay);
                }
            }
        }
        if replay.index() != plan.last.index {
            let (index, last) = (replay.index(), plan.last.index);
            return Err(Error::Invalid(format!(
                "the replay ended at entry {index} instead of entry {last}"
            )));
        }
        Ok(replay)
    }

    /// Downloads `segments` in the given order, with as many concurrent requests as the memory limit allows.
    pub fn fetch_segments(&self, segments: Vec<Segment>) -> BoxStream<'r, Result<ArchiveSegment, Error>> {
        let repository = self.repository;
        let largest = segments.iter().map(|segment| segment.entry_bytes).max().unwrap_or(0);
        let count = memory::limit() as u64 / PREFETCH_MEMORY_DIVISOR / largest.max(1);
        let fetches = stream::iter(segments).map(move |segment| repository.fetch_segment(segment));
        fetches
            .buffered(count.clamp(1, PREFETCHED_SEGMENTS_MAX) as usize)
            .boxed()
    }
}

impl Restored {
    /// Returns the path of a SQLite file with the restored data.
    pub async fn into_file(self) -> Result<PathBuf, Error> {
        let replay = match self.content {
            Content::File(path) => return Ok(path),
            Content::Replay(replay) => replay,
        };
        let path = self.dir.join("restored.sqlite");
        let file = File::create_new(&path);
        let saved = run_blocking(move || Ok(replay.save_database(&mut file?)));
        saved
            .await
            .map_err(Error::file(format!("write {}", path.display())))??;
        Ok(path)
    }

    /// Opens the restored data as a database.
    pub async fn into_replay(self) -> Result<ArchiveReplay, Error> {
        match self.content {
            Content::File(path) => open_replay(&self.dir, self.extensions, path, ArchiveReplay::import).await,
            Content::Replay(replay) => Ok(*replay),
        }
    }
}

impl RestoreDetails {
    /// Fails unless `is_available` accepts the name of every extension that the restored database needs.
    pub fn check_extensions(&self, is_available: impl Fn(&str) -> bool) -> Result<(), Error> {
        let mut needed = self.settings.iter().flat_map(|settings| &settings.extensions);
        match needed.find(|name| !is_available(name)) {
            None => Ok(()),
            Some(name) => Err(Error::Invalid(format!(
                "the restored database needs the SQLite extension {name}; provide it to every node with -extensions or \
                 -extensions-path"
            ))),
        }
    }
}

type OpenReplay = fn(&Path, Vec<LocalExtension>, Runner, &Path) -> Result<ArchiveReplay, store::Error>;

async fn open_replay(
    dir: &Path,
    extensions: Vec<LocalExtension>,
    file: PathBuf,
    open: OpenReplay,
) -> Result<ArchiveReplay, Error> {
    let dir = dir.join("database");
    let opened = run_blocking(move || {
        fs::create_dir(&dir)?;
        Ok(open(&dir, extensions, Runner::Threads, &file))
    });
    Ok(opened.await.map_err(Error::file("open the downloaded backup"))??)
}

/// Adds to a failed replay what can still be restored.
fn explain_replay_error(error: &store::Error, replay: &ArchiveReplay) -> Error {
    let last = replay.last_valid_index();
    let mut message = format!(
        "{}; the log is intact up to entry {last}, which you can restore",
        common::error_chain(error)
    );
    if matches!(error, store::Error::ArchiveMismatch(_)) {
        message.push_str("; use the release that the cluster was running, or accept the difference with --force");
    }
    Error::Invalid(message)
}
