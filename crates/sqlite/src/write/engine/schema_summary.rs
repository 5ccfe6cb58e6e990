//! The facts about the main schema that the writer checks around every schema statement.
//!
//! Querying `sqlite_schema` for each fact would make the cost of a statement grow with the number of tables. The summary
//! is instead built whenever the schema is reloaded, and extended with the definitions that a CREATE statement adds.
//!
//! After a DROP in a dump, the summary still includes the dropped definitions until the dump ends; see
//! [`crate::write::ddl::update`].

use std::collections::BTreeSet;

use crate::limits::complexity::SchemaCost;
use crate::schema::fts5_layout;
use crate::system_tables;

/// A summary of the definitions in the main schema.
#[derive(Default)]
pub(crate) struct SchemaSummary {
    /// The largest rowid in `sqlite_schema`. SQLite gives a new definition a larger one.
    pub(crate) last_rowid: i64,
    pub(crate) cost: SchemaCost,
    /// Whether an index or a generated column may use LIKE.
    pub(crate) uses_like: bool,
    /// Whether a table may have a `DEFERRABLE INITIALLY DEFERRED` foreign key.
    pub(crate) has_deferred_foreign_keys: bool,
    /// Whether the schema has FTS3 or FTS4 tables. What these modules write at commit depends on transaction boundaries,
    /// and replicas batch entries differently, so each entry needs its own transaction.
    pub(crate) has_fts3_or_fts4_tables: bool,
    /// Whether a table may have a foreign key that references a system table.
    pub(crate) may_reference_system_table: bool,
    /// Whether an index, a trigger or a foreign key may depend on a layout table of FTS5.
    pub(crate) may_depend_on_layout: bool,
    /// Which of SQLite's statistics tables exist, in lowercase.
    pub(crate) statistics_tables: BTreeSet<String>,
    /// Whether a virtual table could not be connected, e.g. because its content table does not exist yet.
    pub(crate) has_unconnected_virtual_table: bool,
    /// The lowercase names of the registered virtual table modules. Read on first use.
    pub(crate) modules: Option<BTreeSet<String>>,
}

/// A row of `sqlite_schema`. All text is lowercase.
pub(crate) struct Definition<'r> {
    pub(crate) rowid: i64,
    /// `table`, `index`, `view` or `trigger`.
    pub(crate) kind: &'r str,
    pub(crate) name: &'r str,
    pub(crate) table: &'r str,
    /// Empty for an index that implements a constraint.
    pub(crate) sql: &'r str,
}

impl SchemaSummary {
    /// Adds `definition` to the summary.
    pub(crate) fn add(&mut self, definition: &Definition<'_>) {
        let Definition { kind, name, sql, .. } = *definition;
        self.last_rowid = self.last_rowid.max(definition.rowid);
        self.cost.add_definition(kind, sql);
        self.uses_like |= uses_like(kind, sql);
        if kind != "table" {
            self.may_depend_on_layout |= fts5_layout::may_be_named_in(definition.table);
            return;
        }
        if let Some((_, foreign_keys)) = sql.split_once("references") {
            self.may_reference_system_table |= system_tables::may_be_named_in(foreign_keys);
            self.may_depend_on_layout |= fts5_layout::may_be_named_in(sql);
            let after_keyword = foreign_keys.split_once("initially");
            self.has_deferred_foreign_keys |= after_keyword.is_some_and(|(_, rest)| rest.contains("deferred"));
        }
        if name.starts_with("sqlite_stat") {
            self.statistics_tables.insert(name.to_owned());
        }
    }
}

/// Returns whether the lowercase definition `sql` of an object of type `kind` may use LIKE in an index or a generated
/// column.
pub(crate) fn uses_like(kind: &str, sql: &str) -> bool {
    let has = |word| sql_syntax::contains_word(sql, word);
    matches!(kind, "table" | "index") && sql.contains("like") && has("LIKE") && (kind == "index" || has("AS"))
}
