//! Combines the [problems](store::problems) that the members of a cluster report.

pub use store::problems::{Finding, Problem, ProblemKind, Severity};

/// A problem, and the nodes that have reported it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedProblem {
    /// The first report, with the earliest start time of all reports.
    pub problem: Problem,
    /// The names of the reporting nodes, sorted.
    pub nodes: Vec<String>,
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
