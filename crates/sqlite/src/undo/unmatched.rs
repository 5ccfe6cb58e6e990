//! Lists the later statements that may have missed their rows because of the selected entries.
//!
//! Suppose that all tokens were deleted by accident, and that a user then revoked one of them. That DELETE has matched
//! no row, so it conflicts with nothing, and the undo would make the token valid again. Only the operator can tell whether
//! such a statement must be repeated.

use common::responses::undo::UndoReport;

/// Maximum number of statements in a report. An application can send any number, e.g. to delete expired rows.
const LISTED_MAX: usize = 100;

const WARNING: &str = "later statements matched no rows in the reverted tables, so the undo can bring back what they \
                       were meant to delete or change, e.g. a revoked token; repeat them where necessary";

/// The later DELETE and UPDATE statements on a table with rows to revert that have matched no rows.
#[derive(Default)]
pub(super) struct UnmatchedStatements {
    listed: Vec<String>,
    omitted: u64,
}

impl UnmatchedStatements {
    pub fn add(&mut self, index: u64, sql: &str) {
        if self.listed.len() < LISTED_MAX {
            self.listed.push(format!("entry {index}: {sql}"));
        } else {
            self.omitted += 1;
        }
    }

    /// Updates `report` with the statements so far.
    pub fn report_to(&self, report: &mut UndoReport) {
        if !self.listed.is_empty() && report.unmatched_statements.is_empty() {
            report.warnings.push(WARNING.to_owned());
        }
        let rest = (self.omitted > 0).then(|| format!("{} more statements in later entries", self.omitted));
        report.unmatched_statements = self.listed.iter().cloned().chain(rest).collect();
    }
}
