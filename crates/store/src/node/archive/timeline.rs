//! Begins the timelines to which backups and the log archive belong; see [`crate::history`].

use std::time::Duration;

use protocol::entry::SettingsChange;
use protocol::history::{Timeline, TimelineStart};

use crate::error::Error;
use crate::history::Lineage;
use crate::node::archive::Archive;

/// Timeout for committing the start of a timeline. The entry can be queued behind a long write.
const TIMELINE_TIMEOUT: Duration = Duration::from_secs(600);

impl Archive {
    /// Returns the lineage of the database, after beginning a timeline if the current term has none.
    ///
    /// # Errors
    ///
    /// Fails if this node is not the leader, or if a restore is pending, which begins its own timeline.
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
        let timeline = Timeline {
            id: self.writer.generate_random_id().max(1),
            cluster: self.raft_node.membership().cluster_id(),
            node: self.raft_node.id().0,
            started_us: self.clock.now_us(),
            ..Timeline::default()
        };
        let follows = lineage.head().map_or(0, |head| head.timeline);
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
    pub fn leads_timeline(&self, lineage: &Lineage) -> bool {
        let is_own = |open: &Timeline| open.node == self.raft_node.id().0 && open.term == self.raft_node.status().term;
        lineage.open_timeline().is_some_and(is_own)
    }
}
