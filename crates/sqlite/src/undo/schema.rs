//! The tables and foreign keys of a database, as far as an undo depends on them.

use std::collections::BTreeSet;

use rusqlite::Connection;

use crate::ffi::connection::is_autoincrement_table;
use crate::schema::identifier::quote_identifier;
use crate::schema::objects::{
    ObjectKind, SELECT_PRIMARY_KEY, SchemaObject, TableList, TableOptions, find_rowid_name, list_objects, query_names,
    query_rows, read_encoding,
};

const SELECT_COLUMNS: &str = "SELECT name, upper(type), CASE hidden WHEN 2 THEN 'virtual' WHEN 3 THEN 'stored' END \
     FROM pragma_table_xinfo(?1, 'main') ORDER BY cid";
const SELECT_KEY_INDEX: &str = "SELECT c.name, c.coll FROM pragma_index_list(?1, 'main') AS i, \
     pragma_index_xinfo(i.name, 'main') AS c WHERE i.origin='pk' AND c.\"key\" ORDER BY c.seqno";
const SELECT_REFERENCES: &str =
    "SELECT CAST(id AS TEXT), \"table\", \"from\", \"to\" FROM pragma_foreign_key_list(?1, 'main') ORDER BY id, seq";

/// The start of the definition of an index that is not unique. SQLite normalizes this part of the text.
///
/// Source: <https://sqlite.org/schematab.html#interpretation_of_the_schema_table>
pub(super) const PLAIN_INDEX_PREFIX: &str = "CREATE INDEX ";

/// Positions in [`Table::columns`].
pub(super) type ColumnSet = BTreeSet<usize>;

pub(super) struct Schema {
    /// The result of `PRAGMA encoding`.
    pub encoding: String,
    /// In the order of their creation.
    pub objects: Vec<SchemaObject>,
    /// The ordinary tables.
    pub tables: Vec<Table>,
    pub foreign_keys: Vec<ForeignKey>,
}

pub(super) struct Table {
    /// The position in [`Schema::tables`].
    pub id: usize,
    pub name: String,
    /// The quoted and qualified name.
    pub sql: String,
    /// The columns that can be written, followed by the rowid if it is hidden.
    pub columns: Vec<Column>,
    /// Number of values in a captured row, which has stored but not virtual generated columns.
    pub captured_count: usize,
    pub key_kind: KeyKind,
    /// What locates a row: the rowid, or else the primary key.
    pub key: Vec<KeyColumn>,
    /// The declared primary key.
    pub primary_key: Vec<usize>,
    /// The columns of both keys, and those that foreign keys reference. An undo never updates them.
    pub identity: ColumnSet,
    /// The columns of each of the table's foreign keys.
    pub references: Vec<ColumnSet>,
    pub is_autoincrement: bool,
    /// Why changes to this table cannot be undone.
    pub limitation: Option<&'static str>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyKind {
    /// An INTEGER PRIMARY KEY.
    RowidAlias,
    /// A rowid without an alias, which VACUUM can change.
    HiddenRowid,
    WithoutRowid,
}

pub(super) struct KeyColumn {
    pub position: usize,
    pub collation: String,
    /// The quoted name, with the key's collation if that differs from the column's.
    pub sql: String,
}

pub(super) struct Column {
    pub name: String,
    /// The quoted name.
    pub sql: String,
    pub affinity: &'static str,
    pub collation: String,
    /// The position in a captured row, or `None` for a hidden rowid.
    pub captured_at: Option<usize>,
}

pub(super) struct ForeignKey {
    /// The position in [`Schema::foreign_keys`].
    pub id: usize,
    pub child: usize,
    /// The position in the child's [`Table::references`].
    pub position: usize,
    pub parent: usize,
    pub child_columns: Vec<usize>,
    pub parent_columns: Vec<usize>,
}

impl ForeignKey {
    /// Returns each column of the child with the column of the parent that it references.
    pub fn column_pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        let parent_columns = self.parent_columns.iter().copied();
        self.child_columns.iter().copied().zip(parent_columns)
    }
}

impl Schema {
    pub fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut schema = Self {
            encoding: read_encoding(connection)?,
            objects: list_objects(connection, "main")?,
            tables: Vec::new(),
            foreign_keys: Vec::new(),
        };
        let table_list = TableList::read(connection)?;
        for object in &schema.objects {
            if object.kind == ObjectKind::Table && !schema.stores_vectors(&object.name) {
                let options = table_list.find_options(&object.name)?;
                let table = Table::read(connection, schema.tables.len(), &object.name, options)?;
                schema.tables.push(table);
            }
        }
        for child in 0..schema.tables.len() {
            let rows = query_rows::<4>(connection, SELECT_REFERENCES, [&schema.tables[child].name])?;
            for columns in rows.chunk_by(|[id, ..], [next_id, ..]| id == next_id) {
                schema.add_foreign_key(child, columns);
            }
        }
        Ok(schema)
    }

    /// Returns whether `name` is a shadow table that sqlite-vec does not declare as such.
    fn stores_vectors(&self, name: &str) -> bool {
        name.rsplit_once("_vector_chunks")
            .is_some_and(|(owner, _)| self.is_virtual(owner))
    }

    /// Adds the foreign key that `rows` of [`SELECT_REFERENCES`] describe, unless its parent table does not exist.
    fn add_foreign_key(&mut self, child: usize, rows: &[[String; 4]]) {
        let Some(parent) = rows.first().and_then(|[_, parent, ..]| self.find_table(parent)) else {
            return;
        };
        let mut key = ForeignKey {
            id: self.foreign_keys.len(),
            child,
            position: self.tables[child].references.len(),
            parent: parent.id,
            child_columns: Vec::new(),
            parent_columns: Vec::new(),
        };
        for [_, _, from, to] in rows {
            key.child_columns.extend(self.tables[child].find_column(from));
            if to.is_empty() {
                key.parent_columns.clone_from(&parent.primary_key);
            } else {
                key.parent_columns.extend(parent.find_column(to));
            }
        }
        if key.child_columns.len() != rows.len() || key.parent_columns.len() != rows.len() {
            for table in [child, key.parent] {
                self.tables[table].limitation = Some("is part of a foreign key on a generated or missing column");
            }
            return;
        }
        self.tables[key.parent].identity.extend(&key.parent_columns);
        self.tables[child]
            .references
            .push(key.child_columns.iter().copied().collect());
        self.foreign_keys.push(key);
    }

    pub fn find_table(&self, name: &str) -> Option<&Table> {
        self.tables.iter().find(|table| table.name.eq_ignore_ascii_case(name))
    }

    pub fn find_object(&self, kind: ObjectKind, name: &str) -> Option<&SchemaObject> {
        self.objects
            .iter()
            .find(|object| object.kind == kind && object.name.eq_ignore_ascii_case(name))
    }

    pub fn list_keys_to(&self, parent: &Table) -> impl Iterator<Item = &ForeignKey> {
        self.foreign_keys.iter().filter(|key| key.parent == parent.id)
    }

    pub fn is_virtual(&self, name: &str) -> bool {
        self.find_object(ObjectKind::VirtualTable, name).is_some()
    }

    /// Returns the triggers of `table` in the order of their creation, which determines the order in which they run.
    pub fn list_triggers(&self, table: &Table) -> Vec<&SchemaObject> {
        let mut objects = list_definitions(&self.objects, &table.name);
        objects.retain(|object| object.kind == ObjectKind::Trigger);
        objects
    }

    /// Returns the tables `names`, each after its parents unless they form a cycle.
    pub fn sort_parents_first(&self, names: &BTreeSet<String>) -> Vec<&Table> {
        let mut remaining = Vec::from_iter(self.tables.iter().filter(|table| names.contains(&table.name)));
        let mut sorted = Vec::new();
        while !remaining.is_empty() {
            let is_ready = |table: &&Table| {
                let mut keys = self
                    .foreign_keys
                    .iter()
                    .filter(|key| key.child == table.id && key.parent != table.id);
                keys.all(|key| remaining.iter().all(|other| other.id != key.parent))
            };
            let next = remaining.iter().position(is_ready).unwrap_or(0);
            sorted.push(remaining.remove(next));
        }
        sorted
    }
}

/// Returns the definitions of `table`, its unique indexes and its triggers, in an order that VACUUM preserves.
pub(super) fn list_definitions<'o>(objects: &'o [SchemaObject], table: &str) -> Vec<&'o SchemaObject> {
    let mut definitions = Vec::from_iter(objects.iter().filter(|object| object.table.eq_ignore_ascii_case(table)));
    definitions.retain(|object| !object.sql.starts_with(PLAIN_INDEX_PREFIX));
    definitions.sort_by_key(|object| object.kind);
    definitions
}

impl Table {
    fn read(connection: &Connection, id: usize, name: &str, options: TableOptions) -> rusqlite::Result<Self> {
        let mut table = Self {
            id,
            name: name.to_owned(),
            sql: format!("main.{}", quote_identifier(name)),
            columns: Vec::new(),
            captured_count: 0,
            key_kind: KeyKind::WithoutRowid,
            key: Vec::new(),
            primary_key: Vec::new(),
            identity: ColumnSet::new(),
            references: Vec::new(),
            is_autoincrement: is_autoincrement_table(connection, name),
            limitation: None,
        };
        let mut all_names = Vec::new();
        for [column, declared_type, generated] in query_rows(connection, SELECT_COLUMNS, [name])? {
            if generated.is_empty() {
                let (_, collation, ..) = connection.column_metadata(Some("main"), name, column.as_str())?;
                let is_untyped = options.is_strict && declared_type == "ANY";
                table.columns.push(Column {
                    name: column.clone(),
                    sql: quote_identifier(&column),
                    affinity: if is_untyped {
                        "BLOB"
                    } else {
                        find_affinity(&declared_type)
                    },
                    collation: collation.as_deref().unwrap_or(c"BINARY").to_string_lossy().into_owned(),
                    captured_at: Some(table.captured_count),
                });
            }
            table.captured_count += usize::from(generated != "virtual");
            all_names.push(column);
        }
        for column in query_names(connection, SELECT_PRIMARY_KEY, [name, "main"])? {
            table.primary_key.extend(table.find_column(&column));
        }
        table.identity.extend(&table.primary_key);
        let key_index = query_rows(connection, SELECT_KEY_INDEX, [name])?;
        if !options.has_rowid {
            for [column, collation] in &key_index {
                let position = table.find_column(column).ok_or(rusqlite::Error::InvalidQuery)?;
                table.add_key_column(position, Some(collation));
            }
        } else if let ([], &[alias]) = (&key_index[..], &table.primary_key[..]) {
            // An INTEGER PRIMARY KEY is the only primary key without an index.
            table.key_kind = KeyKind::RowidAlias;
            table.add_key_column(alias, None);
        } else {
            table.add_hidden_rowid(&all_names);
        }
        Ok(table)
    }

    fn add_hidden_rowid(&mut self, column_names: &[String]) {
        let name = find_rowid_name(column_names).unwrap_or_else(|| {
            self.limitation = Some("has columns that hide every name of its row ID");
            "rowid"
        });
        self.columns.push(Column {
            name: name.to_owned(),
            sql: name.to_owned(),
            affinity: "INTEGER",
            collation: "BINARY".to_owned(),
            captured_at: None,
        });
        self.key_kind = KeyKind::HiddenRowid;
        self.add_key_column(self.columns.len() - 1, None);
    }

    fn add_key_column(&mut self, position: usize, collation: Option<&str>) {
        let column = &self.columns[position];
        let sql = match collation.filter(|collation| !collation.eq_ignore_ascii_case(&column.collation)) {
            Some(collation) => format!("{} COLLATE {}", column.sql, quote_identifier(collation)),
            None => column.sql.clone(),
        };
        let collation = collation.unwrap_or(&column.collation).to_owned();
        self.key.push(KeyColumn {
            position,
            collation,
            sql,
        });
        self.identity.insert(position);
    }

    fn find_column(&self, name: &str) -> Option<usize> {
        self.columns
            .iter()
            .position(|column| column.name.eq_ignore_ascii_case(name))
    }

    pub fn key_positions(&self) -> Vec<usize> {
        self.key.iter().map(|column| column.position).collect()
    }

    /// Returns the columns by which a user identifies a row: the primary key, or else the rowid.
    pub fn visible_key(&self) -> Vec<usize> {
        if self.primary_key.is_empty() {
            self.key_positions()
        } else {
            self.primary_key.clone()
        }
    }

    /// Returns the position of the rowid or its alias.
    pub fn rowid_position(&self) -> Option<usize> {
        (self.key_kind != KeyKind::WithoutRowid).then(|| self.key[0].position)
    }
}

/// Returns the affinity of a declared type in upper case.
///
/// Source: <https://sqlite.org/datatype3.html#determination_of_column_affinity>
fn find_affinity(declared_type: &str) -> &'static str {
    let contains_any = |parts: &[&str]| parts.iter().any(|part| declared_type.contains(part));
    if contains_any(&["INT"]) {
        "INTEGER"
    } else if contains_any(&["CHAR", "CLOB", "TEXT"]) {
        "TEXT"
    } else if contains_any(&["BLOB"]) || declared_type.is_empty() {
        "BLOB"
    } else if contains_any(&["REAL", "FLOA", "DOUB"]) {
        "REAL"
    } else {
        "NUMERIC"
    }
}
