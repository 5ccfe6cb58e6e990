//! Checks that register operations are linearizable: there must be an order in which each operation takes effect
//! between its start and its end.
//!
//! For example, if `write(5)` completes before a read starts and there are no other writes, the read must return 5. An
//! operation with an unknown outcome may take effect at any time after it starts, or never. Registers are independent,
//! so each is checked separately with a depth-first search:
//!
//! ```text
//!  linearized: {} ─► {a} ─► {a,c} ─► … all completed operations are linearized: success
//!                └─► {b} ─► no candidate is consistent with the value ─► backtrack
//! ```
//!
//! The candidates for the next step are the operations that started before the earliest end of any remaining operation.
//! Two optimizations prune the search. A set of linearized operations is not explored twice with the same register
//! value, and among interchangeable operations with unknown outcomes, only the first is tried.
//!
//! Sources: Wing and Gong, "Testing and verifying concurrent objects", 1993; Lowe, "Testing for linearizability", 2017.

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::identifiers::LogicalTime;

/// Maximum number of steps in the search for one register. A search that reaches the limit takes about a second. A
/// history of a thousand operations normally needs only about a thousand steps.
const SEARCH_STEPS_MAX: u64 = 200_000;

/// A read or write of a register (a row that stores one integer), with the result that the client observed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RegisterAction {
    /// A read that returned this value.
    Read(i64),
    /// A write of this value.
    Write(i64),
    /// A compare-and-set, which sets the register to `to` if its current value is `from`.
    CompareAndSet {
        /// The expected value.
        from: i64,
        /// The new value.
        to: i64,
        /// Whether the value was set, or `None` if the outcome is unknown.
        succeeded: Option<bool>,
    },
}

/// A register operation with its start and end times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RegisterOperation {
    /// The ID of the register.
    pub register: u64,
    /// The operation.
    pub action: RegisterAction,
    /// When the request was sent.
    pub begin: LogicalTime,
    /// When the response was received, or `None` if the outcome is unknown.
    pub end: Option<LogicalTime>,
}

/// The result of checking one register.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinearizabilityResult {
    /// A valid order exists.
    Linearizable,
    /// No valid order exists.
    Violated,
    /// The search reached its step limit.
    Undecided,
}

/// Checks each register in a history. All registers start with the value `initial`.
pub fn check(operations: &[RegisterOperation], initial: i64) -> BTreeMap<u64, LinearizabilityResult> {
    let mut by_register: BTreeMap<u64, Vec<RegisterOperation>> = BTreeMap::new();
    for operation in operations {
        by_register.entry(operation.register).or_default().push(*operation);
    }
    by_register
        .into_iter()
        .map(|(register, operations)| (register, Search::new(operations).run(initial)))
        .collect()
}

/// Returns the register's value after `action`, given its previous value `state`. Returns `None` if the result that the
/// client observed is impossible with that previous value.
fn apply_action(state: i64, action: RegisterAction) -> Option<i64> {
    match action {
        RegisterAction::Read(observed) => (observed == state).then_some(state),
        RegisterAction::Write(value) => Some(value),
        RegisterAction::CompareAndSet { from, to, succeeded } => {
            let matches = state == from;
            succeeded
                .is_none_or(|succeeded| succeeded == matches)
                .then_some(if matches { to } else { state })
        }
    }
}

/// Returns each operation's *twin*: the latest earlier operation that is interchangeable with it. `operations` must be
/// sorted by start time.
///
/// Two operations are interchangeable if both have unknown outcomes, they have the same precondition, and no operation
/// reads or expects the value that either one sets. Each of them can take effect at any time after the later one
/// starts, or never, so swapping them in a valid order yields another valid order.
fn find_interchangeable_predecessors(operations: &[RegisterOperation]) -> Vec<Option<usize>> {
    let observed: HashSet<i64> = operations
        .iter()
        .filter_map(|operation| match operation.action {
            RegisterAction::Read(value) | RegisterAction::CompareAndSet { from: value, .. } => Some(value),
            RegisterAction::Write(_) => None,
        })
        .collect();
    let mut last = HashMap::new();
    let twin = |(index, operation): (usize, &RegisterOperation)| {
        let (from, to) = match operation.action {
            RegisterAction::Write(to) => (None, to),
            RegisterAction::CompareAndSet {
                from,
                to,
                succeeded: None,
            } => (Some(from), to),
            RegisterAction::Read(_) | RegisterAction::CompareAndSet { .. } => return None,
        };
        if operation.end.is_some() || observed.contains(&to) {
            return None;
        }
        last.insert(from, index)
    };
    operations.iter().enumerate().map(twin).collect()
}

/// A search for an order of the operations on one register.
struct Search {
    /// The operations on the register, sorted by start time.
    operations: Vec<RegisterOperation>,
    /// For each operation, the index of the latest earlier operation that is interchangeable with it. See
    /// [`find_interchangeable_predecessors`].
    twins: Vec<Option<usize>>,
    linearized: OperationSet,
    /// Number of operations with a known outcome that are not linearized yet. The search succeeds when this reaches 0.
    remaining: usize,
    visited: HashSet<(OperationSet, i64)>,
}

/// A bit set of operation indexes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct OperationSet(Box<[u64]>);

/// One level of the search stack. `state` is the register's value at this point. `next` contains the indexes of the
/// operations that can be linearized next, which are tried from last to first.
struct SearchFrame {
    state: i64,
    next: Vec<usize>,
    /// The index of the operation that was linearized to reach this frame, or `None` for the initial frame.
    via: Option<usize>,
}

impl Search {
    fn new(mut operations: Vec<RegisterOperation>) -> Search {
        operations.sort_by_key(|operation| operation.begin);
        Search {
            linearized: OperationSet(vec![0; operations.len().div_ceil(64)].into()),
            remaining: operations.iter().filter(|operation| operation.end.is_some()).count(),
            visited: HashSet::new(),
            twins: find_interchangeable_predecessors(&operations),
            operations,
        }
    }

    fn run(mut self, initial: i64) -> LinearizabilityResult {
        let mut path = vec![self.new_frame(initial, None)];
        for _ in 0..SEARCH_STEPS_MAX {
            if self.remaining == 0 {
                return LinearizabilityResult::Linearizable;
            }
            let Some(frame) = path.last_mut() else {
                return LinearizabilityResult::Violated;
            };
            let Some(index) = frame.next.pop() else {
                let via = frame.via;
                path.pop();
                if let Some(index) = via {
                    self.backtrack(index);
                }
                continue;
            };
            let operation = &self.operations[index];
            let Some(state) = apply_action(frame.state, operation.action) else {
                continue;
            };
            if operation.end.is_none() && state == frame.state {
                // If an operation with an unknown outcome would not change the register's value, skip it. Assuming that
                // it never happened is equivalent.
                continue;
            }
            self.linearize(index);
            if self.visited.insert((self.linearized.clone(), state)) {
                path.push(self.new_frame(state, Some(index)));
            } else {
                self.backtrack(index);
            }
        }
        LinearizabilityResult::Undecided
    }

    /// Creates the search frame that follows operation `via`. Its candidates are the remaining operations that started
    /// before the earliest end of any remaining operation.
    ///
    /// Operations with unknown outcomes are tried last, because most of them never took effect.
    fn new_frame(&self, state: i64, via: Option<usize>) -> SearchFrame {
        let pending = || {
            let all = self.operations.iter().enumerate();
            all.filter(|(index, _)| !self.linearized.contains(*index))
        };
        let end = pending().filter_map(|(_, operation)| operation.end).min();
        let began = pending().take_while(|(_, operation)| end.is_some_and(|end| operation.begin < end));
        let (completed, unknown): (Vec<_>, Vec<_>) = began.partition(|(_, operation)| operation.end.is_some());
        let is_first = |(index, _): &(usize, _)| self.twins[*index].is_none_or(|twin| self.linearized.contains(twin));
        let unknown = unknown.into_iter().filter(is_first);
        let indexes = unknown.chain(completed.into_iter().rev());
        SearchFrame {
            state,
            next: indexes.map(|(index, _)| index).collect(),
            via,
        }
    }

    fn linearize(&mut self, index: usize) {
        self.linearized.0[index / 64] |= 1 << (index % 64);
        self.remaining -= usize::from(self.operations[index].end.is_some());
    }

    fn backtrack(&mut self, index: usize) {
        self.linearized.0[index / 64] &= !(1 << (index % 64));
        self.remaining += usize::from(self.operations[index].end.is_some());
    }
}

impl OperationSet {
    fn contains(&self, index: usize) -> bool {
        self.0[index / 64] >> (index % 64) & 1 == 1
    }
}

#[cfg(test)]
mod tests;
