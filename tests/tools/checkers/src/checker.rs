//! Checks a history for lost or duplicated writes, stale reads and diverged replicas.
//!
//! The checks use only the responses that clients received and the final contents of each node. For example, every
//! write inserts a row with its unique ID into the `log` table. If a client received an acknowledgment for write 3-17,
//! that row must exist exactly once on every node.
//!
//! | Check | Invariant |
//! | --- | --- |
//! | every node has the row of every acknowledged write | D1 |
//! | no row is duplicated; counters, accounts and the trigger's count match the rows | D2 |
//! | a rejected write had no effect | D9 |
//! | content hashes at the same index are equal | D3 |
//! | register operations are linearizable | D8 |
//! | loads are atomic | D2, D9 |
//! | list transactions are strictly serializable | D2, D8 |
//! | a read sees all writes acknowledged before it began, and no write that was not sent | D8 |

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Effect, FinalState, Outcome, RecordedHistory, RecordedRead, RecordedWrite};
use crate::identifiers::{LogicalTime, WriteId};
use crate::linearizability::{self, LinearizabilityResult, RegisterAction, RegisterOperation};
use crate::lists::{self, ListStep, ListTransaction, ObservedOutcome};
use crate::loads;

/// Initial value of a register.
pub const INITIAL_REGISTER_VALUE: i64 = 0;

/// Initial balance of an account.
pub const INITIAL_BALANCE: i64 = 1_000;

/// Runs all checks and returns a description of each violation. `states` are the final contents of the nodes after all
/// faults have ended.
pub fn check_history(history: &RecordedHistory, states: &[FinalState]) -> Vec<String> {
    let writes: BTreeMap<WriteId, &RecordedWrite> = history.writes.iter().map(|write| (write.id, write)).collect();
    let mut violations = Vec::new();
    for state in states {
        violations.extend(check_rows(&writes, state));
        violations.extend(check_totals(state));
        violations.extend(loads::check(&history.loads, &state.node, &state.loaded));
    }
    violations.extend(check_replicas(history, states));
    violations.extend(check_increments(&history.writes));
    let expected = WriteLookup::new(&history.writes);
    for read in &history.reads {
        violations.extend(expected.check_read(read));
    }
    violations.extend(check_monotonic_reads(&history.reads));
    violations.extend(check_registers(history, states));
    violations.extend(check_transactions(history, states));
    violations
}

/// Checks only that all nodes end up with the same content. Use this instead of [`check_history`] if the cluster may
/// have accepted a corrupt database as intact: writes can then be lost, but the nodes must still agree.
pub fn check_convergence(_: &RecordedHistory, states: &[FinalState]) -> Vec<String> {
    check_replicas(&RecordedHistory::default(), states)
}

/// Checks that each acknowledged write has exactly one row, each write with an unknown outcome has at most one, and no
/// other rows exist.
fn check_rows(writes: &BTreeMap<WriteId, &RecordedWrite>, state: &FinalState) -> Vec<String> {
    let node = &state.node;
    let mut violations = Vec::new();
    let mut counts: BTreeMap<WriteId, u64> = BTreeMap::new();
    for (id, effect) in &state.rows {
        *counts.entry(*id).or_default() += 1;
        match writes.get(id) {
            None => violations.push(format!("{node} has {}, which no client sent", describe_write(*id))),
            Some(write) if write.effect != *effect => {
                violations.push(format!(
                    "{node} has {} with effect {effect:?}, but the client sent effect {:?}",
                    describe_write(*id),
                    write.effect
                ));
            }
            Some(_) => {}
        }
    }
    for (id, write) in writes {
        let count = counts.get(id).copied().unwrap_or(0);
        match (write.outcome, count) {
            (Outcome::Acknowledged { index, .. }, 0) => {
                violations.push(format!(
                    "{node} lost {}, acknowledged at index {index}",
                    describe_write(*id)
                ));
            }
            (Outcome::Rejected, 1..) => {
                violations.push(format!(
                    "{node} has {} {count} times, although it was rejected",
                    describe_write(*id)
                ));
            }
            (_, 2..) => violations.push(format!("{node} has {} {count} times", describe_write(*id))),
            (_, _) => {}
        }
    }
    violations
}

/// Checks that the counters, the account balances and the row count that the `log_counted` trigger maintains all match
/// the rows in `log`.
pub fn check_totals(state: &FinalState) -> Vec<String> {
    let node = &state.node;
    let mut counters: BTreeMap<u64, i64> = state.counters.keys().map(|counter| (*counter, 0)).collect();
    let mut accounts: BTreeMap<u64, i64> = state
        .accounts
        .keys()
        .map(|account| (*account, INITIAL_BALANCE))
        .collect();
    for (_, effect) in &state.rows {
        match effect {
            Effect::Row | Effect::Failing => {}
            Effect::Increment { counter } => *counters.entry(*counter).or_default() += 1,
            Effect::Transfer { from, to } => {
                *accounts.entry(*from).or_default() -= 1;
                *accounts.entry(*to).or_default() += 1;
            }
        }
    }
    let mut violations = Vec::new();
    if counters != state.counters {
        violations.push(format!(
            "{node} has counters {:?}, but its rows imply {counters:?}",
            state.counters
        ));
    }
    if accounts != state.accounts {
        violations.push(format!(
            "{node} has accounts {:?}, but its rows imply {accounts:?}",
            state.accounts
        ));
    }
    if usize::try_from(state.trigger_row_count) != Ok(state.rows.len()) {
        violations.push(format!(
            "the trigger on {node} counted {} inserts, but the log table has {} rows",
            state.trigger_row_count,
            state.rows.len()
        ));
    }
    violations
}

/// Checks that content hashes are equal at each sampled index and at the end.
fn check_replicas(history: &RecordedHistory, states: &[FinalState]) -> Vec<String> {
    let mut violations = Vec::new();
    let mut known: BTreeMap<u64, (&str, u64)> = BTreeMap::new();
    for sample in &history.samples {
        let (node, hash) = *known.entry(sample.index).or_insert((&sample.node, sample.hash));
        if hash != sample.hash {
            violations.push(format!(
                "{node} and {} differ at index {}: content hashes {hash:016x} and {:016x}",
                sample.node, sample.index, sample.hash
            ));
        }
    }
    for pair in states.windows(2) {
        if let [one, other] = pair
            && one.hash != other.hash
        {
            violations.push(format!(
                "{} and {} differ in the end: final content hashes {:016x} and {:016x}",
                one.node, other.node, one.hash, other.hash
            ));
        }
    }
    violations
}

/// Checks the values that increments returned. A counter must never return the same value twice. If one increment
/// completed before a second was sent, the second must return the higher value.
fn check_increments(writes: &[RecordedWrite]) -> Vec<String> {
    let mut by_counter: BTreeMap<u64, Vec<(i64, &RecordedWrite)>> = BTreeMap::new();
    for write in writes {
        if let (Effect::Increment { counter }, Outcome::Acknowledged { value: Some(value), .. }) =
            (write.effect, write.outcome)
        {
            by_counter.entry(counter).or_default().push((value, write));
        }
    }
    let mut violations = Vec::new();
    for (counter, mut results) in by_counter {
        results.sort_by_key(|(value, _)| *value);
        let mut latest_begin = 0;
        for pair in results.windows(2) {
            let [(one, first), (other, second)] = pair else {
                continue;
            };
            if one == other {
                violations.push(format!(
                    "counter {counter} returned {one} twice, to {} and to {}",
                    describe_write(first.id),
                    describe_write(second.id)
                ));
            }
            latest_begin = first.begin.max(latest_begin);
            if second.end < latest_begin {
                violations.push(format!(
                    "counter {counter} returned {other} to {}, and a lower value to a later write",
                    describe_write(second.id)
                ));
            }
        }
    }
    violations
}

/// Writes grouped by client and by counter, for checking reads.
struct WriteLookup<'w> {
    by_client: BTreeMap<u64, Vec<&'w RecordedWrite>>,
    by_counter: BTreeMap<u64, Vec<&'w RecordedWrite>>,
}

impl<'w> WriteLookup<'w> {
    fn new(writes: &'w [RecordedWrite]) -> WriteLookup<'w> {
        let mut expected = WriteLookup {
            by_client: BTreeMap::new(),
            by_counter: BTreeMap::new(),
        };
        for write in writes {
            expected.by_client.entry(write.id.client).or_default().push(write);
            if let Effect::Increment { counter } = write.effect {
                expected.by_counter.entry(counter).or_default().push(write);
            }
        }
        expected
    }

    /// Checks that a read sees the writes that were acknowledged before it began: all such writes if the read is
    /// linearizable, and otherwise the writes of its own client. Also checks that the read sees no rejected write, no
    /// write that was sent after the read ended, and no partial transfer.
    fn check_read(&self, read: &RecordedRead) -> Vec<String> {
        let mut violations = self.check_read_rows(read);
        let RecordedRead { node, begin, .. } = read;
        if read.is_linearizable {
            for (counter, value) in &read.counters {
                let writes = self.by_counter.get(counter).map_or(&[][..], Vec::as_slice);
                let least = writes
                    .iter()
                    .filter(|write| is_acknowledged(write) && write.end < read.begin)
                    .count();
                let most = writes
                    .iter()
                    .filter(|write| may_have_applied(write) && write.begin < read.end)
                    .count();
                let range = i64::try_from(least).unwrap_or(i64::MAX)..=i64::try_from(most).unwrap_or(i64::MAX);
                if !range.contains(value) {
                    violations.push(format!(
                        "a read on {node} at {begin} saw counter {counter} at {value}, not in {range:?}"
                    ));
                }
            }
        }
        if read.balance_sum % INITIAL_BALANCE != 0 {
            violations.push(format!(
                "a read on {node} at {begin} saw a partial transfer: the balances sum to {}",
                read.balance_sum
            ));
        }
        violations
    }

    fn check_read_rows(&self, read: &RecordedRead) -> Vec<String> {
        let RecordedRead {
            node, begin, client, ..
        } = read;
        let seen: BTreeSet<u64> = read.rows.iter().copied().collect();
        let mut violations = Vec::new();
        if seen.len() != read.rows.len() {
            violations.push(format!(
                "a read on {node} at {begin} saw a row of client {client} twice"
            ));
        }
        for write in self.by_client.get(client).into_iter().flatten() {
            let is_seen = seen.contains(&write.id.sequence);
            // A session read waits only for the log indexes that its client has received, and libSQL reports none.
            let must_be_seen = match write.outcome {
                Outcome::Acknowledged { index, .. } => read.is_linearizable || index > 0,
                Outcome::Rejected | Outcome::Unknown => false,
            };
            if !is_seen && must_be_seen && write.end < read.begin {
                violations.push(format!(
                    "a read on {node} at {begin} missed {}, which was acknowledged earlier",
                    describe_write(write.id)
                ));
            }
            if is_seen && !(may_have_applied(write) && write.begin < read.end) {
                violations.push(format!(
                    "a read on {node} at {begin} saw {}, which was rejected or not yet sent",
                    describe_write(write.id)
                ));
            }
        }
        violations
    }
}

/// Checks that the operations on each register are linearizable. Each node's final value is added as a last read.
fn check_registers(history: &RecordedHistory, states: &[FinalState]) -> Vec<String> {
    let mut operations = history.operations.clone();
    for state in states {
        let last = |(register, value): (&u64, &i64)| RegisterOperation {
            register: *register,
            action: RegisterAction::Read(*value),
            begin: LogicalTime::MAX - 1,
            end: Some(LogicalTime::MAX),
        };
        operations.extend(state.registers.iter().map(last));
    }
    let results = linearizability::check(&operations, INITIAL_REGISTER_VALUE).into_iter();
    let wrong = results.filter(|(_, result)| *result != LinearizabilityResult::Linearizable);
    wrong
        .map(|(register, result)| {
            let mut register_operations: Vec<&RegisterOperation> =
                operations.iter().filter(|it| it.register == register).collect();
            register_operations.sort_by_key(|operation| operation.begin);
            let descriptions: Vec<String> = register_operations
                .iter()
                .map(|it| format!("{}..{:?} {:?}", it.begin, it.end, it.action))
                .collect();
            let what = match result {
                LinearizabilityResult::Linearizable => "linearizable",
                LinearizabilityResult::Violated => "not linearizable",
                LinearizabilityResult::Undecided => "undecided (search limit reached)",
            };
            format!("register {register} is {what}: {}", descriptions.join("; "))
        })
        .collect()
}

/// Checks that the list transactions are strictly serializable. Each node's final lists are added as a last read-only
/// transaction.
fn check_transactions(history: &RecordedHistory, states: &[FinalState]) -> Vec<String> {
    let mut transactions = history.transactions.clone();
    let read = |(list, items): (&u64, &Vec<i64>)| ListStep::Read {
        list: *list,
        seen: Some(items.clone()),
    };
    transactions.extend(states.iter().zip(1..).map(|(state, sequence)| ListTransaction {
        id: WriteId { client: 0, sequence },
        steps: state.lists.iter().map(read).collect(),
        begin: LogicalTime::MAX - 1,
        end: LogicalTime::MAX,
        outcome: ObservedOutcome::Committed,
    }));
    lists::check(&transactions, !states.is_empty())
}

/// Checks that counters never appear to decrease: if one linearizable read completed before a second was sent, the
/// second read must not see a lower value.
fn check_monotonic_reads(reads: &[RecordedRead]) -> Vec<String> {
    let mut violations = Vec::new();
    let mut by_begin: Vec<&RecordedRead> = reads.iter().filter(|read| read.is_linearizable).collect();
    let mut by_end = by_begin.clone();
    by_begin.sort_by_key(|read| read.begin);
    by_end.sort_by_key(|read| read.end);
    let mut ended = by_end.into_iter().peekable();
    let mut highest: BTreeMap<u64, i64> = BTreeMap::new();
    for read in by_begin {
        while let Some(before) = ended.next_if(|before| before.end < read.begin) {
            for (counter, value) in &before.counters {
                let known = highest.entry(*counter).or_insert(*value);
                *known = (*known).max(*value);
            }
        }
        for (counter, value) in &read.counters {
            let known = highest.get(counter).copied().unwrap_or(0);
            if *value < known {
                let RecordedRead { node, begin, .. } = read;
                violations.push(format!(
                    "a read on {node} at {begin} saw counter {counter} at {value}, but an earlier read saw {known}"
                ));
            }
        }
    }
    violations
}

fn is_acknowledged(write: &RecordedWrite) -> bool {
    matches!(write.outcome, Outcome::Acknowledged { .. })
}

fn may_have_applied(write: &RecordedWrite) -> bool {
    write.outcome != Outcome::Rejected
}

fn describe_write(id: WriteId) -> String {
    format!("write {}-{}", id.client, id.sequence)
}

#[cfg(test)]
mod tests;
