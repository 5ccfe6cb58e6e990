//! Begins the timelines to which backups and the log archive belong; see [`crate::history`].

use std::time::Duration;

use protocol::entry::SettingsChange;

use crate::error::Error;
use crate::history::{Lineage, Origin, Point, Timeline, TimelineStart};
use crate::node::archive::Archive;

/// Timeout for committing the start of a timeline. The entry can be queued behind a long write.
const TIMELINE_TIMEOUT: Duration = Duration::from_secs(600);

/// The stored state from which a new cluster was restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestoreSource {
    /// The restored state.
    pub point: Point,
    /// When the restore began to read the storage, in microseconds since the Unix epoch.
    pub time_us: i64,
}

impl Archive {
    /// Returns the lineage of the database, after beginning a timeline if the current term has none.
    ///
    /// # Errors
    ///
    /// Fails if this node is not the leader, or if a restore is pending, which must record its source first.
    pub async fn ensure_timeline(&self) -> Result<Lineage, Error> {
        self.writer.check_not_restoring()?;
        let lineage = self.backups.fetch_revision().await?.lineage;
        if self.leads_timeline(&lineage) {
            return Ok(lineage);
        }
        self.begin_timeline(&lineage).await
    }

    /// Begins a timeline after the last timeline of `lineage`, unless another task has done so. Returns the new lineage.
    ///
    /// # Errors
    ///
    /// Fails if this node is not the leader.
    pub async fn begin_timeline(&self, lineage: &Lineage) -> Result<Lineage, Error> {
        self.propose_timeline(self.make_timeline(), lineage).await
    }

    /// Records that this cluster, which has no timeline yet, was restored from `source`.
    ///
    /// # Errors
    ///
    /// Fails if this node is not the leader.
    pub async fn record_restore(&self, source: RestoreSource) -> Result<(), Error> {
        let timeline = Timeline {
            origin: Origin::Restore.into(),
            parent: Some(source.point),
            started_us: source.time_us,
            ..self.make_timeline()
        };
        self.propose_timeline(timeline, &Lineage::default()).await.map(drop)
    }

    fn make_timeline(&self) -> Timeline {
        Timeline {
            id: self.writer.generate_random_id().max(1),
            cluster: self.raft_node.membership().cluster_id(),
            node: self.raft_node.id().0,
            started_us: self.clock.now_us(),
            ..Timeline::default()
        }
    }

    async fn propose_timeline(&self, timeline: Timeline, previous: &Lineage) -> Result<Lineage, Error> {
        let follows = previous.head().map_or(0, |head| head.timeline);
        let change = SettingsChange {
            begins_timeline: Some(TimelineStart { timeline, follows }),
            ..SettingsChange::default()
        };
        self.writer.change_settings(change, TIMELINE_TIMEOUT).await?;
        let lineage = self.backups.fetch_revision().await?.lineage;
        if self.leads_timeline(&lineage) {
            Ok(lineage)
        } else {
            Err(Error::Archive(
                "the leader changed while it began a timeline".to_owned(),
            ))
        }
    }

    /// Returns whether this node began the open timeline of `lineage` in its current term. A node never resumes a term
    /// after a restart, so a copy of its data directory cannot continue the timeline.
    fn leads_timeline(&self, lineage: &Lineage) -> bool {
        let is_own = |open: &Timeline| open.node == self.raft_node.id().0 && open.term == self.raft_node.status().term;
        lineage.open_timeline().is_some_and(is_own)
    }
}
