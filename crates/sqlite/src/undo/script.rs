//! Builds the SQL of an undo. This module is pure.
//!
//! The script checks its own preconditions, because the application keeps writing until the script runs. It stages the
//! rows of each table in a TEMP table, and notes conflicts there. In the SQL, `s` is a staged row and `x` is a real row.
//!
//! | Staging column | Content |
//! | --- | --- |
//! | `n`, `op` | the row's number in the journal, and the [`Operation`] that reverts its change |
//! | `mask` | the [`CellRole`] of each column |
//! | `conflict`, `has_twin`, `is_pinned`, `orphan_bits`, `first_index` | see [`UndoRow`](super::row::UndoRow) |
//! | `before3`, `after3` | column 3 before and after the selected entries |
//! | `moved3` | the new ID that has replaced `before3`, or NULL |
//! | `parent5` | the `n` of the deleted row that foreign key 5 referenced, or NULL |
//!
//! A reference must be compared with the affinity and the collation of the parent key. Each foreign key therefore has
//! indexed [`KeyTable`]s whose columns are declared like that key, and `+` removes the affinity of the other operand.

use std::collections::BTreeSet;

use common::responses::undo::ConflictKind;

use crate::schema::identifier::quote_identifier;
use crate::schema::objects::quote_string;
use crate::undo::row::Operation;
use crate::undo::schema::{ColumnSet, ForeignKey, KeyKind, PLAIN_INDEX_PREFIX, Schema, Table, list_definitions};

const INSERT: u8 = Operation::Insert as u8;
const UPDATE: u8 = Operation::Update as u8;
const DELETE: u8 = Operation::Delete as u8;

/// Number of conditions per parenthesized group. Each AND of a chain counts toward SQLite's limit on the depth of an
/// expression, which a comparison of 500 columns would exceed.
const CONDITIONS_PER_GROUP: usize = 32;

/// A table with rows to revert.
pub(super) struct Target<'a> {
    pub table: &'a Table,
    pub operations: BTreeSet<Operation>,
    pub updated_columns: ColumnSet,
    /// The highest rowid in any change. New IDs exceed even those of skipped rows, which orphans may still reference.
    pub rowid_max: i64,
    /// The first gap in the hidden rowids, if rows are updated. New rows do not fill it, but a VACUUM or a rebuild does.
    pub unused_rowid: Option<i64>,
    /// Whether two deleted rows can have the same key, because a write between the selected entries has reused it.
    pub may_repeat_keys: bool,
    /// The position of the rowid, if rows whose rowid is in use get a new one.
    pub renumbered_column: Option<usize>,
    pub suspended_triggers: Vec<String>,
    /// Whether a suspended UPDATE trigger maintains a table that is not excepted.
    pub suspends_update_trigger: bool,
    /// The virtual tables that the running triggers write.
    pub virtual_tables: BTreeSet<String>,
    /// `OR IGNORE` overrides `ON CONFLICT REPLACE`, and lets the script find every row that violates a constraint.
    pub conflict_clause: &'static str,
}

/// What the script does with a cell of a staged row.
pub(super) enum CellRole {
    Ignored,
    /// The cell only completes a composite reference. It never follows a new ID, because other references may share it.
    Checked,
    Reverted,
}

/// A set of parent keys.
#[derive(Clone, Copy, Debug)]
pub(super) enum KeyTable {
    /// The keys of the rows to put back.
    Lost,
    /// The keys of the rows to remove.
    Removed,
    /// The keys that later entries inserted or deleted, with the last such index as `n`. Only a rehearsal has this table
    /// and the next two.
    Unstable,
    /// Each [`KeyEvent`] from the first to the last of several selected entries, with the index as `n`.
    Events,
    /// The keys that passed from one row to another in that period.
    Reassigned,
}

/// What an entry did with a parent key.
#[derive(Clone, Copy)]
pub(super) enum KeyEvent {
    Released,
    Taken,
    /// An entry that is not selected has set a reference to the key.
    Referenced,
}

impl KeyTable {
    pub fn name(self, key: &ForeignKey) -> String {
        format!("quorlite_undo_{self:?}{}", key.id)
    }
}

/// Names the table that shows for the key of a child row whether a later entry has set its reference.
pub(super) fn name_later_children(key: &ForeignKey) -> String {
    format!("temp.quorlite_undo_children{}", key.id)
}

pub(super) fn name_stage(table: &Table) -> String {
    format!("quorlite_undo_rows{}", table.id)
}

/// Lists the staging columns that are filled from the journal.
pub(super) fn list_staged_columns(table: &Table) -> Vec<String> {
    let fixed = "n op mask conflict has_twin is_pinned orphan_bits first_index".split(' ');
    let cells = (0..table.columns.len()).flat_map(|column| [format!("before{column}"), format!("after{column}")]);
    fixed.map(str::to_owned).chain(cells).collect()
}

/// One step in passing a new ID on to the rows that reference it.
struct Repointing<'a> {
    key: &'a ForeignKey,
    child_column: usize,
    parent_column: usize,
}

pub(super) struct Script<'a> {
    pub schema: &'a Schema,
    /// Parents come first.
    pub targets: Vec<Target<'a>>,
    /// The full-text indexes that are rebuilt after the rows have been reverted.
    pub rebuilt: BTreeSet<String>,
    repointings: Vec<Repointing<'a>>,
}

impl<'a> Script<'a> {
    pub fn new(schema: &'a Schema, targets: Vec<Target<'a>>, rebuilt: BTreeSet<String>) -> Self {
        let mut script = Self {
            schema,
            targets,
            rebuilt,
            repointings: Vec::new(),
        };
        let mut repointings = Vec::new();
        for target in &script.targets {
            // A reference can itself be referenced, e.g. if it is part of a primary key.
            let mut pending = Vec::from_iter(target.renumbered_column.map(|column| (target.table.id, column)));
            let mut visited = BTreeSet::new();
            while let Some(moved) = pending.pop() {
                for key in script.list_outgoing_keys() {
                    for (child_column, parent_column) in key.column_pairs() {
                        if (key.parent, parent_column) == moved && visited.insert((key.id, child_column)) {
                            repointings.push(Repointing {
                                key,
                                child_column,
                                parent_column,
                            });
                            pending.push((key.child, child_column));
                        }
                    }
                }
            }
        }
        script.repointings = repointings;
        script
    }

    /// Step 1: checks the definitions of the `guarded` tables, and creates the staging tables, which the caller fills.
    pub fn create_stages(&self, guarded: &BTreeSet<String>) -> Vec<String> {
        let mut sql = vec!["PRAGMA foreign_keys=OFF".to_owned()];
        for (number, name) in guarded.iter().enumerate() {
            let definitions = list_definitions(&self.schema.objects, name);
            let is_unchanged = format!(
                "SELECT count(sql)={} AND min(sql IN ({})) FROM main.sqlite_schema \
                 WHERE tbl_name={} COLLATE NOCASE AND sql NOT GLOB '{PLAIN_INDEX_PREFIX}*'",
                definitions.len(),
                join(&definitions, ", ", |object| quote_string(&object.sql)),
                quote_string(name)
            );
            let guard = format!("temp.quorlite_undo_definition{number}");
            sql.push(format!("CREATE TABLE {guard}(ok {})", abort_unless("ok IS 1", [name])));
            sql.push(format!("INSERT INTO {guard} {is_unchanged}"));
        }
        for Target { table, .. } in &self.targets {
            let columns = self.define_stage_columns(table).join(", ");
            sql.push(format!("CREATE TEMP TABLE {}({columns})", name_stage(table)));
        }
        sql
    }

    /// Returns the definition of each column of the staging table for `table`.
    pub fn define_stage_columns(&self, table: &Table) -> Vec<String> {
        let mut columns = list_staged_columns(table);
        columns[0] += " INTEGER PRIMARY KEY";
        let movable = self.list_movable_columns(table.id);
        columns.extend(movable.iter().map(|column| format!("moved{column}")));
        columns.extend(self.list_keys_of(table).map(|key| format!("parent{} INTEGER", key.id)));
        columns
    }

    /// Optionally before step 2: omits the updated rows that were edited or deleted after planning. A row that reverts a
    /// reference remains, because its parents may be removed or renumbered.
    pub fn skip_edited_rows(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for Target {
            table, unused_rowid, ..
        } in self.list_targets(Operation::Update)
        {
            // After a renumbering, the other rows would be mistaken for their neighbors, so skipping is not enough.
            if let Some(rowid) = unused_rowid {
                let guard = format!("temp.{}_gap", name_stage(table));
                sql.push(format!(
                    "CREATE TABLE {guard}(n {})",
                    abort_unless("n=0", [&table.name])
                ));
                sql.push(format!(
                    "INSERT INTO {guard} SELECT count(*) FROM {} WHERE {}={rowid}",
                    table.sql, table.key[0].sql
                ));
            }
            let references = table.references.iter().flatten().map(|column| is_staged(*column));
            let exclusions = [has_same_row(table, "after")].into_iter().chain(references);
            let is_edited = join_conditions(exclusions, |exclusion| format!("NOT {exclusion}"));
            let condition = format!("s.op={UPDATE} AND {is_edited}");
            sql.push(format!("DELETE FROM {} AS s WHERE {condition}", name_stage(table)));
        }
        sql
    }

    /// Step 2: links the staged rows to their deleted parents, before any ID changes.
    pub fn link_parents(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for key in self.list_keys_to(Operation::Insert) {
            sql.extend(self.collect_keys(KeyTable::Lost, key, "before", &format!("op={INSERT}")));
            if self.find_target(key.child).is_some() {
                sql.push(format!(
                    "UPDATE {} AS s SET parent{}=(SELECT k.n FROM {} k WHERE {}) WHERE {}",
                    name_stage(self.child(key)),
                    key.id,
                    KeyTable::Lost.name(key),
                    match_staged_reference(key),
                    restores_reference(key)
                ));
            }
        }
        sql
    }

    /// Step 3, only in a rehearsal: creates the tables for the later changes, which the caller fills.
    pub fn create_history_tables(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for key in self.list_related_keys() {
            sql.extend([KeyTable::Unstable, KeyTable::Events].map(|kind| self.create_key_table(kind, key)));
            sql.push(format!(
                "CREATE INDEX temp.{0}_keys ON {0}({1}, event)",
                KeyTable::Events.name(key),
                list_key_names(key)
            ));
        }
        for key in self.list_movable_keys() {
            let columns = join(0..self.child(key).key.len(), ", ", |part| format!("key{part}"));
            sql.push(format!(
                "CREATE TABLE {}({columns}, is_later, UNIQUE({columns}))",
                name_later_children(key)
            ));
        }
        sql
    }

    /// Step 4, only in a rehearsal: finds the conflicts that the present state does not reveal.
    pub fn check_history(&self) -> Vec<String> {
        let mut sql = Vec::from_iter(self.list_related_keys().flat_map(|key| self.check_reassigned_keys(key)));
        sql.extend(self.list_outgoing_keys().map(|key| self.find_orphans(key)));
        for key in self.list_movable_keys() {
            let same_row = match_key(&self.child(key).key, |column| {
                format!("x.{} COLLATE BINARY", column.sql)
            });
            let is_survivor = format!(
                "NOT EXISTS(SELECT 1 FROM {} k WHERE {same_row} AND is_later)",
                name_later_children(key)
            );
            let has_survivor = self.has_child(KeyTable::Lost, key, &is_survivor);
            sql.push(format!(
                "UPDATE {} AS s SET is_pinned=1 WHERE {has_survivor}",
                name_stage(self.parent(key))
            ));
        }
        for key in self.list_keys_to(Operation::Insert) {
            // Another row had this key in the meantime, and may have left these orphans behind.
            let same_key = match_key(&key.parent_columns, |column| format!("s.before{column}"));
            let has_parent = self.has_parent(key, |column| format!("x.{}", self.child(key).columns[column].sql));
            let has_orphan = self.has_child(KeyTable::Lost, key, &format!("NOT {has_parent}"));
            let condition = format!("{} AND {has_orphan}", is_unstable(key, &same_key));
            sql.push(mark(self.parent(key), ConflictKind::NewChildren, &condition));
        }
        for key in self.list_outgoing_keys() {
            let is_replaced = is_unstable(key, &match_staged_reference(key));
            // A deleted row is not the parent if it took the key only after the reference was lost.
            let is_younger = format!(
                "EXISTS(SELECT 1 FROM {} k WHERE {} AND k.event={} AND NOT k.is_selected AND k.n>s.first_index)",
                KeyTable::Events.name(key),
                match_staged_reference(key),
                KeyEvent::Taken as u8
            );
            let condition = format!(
                "{} AND iif(s.parent{} IS NULL, {is_replaced}, {is_younger})",
                restores_reference(key),
                key.id
            );
            sql.push(mark(self.child(key), ConflictKind::MissingParent, &condition));
            if key.child == key.parent {
                sql.push(format!(
                    "CREATE INDEX temp.quorlite_undo_tree{0} ON {1}(parent{0})",
                    key.id,
                    name_stage(self.child(key))
                ));
            }
        }
        sql.extend(self.skip_descendants());
        for target in self.list_targets(Operation::Delete) {
            sql.extend(keep_replacements(target.table));
        }
        sql
    }

    /// Marks the rows that have or reference a key that passed from one row to another between the selected entries. If only
    /// selected entries have used the key, every restored reference means its first row, as within a single entry.
    fn check_reassigned_keys(&self, key: &ForeignKey) -> Vec<String> {
        let reassigned = KeyTable::Reassigned.name(key);
        let names = list_key_names(key);
        let mut sql = vec![
            self.create_key_table(KeyTable::Reassigned, key),
            format!(
                "INSERT INTO {reassigned}({names}) SELECT {names} FROM {} GROUP BY {names} HAVING NOT min(is_selected) \
                 AND min(rowid) FILTER (WHERE event={}) < max(rowid) FILTER (WHERE event={})",
                KeyTable::Events.name(key),
                KeyEvent::Released as u8,
                KeyEvent::Taken as u8
            ),
        ];
        let has_key = match_key(&key.parent_columns, |column| {
            format!("ifnull(s.before{column}, s.after{column})")
        });
        let references_key = format!("{} AND {}", match_staged_reference(key), restores_reference(key));
        for (table, matches) in [(key.parent, has_key), (key.child, references_key)] {
            if let Some(target) = self.find_target(table) {
                let condition = format!("EXISTS(SELECT 1 FROM {reassigned} k WHERE {matches})");
                sql.push(mark(target.table, ConflictKind::ReassignedKey, &condition));
            }
        }
        sql
    }

    /// Notes the references to a key that no row has had since before the first selected entry. SQLite shifts the bit of a
    /// table's 65th foreign key to 0, so such a reference remains a conflict.
    fn find_orphans(&self, key: &ForeignKey) -> String {
        let matches = match_staged_reference(key);
        format!(
            "UPDATE {} AS s SET orphan_bits=orphan_bits | (1 << {}) WHERE {} AND s.parent{} IS NULL AND NOT {} AND NOT {} \
             AND NOT EXISTS(SELECT 1 FROM {} k WHERE {matches} AND k.event<{})",
            name_stage(self.child(key)),
            key.position,
            restores_reference(key),
            key.id,
            self.has_parent(key, |column| format!("s.before{column}")),
            is_unstable(key, &matches),
            KeyTable::Events.name(key),
            KeyEvent::Referenced as u8
        )
    }

    /// Marks the rows whose deleted parents cannot be put back.
    fn skip_descendants(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for key in self
            .list_outgoing_keys()
            .filter(|key| self.performs(key.parent, Operation::Insert))
        {
            let stage = name_stage(self.parent(key));
            let mut skipped = format!("SELECT n FROM {stage} WHERE conflict NOT NULL");
            if key.child == key.parent {
                skipped = format!(
                    "WITH RECURSIVE tree(n) AS ({skipped} UNION SELECT c.n FROM tree JOIN {stage} c ON c.parent{}=tree.n) \
                     SELECT n FROM tree",
                    key.id
                );
            }
            sql.push(mark(
                self.child(key),
                ConflictKind::SkippedParent,
                &format!("s.parent{} IN ({skipped})", key.id),
            ));
        }
        sql
    }

    /// Step 5: reverts the rows that have no conflict. Removals come first, because they free keys and unique values.
    pub fn revert_rows(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for target in &self.targets {
            let table = target.table;
            let condition = format!("s.op<>{INSERT} AND NOT {}", has_same_row(table, "after"));
            sql.push(mark(table, ConflictKind::ChangedSince, &condition));
            for trigger in &target.suspended_triggers {
                sql.push(format!("DROP TRIGGER main.{}", quote_identifier(trigger)));
            }
        }
        for target in self.list_targets(Operation::Delete).rev() {
            sql.extend(delete_rows(target.table));
        }
        for key in self.list_keys_to(Operation::Delete) {
            sql.extend(self.check_new_children(key));
        }
        sql.extend(self.list_targets(Operation::Insert).flat_map(renumber_rows));
        sql.extend(self.repoint_references());
        for target in &self.targets {
            if target.operations.contains(&Operation::Update) {
                sql.extend(self.update_rows(target));
            }
            if target.operations.contains(&Operation::Insert) {
                sql.extend(self.insert_rows(target));
            }
        }
        for key in self.list_outgoing_keys() {
            let has_parent = self.has_parent(key, |column| format!("s.before{column}"));
            // An orphan must not gain a parent, e.g. through a new ID.
            let was_orphan = format!("s.orphan_bits & (1 << {})", key.position);
            let condition = format!(
                "{} AND iif({was_orphan}, {has_parent}, NOT {has_parent})",
                restores_reference(key)
            );
            sql.push(mark(self.child(key), ConflictKind::MissingParent, &condition));
        }
        for target in self
            .targets
            .iter()
            .filter(|target| !target.suspended_triggers.is_empty())
        {
            // Recreate the other triggers too, to keep their order.
            for trigger in self.schema.list_triggers(target.table) {
                if !target.suspended_triggers.contains(&trigger.name) {
                    sql.push(format!("DROP TRIGGER main.{}", quote_identifier(&trigger.name)));
                }
                sql.push(trigger.sql.clone());
            }
        }
        sql
    }

    /// Step 6, except in a rehearsal: aborts if any row has a conflict.
    pub fn abort_on_conflict(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for Target { table, .. } in &self.targets {
            let parents = self.list_keys_of(table).map(|key| &self.parent(key).name);
            let children = self.schema.list_keys_to(table).map(|key| &self.child(key).name);
            let constraints = [
                abort_unless(&format!("kind<>{}", ConflictKind::MissingParent as u8), parents),
                abort_unless(&format!("kind<>{}", ConflictKind::NewChildren as u8), children),
                abort_unless("kind IS NULL", [&table.name]),
            ];
            let stage = name_stage(table);
            sql.push(format!(
                "CREATE TEMP TABLE {stage}_guard(kind {})",
                constraints.join(" ")
            ));
            sql.push(format!("INSERT INTO {stage}_guard SELECT min(conflict) FROM {stage}"));
        }
        sql
    }

    /// Returns a query for the numbers of inserted, updated, deleted and renumbered rows after a rehearsal.
    pub fn count_rows(&self, table: &Table) -> String {
        let new_id = table
            .rowid_position()
            .map_or("NULL".to_owned(), |column| self.new_id(table.id, "s", column));
        let counts = join([INSERT, UPDATE, DELETE], ", ", |operation| {
            format!("count(*) FILTER (WHERE op={operation})")
        });
        format!(
            "SELECT {counts}, count({new_id}) FROM {} s WHERE conflict IS NULL",
            name_stage(table)
        )
    }

    fn check_new_children(&self, key: &ForeignKey) -> Vec<String> {
        let mut sql = self.collect_keys(KeyTable::Removed, key, "after", &format!("op={DELETE}"));
        let mut keeps_reference = "1".to_owned();
        if self.performs(key.child, Operation::Update) {
            let child = self.child(key);
            let stage = name_stage(child);
            let columns = join(&child.key, ", ", |column| format!("after{}", column.position));
            sql.push(format!(
                "CREATE INDEX temp.quorlite_undo_updated{} ON {stage}({columns})",
                key.id
            ));
            let same_row = join_conditions(child.key_positions(), |column| {
                format!("s.after{column}=+x.{}", child.columns[column].sql)
            });
            let is_reverted = join(&key.child_columns, " OR ", |column| {
                format!("s.before{column} IS NOT s.after{column}")
            });
            keeps_reference = format!(
                "NOT EXISTS(SELECT 1 FROM {stage} s WHERE {same_row} AND s.op={UPDATE} AND s.conflict IS NULL AND ({is_reverted}))"
            );
        }
        let has_child = self.has_child(KeyTable::Removed, key, &keeps_reference);
        sql.push(mark(self.parent(key), ConflictKind::NewChildren, &has_child));
        sql
    }

    fn repoint_references(&self) -> Vec<String> {
        let mut sql = Vec::new();
        for Repointing {
            key,
            child_column,
            parent_column,
        } in &self.repointings
        {
            // An identical row is no twin if it belongs to the row that has reused the parent's ID.
            sql.push(format!(
                "UPDATE {} AS s SET before{child_column}=p.moved{parent_column}, moved{child_column}=p.moved{parent_column}, \
                 has_twin=s.has_twin AND p.has_twin FROM {} p WHERE p.n=s.parent{} AND p.moved{parent_column} NOT NULL",
                name_stage(self.child(key)),
                name_stage(self.parent(key)),
                key.id
            ));
        }
        // Foreign keys that share a column can require different values for it.
        for key in self.list_outgoing_keys() {
            let movable = self.list_movable_columns(key.child);
            for (child_column, parent_column) in key.column_pairs().filter(|(column, _)| movable.contains(column)) {
                let mut required = self.new_id(key.parent, "p", parent_column);
                if self.find_target(key.parent).is_some() {
                    required = format!(
                        "(SELECT {required} FROM {} p WHERE p.n=s.parent{})",
                        name_stage(self.parent(key)),
                        key.id
                    );
                }
                let condition = format!(
                    "{} AND s.moved{child_column} IS NOT {required}",
                    restores_reference(key)
                );
                sql.push(mark(self.child(key), ConflictKind::MissingParent, &condition));
            }
        }
        sql
    }

    fn update_rows(&self, target: &Target<'_>) -> [String; 2] {
        let table = target.table;
        let assignments = join(&target.updated_columns, ", ", |column| {
            let name = &table.columns[*column].sql;
            let is_changed = format!("{}=x'{:02x}'", read_role(*column), CellRole::Reverted as u8);
            format!("{name}=iif({is_changed}, s.before{column}, x.{name})")
        });
        let movable = self.list_movable_columns(table.id);
        let is_reverted = join_conditions(0..table.columns.len(), |column| {
            let is_same = has_same_cell(table, "before", column);
            if !movable.contains(&column) {
                return is_same;
            }
            // The column's affinity can convert a new ID.
            format!("({is_same} OR x.{}=+s.moved{column})", table.columns[column].sql)
        });
        let update = format!(
            "UPDATE {} {} AS x SET {assignments} FROM {} s WHERE s.op={UPDATE} AND s.conflict IS NULL AND {}",
            target.conflict_clause,
            table.sql,
            name_stage(table),
            locate_row(table, "after")
        );
        let has_failed = format!("s.op={UPDATE} AND NOT {}", has_row(table, "after", &is_reverted));
        [update, mark(table, ConflictKind::Constraint, &has_failed)]
    }

    fn insert_rows(&self, target: &Target<'_>) -> Vec<String> {
        let table = target.table;
        let exists = has_row(table, "before", "1");
        let mut sql = vec![
            mark(table, ConflictKind::AlreadyPutBack, "s.has_twin"),
            mark(
                table,
                ConflictKind::ReusedId,
                &format!("s.op={INSERT} AND {}", is_key_reused(target)),
            ),
        ];
        if target.may_repeat_keys && table.key_kind == KeyKind::HiddenRowid && !table.primary_key.is_empty() {
            sql.push(check_repeated_primary_keys(table));
        }
        for key in self.list_movable_keys().filter(|key| key.parent == table.id) {
            let has_moved = join(&key.parent_columns, " OR ", |column| {
                format!("{} NOT NULL", self.new_id(table.id, "s", *column))
            });
            sql.push(mark(
                table,
                ConflictKind::SurvivingChildren,
                &format!("s.is_pinned AND ({has_moved})"),
            ));
        }
        sql.push(format!(
            "INSERT {} INTO {}({}) SELECT {} FROM {} WHERE op={INSERT} AND conflict IS NULL ORDER BY n",
            target.conflict_clause,
            table.sql,
            join(&table.columns, ", ", |column| column.sql.clone()),
            join(0..table.columns.len(), ", ", |column| format!("before{column}")),
            name_stage(table)
        ));
        sql.push(mark(
            table,
            ConflictKind::Constraint,
            &format!("s.op={INSERT} AND NOT {exists}"),
        ));
        sql
    }

    fn create_key_table(&self, kind: KeyTable, key: &ForeignKey) -> String {
        let definitions = join(key.parent_columns.iter().enumerate(), ", ", |(part, column)| {
            let column = &self.parent(key).columns[*column];
            format!(
                "key{part} {} COLLATE {}",
                column.affinity,
                quote_identifier(&column.collation)
            )
        });
        let names = list_key_names(key);
        let rest = match kind {
            KeyTable::Events => "event, is_selected".to_owned(),
            _ => format!("UNIQUE({names})"),
        };
        format!("CREATE TEMP TABLE {}({definitions}, n, {rest})", kind.name(key))
    }

    /// Creates a key table from one `side` of the staged parents that meet `condition`.
    fn collect_keys(&self, kind: KeyTable, key: &ForeignKey, side: &str, condition: &str) -> Vec<String> {
        let values = join(&key.parent_columns, ", ", |column| format!("{side}{column}"));
        let stage = name_stage(self.parent(key));
        let insert = format!(
            "INSERT OR IGNORE INTO {} SELECT {values}, n FROM {stage} WHERE {condition}",
            kind.name(key)
        );
        vec![self.create_key_table(kind, key), insert]
    }

    /// Returns the condition that a real row `x` references the staged parent, and meets `condition`.
    fn has_child(&self, kind: KeyTable, key: &ForeignKey, condition: &str) -> String {
        let child = self.child(key);
        let matches = match_key(&key.child_columns, |column| format!("x.{}", child.columns[*column].sql));
        format!(
            "s.n IN (SELECT k.n FROM {} x CROSS JOIN {} k ON {matches} WHERE {condition})",
            child.sql,
            kind.name(key)
        )
    }

    /// Returns the condition that a real parent exists. `format_value` returns the value of a column of the child.
    fn has_parent(&self, key: &ForeignKey, format_value: impl Fn(usize) -> String) -> String {
        let parent = self.parent(key);
        let matches = join_conditions(key.column_pairs(), |(from, to)| {
            format!("p.{}=+{}", parent.columns[to].sql, format_value(from))
        });
        format!("EXISTS(SELECT 1 FROM {} p WHERE {matches})", parent.sql)
    }

    /// Returns an expression for the new ID in a column of the staged row `alias`.
    fn new_id(&self, table: usize, alias: &str, column: usize) -> String {
        if self.list_movable_columns(table).contains(&column) {
            format!("{alias}.moved{column}")
        } else {
            "NULL".to_owned()
        }
    }

    /// Returns the columns of `table` that can receive a new ID.
    fn list_movable_columns(&self, table: usize) -> ColumnSet {
        let steps = self.repointings.iter().filter(|step| step.key.child == table);
        let renumbered = self.find_target(table).and_then(|target| target.renumbered_column);
        steps.map(|step| step.child_column).chain(renumbered).collect()
    }

    /// Returns the foreign keys whose parent key can receive a new ID.
    pub fn list_movable_keys(&self) -> impl Iterator<Item = &'a ForeignKey> {
        self.list_keys_to(Operation::Insert).filter(|key| {
            let movable = self.list_movable_columns(key.parent);
            key.parent_columns.iter().any(|column| movable.contains(column))
        })
    }

    /// Returns the foreign keys whose child or parent table has rows to revert.
    pub fn list_related_keys(&self) -> impl Iterator<Item = &'a ForeignKey> {
        let keys = self.schema.foreign_keys.iter();
        keys.filter(|key| self.find_target(key.child).is_some() || self.find_target(key.parent).is_some())
    }

    fn list_outgoing_keys(&self) -> impl Iterator<Item = &'a ForeignKey> {
        self.targets.iter().flat_map(|target| self.list_keys_of(target.table))
    }

    fn list_keys_of(&self, child: &Table) -> impl Iterator<Item = &'a ForeignKey> {
        self.schema.foreign_keys.iter().filter(|key| key.child == child.id)
    }

    /// Returns the foreign keys on whose parent table the script performs `operation`.
    fn list_keys_to(&self, operation: Operation) -> impl Iterator<Item = &'a ForeignKey> {
        self.schema
            .foreign_keys
            .iter()
            .filter(move |key| self.performs(key.parent, operation))
    }

    fn list_targets(&self, operation: Operation) -> impl DoubleEndedIterator<Item = &Target<'a>> {
        self.targets
            .iter()
            .filter(move |target| target.operations.contains(&operation))
    }

    fn performs(&self, table: usize, operation: Operation) -> bool {
        self.list_targets(operation).any(|target| target.table.id == table)
    }

    fn find_target(&self, table: usize) -> Option<&Target<'a>> {
        self.targets.iter().find(|target| target.table.id == table)
    }

    pub fn child(&self, key: &ForeignKey) -> &'a Table {
        &self.schema.tables[key.child]
    }

    pub fn parent(&self, key: &ForeignKey) -> &'a Table {
        &self.schema.tables[key.parent]
    }
}

/// Keeps a row that has replaced another, e.g. through REPLACE, if the other cannot be put back. Otherwise both would be gone.
fn keep_replacements(table: &Table) -> [String; 2] {
    let stage = name_stage(table);
    let key = table.visible_key();
    let collate = |column: &usize| collate_old_cell(table, *column);
    let same_key = join_conditions(&key, |column| format!("r.{}=s.after{column}", collate(column)));
    [
        format!(
            "CREATE INDEX temp.{stage}_skipped ON {stage}({}) WHERE op={INSERT}",
            join(&key, ", ", collate)
        ),
        format!(
            "UPDATE {stage} AS s SET conflict=(SELECT max(r.conflict) FROM {stage} r WHERE r.op={INSERT} AND {same_key}) \
             WHERE s.op={DELETE} AND s.conflict IS NULL"
        ),
    ]
}

fn delete_rows(table: &Table) -> [String; 2] {
    let delete = format!(
        "DELETE FROM {} WHERE ({}) IN (SELECT {} FROM {} WHERE op={DELETE} AND conflict IS NULL)",
        table.sql,
        join(&table.key, ", ", |column| column.sql.clone()),
        join(&table.key, ", ", |column| format!("+after{}", column.position)),
        name_stage(table)
    );
    let has_failed = format!("s.op={DELETE} AND {}", has_row(table, "after", "1"));
    [delete, mark(table, ConflictKind::Constraint, &has_failed)]
}

/// Chooses the new IDs inside the write, because the application keeps taking IDs until then.
fn renumber_rows(target: &Target<'_>) -> Vec<String> {
    let table = target.table;
    let stage = name_stage(table);
    // A twin must be recognized while the row still has its ID.
    let has_twin = has_same_row(table, "before");
    let mut sql = vec![format!(
        "UPDATE {stage} AS s SET has_twin=1 WHERE s.op={INSERT} AND {has_twin}"
    )];
    let Some(column) = target.renumbered_column else {
        return sql;
    };
    let mut used = format!(
        "{}, (SELECT ifnull(max({}), 0) FROM {})",
        target.rowid_max, table.columns[column].sql, table.sql
    );
    if table.is_autoincrement {
        let name = quote_string(&table.name);
        used += &format!(", (SELECT ifnull(max(seq), 0) FROM main.sqlite_sequence WHERE name={name})");
    }
    sql.push(format!(
        "UPDATE {stage} AS u SET before{column}=m.id, moved{column}=m.id FROM \
         (SELECT n, max({used}) + row_number() OVER (ORDER BY before{column}, n) AS id FROM {stage} s \
         WHERE s.op={INSERT} AND s.conflict IS NULL AND {}) m WHERE m.n=u.n",
        is_key_reused(target)
    ));
    sql
}

/// Returns the condition that the key of a deleted row belongs to a real row, or to a row that was deleted later.
fn is_key_reused(target: &Target<'_>) -> String {
    let table = target.table;
    let exists = has_row(table, "before", "1");
    if !target.may_repeat_keys {
        return exists;
    }
    let key = join(&table.key, ", ", |column| {
        format!(
            "before{} COLLATE {}",
            column.position,
            quote_identifier(&column.collation)
        )
    });
    format!("({} OR {exists})", has_successor(table, &key))
}

/// Marks all but the last deleted row with each primary key. Otherwise, the oldest row would displace the later values.
fn check_repeated_primary_keys(table: &Table) -> String {
    let key = join(&table.primary_key, ", ", |column| collate_old_cell(table, *column));
    let has_key = join_conditions(&table.primary_key, |column| format!("s.before{column} NOT NULL"));
    let condition = format!("s.op={INSERT} AND {has_key} AND {}", has_successor(table, &key));
    mark(table, ConflictKind::ReusedId, &condition)
}

/// Returns the condition that a row that was deleted later has the same values in the staging columns `key`.
fn has_successor(table: &Table, key: &str) -> String {
    format!(
        "s.n NOT IN (SELECT max(n) FROM {} WHERE op={INSERT} AND conflict IS NULL GROUP BY {key})",
        name_stage(table)
    )
}

fn collate_old_cell(table: &Table, column: usize) -> String {
    format!(
        "before{column} COLLATE {}",
        quote_identifier(&table.columns[column].collation)
    )
}

/// Returns a constraint whose violation aborts the script, with a message that names the `tables` to pause.
fn abort_unless<'t>(condition: &str, tables: impl IntoIterator<Item = &'t String>) -> String {
    let tables = join(BTreeSet::from_iter(tables), " and ", String::clone);
    let message = format!("a concurrent write conflicts with the undo; pause writes to {tables}, and repeat the undo");
    format!("CONSTRAINT {} CHECK({condition})", quote_identifier(&message))
}

/// Returns a statement that notes a conflict for the staged rows that meet `condition`.
fn mark(table: &Table, kind: ConflictKind, condition: &str) -> String {
    format!(
        "UPDATE {} AS s SET conflict={} WHERE s.conflict IS NULL AND {condition}",
        name_stage(table),
        kind as i64
    )
}

fn locate_row(table: &Table, side: &str) -> String {
    join_conditions(&table.key, |column| {
        format!("x.{}=+s.{side}{}", column.sql, column.position)
    })
}

fn has_row(table: &Table, side: &str, condition: &str) -> String {
    format!(
        "EXISTS(SELECT 1 FROM {} x WHERE {} AND {condition})",
        table.sql,
        locate_row(table, side)
    )
}

fn has_same_row(table: &Table, side: &str) -> String {
    let same_cells = join_conditions(0..table.columns.len(), |column| has_same_cell(table, side, column));
    has_row(table, side, &same_cells)
}

/// Compares a cell by type and bytes, if it takes part or belongs to the key.
fn has_same_cell(table: &Table, side: &str, column: usize) -> String {
    let real = format!("x.{}", table.columns[column].sql);
    let staged = format!("s.{side}{column}");
    let is_same = format!("(+{real} IS +{staged} COLLATE BINARY AND typeof({real})=typeof({staged}))");
    if table.key_positions().contains(&column) {
        return is_same;
    }
    format!("(NOT {} OR {is_same})", is_staged(column))
}

fn is_staged(column: usize) -> String {
    format!("{}<>x'{:02x}'", read_role(column), CellRole::Ignored as u8)
}

fn read_role(column: usize) -> String {
    format!("substr(s.mask, {}, 1)", column + 1)
}

/// Returns the condition that the staged row gets back a reference without NULLs.
fn restores_reference(key: &ForeignKey) -> String {
    join_conditions(&key.child_columns, |column| {
        format!("{} AND s.before{column} NOT NULL", is_staged(*column))
    })
}

/// Returns the condition that a later entry has inserted or deleted a key since the staged row's first selected change.
fn is_unstable(key: &ForeignKey, condition: &str) -> String {
    format!(
        "EXISTS(SELECT 1 FROM {} k WHERE {condition} AND k.n>=s.first_index)",
        KeyTable::Unstable.name(key)
    )
}

fn list_key_names(key: &ForeignKey) -> String {
    join(0..key.parent_columns.len(), ", ", |part| format!("key{part}"))
}

fn match_staged_reference(key: &ForeignKey) -> String {
    match_key(&key.child_columns, |column| format!("s.before{column}"))
}

/// Compares the row `k` of a key table with one value for each of `columns`.
fn match_key<C>(columns: &[C], format_value: impl Fn(&C) -> String) -> String {
    join_conditions(columns.iter().enumerate(), |(part, column)| {
        format!("k.key{part}=+{}", format_value(column))
    })
}

/// Returns the conjunction of one condition for each of `items`.
fn join_conditions<T>(items: impl IntoIterator<Item = T>, format_condition: impl Fn(T) -> String) -> String {
    let conditions = Vec::from_iter(items.into_iter().map(format_condition));
    join(conditions.chunks(CONDITIONS_PER_GROUP), " AND ", |group| {
        format!("({})", group.join(" AND "))
    })
}

fn join<T>(items: impl IntoIterator<Item = T>, separator: &str, format_item: impl Fn(T) -> String) -> String {
    Vec::from_iter(items.into_iter().map(format_item)).join(separator)
}
