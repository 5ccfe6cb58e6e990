//! Lists this node's [problems](store::problems), and combines the lists of all members.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use crate::service::Service;

pub use store::problems::{Finding, Problem, ProblemKind, Severity};

/// A problem, and the nodes that have reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedProblem {
    /// The first report, with the earliest start time of all reports.
    pub problem: Problem,
    /// The names of the reporting nodes, sorted.
    pub nodes: Vec<String>,
}

impl Service {
    /// Returns the problems that this node observes. Needs no leader, and never waits for the writer or the disk.
    pub fn list_problems(&self) -> Vec<Problem> {
        let node = self.0.local_node.get();
        let mut problems = node.map(|node| node.monitor().list_problems()).unwrap_or_default();
        if self.check_open().is_err() {
            let description = match node {
                Some(_) => "the node is looking for its cluster or downloading the -auto-restore backup",
                None => "the node is opening its database",
            };
            let since = self.0.created_at.duration_since(UNIX_EPOCH).unwrap_or_default();
            let since_us = i64::try_from(since.as_micros()).unwrap_or(0);
            problems.push(Problem::new(
                ProblemKind::NotReady,
                self.local_name(),
                since_us,
                description,
            ));
        }
        problems
    }

    /// Reports [`Self::list_problems`] during each scrape, without keeping the service alive.
    pub(crate) fn register_problem_metric(&self) {
        let service = Arc::downgrade(&self.0);
        self.metrics().collect(move |scrape| {
            let Some(service) = service.upgrade().map(Self) else {
                return;
            };
            // A member can have several problems with one name, but a series must not be repeated.
            let problems = service.list_problems().into_iter();
            let series = problems.map(|it| ([("name", it.name), ("severity", it.severity), ("member", it.node)], 1));
            scrape.gauge_family(
                "quorlite_problem",
                "1 for each current problem that this node observes; member is the affected node.",
                BTreeSet::from_iter(series),
            );
        });
    }

    /// Returns this node's name, or its API URL until the store has been opened.
    pub(crate) fn local_name(&self) -> &str {
        let node = self.0.local_node.get();
        node.map_or(&self.options().api_url, |node| &node.peer().name)
    }
}

/// Combines the problems of several nodes, each paired with its reporter's name. A problem that several nodes have
/// reported appears once. The result has the order of [`ProblemKind::ALL`], so the most urgent problem comes first.
pub(crate) fn merge(reports: Vec<(String, Problem)>) -> Vec<ReportedProblem> {
    let mut merged: Vec<ReportedProblem> = Vec::new();
    for (node, problem) in reports {
        match merged.iter_mut().find(|known| known.problem.is_same(&problem)) {
            Some(known) => {
                known.problem.since_us = known.problem.since_us.min(problem.since_us);
                known.nodes.push(node);
                known.nodes.sort();
                known.nodes.dedup();
            }
            None => merged.push(ReportedProblem {
                problem,
                nodes: vec![node],
            }),
        }
    }
    merged.sort_by_cached_key(|ReportedProblem { problem, .. }| {
        let rank = ProblemKind::ALL.iter().position(|kind| kind.name() == problem.name);
        (!problem.is_critical(), rank.unwrap_or(usize::MAX), problem.node.clone())
    });
    merged
}
