//! Lists, searches and restores a repository without a running node, for the commands of `quorlited`.

use std::path::Path;

use common::responses::recovery::{Listing, RestorePoint, SearchReport};
use protocol::Position;
use protocol::entry::SettingsChange;
use store::history::{ClusterId, Point, RestoreRecord, TimelinePath};
use store::node::archive::ArchiveReplay;
use store::{BuiltIn, LocalExtension};

use crate::catalog::CorruptObjects;
use crate::config::{self, AutoBackup};
use crate::error::{Error, Rejection};
use crate::executor::Reader;
use crate::heads;
use crate::log::Access;
use crate::planner::{self, Planner};
use crate::reports::{Detail, Progress, RestoreRequest, SearchRequest};
use crate::repository::{CHANGES_UNKNOWN_WARNING, Repository, Settings};
use crate::search::search;
use crate::target::{Selector, Target};

/// A repository that is only read.
pub struct Offline(Repository);

/// A database that was rebuilt without a running node.
pub struct OfflineRestore {
    /// The database.
    pub replay: ArchiveReplay,
    /// The settings and the ancestry to install with it.
    pub record: RestoreRecord,
    /// The settings, unless the backup does not record them.
    pub settings: Option<Settings>,
    /// The settings that need a log entry of their own.
    pub settings_change: SettingsChange,
    /// The restored state.
    pub point: RestorePoint,
    /// The ID of the restored history.
    pub history: String,
    /// The corrupt objects that were bypassed, and the settings that were not restored.
    pub warnings: Vec<String>,
}

impl Offline {
    /// Reads the location and the keys from an `-auto-backup` or `-auto-restore` file.
    pub fn open(path: &Path) -> Result<Self, Error> {
        Ok(Self(Repository::new(config::read_destination(path)?)))
    }

    async fn open_reader(&self, request: &RestoreRequest) -> Result<Reader<'_>, Error> {
        Reader::new(&self.0, request, Selector::Only)?.open().await
    }

    /// Lists what can be restored.
    pub async fn list(&self, detail: Detail) -> Result<Listing, Error> {
        Ok(self.open_reader(&RestoreRequest::default()).await?.list(detail))
    }

    /// Searches the log archive.
    pub async fn search(&self, request: &SearchRequest, progress: &Progress) -> Result<SearchReport, Error> {
        search(self.open_reader(&request.to_end_state()).await?, request, progress).await
    }

    /// Rebuilds the requested state in the empty directory `dir`. `extensions` are the available SQLite extensions.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Rejected`] if that state cannot be restored. The message states what can be restored instead.
    pub async fn restore(
        &self,
        request: &RestoreRequest,
        dir: &Path,
        extensions: Vec<LocalExtension>,
        progress: &Progress,
    ) -> Result<OfflineRestore, Error> {
        let reader = self.open_reader(request).await?;
        let plan = reader
            .plan()
            .map_err(|rejection| suggest_newest_state(&reader, rejection))?;
        let mut restored = reader.execute(&plan, dir, &extensions, progress).await?;
        let mut settings_change = SettingsChange::default();
        if let Some(settings) = &restored.settings {
            match settings.changes {
                Some(true) => settings_change.captures_changes = Some(true),
                Some(false) => {}
                None => restored.warnings.push(CHANGES_UNKNOWN_WARNING.to_owned()),
            }
            let is_provided = |name: &str| extensions.iter().any(|it| it.descriptor().name == name);
            settings.check_extensions(|name| is_provided(name) || BuiltIn::from_name(name).is_some())?;
        }
        Ok(OfflineRestore {
            replay: restored.database.into_replay().await?,
            record: restored.record,
            settings: restored.settings,
            settings_change,
            point: restored.point,
            history: plan.history.id.to_string(),
            warnings: restored.warnings,
        })
    }
}

/// Adds a hint to `rejection` if the requested time is after the newest stored state. Without the cluster, nothing shows
/// whether the database was idle until then, or its later writes were lost.
fn suggest_newest_state(reader: &Reader<'_>, mut rejection: Rejection) -> Rejection {
    if let Target::Time(time_us) = reader.target
        && let Ok(history) = planner::select_history(&reader.catalog, reader.selector, &Target::Newest)
        && let Some(newest) = Planner::new(&reader.catalog, history, Access::default())
            .latest_log()
            .ranges
            .last()
        && newest.until_us < time_us
    {
        rejection
            .message
            .push_str("; to restore the newest stored state, omit --at");
    }
    rejection
}

/// The last stored entry of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArchiveEnd {
    /// The entry's index, and the term of the leader that stored it.
    pub position: Position,
    /// The time of the last stored write, in microseconds since the Unix epoch.
    pub time_us: i64,
}

/// Returns how far `cluster` has archived its log to the location in the `-auto-backup` file at `path`. Returns `None` if
/// the file does not enable archiving.
///
/// # Errors
///
/// Fails if the repository cannot be read, or does not contain exactly one history that ends with the cluster.
pub async fn fetch_archive_end(path: &Path, cluster: u64) -> Result<Option<ArchiveEnd>, Error> {
    let config = AutoBackup::read(path)?;
    if config.archive_delay.is_none() {
        return Ok(None);
    }
    let catalog = config.repository.read_catalog(&CorruptObjects::new()).await?;
    let is_in_cluster = |end: &Point| catalog.tree.cluster_of(end.timeline) == Some(ClusterId(cluster));
    let has_cluster = |path: &TimelinePath| path.ends().iter().any(is_in_cluster);
    let history = heads::select_where(&catalog, &heads::list_histories(&catalog), has_cluster)?;
    let history =
        history.ok_or_else(|| Error::Invalid(format!("{} contains nothing of this cluster", catalog.location)))?;
    let planner = Planner::new(&catalog, history, Access::default());
    let index = planner.plan_target(&Target::Newest)?.last.index;
    if !is_in_cluster(&history.end) {
        let reason = "another cluster has continued this cluster's history";
        return Err(Error::Invalid(reason.to_owned()));
    }
    let log = planner.latest_log();
    let term = log.timeline_at(index).map_or(0, |timeline| timeline.term);
    Ok(Some(ArchiveEnd {
        position: Position { term, index },
        time_us: log.ranges.last().map_or(0, |newest| newest.end_us),
    }))
}
