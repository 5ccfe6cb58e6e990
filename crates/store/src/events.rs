//! The list of recent cluster events, such as elections, membership changes and backups.
//!
//! Events tell an operator what has happened without a search through the logs of every node. Each node keeps the events
//! that it has observed in memory, and [`merge`] combines the lists of several nodes. Events never affect the behavior of a
//! node.
//!
//! To add an event, call [`EventLog::record`] where it happens. If the node already publishes the state or a counter, it
//! is simpler to report its changes in `node::tasks::observer`. A new [`EventKind`] also belongs in `openapi.yaml` and
//! docs/operations/monitoring.md.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::environment::Clock;

#[cfg(test)]
mod tests;

/// Number of events of each kind that a node keeps. With a limit per kind, frequent backups cannot displace an election.
const EVENTS_PER_KIND_MAX: usize = 50;

/// Maximum length of an event's summary and of its detail.
const TEXT_BYTES_MAX: usize = 1024;

/// Equal reports from different nodes are one event if they are at most this many microseconds apart.
const SAME_EVENT_INTERVAL_MAX_US: i64 = 60_000_000;

/// The subject of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A node has started.
    Startup,
    /// A leader was elected, or has stepped down.
    Election,
    /// A member was added, changed or removed.
    Membership,
    /// A node is sending or has received a copy of the database.
    Transfer,
    /// A node has entered or left quarantine.
    Quarantine,
    /// A [problem](crate::problems) has started or ended.
    Problem,
    /// A backup has succeeded or failed.
    Backup,
    /// A load or a restore has succeeded or failed.
    Restore,
}

impl EventKind {
    /// Returns the identifier that is used in JSON and between nodes.
    pub fn name(self) -> &'static str {
        match self {
            Self::Startup => "startup",
            Self::Election => "election",
            Self::Membership => "membership",
            Self::Transfer => "transfer",
            Self::Quarantine => "quarantine",
            Self::Problem => "problem",
            Self::Backup => "backup",
            Self::Restore => "restore",
        }
    }
}

/// Something that has happened in the cluster.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Event {
    /// When the event was recorded, in microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    pub time_us: i64,
    /// An [`EventKind::name`]. It is text, so that a node can list the kinds of a newer release.
    #[prost(string, tag = "2")]
    pub kind: String,
    /// Whether the event is a problem.
    #[prost(bool, tag = "3")]
    pub is_warning: bool,
    /// What has happened, e.g. `n2 was elected leader in term 3`. All nodes that observe an event use the same summary.
    #[prost(string, tag = "4")]
    pub summary: String,
    /// The reason or further information. May be empty.
    #[prost(string, tag = "5")]
    pub detail: String,
}

impl Event {
    /// Creates an event that is part of normal operation. [`EventLog::record`] sets its time.
    pub fn info(kind: EventKind, summary: impl Into<String>) -> Self {
        Self {
            kind: kind.name().to_owned(),
            summary: limit_length(&summary.into()),
            ..Self::default()
        }
    }

    /// Creates an event that reports a problem.
    pub fn warning(kind: EventKind, summary: impl Into<String>) -> Self {
        Self {
            is_warning: true,
            ..Self::info(kind, summary)
        }
    }

    /// Adds the reason for the event, or further information. Users with the `status` permission can read it.
    #[must_use]
    pub fn with_detail(self, detail: impl AsRef<str>) -> Self {
        Self {
            detail: limit_length(detail.as_ref()),
            ..self
        }
    }
}

fn limit_length(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// The recent events that one node has observed.
pub struct EventLog {
    clock: Arc<dyn Clock>,
    events: Mutex<VecDeque<Event>>,
}

impl EventLog {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            events: Mutex::default(),
        }
    }

    /// Adds `event` with the current time. May remove the oldest event of the same kind.
    pub fn record(&self, mut event: Event) {
        event.time_us = self.clock.now_us();
        let mut events = self.events.lock();
        let is_same_kind = |known: &Event| known.kind == event.kind;
        if events.iter().filter(|known| is_same_kind(known)).count() >= EVENTS_PER_KIND_MAX
            && let Some(oldest) = events.iter().position(is_same_kind)
        {
            events.remove(oldest);
        }
        events.push_back(event);
    }

    /// Returns the events, oldest first.
    pub fn list(&self) -> Vec<Event> {
        self.events.lock().iter().cloned().collect()
    }
}

/// An event, and the nodes that have reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedEvent {
    /// The earliest report.
    pub event: Event,
    /// The names of the nodes, in the order of their reports.
    pub nodes: Vec<String>,
}

/// Combines the events of several nodes, each paired with its node's name, into one list that is sorted by time. An event
/// that several nodes have observed appears once.
pub fn merge(mut reports: Vec<(String, Event)>) -> Vec<ReportedEvent> {
    reports.sort_by_key(|(_, event)| event.time_us);
    let mut merged: Vec<ReportedEvent> = Vec::new();
    for (node, event) in reports {
        // A partitioned node learns of an election late, but the term in the summary identifies that election.
        let is_election = event.kind == EventKind::Election.name();
        let is_recent = |known: &&mut ReportedEvent| {
            is_election || event.time_us.saturating_sub(known.event.time_us) <= SAME_EVENT_INTERVAL_MAX_US
        };
        let mut recent = merged.iter_mut().rev().take_while(is_recent);
        match recent.find(|known| known.event.kind == event.kind && known.event.summary == event.summary) {
            Some(known) if !known.nodes.contains(&node) => known.nodes.push(node),
            Some(_) | None => merged.push(ReportedEvent {
                event,
                nodes: vec![node],
            }),
        }
    }
    merged
}
