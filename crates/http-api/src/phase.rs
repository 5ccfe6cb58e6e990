//! How far the node has started, and which components the endpoints can therefore use.
//!
//! The HTTP server starts before the store is opened, so that health checks get a response during a long log replay.
//!
//! ```text
//!  OpeningStore ──► Preparing ──► Serving
//! ```
//!
//! Until [`Phase::Serving`], `route` passes every request that needs the [`Backend`] to `startup`. No layer
//! below the HTTP server has a state for "not open yet".

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use backup::Backups;
use cluster::search_status::ClusterSearchStatus;
use metrics::Scrape;
use parking_lot::RwLock;
use service::activity::{ActivityRequest, ClusterActivity, NodeActivity};
use service::problems::{Problem, ProblemKind};
use service::{Error, FailureKind, Ingress, Service};

use crate::cdc_status::CdcStatus;

/// The phase of a node's startup.
#[derive(Clone)]
pub enum Phase {
    /// The node is opening its database and its Raft log.
    OpeningStore,
    /// The store is open, but the node must not serve clients yet. It is checking that it has not split from its
    /// cluster, or downloading the `-auto-restore` backup. The service only reports this node's activity.
    Preparing(Service),
    /// The node serves all requests. It may still be looking for its cluster.
    Serving(Arc<Backend>),
}

/// The components of a node that serves requests.
#[derive(Clone)]
pub struct Backend {
    /// Executes client operations.
    pub service: Service,
    /// The automatic backups and the log archive.
    pub backups: Backups,
    /// The node's progress in finding its cluster.
    pub search_status: ClusterSearchStatus,
    /// The status of change data capture.
    pub cdc_status: Arc<CdcStatus>,
}

impl Backend {
    /// Creates the backend of a node that has no automatic backups, discovery or change data capture.
    pub fn new(service: Service) -> Self {
        Self {
            backups: Backups::new(None, service.clone()),
            service,
            search_status: ClusterSearchStatus::default(),
            cdc_status: Arc::default(),
        }
    }
}

/// The current [`Phase`] of a node.
pub struct Startup {
    phase: RwLock<Phase>,
    /// Names the node in its problems until the store is open.
    api_url: String,
    started: SystemTime,
}

impl Startup {
    /// Begins in [`Phase::OpeningStore`].
    pub(crate) fn new(ingress: &Ingress) -> Arc<Self> {
        let startup = Arc::new(Self {
            phase: RwLock::new(Phase::OpeningStore),
            api_url: ingress.options.api_url.clone(),
            started: SystemTime::now(),
        });
        ingress.metrics.collect_from(&startup, Self::report_problems);
        ingress.metrics.collect_from(&startup, Self::report_cdc_backlog);
        startup
    }

    /// Advances to `phase`.
    pub fn enter(&self, phase: Phase) {
        *self.phase.write() = phase;
    }

    /// Returns the node's components, or `None` until the node is serving.
    pub(crate) fn backend(&self) -> Option<Arc<Backend>> {
        match &*self.phase.read() {
            Phase::OpeningStore | Phase::Preparing(_) => None,
            Phase::Serving(backend) => Some(Arc::clone(backend)),
        }
    }

    /// Carries out `request` on this node only. Until the node is serving, its problems include
    /// [`ProblemKind::NotReady`].
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::NotOpen`] for statistics and events until the store is open.
    pub(crate) fn report_activity(&self, request: ActivityRequest) -> Result<ClusterActivity, Error> {
        let phase = self.phase.read().clone();
        let (service, startup_step) = match &phase {
            Phase::OpeningStore if request.wants_statistics || request.resets_statistics || request.wants_events => {
                return Err(FailureKind::NotOpen.into());
            }
            Phase::OpeningStore => (None, Some("the node is opening its database")),
            Phase::Preparing(service) => (
                Some(service),
                Some("the node is looking for its cluster or downloading the -auto-restore backup"),
            ),
            Phase::Serving(backend) => (Some(&backend.service), None),
        };
        let name = service.map_or(&self.api_url, |service| &service.node().peer().name);
        let mut activity = service.map_or_else(NodeActivity::default, |service| service.activity().report(request));
        if let Some(description) = startup_step.filter(|_| request.wants_problems) {
            let since = self.started.duration_since(UNIX_EPOCH).unwrap_or_default();
            let since_us = i64::try_from(since.as_micros()).unwrap_or(0);
            let problem = Problem::new(ProblemKind::NotReady, name, since_us, description);
            activity.problems.push(problem);
        }
        Ok(ClusterActivity::from_node(name, activity))
    }

    fn report_cdc_backlog(&self, scrape: &mut Scrape<'_>) {
        let Some(backend) = self.backend().filter(|backend| backend.cdc_status.sink().is_some()) else {
            return;
        };
        let changes = backend.service.node().change_capture().log();
        if let Ok(count) = changes.count_after(changes.delivered()) {
            scrape.gauge(
                "quorlite_cdc_backlog_entries",
                "Number of log entries whose row changes have not been delivered to the CDC endpoint.",
                count,
            );
        }
    }

    fn report_problems(&self, scrape: &mut Scrape<'_>) {
        let request = ActivityRequest {
            wants_problems: true,
            ..ActivityRequest::default()
        };
        // The problems are available in every phase.
        let Ok(activity) = self.report_activity(request) else {
            return;
        };
        // A member can have several problems with one name, but a series must not be repeated.
        let problems = activity.problems.into_iter().map(|reported| reported.problem);
        let series = problems.map(|it| ([("name", it.name), ("severity", it.severity), ("member", it.node)], 1));
        scrape.gauge_family(
            "quorlite_problem",
            "1 for each current problem that this node observes; member is the affected node.",
            BTreeSet::from_iter(series),
        );
    }
}
