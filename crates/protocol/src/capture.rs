//! The tables whose row changes a cluster stores, i.e. the value of the cluster setting `changes`.
//!
//! A device may write millions of readings, and send only a small summary table to a webhook. Storing the changes of
//! the readings would cost far more than the data. Each consumer therefore adds the tables that it reads. For any other
//! table, the change log records only that an entry has changed it ([`ChangeKind::Omitted`]). That is enough for a live
//! query, and shows a later consumer where its gap begins.
//!
//! [`ChangeKind::Omitted`]: crate::changes::ChangeKind::Omitted

use std::collections::{BTreeMap, BTreeSet};

#[cfg(test)]
mod tests;

/// A selection whose names and patterns exceed this size becomes a selection of all tables. Clients can add names, and
/// the settings are stored with every commit.
const LISTED_BYTES_MAX: usize = 4096;

/// A selection of tables. The default selects none. Each index is that of the entry that added the table to the cluster
/// setting, and is 0 in a request.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct CapturedTables {
    /// Set if all tables are selected.
    #[prost(uint64, optional, tag = "1")]
    all_after: Option<u64>,
    /// The tables that are selected by name, in lowercase.
    #[prost(btree_map = "string, uint64", tag = "2")]
    names: BTreeMap<String, u64>,
    /// The `table_filter` of each webhook, which also selects tables that do not exist yet.
    #[prost(string, repeated, tag = "3")]
    patterns: Vec<String>,
}

impl CapturedTables {
    /// Selects all tables.
    pub fn all() -> Self {
        Self {
            all_after: Some(0),
            ..Self::default()
        }
    }

    /// Selects the tables with these names. As in SQL, the case of ASCII letters is ignored.
    pub fn from_names(names: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let names = names.into_iter().map(|name| (name.as_ref().to_ascii_lowercase(), 0));
        Self {
            names: names.collect(),
            ..Self::default()
        }
    }

    /// Selects the tables whose names match the regular expression `pattern`.
    pub fn from_pattern(pattern: &str) -> Self {
        Self {
            patterns: vec![pattern.to_owned()],
            ..Self::default()
        }
    }

    /// Returns the selected names, or `None` if all tables are selected.
    pub fn names(&self) -> Option<Vec<&str>> {
        let names = self.names.keys().map(String::as_str);
        self.all_after.is_none().then(|| names.collect())
    }

    /// Returns the regular expressions that select further tables.
    pub fn patterns(&self) -> &[String] {
        &self.patterns
    }

    /// Returns the index after which `table` has been selected without interruption. Ignores the patterns.
    pub fn find_start(&self, table: &str) -> Option<u64> {
        self.names.get(&table.to_ascii_lowercase()).copied().or(self.all_after)
    }

    /// Returns whether everything that `other` selects is selected.
    pub fn includes(&self, other: &Self) -> bool {
        self.all_after.is_some()
            || other.all_after.is_none()
                && other.names.keys().all(|name| self.names.contains_key(name))
                && other.patterns.iter().all(|pattern| self.patterns.contains(pattern))
    }

    /// Also selects the tables of `other`.
    pub fn add(&mut self, other: &Self) {
        self.names.extend(other.names.clone());
        let patterns: BTreeSet<String> = self.patterns.drain(..).chain(other.patterns.clone()).collect();
        self.patterns.extend(patterns);
        let listed_bytes: usize = self.names.keys().chain(&self.patterns).map(String::len).sum();
        if self.all_after.or(other.all_after).is_some() || listed_bytes > LISTED_BYTES_MAX {
            *self = Self::all();
        }
    }

    /// Returns the setting with which the entry `index` replaces this one, in order to select `wanted`.
    #[must_use]
    pub fn replace(&self, wanted: &Self, index: u64) -> Self {
        let mut next = Self::default();
        next.add(wanted);
        next.all_after = next.all_after.map(|_| self.all_after.unwrap_or(index));
        for (name, after) in &mut next.names {
            *after = self.find_start(name).unwrap_or(index);
        }
        next
    }
}
