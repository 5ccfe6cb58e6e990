//! Collects findings, and lists each of them as a problem once it has lasted for the delay of its kind.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use common::secrets::hide_secrets;
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::events::{Event, EventKind};
use crate::problems::kind::{ProblemKind, Severity};
use crate::state::NodeState;

/// How long an incident stays listed. It must outlast several scrapes of the metrics.
pub(super) const INCIDENT_DURATION: Duration = Duration::from_secs(600);

/// Maximum length of a description, which may quote the response of another server.
const DESCRIPTION_BYTES_MAX: usize = 1024;

/// A listed problem. All fields are text, so that a node can display the kinds of a newer release.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Problem {
    /// A [`ProblemKind::name`].
    #[prost(string, tag = "1")]
    pub name: String,
    /// A [`Severity::name`].
    #[prost(string, tag = "2")]
    pub severity: String,
    /// The name of the affected node, which is not always the reporting node.
    #[prost(string, tag = "3")]
    pub node: String,
    /// When the problem began, in microseconds since the Unix epoch.
    #[prost(int64, tag = "4")]
    pub since_us: i64,
    /// A [`ProblemKind::summary`].
    #[prost(string, tag = "5")]
    pub summary: String,
    /// The details, including any address that is involved.
    #[prost(string, tag = "6")]
    pub description: String,
    /// A [`ProblemKind::remedy`].
    #[prost(string, tag = "7")]
    pub remedy: String,
    /// See [`Finding::with_subject`].
    #[prost(string, tag = "8")]
    pub subject: String,
}

impl Problem {
    /// Creates a problem of `node`, and removes any secrets in URLs from `description`.
    pub fn new(kind: ProblemKind, node: &str, since_us: i64, description: &str) -> Self {
        let line = Vec::from_iter(description.split_whitespace()).join(" ");
        let mut description = hide_secrets(&line, [""; 0]);
        description.truncate(description.floor_char_boundary(DESCRIPTION_BYTES_MAX));
        Self {
            name: kind.name().to_owned(),
            severity: kind.severity().name().to_owned(),
            node: node.to_owned(),
            since_us,
            summary: kind.summary().to_owned(),
            description,
            remedy: kind.remedy().to_owned(),
            subject: String::new(),
        }
    }

    /// Returns whether the severity is [`Severity::Critical`].
    pub fn is_critical(&self) -> bool {
        self.severity == Severity::Critical.name()
    }

    /// Returns whether `other` is a report of the same problem, perhaps from another node or with a newer description.
    pub fn is_same(&self, other: &Self) -> bool {
        self.name == other.name && self.node == other.node && self.subject == other.subject
    }
}

/// A condition that becomes a [`Problem`] if it lasts for the delay of its kind.
#[derive(Clone, Debug)]
pub struct Finding {
    kind: ProblemKind,
    /// `None` for the reporting node.
    node: Option<String>,
    subject: String,
    description: String,
    age: Duration,
    /// The age at which the finding is listed.
    delay: Duration,
}

impl Finding {
    /// Creates a finding about this node.
    pub fn new(kind: ProblemKind, description: impl Into<String>) -> Self {
        Self {
            kind,
            node: None,
            subject: String::new(),
            description: description.into(),
            age: Duration::ZERO,
            delay: kind.delay(),
        }
    }

    /// Creates a finding for a condition whose `age` the caller has measured, once that age has reached the delay of
    /// `kind`.
    pub(crate) fn new_if_due(kind: ProblemKind, age: Duration, describe: impl FnOnce() -> String) -> Option<Self> {
        (age >= kind.delay()).then(|| Self::new(kind, describe()).with_age(age))
    }

    /// Attributes the finding to the member with this name.
    #[must_use]
    pub fn with_node(self, name: &str) -> Self {
        let node = Some(name.to_owned());
        Self { node, ..self }
    }

    /// Distinguishes several problems of one kind on one node, e.g. by the host name that cannot be resolved.
    #[must_use]
    pub fn with_subject(self, subject: impl Into<String>) -> Self {
        let subject = subject.into();
        Self { subject, ..self }
    }

    /// States how long the condition has already lasted.
    #[must_use]
    pub fn with_age(self, age: Duration) -> Self {
        Self { age, ..self }
    }

    /// Extends the delay of the finding's kind to at least `delay_min`.
    pub(super) fn with_delay_min(self, delay_min: Duration) -> Self {
        let delay = self.delay.max(delay_min);
        Self { delay, ..self }
    }
}

/// A pending or listed problem.
struct Entry {
    kind: ProblemKind,
    problem: Problem,
    listed_at: Instant,
}

/// The current problems that one node observes. Clones share the list.
#[derive(Clone)]
pub struct ProblemList(Arc<Shared>);

struct Shared {
    node_name: String,
    node_state: Arc<NodeState>,
    state: Mutex<ListState>,
}

#[derive(Default)]
struct ListState {
    /// The entries of each [`Reporter`], by its ID.
    reports: BTreeMap<u64, Vec<Entry>>,
    last_reporter_id: u64,
    /// Each incident, and when it expires.
    incidents: Vec<(Entry, Instant)>,
    /// The problems whose start has been logged.
    published: Vec<Problem>,
}

impl ProblemList {
    pub(crate) fn new(node_name: &str, node_state: Arc<NodeState>) -> Self {
        Self(Arc::new(Shared {
            node_name: node_name.to_owned(),
            node_state,
            state: Mutex::default(),
        }))
    }

    /// Creates a handle for a periodic check.
    pub fn add_reporter(&self) -> Reporter {
        let mut state = self.0.state.lock();
        state.last_reporter_id += 1;
        Reporter {
            list: self.clone(),
            id: state.last_reporter_id,
        }
    }

    /// Lists a failure that is already over, such as a panic, until 10 minutes after its last occurrence.
    pub fn report_incident(&self, finding: Finding) {
        let entry = self.make_entry(finding);
        let now = Instant::now();
        let incidents = &mut self.0.state.lock().incidents;
        incidents.retain(|(_, expires_at)| now < *expires_at);
        match incidents
            .iter_mut()
            .find(|(old, _)| old.problem.is_same(&entry.problem))
        {
            Some((old, expires_at)) => {
                old.problem.description = entry.problem.description;
                *expires_at = now + INCIDENT_DURATION;
            }
            None => incidents.push((entry, now + INCIDENT_DURATION)),
        }
    }

    /// Returns the current time of the clock that [`Problem::since_us`] refers to.
    pub fn now_us(&self) -> i64 {
        self.0.node_state.clocks.now_us()
    }

    /// Returns the problems that have lasted for their delay.
    pub fn list(&self) -> Vec<Problem> {
        self.select(|_, is_due| is_due)
    }

    /// Returns the pending or listed problems for which `is_selected` returns true. Its arguments are the kind, and
    /// whether the delay has passed.
    pub(crate) fn select(&self, is_selected: impl Fn(ProblemKind, bool) -> bool) -> Vec<Problem> {
        let now = Instant::now();
        let state = self.0.state.lock();
        let incidents = state.incidents.iter().filter(|(_, expires_at)| now < *expires_at);
        let entries = state
            .reports
            .values()
            .flatten()
            .chain(incidents.map(|(entry, _)| entry));
        let mut problems: Vec<Problem> = Vec::new();
        for entry in entries.filter(|entry| is_selected(entry.kind, entry.listed_at <= now)) {
            if !problems.iter().any(|problem| problem.is_same(&entry.problem)) {
                problems.push(entry.problem.clone());
            }
        }
        problems
    }

    /// Writes a log line and an event for each problem that has started or ended since the last call.
    pub(crate) fn publish_changes(&self) {
        let current = self.list();
        let previous = std::mem::replace(&mut self.0.state.lock().published, current.clone());
        let events = &self.0.node_state.events;
        for problem in current
            .iter()
            .filter(|new| !previous.iter().any(|old| old.is_same(new)))
        {
            warn!(
                name = %problem.name,
                severity = %problem.severity,
                node = %problem.node,
                description = problem.description,
                remedy = problem.remedy,
                "problem started"
            );
            let summary = format!("{}: {} ({})", problem.node, problem.summary, problem.name);
            events.record(Event::warning(EventKind::Problem, summary).with_detail(&problem.description));
        }
        for problem in previous
            .iter()
            .filter(|old| !current.iter().any(|new| new.is_same(old)))
        {
            let seconds = self.now_us().saturating_sub(problem.since_us) / 1_000_000;
            info!(name = %problem.name, node = %problem.node, seconds, "problem ended");
            let summary = format!("{}: problem ended ({})", problem.node, problem.name);
            events.record(Event::info(EventKind::Problem, summary));
        }
    }

    fn make_entry(&self, finding: Finding) -> Entry {
        let node = finding.node.as_deref().unwrap_or(&self.0.node_name);
        let age_us = i64::try_from(finding.age.as_micros()).unwrap_or(i64::MAX);
        let since_us = self.now_us().saturating_sub(age_us);
        Entry {
            kind: finding.kind,
            listed_at: Instant::now() + finding.delay.saturating_sub(finding.age),
            problem: Problem {
                subject: finding.subject,
                ..Problem::new(finding.kind, node, since_us, &finding.description)
            },
        }
    }
}

/// Reports the findings of one periodic check. Dropping the reporter ends its problems.
pub struct Reporter {
    list: ProblemList,
    id: u64,
}

impl Reporter {
    /// Replaces this reporter's findings. A finding that the previous call also reported keeps its start time.
    pub fn report(&self, findings: impl IntoIterator<Item = Finding>) {
        let mut entries: Vec<Entry> = findings.into_iter().map(|it| self.list.make_entry(it)).collect();
        let mut state = self.list.0.state.lock();
        let previous = state.reports.entry(self.id).or_default();
        for entry in &mut entries {
            if let Some(old) = previous.iter().find(|old| old.problem.is_same(&entry.problem)) {
                entry.problem.since_us = old.problem.since_us;
                entry.listed_at = old.listed_at;
            }
        }
        *previous = entries;
    }

    /// Like [`Self::report`], but takes the start time only from the age of `finding`.
    pub(super) fn overwrite(&self, finding: Option<Finding>) {
        let entries = Vec::from_iter(finding.map(|finding| self.list.make_entry(finding)));
        self.list.0.state.lock().reports.insert(self.id, entries);
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.list.0.state.lock().reports.remove(&self.id);
    }
}
