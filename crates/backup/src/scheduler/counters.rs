//! The metrics that count the work of the scheduler.

use metrics::{Counter, Gauge, Registry};

#[derive(Debug)]
pub(super) struct SchedulerMetrics {
    pub checks: Counter,
    pub uploads_ok: Counter,
    pub uploads_failed: Counter,
    pub skipped_unchanged: Counter,
    pub skipped_already_stored: Counter,
    pub sent_bytes: Counter,
    pub last_size_bytes: Gauge,
    pub deletions_ok: Counter,
    pub deletions_failed: Counter,
}

impl SchedulerMetrics {
    pub fn register(registry: &Registry) -> Self {
        let uploads = registry.counter_family(
            "quorlite_auto_backup_uploads_total",
            "Total number of attempts to upload an automatic backup, by outcome.",
        );
        let skipped = registry.counter_family(
            "quorlite_auto_backup_skipped_total",
            "Total number of automatic backups skipped because the database is unchanged since this process's last \
             backup, or because the destination already has an up-to-date backup from any node.",
        );
        let deletions = registry.counter_family(
            "quorlite_auto_backup_deletions_total",
            "Total number of attempts to delete an expired backup, by outcome.",
        );
        Self {
            checks: registry.counter(
                "quorlite_auto_backup_checks_total",
                "Total number of times that this node, as the leader, checked whether a backup is needed.",
            ),
            uploads_ok: uploads.with_labels(&[("outcome", "ok")]),
            uploads_failed: uploads.with_labels(&[("outcome", "failed")]),
            skipped_unchanged: skipped.with_labels(&[("reason", "unchanged")]),
            skipped_already_stored: skipped.with_labels(&[("reason", "already_stored")]),
            sent_bytes: registry.counter(
                "quorlite_auto_backup_sent_bytes_total",
                "Total size in bytes of the automatic backups that this node has uploaded.",
            ),
            last_size_bytes: registry.gauge(
                "quorlite_auto_backup_last_size_bytes",
                "Size in bytes of the last automatic backup that this node uploaded, or 0 if none.",
            ),
            deletions_ok: deletions.with_labels(&[("outcome", "ok")]),
            deletions_failed: deletions.with_labels(&[("outcome", "failed")]),
        }
    }
}
