//! Checks that list-append transactions are strictly serializable, using the method of Jepsen's Elle checker.
//!
//! Transactions append unique values to lists and read whole lists. A read therefore reveals which transactions
//! preceded it, and in which order. The longest read of a list gives the order of all appends to that list. This yields
//! a dependency graph with four kinds of edges from transaction `a` to transaction `b`:
//!
//! * `ww` (write-write): `a` appended the value that precedes `b`'s value.
//! * `wr` (write-read): `b` read a list that ended with `a`'s value.
//! * `rw` (read-write): `a` read a list without `b`'s value.
//! * Real time: `a` completed before `b` was sent.
//!
//! A cycle means that no valid order exists. For example, in write skew, `a` reads list 1 as empty and appends to list
//! 2, while `b` reads list 2 as empty and appends to list 1. Each has an `rw` edge to the other.
//!
//! A transaction that did not commit may have read stale data, but only data that was committed. Each of its reads must
//! therefore be a prefix of the list, followed by its own appends.
//!
//! Source: Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations", 2020.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::identifiers::{LogicalTime, WriteId};

/// One operation in a list transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListStep {
    /// Appends a value to a list.
    Append {
        /// The ID of the list.
        list: u64,
        /// The value, which is unique among all appends.
        value: i64,
    },
    /// Reads a list.
    Read {
        /// The ID of the list.
        list: u64,
        /// The values that were read, or `None` if there was no response.
        seen: Option<Vec<i64>>,
    },
}

/// The outcome of a transaction or load as its client observed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObservedOutcome {
    /// The transaction or load was acknowledged.
    Committed,
    /// The transaction or load did not take effect.
    Rejected,
    /// The transaction or load may or may not have taken effect.
    Unknown,
}

/// A transaction that reads and appends to lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListTransaction {
    /// The transaction's unique ID.
    pub id: WriteId,
    /// The steps in order.
    pub steps: Vec<ListStep>,
    /// When the first attempt was sent.
    pub begin: LogicalTime,
    /// When the client received the final response or gave up.
    pub end: LogicalTime,
    /// The outcome that the client observed.
    pub outcome: ObservedOutcome,
}

/// Checks `transactions` and returns a description of each violation. Pass `true` for `has_final_reads` if the history
/// ends with reads of all lists, which enables the check for lost appends.
pub fn check(transactions: &[ListTransaction], has_final_reads: bool) -> Vec<String> {
    let appends = match AppendIndex::new(transactions) {
        Ok(appends) => appends,
        Err(duplicate) => return vec![duplicate],
    };
    let mut violations: Vec<String> = Vec::new();
    let mut orders: BTreeMap<u64, &[i64]> = BTreeMap::new();
    for (reader, list, seen) in committed_reads(transactions) {
        violations.extend(appends.check_values(transactions, reader, list, seen));
        let order = orders.entry(list).or_default();
        if seen.len() > order.len() {
            *order = seen;
        }
    }
    for (reader, list, seen) in committed_reads(transactions) {
        let order = orders.get(&list).copied().unwrap_or_default();
        if !order.starts_with(seen) {
            let name = describe_transaction(&transactions[reader]);
            violations.push(format!(
                "{name} saw list {list} as {seen:?}, which is not a prefix of {order:?}"
            ));
        }
    }
    violations.extend(check_uncommitted_readers(
        transactions,
        &appends,
        &orders,
        has_final_reads,
    ));
    if has_final_reads {
        violations.extend(appends.check_lost_appends(transactions, &orders));
    }
    for transaction in transactions
        .iter()
        .filter(|it| it.outcome == ObservedOutcome::Committed)
    {
        violations.extend(check_own_appends(transaction));
    }
    // The dependency graph is meaningful only if all reads agree on the order of each list.
    if violations.is_empty() {
        violations.extend(DependencyGraph::new(transactions, &appends, &orders).find_cycle(transactions));
    }
    violations
}

/// Returns each read of a committed transaction, as the index of the transaction, the ID of the list and the values
/// that were read.
fn committed_reads(transactions: &[ListTransaction]) -> impl Iterator<Item = (usize, u64, &[i64])> {
    let done = transactions
        .iter()
        .enumerate()
        .filter(|(_, it)| it.outcome == ObservedOutcome::Committed);
    done.flat_map(|(index, transaction)| {
        transaction.steps.iter().filter_map(move |step| match step {
            ListStep::Read { list, seen: Some(seen) } => Some((index, *list, seen.as_slice())),
            ListStep::Read { .. } | ListStep::Append { .. } => None,
        })
    })
}

/// Checks that the transactions that aborted, or whose outcome is unknown, have read only committed appends.
fn check_uncommitted_readers(
    transactions: &[ListTransaction],
    appends: &AppendIndex,
    orders: &BTreeMap<u64, &[i64]>,
    has_final_reads: bool,
) -> Vec<String> {
    let mut violations = Vec::new();
    let readers = transactions.iter().enumerate();
    for (reader, transaction) in readers.filter(|(_, it)| it.outcome != ObservedOutcome::Committed) {
        for step in &transaction.steps {
            let ListStep::Read { list, seen: Some(seen) } = step else {
                continue;
            };
            let own = seen
                .iter()
                .position(|value| appends.writer_of(*list, *value) == Some(reader));
            let seen = &seen[..own.unwrap_or(seen.len())];
            violations.extend(appends.check_values(transactions, reader, *list, seen));
            let order = orders.get(list).copied().unwrap_or_default();
            // Without final reads, the known order may end before the list does.
            if !order.starts_with(seen) && (has_final_reads || !seen.starts_with(order)) {
                violations.push(format!(
                    "{} did not commit, but saw list {list} as {seen:?}, which is not a prefix of {order:?}",
                    describe_transaction(transaction)
                ));
            }
        }
    }
    violations
}

/// Checks that a transaction sees its own appends, in order and at the end of the list.
fn check_own_appends(transaction: &ListTransaction) -> Option<String> {
    let mut appended: BTreeMap<u64, Vec<i64>> = BTreeMap::new();
    for step in &transaction.steps {
        match step {
            ListStep::Append { list, value } => appended.entry(*list).or_default().push(*value),
            ListStep::Read { list, seen: Some(seen) } => {
                let appended = appended.get(list).map_or(&[][..], Vec::as_slice);
                if !seen.ends_with(appended) {
                    return Some(format!(
                        "{} saw list {list} as {seen:?} after it had appended {appended:?} itself",
                        describe_transaction(transaction)
                    ));
                }
            }
            ListStep::Read { seen: None, .. } => {}
        }
    }
    None
}

/// An index from each appended value to the transaction that appended it.
struct AppendIndex {
    /// Maps a list ID and a value to the index of the transaction that appended the value.
    by_value: BTreeMap<(u64, i64), usize>,
}

impl AppendIndex {
    fn new(transactions: &[ListTransaction]) -> Result<AppendIndex, String> {
        let mut by_value = BTreeMap::new();
        for (index, transaction) in transactions.iter().enumerate() {
            for step in &transaction.steps {
                if let ListStep::Append { list, value } = step
                    && by_value.insert((*list, *value), index).is_some()
                {
                    return Err(format!("invalid history: value {value} was sent to list {list} twice"));
                }
            }
        }
        Ok(AppendIndex { by_value })
    }

    fn writer_of(&self, list: u64, value: i64) -> Option<usize> {
        self.by_value.get(&(list, value)).copied()
    }

    /// Reports values that must not be in a list: duplicates, values that no client sent, and values of rejected
    /// transactions.
    fn check_values(&self, transactions: &[ListTransaction], reader: usize, list: u64, seen: &[i64]) -> Vec<String> {
        let reader = describe_transaction(&transactions[reader]);
        let mut known = BTreeSet::new();
        let mut violations = Vec::new();
        for value in seen {
            if !known.insert(value) {
                violations.push(format!("{reader} saw {value} twice in list {list}"));
            }
            match self.writer_of(list, *value).map(|index| &transactions[index]) {
                None => violations.push(format!("{reader} saw {value} in list {list}, which no client appended")),
                Some(writer) if writer.outcome == ObservedOutcome::Rejected => {
                    let writer = describe_transaction(writer);
                    violations.push(format!(
                        "{reader} saw {value} in list {list}, although {writer} was rejected"
                    ));
                }
                Some(_) => {}
            }
        }
        violations
    }

    /// Reports acknowledged appends that are missing from their list.
    fn check_lost_appends(&self, transactions: &[ListTransaction], orders: &BTreeMap<u64, &[i64]>) -> Vec<String> {
        let is_present = |list: &u64, value: &i64| orders.get(list).is_some_and(|order| order.contains(value));
        let missing = self.by_value.iter().filter(|((list, value), index)| {
            transactions[**index].outcome == ObservedOutcome::Committed && !is_present(list, value)
        });
        let describe = |((list, value), index): (&(u64, i64), &usize)| {
            format!(
                "list {list} lost {value}, which was appended by {}",
                describe_transaction(&transactions[*index])
            )
        };
        missing.map(describe).collect()
    }
}

/// A dependency that orders a source transaction before a target transaction. The number is the ID of the list that
/// caused the dependency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Edge {
    /// Write-write: the source appended to the list before the target did.
    Ww(u64),
    /// Write-read: the target read the source's append.
    Wr(u64),
    /// Read-write: the source read the list without the target's append.
    Rw(u64),
    /// Real time: the source completed before the target was sent.
    Time,
}

/// The dependency graph. It has one vertex per transaction, followed by one auxiliary vertex per completion time. The
/// auxiliary vertices are chained in time order, so that real-time order needs only a linear number of edges instead of
/// an edge for every pair of transactions.
struct DependencyGraph {
    edges: Vec<Vec<(usize, Edge)>>,
    transactions: usize,
}

impl DependencyGraph {
    fn new(transactions: &[ListTransaction], appends: &AppendIndex, orders: &BTreeMap<u64, &[i64]>) -> DependencyGraph {
        let mut graph = DependencyGraph {
            edges: vec![Vec::new(); transactions.len()],
            transactions: transactions.len(),
        };
        graph.add_write_write_edges(appends, orders);
        graph.add_read_edges(transactions, appends, orders);
        graph.add_real_time_edges(transactions);
        graph
    }

    fn add_edge(&mut self, from: Option<usize>, to: Option<usize>, edge: Edge) {
        if let (Some(from), Some(to)) = (from, to)
            && from != to
        {
            self.edges[from].push((to, edge));
        }
    }

    fn add_write_write_edges(&mut self, appends: &AppendIndex, orders: &BTreeMap<u64, &[i64]>) {
        for (list, order) in orders {
            for pair in order.windows(2) {
                if let [one, next] = pair {
                    self.add_edge(
                        appends.writer_of(*list, *one),
                        appends.writer_of(*list, *next),
                        Edge::Ww(*list),
                    );
                }
            }
        }
    }

    fn add_read_edges(
        &mut self,
        transactions: &[ListTransaction],
        appends: &AppendIndex,
        orders: &BTreeMap<u64, &[i64]>,
    ) {
        for (reader, list, seen) in committed_reads(transactions) {
            // Ignore the values that the reading transaction appended itself, because they imply nothing about other
            // transactions.
            let before = seen
                .iter()
                .take_while(|value| appends.writer_of(list, **value) != Some(reader))
                .count();
            let order = orders.get(&list).copied().unwrap_or_default();
            let at = |index: usize| order.get(index).and_then(|value| appends.writer_of(list, *value));
            if let Some(last) = before.checked_sub(1) {
                self.add_edge(at(last), Some(reader), Edge::Wr(list));
            }
            self.add_edge(Some(reader), at(before), Edge::Rw(list));
        }
    }

    fn add_real_time_edges(&mut self, transactions: &[ListTransaction]) {
        let done = transactions
            .iter()
            .enumerate()
            .filter(|(_, it)| it.outcome == ObservedOutcome::Committed);
        let mut completions: Vec<(LogicalTime, usize)> = done.map(|(index, it)| (it.end, index)).collect();
        completions.sort_unstable();
        let first = self.edges.len();
        for (number, (_, index)) in completions.iter().enumerate() {
            self.edges.push(Vec::new());
            self.add_edge(Some(*index), Some(first + number), Edge::Time);
            self.add_edge(
                number.checked_sub(1).map(|before| first + before),
                Some(first + number),
                Edge::Time,
            );
        }
        for (index, transaction) in transactions
            .iter()
            .enumerate()
            .filter(|(_, it)| it.outcome != ObservedOutcome::Rejected)
        {
            let before = completions.partition_point(|(end, _)| *end < transaction.begin);
            self.add_edge(before.checked_sub(1).map(|last| first + last), Some(index), Edge::Time);
        }
    }

    /// Returns a description of a cycle, if there is one.
    fn find_cycle(&self, transactions: &[ListTransaction]) -> Option<String> {
        let candidates = self.find_cycle_candidates();
        let start = (0..self.transactions)
            .find(|index| candidates[*index] && self.shortest_cycle(*index, &candidates).is_some())?;
        let path = self.shortest_cycle(start, &candidates)?;
        let descriptions = path.into_iter().filter(|(index, _)| *index < self.transactions);
        let descriptions: Vec<String> = descriptions
            .map(|(index, edge)| {
                let it = &transactions[index];
                format!(
                    "{edge:?} {} at {}..{} {:?}",
                    describe_transaction(it),
                    it.begin,
                    it.end,
                    it.steps
                )
            })
            .collect();
        Some(format!(
            "list transactions are not strictly serializable: {}",
            descriptions.join("; ")
        ))
    }

    /// Finds the vertices that may be part of a cycle, by repeatedly removing vertices without incoming edges, as in a
    /// topological sort. Returns a flag for each vertex that is `true` if the vertex was not removed. Every cycle
    /// consists only of such vertices.
    fn find_cycle_candidates(&self) -> Vec<bool> {
        let mut incoming = vec![0_usize; self.edges.len()];
        for (to, _) in self.edges.iter().flatten() {
            incoming[*to] += 1;
        }
        let mut free: Vec<usize> = (0..incoming.len()).filter(|node| incoming[*node] == 0).collect();
        let mut candidates = vec![true; self.edges.len()];
        while let Some(node) = free.pop() {
            candidates[node] = false;
            for (to, _) in &self.edges[node] {
                incoming[*to] -= 1;
                if incoming[*to] == 0 {
                    free.push(*to);
                }
            }
        }
        candidates
    }

    /// Finds the shortest cycle through `start` by breadth-first search. Returns each vertex of the cycle with its
    /// incoming edge.
    fn shortest_cycle(&self, start: usize, candidates: &[bool]) -> Option<Vec<(usize, Edge)>> {
        let mut from: BTreeMap<usize, (usize, Edge)> = BTreeMap::new();
        let mut queue = VecDeque::from([start]);
        while let Some(node) = queue.pop_front() {
            for (to, edge) in self.edges[node].iter().filter(|(to, _)| candidates[*to]) {
                if from.contains_key(to) {
                    continue;
                }
                from.insert(*to, (node, *edge));
                if *to == start {
                    return Some(reconstruct_cycle(&from, start));
                }
                queue.push_back(*to);
            }
        }
        None
    }
}

fn reconstruct_cycle(from: &BTreeMap<usize, (usize, Edge)>, start: usize) -> Vec<(usize, Edge)> {
    let mut path = Vec::new();
    let mut at = start;
    while let Some((before, edge)) = from.get(&at) {
        path.push((at, *edge));
        at = *before;
        if at == start {
            break;
        }
    }
    path.reverse();
    path
}

fn describe_transaction(transaction: &ListTransaction) -> String {
    let WriteId { client, sequence } = transaction.id;
    if client == 0 {
        format!("the final read of node {sequence}")
    } else {
        format!("transaction {client}-{sequence}")
    }
}

#[cfg(test)]
mod tests;
