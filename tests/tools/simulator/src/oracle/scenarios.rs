//! Generates short workloads for features whose faults need several related statements.
//!
//! For example, a cascade leaves a child behind only if the child stores its key with another type, and the parent is
//! then deleted. Independent random statements on a random schema would almost never get there. A scenario creates a few
//! tables with random options, and uses only a few keys and words.

use protocol::request::{Parameter, Statement, Value};

use crate::rng::SeededRng;

/// A part of a statement that is replaced with one of several alternatives, separately at each occurrence.
struct Placeholder {
    name: &'static str,
    alternatives: &'static [&'static str],
}

const PLACEHOLDERS: &[Placeholder] = &[
    Placeholder {
        name: "$key",
        alternatives: &["1", "2", "3", "'1'", "'2'", "'3'", "2.0", "NULL"],
    },
    Placeholder {
        name: "$type",
        alternatives: &["", "", "INT", "INTEGER", "TEXT"],
    },
    Placeholder {
        name: "$action",
        alternatives: &["CASCADE", "CASCADE", "CASCADE", "SET NULL", "RESTRICT", "NO ACTION"],
    },
    Placeholder {
        name: "$timing",
        alternatives: &["", "", "DEFERRABLE INITIALLY DEFERRED"],
    },
    Placeholder {
        name: "$event",
        alternatives: &["DELETE", "UPDATE", "INSERT"],
    },
    Placeholder {
        name: "$conflict",
        alternatives: &["", "OR FAIL", "OR IGNORE", "OR REPLACE"],
    },
    Placeholder {
        name: "$row",
        alternatives: &["1", "2", "3", "4", "5"],
    },
    Placeholder {
        name: "$text",
        alternatives: &["''", "''", "NULL", "'...'", "'red'", "'red green'", "'green blue blue'"],
    },
    Placeholder {
        name: "$storage",
        alternatives: &["", ", columnsize=0", ", content='', contentless_delete=1"],
    },
    Placeholder {
        name: "$index",
        alternatives: &[
            "",
            ", prefix='1 2'",
            ", detail=column",
            ", detail=none",
            ", tokenize=trigram",
        ],
    },
    Placeholder {
        name: "$command",
        alternatives: &["'rebuild'", "'rebuild'", "'optimize'", "'flush'", "'integrity-check'"],
    },
    Placeholder {
        name: "$option",
        alternatives: &[
            "'rank', 'bm25(10.0, 1.0)'",
            "'automerge', 2",
            "'crisismerge', 2",
            "'usermerge', 2",
            "'deletemerge', 1",
            "'pgsz', 32",
            "'secure-delete', 1",
            "'secure-delete', 0",
            "'merge', 2",
            "'merge', -2",
        ],
    },
    Placeholder {
        name: "$comparison",
        alternatives: &["<", "<=", ">", ">="],
    },
    Placeholder {
        name: "$now",
        alternatives: &[
            "datetime('now')",
            "datetime('now', '+1 hour')",
            "datetime('now', ?)",
            "CURRENT_TIMESTAMP",
            "date()",
            "lower(strftime('%F %T'))",
        ],
    },
];

/// The values of the parameters in the scenarios.
const TIME_MODIFIERS: &[&str] = &["-1 day", "+10 minutes", "+1 day"];

/// Related tables, and the statements that use them.
pub(super) struct Scenario {
    setup: &'static [&'static str],
    templates: &'static [&'static str],
}

pub(super) const SCENARIOS: &[Scenario] = &[
    FOREIGN_KEYS,
    FOREIGN_KEYS,
    FTS5,
    FTS5_WITH_EXTERNAL_CONTENT,
    HIDDEN_ROWIDS,
    FTS4,
    PLANNER_ESTIMATES,
    CLOCK_COMPARISONS,
];

const FOREIGN_KEYS: Scenario = Scenario {
    setup: &[
        "CREATE TABLE cart(id $type PRIMARY KEY)",
        "CREATE TABLE item(cart $type REFERENCES cart ON DELETE $action ON UPDATE $action $timing)",
        "INSERT INTO cart VALUES(1), (2), (3)",
        "INSERT INTO item VALUES($key)",
        "INSERT INTO item VALUES($key)",
    ],
    templates: &[
        "INSERT $conflict INTO cart VALUES($key), ($key)",
        "INSERT $conflict INTO item VALUES($key), ($key)",
        "UPDATE $conflict cart SET id = $row WHERE id = $key",
        "DELETE FROM cart WHERE id = $key",
        "DELETE FROM cart",
        "CREATE TRIGGER item_guard BEFORE $event ON item BEGIN SELECT RAISE(IGNORE); END",
    ],
};

const FTS5: Scenario = Scenario {
    setup: &[
        "CREATE VIRTUAL TABLE search USING fts5(a, b$storage$index)",
        "INSERT INTO search(search, rank) VALUES($option)",
    ],
    templates: &[
        "INSERT INTO search(a, b) VALUES($text, $text)",
        "REPLACE INTO search(rowid, a) VALUES($row, $text), ($row, $text)",
        "INSERT $conflict INTO search(rowid, a) VALUES(NULL, $text), ('no rowid', $text)",
        "UPDATE search SET a = $text, b = $text WHERE rowid = $row",
        "DELETE FROM search WHERE rowid >= $row",
        "INSERT INTO search(search) VALUES($command)",
        "INSERT INTO search(search, rank) VALUES($option)",
        "INSERT INTO audit(what, n) SELECT 'matches', sum(rowid) FROM search('red')",
    ],
};

const FTS5_WITH_EXTERNAL_CONTENT: Scenario = Scenario {
    setup: &[
        "CREATE TABLE article(id INTEGER PRIMARY KEY, a)",
        "CREATE VIRTUAL TABLE search USING fts5(a, content=article, content_rowid=id$index)",
        "CREATE TRIGGER article_insert AFTER INSERT ON article BEGIN \
         INSERT INTO search(rowid, a) VALUES(new.id, new.a); END",
        "CREATE TRIGGER article_delete AFTER DELETE ON article BEGIN \
         INSERT INTO search(search, rowid, a) VALUES('delete', old.id, old.a); END",
    ],
    templates: &[
        "INSERT INTO article VALUES(NULL, $text), ($row, $text)",
        "INSERT OR FAIL INTO article VALUES($row, $text), ($row, $text)",
        "DELETE FROM article WHERE id >= $row",
        "INSERT INTO search(search) VALUES($command)",
        "INSERT INTO search(search, rank) VALUES($option)",
        "INSERT INTO audit(what, n) SELECT 'matches', sum(rowid) FROM search('red')",
    ],
};

const HIDDEN_ROWIDS: Scenario = Scenario {
    setup: &[
        "CREATE TABLE article(id TEXT PRIMARY KEY, a)",
        "CREATE VIRTUAL TABLE search USING fts5(a, content=article$index)",
        "CREATE TRIGGER article_insert AFTER INSERT ON article BEGIN \
         INSERT INTO search(rowid, a) VALUES(new.rowid, new.a); END",
    ],
    templates: &[
        "INSERT INTO article VALUES(hex(randomblob(8)), $text)",
        "INSERT OR FAIL INTO article VALUES(hex(randomblob(8)), $text), ($row, $text)",
        "INSERT OR IGNORE INTO article VALUES($row, $text)",
        "INSERT INTO article VALUES($row, $text) ON CONFLICT DO UPDATE SET id = id",
        "INSERT INTO article VALUES(hex(randomblob(8)), last_insert_rowid())",
        "INSERT INTO article VALUES(hex(randomblob(8)), $text) RETURNING rowid",
        "INSERT INTO audit(what, n) SELECT 'matches', sum(rowid) FROM search('red')",
    ],
};

const FTS4: Scenario = Scenario {
    setup: &["CREATE VIRTUAL TABLE phrases USING fts4(a, prefix=$row)"],
    templates: &[
        "INSERT $conflict INTO phrases(rowid, a) VALUES($row, $text), ($row, $text)",
        "DELETE FROM phrases WHERE rowid = $row",
        "INSERT INTO phrases(phrases) VALUES($command)",
        "INSERT INTO phrases(phrases) VALUES('automerge=$row')",
        "INSERT INTO phrases(phrases) VALUES('merge=$row,2')",
        "INSERT INTO audit(id) SELECT max(id) FROM audit",
    ],
};

/// Statements that SQLite compiles without running them, views, and renames that leave statistics under a former name.
const PLANNER_ESTIMATES: Scenario = Scenario {
    setup: &[
        "DROP VIEW IF EXISTS shelf_kinds",
        "DROP VIEW IF EXISTS shelf",
        "DROP TABLE IF EXISTS shelf",
        "DROP TABLE IF EXISTS rack",
        "CREATE TABLE shelf(id INTEGER PRIMARY KEY, kind $type)",
        "CREATE INDEX shelf_by_kind ON shelf(kind)",
        "CREATE VIEW shelf_kinds AS SELECT DISTINCT kind FROM shelf",
        "INSERT INTO shelf(kind) VALUES($key), ($key), ($key)",
        "ANALYZE shelf",
    ],
    templates: &[
        "CREATE INDEX shelf_by_id ON shelf(id) INCLUDE (kind)",
        "CREATE UNIQUE INDEX rack_by_id ON rack(id) WHERE kind = $key NULLS NOT DISTINCT",
        "CREATE VIEW shelf_ids AS SELECT id FROM shelf WITH CHECK OPTION",
        "SELECT count(*) FROM shelf LEFT JOIN shelf_kinds USING(kind)",
        "INSERT INTO audit(what, n) SELECT 'kinds', count(*) FROM shelf_kinds",
        "ALTER TABLE shelf RENAME TO rack",
        "CREATE VIEW shelf AS SELECT * FROM rack",
    ],
};

/// Comparisons of an indexed column with the current time, for which the samples of ANALYZE favor different plans.
pub(super) const CLOCK_COMPARISONS: Scenario = Scenario {
    setup: &[
        "CREATE TABLE booking(id INTEGER PRIMARY KEY, guest, due)",
        "CREATE INDEX booking_by_due ON booking(due)",
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) \
         INSERT INTO booking SELECT i, i % 7, datetime('now', (i * 37 % 100) || ' minutes') FROM n",
        "ANALYZE booking",
    ],
    templates: &[
        "INSERT INTO audit(what, n) SELECT 'due', guest FROM booking WHERE due $comparison $now LIMIT 3",
        "UPDATE booking SET guest = guest + 1 WHERE due $comparison $now",
        "DELETE FROM booking WHERE due $comparison $now AND guest = $row",
        "SELECT sum(guest) FROM booking WHERE due BETWEEN '2000' AND $now",
        "ANALYZE booking",
    ],
};

impl Scenario {
    /// Returns the statements of a non-atomic request that replaces the previous scenario with this one.
    pub(super) fn generate_setup(&self, rng: &mut SeededRng) -> Vec<Statement> {
        let mut statements = Vec::new();
        for table in ["item", "cart", "search", "article", "phrases", "booking"] {
            statements.push(Statement::new(format!("DROP TABLE IF EXISTS {table}")));
        }
        statements.extend(self.setup.iter().map(|template| fill_template(template, rng)));
        statements
    }

    pub(super) fn generate_statement(&self, rng: &mut SeededRng) -> Statement {
        let template = *rng.pick(self.templates);
        fill_template(template, rng)
    }
}

fn fill_template(template: &str, rng: &mut SeededRng) -> Statement {
    let mut sql = template.to_owned();
    for Placeholder { name, alternatives } in PLACEHOLDERS {
        while sql.contains(name) {
            sql = sql.replacen(name, rng.pick::<&str>(alternatives), 1);
        }
    }
    let mut statement = Statement::new(sql);
    for _ in statement.sql.matches('?') {
        let modifier = Value::Text(String::from(*rng.pick(TIME_MODIFIERS)));
        statement.parameters.push(Parameter::positional(modifier));
    }
    statement
}
