//! Decides whether the row changes of a table are stored.

use std::sync::Arc;

use protocol::capture::CapturedTables;
use regex::RegexSet;

/// A [`CapturedTables`] with its patterns compiled.
pub(super) struct TableFilter {
    pub tables: Arc<CapturedTables>,
    /// `None` if this release cannot compile the patterns. All tables are then stored, so that nothing is lost.
    patterns: Option<RegexSet>,
}

impl TableFilter {
    pub(super) fn new(tables: CapturedTables) -> Self {
        Self {
            patterns: RegexSet::new(tables.patterns()).ok(),
            tables: Arc::new(tables),
        }
    }

    pub(super) fn selects(&self, table: &str) -> bool {
        self.tables.find_start(table).is_some() || self.patterns.as_ref().is_none_or(|set| set.is_match(table))
    }
}
