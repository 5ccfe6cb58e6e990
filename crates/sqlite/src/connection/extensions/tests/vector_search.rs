//! Property test: a vector search returns the `k` nearest rows that match its filters in an ordinary table.
//!
//! Each seed creates a `vec0` table and an ordinary table with the same columns, and applies the same random writes to
//! both. The expected result of a search is an `ORDER BY ... LIMIT k` on the ordinary table. [`Stage`] models which
//! filters apply before that limit, and must agree with `docs/guides/extensions.md`.

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};

use super::open_connection;

const SEARCHES_PER_SEED: usize = 250;

/// Includes integers that differ by a multiple of 2^32, and integers that a float cannot represent.
const INTEGERS: &[&str] = &[
    "0",
    "1",
    "-1",
    "4",
    "5",
    "100",
    "2147483648",
    "4294967296",
    "4294967297",
    "-4294967296",
    "9007199254740993",
    "9223372036854775807",
    "-9223372036854775808",
];
const FLOATS: &[&str] = &[
    "0.0",
    "-0.0",
    "0.5",
    "-0.5",
    "1.0",
    "1.00000001",
    "0.99999999",
    "4.0",
    "4.5",
    "9007199254740992.0",
    "9223372036854775808.0",
    "-9223372036854775808.0",
    "-1e19",
    "1e999",
    "-1e999",
];
/// A chunk stores the first 12 bytes of a text.
const TEXTS: &[&str] = &[
    "''",
    "'a'",
    "'A'",
    "'a '",
    "'é'",
    "'4'",
    "'04'",
    "'4.5'",
    "'1e2'",
    "'4x'",
    "'9007199254740993'",
    "'abcdefghijk'",
    "'abcdefghijkl'",
    "'abcdefghijklm'",
    "'abcdefghijklM'",
    "'abcdefghijklmn'",
    "'abcdefghijké'",
    "char(97, 0, 98)",
    "char(97, 0, 99)",
    "('abcdefghijklm' || char(0, 98))",
    "format('%.5000c', 'a')",
];
const NULL_AND_BLOBS: &[&str] = &["NULL", "NULL", "x''", "x'34'", "x'61'"];
const COMPARISONS: &[&str] = &["=", "!=", "<", "<=", ">", ">=", "IS", "IS NOT"];

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Key,
    Partition,
    Metadata,
    Auxiliary,
    Distance,
}

#[derive(Clone, Copy)]
struct Column {
    name: &'static str,
    sql_type: &'static str,
    role: Role,
}

impl Column {
    const fn new(name: &'static str, sql_type: &'static str, role: Role) -> Self {
        Self { name, sql_type, role }
    }

    fn literals(self) -> &'static [&'static str] {
        match self.sql_type {
            "integer" => INTEGERS,
            "float" => FLOATS,
            "boolean" => &["0", "1"],
            _ => TEXTS,
        }
    }

    fn vec0_definition(self) -> String {
        let Self { name, sql_type, role } = self;
        match role {
            Role::Key => format!("{name} {sql_type} primary key"),
            Role::Partition => format!("{name} {sql_type} partition key"),
            Role::Auxiliary => format!("+{name} {sql_type}"),
            Role::Metadata | Role::Distance => format!("{name} {sql_type}"),
        }
    }
}

const KEYS: &[Column] = &[
    Column::new("rowid", "integer", Role::Key),
    Column::new("id", "integer", Role::Key),
    Column::new("id", "text", Role::Key),
];
const PARTITION_KEYS: &[Column] = &[
    Column::new("shard", "integer", Role::Partition),
    Column::new("tenant", "text", Role::Partition),
];
const UPDATABLE_COLUMNS: &[Column] = &[
    Column::new("stars", "integer", Role::Metadata),
    Column::new("price", "float", Role::Metadata),
    Column::new("flag", "boolean", Role::Metadata),
    Column::new("tag", "text", Role::Metadata),
    Column::new("note", "text", Role::Auxiliary),
];
const DISTANCE: Column = Column::new("distance", "float", Role::Distance);

struct Random(ChaCha8Rng);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns a value that `column` can store, as SQL.
    fn value(&mut self, column: Column) -> String {
        match column.role {
            Role::Partition | Role::Auxiliary if self.below(8) == 0 => "NULL".to_owned(),
            Role::Key if self.below(2) == 0 => {
                let number = self.below(40) as u64 * 987_654_321;
                let quote = if column.sql_type == "text" { "'" } else { "" };
                format!("{quote}{number}{quote}")
            }
            _ => self.pick(column.literals()).to_owned(),
        }
    }

    /// Returns a value of any type to compare `column` with, as SQL.
    fn operand(&mut self, column: Column) -> String {
        if self.below(3) > 0 {
            return self.value(column);
        }
        let literals = self.pick(&[INTEGERS, FLOATS, TEXTS, NULL_AND_BLOBS]);
        self.pick(literals).to_owned()
    }
}

struct VectorType {
    element: &'static str,
    dimensions: usize,
    metric: &'static str,
}

impl VectorType {
    fn generate(random: &mut Random) -> Self {
        let element = random.pick(&["f32", "f32", "int8", "bit"]);
        let (dimensions, metric) = match element {
            "bit" => (random.pick(&[8, 64, 72]), "hamming"),
            _ => (random.pick(&[1, 2, 3, 17]), random.pick(&["l2", "l1", "cosine"])),
        };
        Self {
            element,
            dimensions,
            metric,
        }
    }

    fn definition(&self) -> String {
        match self.element {
            "bit" => format!("bit[{}]", self.dimensions),
            element => format!("{element}[{}] distance_metric={}", self.dimensions, self.metric),
        }
    }

    /// Returns a vector as SQL. The elements have few distinct values, which causes ties and zero vectors.
    fn generate_vector(&self, random: &mut Random) -> String {
        let count = if self.element == "bit" {
            self.dimensions / 8
        } else {
            self.dimensions
        };
        let mut bytes = Vec::new();
        for _ in 0..count {
            if self.element != "f32" {
                bytes.push(random.pick(&[0, 0, 1, 2, 127, 128, 255]));
            } else if random.below(10 * count) == 0 {
                bytes.extend(random.pick(&[f32::NAN, f32::INFINITY, f32::NEG_INFINITY]).to_le_bytes());
            } else {
                bytes.extend(random.pick(&[0.0_f32, 0.0, 0.5, 1.0, -1.0, 4.0]).to_le_bytes());
            }
        }
        format!("vec_{}(x'{}')", self.element, hex::encode(bytes))
    }
}

/// Whether a filter applies before or after the `k` nearest rows are chosen.
#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Before,
    After,
}

struct Filter {
    sql: String,
    stage: Stage,
}

/// The `vec0` table `vectors`, and its model `ordinary`.
struct Tables {
    connection: Connection,
    random: Random,
    /// The seed and the schema, for failure messages.
    description: String,
    key: Column,
    /// All columns except the vectors.
    columns: Vec<Column>,
    vector_type: VectorType,
    /// The parameters of the statement that is being generated.
    parameters: Vec<Value>,
}

impl Tables {
    fn create(seed: u64) -> Self {
        let mut random = Random(ChaCha8Rng::seed_from_u64(seed));
        let key = random.pick(KEYS);
        let mut columns = vec![key];
        columns.extend(PARTITION_KEYS.iter().filter(|_| random.below(3) == 0));
        columns.extend(UPDATABLE_COLUMNS);
        let vector_type = VectorType::generate(&mut random);

        let mut vec0 = format!("chunk_size={}", random.pick(&[8, 8, 16, 128]));
        let mut ordinary = "position integer primary key".to_owned();
        for column in &columns {
            ordinary += &format!(", {} {}", column.name, column.sql_type);
            if column.name != "rowid" {
                vec0 += &format!(", {}", column.vec0_definition());
            }
        }
        let vector = vector_type.definition();
        let schema = format!(
            "CREATE VIRTUAL TABLE vectors USING vec0({vec0}, a {vector}, b {vector}); \
             CREATE TABLE ordinary({ordinary}, a, b)"
        );
        let connection = open_connection();
        connection.execute_batch(&schema).unwrap();
        let operands = format!(
            "CREATE TABLE numeric_affinity(value UUID); INSERT INTO numeric_affinity VALUES({})",
            TEXTS.join("), (")
        );
        connection.execute_batch(&operands).unwrap();
        let description = format!("seed {seed}: {schema}");
        Self {
            connection,
            random,
            description,
            key,
            columns,
            vector_type,
            parameters: Vec::new(),
        }
    }

    fn query(&self, sql: &str) -> rusqlite::Result<Vec<Vec<Value>>> {
        let mut statement = self.connection.prepare(sql)?;
        let column_count = statement.column_count();
        let rows = statement.query_map(params_from_iter(&self.parameters), |row| {
            (0..column_count).map(|index| row.get(index)).collect()
        })?;
        rows.collect()
    }

    fn compare(&mut self, sql: &str, model_sql: &str) {
        let expected = self.query(model_sql).expect(model_sql);
        let found = self.query(sql);
        assert_eq!(
            found,
            Ok(expected),
            "{sql} with {:?}; {}",
            self.parameters,
            self.description
        );
        self.parameters.clear();
    }

    /// Executes a statement that names the table `vectors` on both tables.
    fn execute_on_both(&mut self, sql: &str) {
        self.compare(sql, &sql.replace("vectors", "ordinary"));
    }

    fn column_list(&self) -> String {
        let names: Vec<_> = self.columns.iter().map(|column| column.name).collect();
        names.join(", ") + ", a, b"
    }

    /// Returns an operand as a literal, a parameter or a subquery.
    fn generate_operand(&mut self, column: Column) -> String {
        let literal = self.random.operand(column);
        match self.random.below(5) {
            0 => format!("(SELECT {literal})"),
            1 | 2 => {
                let value = self
                    .connection
                    .query_row(&format!("SELECT {literal}"), [], |row| row.get(0));
                self.parameters.push(value.unwrap());
                format!("?{}", self.parameters.len())
            }
            _ => literal,
        }
    }

    fn generate_list(&mut self, column: Column) -> String {
        let length = self.random.pick(&[1, 2, 3, 20]);
        let operands: Vec<_> = (0..length).map(|_| self.generate_operand(column)).collect();
        match self.random.below(4) {
            0 => format!("SELECT {}", operands.join(" UNION ALL SELECT ")),
            _ => operands.join(", "),
        }
    }

    fn generate_comparison(&mut self, column: Column) -> String {
        let name = column.name;
        let operator = self.random.pick(COMPARISONS);
        match self.random.below(8) {
            0 | 1 => format!("{name} IN ({})", self.generate_list(column)),
            2 => format!(
                "{name} BETWEEN {} AND {}",
                self.generate_operand(column),
                self.generate_operand(column)
            ),
            3 => format!("{} {operator} {name}", self.generate_operand(column)),
            _ => format!("{name} {operator} {}", self.generate_operand(column)),
        }
    }

    fn generate_filter(&mut self, column: Column) -> Filter {
        let name = column.name;
        let operator = self.random.pick(COMPARISONS);
        let collation = self.random.pick(&["NOCASE", "RTRIM"]);
        let text = self.random.pick(TEXTS);
        let (sql, stage) = match self.random.below(45) {
            0 | 1 => (format!("{name} NOT IN ({})", self.generate_list(column)), Stage::After),
            2 => (
                format!("({} OR length(tag) = 1)", self.generate_comparison(column)),
                Stage::After,
            ),
            3 => (format!("length({name}) {operator} 1"), Stage::After),
            4 => (format!("{name} {operator} {text} COLLATE {collation}"), Stage::After),
            5 => (format!("{name} COLLATE {collation} IN ({text}, 'A')"), Stage::After),
            6 => (format!("{name} IN (SELECT {text} COLLATE {collation})"), Stage::After),
            7 => (
                format!("({name}, flag) IN (SELECT {}, 1)", self.random.value(column)),
                Stage::After,
            ),
            8 if column.role != Role::Metadata => (format!("{name} LIKE '%4%'"), Stage::After),
            // An operand with numeric affinity converts a text column, instead of being converted to text.
            9 => (format!("{name} {operator} CAST({text} AS NUMERIC)"), Stage::Before),
            10 => (
                format!("{name} IN (SELECT column1 FROM (VALUES(4), ({text})))"),
                Stage::Before,
            ),
            11 => (
                format!("{name} IN (SELECT value FROM json_each('[4, \"5\", null]'))"),
                Stage::Before,
            ),
            12 => (format!("({name} = {text} OR {name} = 5)"), Stage::Before),
            13 => (
                format!("({name} = {text} COLLATE {collation} OR {name} = 'A' COLLATE NOCASE)"),
                Stage::After,
            ),
            14 => (
                format!("({name}, stars) > ({}, 4)", self.generate_operand(column)),
                Stage::After,
            ),
            15 => (
                format!("{name} IN (SELECT value FROM numeric_affinity WHERE value >= {text})"),
                Stage::Before,
            ),
            16 => (
                format!("{name} {operator} (SELECT value FROM numeric_affinity WHERE value = {text})"),
                Stage::Before,
            ),
            _ => (self.generate_comparison(column), Stage::Before),
        };
        Filter { sql, stage }
    }

    fn insert_row(&mut self) {
        let mut values: Vec<_> = self.columns.iter().map(|column| self.random.value(*column)).collect();
        values.extend((0..2).map(|_| self.vector_type.generate_vector(&mut self.random)));
        self.execute_on_both(&format!("DELETE FROM vectors WHERE {} = {}", self.key.name, values[0]));
        self.execute_on_both(&format!(
            "INSERT INTO vectors({}) VALUES({})",
            self.column_list(),
            values.join(", ")
        ));
    }

    /// Updates or deletes rows that are found by a key lookup or a full scan.
    fn change_rows(&mut self) {
        let condition = if self.random.below(2) == 0 {
            let operand = self.generate_operand(self.key);
            format!("{} = {operand}", self.key.name)
        } else {
            let column = self.random.pick(&self.columns);
            format!("{} AND flag AND stars > 1", self.generate_filter(column).sql)
        };
        let column = self.random.pick(UPDATABLE_COLUMNS);
        let action = match self.random.below(5) {
            0 => "DELETE FROM vectors".to_owned(),
            1 => format!(
                "UPDATE vectors SET a = {}",
                self.vector_type.generate_vector(&mut self.random)
            ),
            2 => format!(
                "UPDATE vectors SET {} = x FROM (SELECT {} AS x)",
                column.name,
                self.random.value(column)
            ),
            _ => format!("UPDATE vectors SET {} = {}", column.name, self.random.value(column)),
        };
        self.execute_on_both(&format!("{action} WHERE {condition}"));
    }

    fn check_search(&mut self) {
        let mut filters = Vec::new();
        for _ in 0..self.random.pick(&[0, 1, 1, 1, 1, 2, 2, 3]) {
            let column = self.random.pick(&self.columns);
            // A search cannot compare auxiliary columns.
            let column = if column.role == Role::Auxiliary {
                DISTANCE
            } else {
                column
            };
            filters.push(self.generate_filter(column));
        }
        let conditions = |stage| {
            let selected = filters.iter().filter(|filter| filter.stage == stage);
            selected.fold(String::new(), |sql, filter| sql + " AND " + &filter.sql)
        };
        let (before, after) = (conditions(Stage::Before), conditions(Stage::After));

        let k = self.random.pick(&[0, 1, 2, 3, 7, 8, 9, 17, 4096]);
        // SQLite passes a LIMIT to the table only if it passes every filter, and it evaluates `id IS NULL` itself.
        let can_use_limit = filters.len() < 2 && after.is_empty() && !before.contains("id IS");
        let ending = match self.random.below(3) {
            0 if can_use_limit => format!("ORDER BY distance LIMIT {k}"),
            1 => format!("AND k = {k} ORDER BY distance"),
            _ => format!("AND k = {k}"),
        };
        let key = self.key.name;
        let vector = self.random.pick(&["a", "b"]);
        let target = self.vector_type.generate_vector(&mut self.random);
        let results = if k < 3 { self.column_list() } else { key.to_owned() };
        let VectorType { element, metric, .. } = self.vector_type;
        let distance = format!("CAST(vec_distance_{metric}(vec_{element}({vector}), {target}) AS REAL)");
        let tiebreaker = if self.key.sql_type == "text" { "position" } else { key };
        let order = format!("ORDER BY distance NULLS LAST, {tiebreaker}");
        let nearest = format!("SELECT *, {distance} AS distance FROM ordinary WHERE true{before} {order} LIMIT {k}");
        self.compare(
            &format!("SELECT {results}, distance FROM vectors WHERE {vector} MATCH {target}{before}{after} {ending}"),
            &format!("SELECT {results}, distance FROM ({nearest}) WHERE true{after} {order}"),
        );
    }
}

fn check_seed(seed: u64) {
    let mut tables = Tables::create(seed);
    for _ in 0..tables.random.pick(&[0, 40, 80]) {
        tables.insert_row();
    }
    for _ in 0..SEARCHES_PER_SEED {
        tables.check_search();
        match tables.random.below(6) {
            0 => tables.insert_row(),
            1 => tables.change_rows(),
            _ => {}
        }
    }
    tables.execute_on_both(&format!("SELECT {} FROM vectors ORDER BY 1", tables.column_list()));
}

#[test]
fn searches_match_an_ordinary_table() {
    for seed in 0..test_size::choose(20, 400) {
        check_seed(seed);
    }
}
