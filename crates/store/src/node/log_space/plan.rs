//! Decides how far to purge the log for the sake of disk space and memory.
//!
//! The *available* space is what would be free above the disk watermark without the log's full segments. They may use
//! half of it, and are then purged, oldest first, until they use a quarter. For example, if 120 MB are available, the
//! log keeps between 30 and 60 MB of recent entries. The rest is left for the database, its WAL and the disk budget.
//!
//! Entries that the log archive has not stored are exempt. They are purged only as a last resort: if the disk is below
//! the watermark without that, and above the watermark with it.

use raft_log::LogUsage;

#[cfg(test)]
mod tests;

/// How small the log should become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CompactionGoal {
    /// The log keeps as many entries as the node can afford.
    Routine,
    /// A write or an operator needs all the space that the log can release.
    Minimal,
}

/// What to do with the log. The default is to do nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CompactionPlan {
    pub purge_through: u64,
    pub deletes_spares: bool,
}

/// The state of the log, and the resources that it competes for.
#[derive(Clone, Debug)]
pub(super) struct LogResources {
    pub usage: LogUsage,
    pub free_bytes: u64,
    pub watermark_bytes: u64,
    /// The number of entries whose index fits in memory.
    pub entries_max: u64,
    pub purged: u64,
    pub applied: u64,
    /// The index through which the log archive is complete, or `None` if archiving is disabled.
    pub archived: Option<u64>,
}

impl LogResources {
    pub(super) fn plan(&self, goal: CompactionGoal) -> CompactionPlan {
        let through = self.plan_for_disk(goal).max(self.plan_for_memory());
        // Spare segments let the log continue on a full disk, so keep them unless their space would help other writes.
        let needs_space = goal == CompactionGoal::Minimal || self.free_bytes < self.watermark_bytes;
        CompactionPlan {
            purge_through: through,
            deletes_spares: needs_space && self.usage.spare_bytes > 0 && self.is_enough_to_purge(through),
        }
    }

    /// Returns the space above the watermark that would be free without the segments that nothing needs anymore.
    pub(super) fn headroom_after_compaction(&self) -> u64 {
        let releasable_bytes = self.segment_bytes_through(self.stored_index());
        let free_bytes = self.free_bytes.saturating_add(releasable_bytes);
        free_bytes.saturating_sub(self.watermark_bytes)
    }

    /// Returns whether the entries that wait for the log archive use so much space that it should upload them now.
    pub(super) fn needs_upload(&self) -> bool {
        let unarchived_bytes =
            self.segment_bytes_through(self.applied) - self.segment_bytes_through(self.stored_index());
        unarchived_bytes > self.available_bytes() / 4
    }

    /// Returns whether only a purge of unarchived entries would let writes continue.
    pub(super) fn is_last_resort(&self) -> bool {
        !self.is_enough_to_purge(self.stored_index()) && self.is_enough_to_purge(self.applied)
    }

    fn available_bytes(&self) -> u64 {
        self.free_bytes_after_purge(u64::MAX)
            .saturating_sub(self.watermark_bytes)
    }

    fn plan_for_disk(&self, goal: CompactionGoal) -> u64 {
        let mut remaining_bytes = self.segment_bytes_through(u64::MAX);
        let available_bytes = self.available_bytes();
        let kept_bytes = match goal {
            CompactionGoal::Routine if remaining_bytes <= available_bytes / 2 => return 0,
            CompactionGoal::Routine => available_bytes / 4,
            CompactionGoal::Minimal => 0,
        };
        let through_max = if self.is_last_resort() {
            self.applied
        } else {
            self.stored_index()
        };
        let mut through = 0;
        for segment in &self.usage.full_segments {
            if remaining_bytes <= kept_bytes || segment.last_index > through_max {
                break;
            }
            remaining_bytes -= segment.bytes;
            through = segment.last_index;
        }
        through
    }

    /// Once the index is half as large as it may be, purges the archived entries. Other entries are purged only when the
    /// index has reached its limit.
    fn plan_for_memory(&self) -> u64 {
        let entries = self.applied.saturating_sub(self.purged);
        let archived = self
            .stored_index()
            .min(self.applied.saturating_sub(self.entries_max / 4));
        // Each purge costs a snapshot, so wait until it releases a good part of the index.
        let step = self.entries_max / 8;
        let through = if entries > self.entries_max {
            archived.max(self.applied - (self.entries_max - step))
        } else if entries > self.entries_max / 2 && archived >= self.purged + step {
            archived
        } else {
            0
        };
        // A slow member can delay the purge. Without rounding, every write would then lead to a new one.
        through - through % step.max(1)
    }

    /// Returns the last entry that neither the database nor the log archive needs from the log.
    fn stored_index(&self) -> u64 {
        self.applied.min(self.archived.unwrap_or(u64::MAX))
    }

    /// Returns whether a purge through `index` would leave the free space above the watermark.
    fn is_enough_to_purge(&self, index: u64) -> bool {
        self.free_bytes_after_purge(index) >= self.watermark_bytes
    }

    fn free_bytes_after_purge(&self, index: u64) -> u64 {
        // A purge that is not durable yet will release its segments too.
        let released_bytes = self.usage.spare_bytes + self.segment_bytes_through(index.max(self.purged));
        self.free_bytes.saturating_add(released_bytes)
    }

    fn segment_bytes_through(&self, index: u64) -> u64 {
        let segments = self.usage.full_segments.iter();
        let released = segments.filter(|segment| segment.last_index <= index);
        released.map(|segment| segment.bytes).sum()
    }
}
