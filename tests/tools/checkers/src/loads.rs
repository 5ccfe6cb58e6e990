//! Checks that loads (imports of database files or SQL dumps) are atomic. Each load inserts its own marker rows, and
//! either all or none of those rows must exist at the end of the run.

use std::collections::BTreeMap;

use crate::lists::ObservedOutcome;

/// A load of a database file or an SQL dump.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedLoad {
    /// Unique number of the load.
    pub number: u64,
    /// Number of rows that the load inserts, numbered from 0.
    pub rows: u64,
    /// The outcome that the client observed.
    pub outcome: ObservedOutcome,
}

/// Checks that each of `loads` left either all or none of its marker rows on `node`, as its outcome requires, and
/// returns a description of each violation. `loaded` contains the node's marker rows, as pairs of load number and row
/// number.
pub fn check(loads: &[RecordedLoad], node: &str, loaded: &[(u64, u64)]) -> Vec<String> {
    let mut rows_by_load: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    for (number, row) in loaded {
        rows_by_load.entry(*number).or_default().push(*row);
    }
    let mut violations = Vec::new();
    for load in loads {
        let RecordedLoad { number, rows, outcome } = load;
        let mut present = rows_by_load.remove(number).unwrap_or_default();
        present.sort_unstable();
        let is_complete = present.iter().copied().eq(0..*rows);
        let is_valid = match outcome {
            ObservedOutcome::Committed => is_complete,
            ObservedOutcome::Rejected => present.is_empty(),
            ObservedOutcome::Unknown => present.is_empty() || is_complete,
        };
        if !is_valid {
            violations.push(format!(
                "{node} has rows {present:?} of load {number}, but that load inserts {rows} rows and its outcome \
                 was {outcome:?}"
            ));
        }
    }
    violations.extend(
        rows_by_load
            .keys()
            .map(|number| format!("{node} has rows of load {number}, which no client sent")),
    );
    violations
}

#[cfg(test)]
mod tests;
