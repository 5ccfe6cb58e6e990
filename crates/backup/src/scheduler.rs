//! The scheduler: the one task that writes to the repository, while its node is the leader.
//!
//! ```text
//!  leader ──► Session: the catalog and the timeline of this term
//!               ├─► LogUploader: uploads and compacts segments, with `continuous`
//!               └─► BackupTaker: takes scheduled, requested and extra backups, exports, expires, reports conflicts
//!  follower ──► copies the status from the leader's health report, and never accesses the repository
//! ```
//!
//! The two halves run concurrently, so that a long backup does not delay the log.

mod backups;
mod counters;
mod head_watch;
mod log;
mod session;
mod shared_directory;
pub(crate) mod shutdown;
mod unreproduced;
mod upload;

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};

use common::duration::format_duration;
use futures_util::FutureExt;
use service::{FailureKind, Service};
use store::Node;
use store::member::{ClusterMember, Leadership};
use store::node::LeaderTerm;
use store::node::backup::BackupReport;
use store::problems::{Finding, ProblemKind, Reporter};
use tokio::sync::watch;
use tracing::{info, warn};

use crate::config::AutoBackup;
use crate::scheduler::backups::BackupTaker;
use crate::scheduler::counters::SchedulerMetrics;
use crate::scheduler::log::LogUploader;
use crate::scheduler::session::{Notice, Session};
use crate::scheduler::shared_directory::SharingCheck;
use crate::scheduler::shutdown::{ArchiveOutlook, UNARCHIVED_WRITES_WARNING, assess_archive};
use crate::scheduler::upload::LEADER_CHANGED_MESSAGE;
use crate::status::{AutoBackupState, BackupStatus, report_status};

#[cfg(test)]
mod tests;

/// How many segments a listing has to return to count as progress.
const LISTING_PROGRESS_MIN: u64 = 500;

/// How long a former leader may take to abort its upload, and to delete the uploaded parts.
const STEP_DOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a stopping node checks whether the leader has begun its timeline.
const SHUTDOWN_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The task that maintains a node's backup repository.
pub struct Scheduler {
    config: AutoBackup,
    service: Service,
    status: BackupStatus,
    formed_at: SystemTime,
    tick: Duration,
    uploaded_content: AtomicU64,
    metrics: SchedulerMetrics,
    reporter: Reporter,
    sharing: SharingCheck,
}

impl Scheduler {
    /// Creates a scheduler for the database of `service`. The first backup is due one interval after `formed_at`, the
    /// cluster's formation time.
    pub fn new(config: AutoBackup, service: Service, status: BackupStatus, formed_at: SystemTime) -> Self {
        let node = service.node();
        // There already is a status only if the previous scheduler panicked and this scheduler replaces it.
        if status.current_state().is_none() {
            let status = status.clone();
            node.metrics().collect(move |scrape| {
                if let Some(status) = status.current_state() {
                    report_status(&status, scrape);
                }
            });
        }
        let destination = &config.repository.destination;
        status.set_initial_state(AutoBackupState {
            destination: destination.describe(),
            status_destination: destination.describe_for_status(),
            interval: config.interval,
            ..AutoBackupState::default()
        });
        Self {
            tick: config
                .archive_delay
                .unwrap_or(config.limits.tick_max)
                .min(config.interval)
                .min(config.limits.tick_max),
            uploaded_content: AtomicU64::new(0),
            metrics: SchedulerMetrics::register(node.metrics()),
            reporter: node.monitor().problems().add_reporter(),
            sharing: SharingCheck::default(),
            config,
            service,
            status,
            formed_at,
        }
    }

    fn node(&self) -> &Node {
        self.service.node()
    }

    /// Runs until the sender of `stop` is dropped. A leader then aborts a backup in progress, and archives the remaining
    /// entries. That can depend on the storage and on other nodes, so the caller needs a timeout.
    pub async fn run(self, stop: watch::Receiver<()>) {
        tokio::select! {
            () = self.lead_or_follow(stop) => {}
            never = self.sharing.run(self.node(), &self.config.repository.destination) => never,
        }
    }

    async fn lead_or_follow(&self, mut stop: watch::Receiver<()>) {
        let destination = self.config.repository.destination.describe();
        let delay = self.config.archive_delay.map(format_duration);
        info!(%destination, interval = format_duration(self.config.interval), delay, "automatic backups enabled");
        let mut served_term = None;
        loop {
            // Until a leader is current, its database may be older than the stored backups.
            let can_lead = self.node().is_ready() && !self.is_restore_pending().await;
            match self.node().leader_term(Leadership::Current) {
                Some(term) if can_lead => {
                    self.lead(term, stop.clone()).await;
                    served_term = Some(term.number);
                }
                _ => self.follow(),
            }
            if stop.has_changed().is_ok() {
                tokio::time::timeout(self.tick, stop.changed()).await.ok();
                continue;
            }
            if self.config.archive_delay.is_none() {
                return;
            }
            match assess_archive(self.node(), served_term).await {
                Ok(ArchiveOutlook::Covered) => return,
                Ok(ArchiveOutlook::AwaitingTimeline) => tokio::time::sleep(SHUTDOWN_POLL_INTERVAL).await,
                Ok(ArchiveOutlook::Unarchived) => return warn!("{UNARCHIVED_WRITES_WARNING}"),
                Err(error) => return warn!(%error, "{UNARCHIVED_WRITES_WARNING}"),
            }
        }
    }

    /// Returns whether `-auto-restore` has yet to load its data. Afterward, it waits for the scheduler's first backup.
    async fn is_restore_pending(&self) -> bool {
        if self.node().writer().check_not_restoring().is_ok() {
            return false;
        }
        match self.node().backups().fetch_revision().await {
            Ok(revision) => revision.is_pristine,
            Err(_) => true,
        }
    }

    async fn lead(&self, term: LeaderTerm<'_>, mut stop: watch::Receiver<()>) {
        let (session_sender, session_stop) = watch::channel(());
        let session = Session::new(&self.config, self.node(), &self.status, &self.metrics, session_stop);
        session.set_notice(
            Notice::FailedDrill,
            self.status.current_state().and_then(|state| state.failed_drill),
        );
        let repository = &self.config.repository;
        let destination = repository.destination.describe();
        let problems = self.node().monitor().problems();
        let watchdog = problems.add_watchdog(ProblemKind::BackupFailing, format!("the backup to {destination}"));
        let log_task = format!("archiving the log to {destination}.archive");
        let log_watchdog = problems.add_watchdog(ProblemKind::ArchiveFailing, log_task);
        let backups = BackupTaker::new(&session, &watchdog, self.formed_at, &self.uploaded_content);
        let log = async {
            if let Some(delay) = self.config.archive_delay {
                LogUploader::new(&session, term, &log_watchdog).run(delay).await;
            }
        };
        let watch_role = async {
            let mut listed = 0;
            while !term.has_ended() && stop.has_changed().is_ok() {
                // Both halves wait while the catalog is being read.
                if repository.listed_segments.load(Relaxed) > listed + LISTING_PROGRESS_MIN {
                    listed = repository.listed_segments.load(Relaxed);
                    watchdog.record_progress();
                    log_watchdog.record_progress();
                }
                let status = self
                    .status
                    .current_state()
                    .and_then(|state| serde_json::to_string(&state).ok());
                self.exchange_reports(status.unwrap_or_default());
                tokio::time::timeout(self.tick, term.run(stop.changed())).await.ok();
            }
            drop(session_sender);
            tokio::time::sleep(STEP_DOWN_TIMEOUT).await;
        };
        tokio::select! {
            _ = async { tokio::join!(backups.run(&self.service, self.tick), log) } => {}
            () = watch_role => {}
        }
        self.status.update(|status| {
            status.uploaded_bytes = None;
            status.error = None;
        });
    }

    fn follow(&self) {
        let leader = self.node().leader().map(|leader| leader.id);
        let reports = self.exchange_reports(String::new());
        if let Some((member, report)) = reports.iter().find(|(member, _)| Some(member.peer.id) == leader) {
            self.status.update(|status| status.follow(&member.peer.name, report));
        }
        // A new leader serves its requests as soon as its session begins.
        while !self.node().is_leader(Leadership::Elected)
            && let Some((_, waiters)) = self.service.backup_requests().receive().now_or_never()
        {
            let error = service::Error::new(FailureKind::Failed, LEADER_CHANGED_MESSAGE);
            for waiter in waiters {
                waiter.send(Err(error.clone())).ok();
            }
        }
    }

    /// Publishes this node's report, checks the voters' destinations, and returns the peers' reports.
    fn exchange_reports(&self, status: String) -> Vec<(ClusterMember, BackupReport)> {
        let own = self.config.repository.destination.describe();
        let reports = self.node().backups().peer_reports();
        let voters = reports.iter().filter(|(member, _)| member.voter);
        let findings = voters
            .filter(|(_, report)| report.destination != own)
            .map(|(member, report)| {
                let other = match report.destination.as_str() {
                    "" => "was started without -auto-backup".to_owned(),
                    other => format!("stores its backups at {other}"),
                };
                let description = format!(
                    "{} {other}, but {} uses {own}",
                    member.peer.name,
                    self.node().peer().name
                );
                Finding::new(ProblemKind::BackupDestinationsDiffer, description).with_node(&member.peer.name)
            });
        // A follower reports this too, before it becomes the leader.
        let key_error = self.config.repository.destination.check_key().err();
        let key_finding = key_error.map(|error| Finding::new(ProblemKind::BackupFailing, error.to_string()));
        let descriptions = self.config.ignored_fields.iter().cloned();
        let field_findings =
            descriptions.map(|description| Finding::new(ProblemKind::BackupSettingIgnored, description));
        self.reporter.report(findings.chain(key_finding).chain(field_findings));
        self.node().backups().publish_report(BackupReport {
            destination: own,
            status,
            directory_probe: self.sharing.written_probe(),
        });
        reports
    }
}
