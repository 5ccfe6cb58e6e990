//! Selects the source's tables, and makes sure that the target can hold their rows exactly.

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde_json::{Value, json};

use crate::report::print_notice;
use crate::results::text_at;
use crate::sync::arguments::SyncArguments;
use crate::sync::cluster::{Cluster, Retryable};
use crate::syntax::{list_changed_names, quote_identifier, quote_literal};

/// The target's table of positions. See [`crate::sync::target`] for its columns.
pub const POSITION_TABLE: &str = "quorlite_sync";
const CREATE_POSITION_TABLE: &str = "CREATE TABLE IF NOT EXISTS quorlite_sync(source, table_name, position, \
     needs_copy, applied_changes, row_count, write_id, updated_at, PRIMARY KEY(source, table_name))";

/// What to sync.
pub struct Selection {
    pub tables: Vec<Table>,
    /// Without `--tables`, the source's other tables, e.g. those that store a full-text index.
    pub ignored: Option<Vec<String>>,
    /// The column that identifies the source in the target's tables, and its value.
    pub source_column: Option<(String, String)>,
    pub keeps_deleted_rows: bool,
    pub overwrites: bool,
}

/// A table of the source.
pub struct Table {
    pub name: String,
    /// The columns of the primary key.
    pub key: Vec<String>,
    /// The columns of the primary key that ignore case.
    pub nocase_key: Vec<String>,
    columns: Vec<Column>,
    /// The names of the columns that the table has in the target.
    target_columns: Vec<String>,
}

struct Column {
    name: String,
    declared_type: String,
    is_generated: bool,
}

impl Table {
    /// Returns `None` if the table does not exist.
    fn load(cluster: &Cluster, name: &str) -> Result<Option<Self>> {
        let literal = quote_literal(name);
        let key_index = format!("(SELECT name FROM pragma_index_list({literal}) WHERE origin = 'pk')");
        // An INTEGER key with an index is not the rowid, and can contain text. The target's key must not be one either.
        let rows = cluster.query_if_permitted(&format!(
            "SELECT name, iif(upper(type) = 'INTEGER' AND pk AND max(pk) OVER () = 1 AND {key_index} NOTNULL, 'INT', type), \
             hidden, pk FROM pragma_table_xinfo({literal}) ORDER BY cid"
        ))?;
        let rows = rows.with_context(|| format!("could not look up the table {name}; check the user's grants"))?;
        // A restricted user cannot look up collations. Keys that differ in case then count as different.
        let select_nocase =
            format!("SELECT name FROM pragma_index_xinfo({key_index}) WHERE key AND upper(coll) = 'NOCASE'");
        let nocase_key = cluster.query_if_permitted(&select_nocase)?.unwrap_or_default();
        let mut key = Vec::from_iter(rows.iter().filter(|row| row[3] != 0));
        key.sort_by_key(|row| row[3].as_u64());
        // ANY keeps values only in a STRICT table. A restricted user cannot look that up.
        let is_any = |row: &Vec<Value>| text_at(row, 1).eq_ignore_ascii_case("any");
        let select_strict = format!("SELECT strict FROM pragma_table_list({literal})");
        let is_strict =
            rows.iter().any(is_any) && cluster.query_if_permitted(&select_strict)? != Some(vec![vec![json!(0)]]);
        let to_name = |row: &Vec<Value>| text_at(row, 0).to_owned();
        let to_column = |row: &Vec<Value>| Column {
            name: to_name(row),
            declared_type: if is_strict && is_any(row) { "" } else { text_at(row, 1) }.to_owned(),
            is_generated: row[2] != 0,
        };
        Ok((!rows.is_empty()).then(|| Self {
            name: name.to_owned(),
            key: key.into_iter().map(to_name).collect(),
            nocase_key: nocase_key.iter().map(to_name).collect(),
            columns: rows.iter().map(to_column).collect(),
            target_columns: rows.iter().map(to_name).collect(),
        }))
    }

    /// Returns whether a comma-separated list can contain the table's name.
    pub fn can_be_listed(&self) -> bool {
        !self.name.contains(',') && self.name.trim() == self.name
    }

    pub fn is_generated(&self, column: &str) -> bool {
        self.find_column(column).is_some_and(|column| column.is_generated)
    }

    /// Returns whether `column` is from an earlier schema, which neither cluster has anymore.
    pub fn is_outdated(&self, column: &str) -> bool {
        !self.target_columns.iter().any(|name| name.eq_ignore_ascii_case(column)) && !self.is_generated(column)
    }

    /// Returns whether `names` include all of the table's current columns.
    pub fn is_covered_by(&self, names: &[&str]) -> bool {
        self.stored_columns()
            .all(|column| sql_syntax::is_one_of(&column.name, names))
    }

    fn find_column(&self, name: &str) -> Option<&Column> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    fn stored_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_generated)
    }
}

impl Selection {
    /// Returns the feed's parameter `tables`.
    pub fn format_filter(&self) -> String {
        let listed = self.tables.iter().filter(|_| self.ignored.is_none());
        Vec::from_iter(listed.map(|table| table.name.as_str())).join(",")
    }

    /// Returns the index of the table `name`, if it is selected.
    pub fn find_table(&self, name: &str) -> Option<usize> {
        self.tables
            .iter()
            .position(|table| table.name.eq_ignore_ascii_case(name))
    }

    /// Returns the columns of the primary key that `table` has in the target.
    pub fn target_key<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = &'a str> {
        let source = self.source_column.iter().map(|(column, _)| column);
        source.chain(&table.key).map(String::as_str)
    }

    /// Returns the statement that creates `table` in the target. The source enforces the other constraints.
    fn format_definition(&self, table: &Table) -> String {
        let source = self.source_column.iter().map(|(name, _)| (name, "TEXT"));
        let columns = table
            .stored_columns()
            .map(|column| (&column.name, column.declared_type.as_str()));
        let format_column = |(name, declared_type): (&String, &str)| match declared_type {
            "" => quote_identifier(name),
            _ => format!("{} {}", quote_identifier(name), quote_identifier(declared_type)),
        };
        let columns = Vec::from_iter(source.chain(columns).map(format_column)).join(", ");
        let key = Vec::from_iter(self.target_key(table).map(quote_identifier)).join(", ");
        format!(
            "CREATE TABLE IF NOT EXISTS {}({columns}, PRIMARY KEY({key}))",
            quote_identifier(&table.name)
        )
    }

    /// Fails unless `copy`, a table of the target, stores the rows of `table` unchanged.
    fn check_copy(&self, table: &Table, copy: &Table) -> Result<()> {
        for column in table.stored_columns() {
            let (name, declared_type) = (&column.name, &column.declared_type);
            let Some(other) = copy.find_column(name).filter(|column| !column.is_generated) else {
                bail!("the column {name} is missing; add it");
            };
            ensure!(
                ["BLOB", find_affinity(declared_type)].contains(&find_affinity(&other.declared_type)),
                "the column {name} has the type {}, which would convert the source's values",
                other.declared_type
            );
        }
        let key = Vec::from_iter(self.target_key(table));
        ensure!(
            key.len() == copy.key.len() && copy.key.iter().all(|column| sql_syntax::is_one_of(column, &key)),
            "its primary key must be ({})",
            key.join(", ")
        );
        Ok(())
    }
}

/// Looks up the tables that `arguments` select.
pub fn select(arguments: &SyncArguments, source: &Cluster) -> Result<Selection> {
    let mut selection = Selection {
        tables: Vec::new(),
        ignored: None,
        source_column: arguments.source_column.clone().zip(arguments.source_name.clone()),
        keeps_deleted_rows: arguments.no_deletes,
        overwrites: arguments.overwrite,
    };
    let mut names = Vec::from_iter(arguments.tables.iter().map(|name| name.trim().to_owned()));
    if names.is_empty() {
        let rows = source
            .query_if_permitted("SELECT name, type FROM pragma_table_list WHERE name NOT GLOB 'sqlite_*' ORDER BY 1")?;
        let ignored = selection.ignored.insert(Vec::new());
        for row in rows.context("the source's user is not permitted to list the tables; use --tables")? {
            let name = text_at(&row, 0).to_owned();
            match row[1].as_str() {
                // Each cluster has its own history of migrations.
                Some("table") if name != POSITION_TABLE && name != "quorlite_migrations" => names.push(name),
                Some("view") => {}
                Some("virtual") => print_notice(&format!("the virtual table {name} is not synced")),
                _ => ignored.push(name),
            }
        }
        ensure!(!names.is_empty(), "the source has no tables");
    }
    for name in names {
        ensure!(
            !name.eq_ignore_ascii_case(POSITION_TABLE),
            "the table {name} cannot be synced"
        );
        ensure!(
            selection.find_table(&name).is_none(),
            "the table {name} is listed twice"
        );
        let Some(table) = Table::load(source, &name)? else {
            bail!(
                "the source has no table {name}; if the name contains a comma, sync all tables instead of using --tables"
            );
        };
        let plan = source.query(&format!(
            "EXPLAIN QUERY PLAN SELECT * FROM {} AS t",
            quote_identifier(&name)
        ))?;
        ensure!(
            !table.key.is_empty() && !plan.iter().any(|step| text_at(step, 3).starts_with("SCAN t VIRTUAL")),
            "{name} is not an ordinary table with a primary key; add a key, or select other tables with --tables"
        );
        if let Some(column) = &arguments.source_column
            && table.find_column(column).is_some()
        {
            bail!("the table {name} already has a column {column}; choose another --source-column");
        }
        selection.tables.push(table);
    }
    Ok(selection)
}

/// Creates the tables that are missing in the target, and checks the others.
pub fn prepare_target(selection: &mut Selection, target: &Cluster) -> Result<()> {
    let mut missing = Vec::new();
    let mut position_resets = Vec::new();
    for index in 0..selection.tables.len() {
        let table = &selection.tables[index];
        match Table::load(target, &table.name)? {
            Some(copy) => {
                selection.check_copy(table, &copy).map_err(|error| {
                    anyhow!("the target's table {} does not match the source's: {error}", table.name)
                })?;
                selection.tables[index].target_columns = copy.target_columns;
            }
            None => {
                missing.push(selection.format_definition(table));
                // If the table has been dropped, the position of any source would skip its rows.
                let name = quote_literal(&table.name.to_ascii_lowercase());
                position_resets.push(format!(
                    "UPDATE quorlite_sync SET needs_copy = 1, row_count = 0, write_id = '' WHERE table_name = {name}"
                ));
            }
        }
    }
    check_triggers(selection, target)?;
    if Table::load(target, POSITION_TABLE)?.is_none() {
        missing.push(CREATE_POSITION_TABLE.to_owned());
    }
    if missing.is_empty() {
        return Ok(());
    }
    let statements = [missing.as_slice(), &position_resets].concat();
    match target.execute(json!(statements).to_string()) {
        Err(error) if !error.is::<Retryable>() => {
            bail!(
                "could not create the target's tables: {error}; have an administrator run: {};",
                missing.join("; ")
            )
        }
        outcome => outcome.map(drop),
    }
}

/// Fails if a trigger writes a synced table. The source's triggers have already run, and their rows are synced too.
fn check_triggers(selection: &Selection, target: &Cluster) -> Result<()> {
    // A restricted user cannot see the triggers.
    let triggers = target.query_if_permitted("SELECT name, sql FROM sqlite_schema WHERE type = 'trigger'")?;
    for row in triggers.unwrap_or_default() {
        for name in list_changed_names(text_at(&row, 1)) {
            let trigger = text_at(&row, 0);
            ensure!(
                selection.find_table(&name).is_none(),
                "the target's trigger {trigger} writes the synced table {name}; drop the trigger"
            );
        }
    }
    Ok(())
}

/// Applies the rules of <https://sqlite.org/datatype3.html#determination_of_column_affinity>. INTEGER and NUMERIC store
/// values alike.
fn find_affinity(declared_type: &str) -> &'static str {
    let upper = declared_type.to_ascii_uppercase();
    let contains = |parts: &[&str]| parts.iter().any(|part| upper.contains(part));
    match () {
        () if contains(&["INT"]) => "NUMERIC",
        () if contains(&["CHAR", "CLOB", "TEXT"]) => "TEXT",
        () if contains(&["BLOB"]) || upper.is_empty() => "BLOB",
        () if contains(&["REAL", "FLOA", "DOUB"]) => "REAL",
        () => "NUMERIC",
    }
}
