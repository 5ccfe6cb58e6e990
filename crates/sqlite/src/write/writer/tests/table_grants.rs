//! Tests the writes of a user who is restricted to specific actions on specific tables.

use common::grants::{TableAction, TableGrants};
use protocol::request::RequestKind;

use super::{Fixture, format_reply, make_write_request};
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::write::engine::authorizer_state::Finality;
use crate::write::entry_scope::{EntryOptions, EntryScope};

const SCHEMA: &str = "
    CREATE TABLE own(id INTEGER PRIMARY KEY, v);
    CREATE TABLE secret(id INTEGER PRIMARY KEY, v);
    CREATE TABLE latest(id PRIMARY KEY ON CONFLICT REPLACE, v) WITHOUT ROWID;
    CREATE TABLE newest(id INTEGER PRIMARY KEY ON CONFLICT REPLACE, v);
    CREATE TABLE parent(id INTEGER PRIMARY KEY AUTOINCREMENT, up REFERENCES parent);
    CREATE TABLE child(parent REFERENCES parent ON DELETE CASCADE);
    CREATE TABLE audit(v);
    CREATE TRIGGER log AFTER INSERT ON parent BEGIN
        DELETE FROM audit; INSERT INTO audit SELECT count(*) FROM secret; INSERT INTO search VALUES('x');
    END;
    CREATE VIEW exposed AS SELECT * FROM secret;
    CREATE VIEW inbox AS SELECT v FROM audit;
    CREATE TRIGGER deliver INSTEAD OF INSERT ON inbox BEGIN INSERT INTO audit VALUES(new.v); END;
    CREATE VIRTUAL TABLE search USING fts5(body);
    INSERT INTO own VALUES(1, 1);
    INSERT INTO latest VALUES(1, 1);
    INSERT INTO newest VALUES(1, 1);
    INSERT INTO parent VALUES(1, NULL);
    INSERT INTO child VALUES(1)";

impl Fixture {
    fn with_secrets(rows: &str) -> Self {
        let mut fixture = Self::with_options(DatabaseOptions {
            foreign_keys: true,
            ..DatabaseOptions::default()
        });
        fixture.execute(&format!("{SCHEMA}; INSERT INTO secret VALUES {rows}"));
        fixture
    }

    /// Runs `sql` with the space-separated `permissions`, and returns its result or the reason for its denial.
    fn request_with(&mut self, permissions: &str, sql: &str) -> Result<String, String> {
        let mut grants = TableGrants::default();
        for (table, action) in permissions.split_whitespace().filter_map(TableAction::parse_grant) {
            grants.add(table, &[action]);
        }
        let options = EntryOptions {
            finality: Finality::Tentative,
            ..EntryOptions::default()
        };
        let scope = EntryScope::begin(self.writer.context(), options);
        scope.restrict_to(&grants);
        match self.try_apply(&make_write_request(RequestKind::Request, false, &[sql])) {
            Ok(reply) => Ok(format_reply(&reply)),
            Err(Error::TableAccessDenied(reason)) => {
                self.writer.rollback().unwrap();
                Err(reason)
            }
            Err(error) => panic!("{sql}: {error}"),
        }
    }
}

#[test]
fn statement_needs_exactly_the_grants_for_its_own_text() {
    for (sql, needed) in [
        ("INSERT INTO OWN VALUES(2, 2)", "own:insert"),
        ("; BEGIN; INSERT INTO own VALUES(2, 2); COMMIT", "own:insert"),
        ("INSERT INTO own VALUES(1, 2) ON CONFLICT(id) DO NOTHING", "own:insert"),
        ("INSERT INTO own VALUES(2, 2) RETURNING 1", "own:insert own:select"),
        (
            "INSERT INTO own VALUES(1, 2) ON CONFLICT DO UPDATE SET v = excluded.v",
            "own:insert own:update",
        ),
        (
            "INSERT INTO own VALUES(1, 2) ON CONFLICT DO UPDATE SET v = v + 1",
            "own:insert own:update own:select",
        ),
        ("INSERT INTO own SELECT * FROM secret", "own:insert secret:select"),
        ("REPLACE INTO own VALUES(2, 2)", "own:insert own:delete"),
        ("UPDATE OR REPLACE own SET id = 5", "own:update own:delete"),
        ("UPDATE own SET id = 5", "own:update"),
        ("UPDATE own SET v = 0 WHERE rowid = 1", "own:update own:select"),
        ("DELETE FROM own", "own:delete"),
        ("INSERT INTO latest VALUES(2, 2)", "latest:insert"),
        ("INSERT INTO latest VALUES(1, 2)", "latest:insert latest:delete"),
        ("INSERT INTO newest VALUES(1, 2)", "newest:insert newest:delete"),
        ("INSERT INTO parent VALUES(NULL, 1)", "parent:insert"),
        ("DELETE FROM parent", "parent:delete"),
        ("INSERT INTO child VALUES(1)", "child:insert"),
        ("INSERT INTO inbox VALUES(1)", "inbox:insert"),
        (
            "WITH log AS (SELECT v FROM secret) INSERT INTO parent(id) SELECT v FROM log",
            "parent:insert secret:select",
        ),
        ("SELECT * FROM exposed", "exposed:select secret:select"),
    ] {
        let mut fixture = Fixture::with_secrets("(7, 7)");
        for missing in needed.split_whitespace() {
            let denied = fixture.request_with(&needed.replace(missing, ""), sql);
            assert_eq!(
                denied,
                Err(format!("this user does not have the grant {missing}")),
                "{sql}"
            );
        }
        let mut unrestricted = Fixture::with_secrets("(7, 7)");
        assert_eq!(
            fixture.request_with(needed, sql),
            Ok(unrestricted.request(sql)),
            "{sql}"
        );
    }
}

#[test]
fn cached_statement_is_checked_for_each_user() {
    let mut fixture = Fixture::with_secrets("(7, 7)");
    for sql in ["DELETE FROM secret", "INSERT INTO newest VALUES(1, 2)"] {
        fixture.request(sql);
        let outcome = fixture.request_with("newest:insert", sql);
        assert!(outcome.is_err(), "{sql}: {outcome:?}");
    }
    fixture.request("INSERT INTO newest VALUES(1, 2)");
    fixture.request("DELETE FROM newest");
    assert!(
        fixture
            .request_with("newest:insert", "INSERT INTO newest VALUES(1, 2)")
            .is_ok()
    );
}

#[test]
fn only_rows_of_ordinary_tables_can_be_changed() {
    let mut fixture = Fixture::with_secrets("(7, 7)");
    for sql in [
        "INSERT INTO search VALUES('a')",
        "CREATE TEMP TABLE own(v)",
        "/* */ ;; PRAGMA ignore_check_constraints=ON",
        "INSERT INTO own VALUES(2, 2); DROP TABLE own",
        "EXPLAIN INSERT INTO own VALUES(2, 2)",
        "ALTER TABLE own ALTER COLUMN v TO v DEFAULT 1",
        "REINDEX",
        "UPDATE sqlite_sequence SET seq = 0",
        "INSERT INTO own(v) SELECT sql FROM sqlite_schema",
    ] {
        assert!(fixture.request_with("search:insert own:insert", sql).is_err(), "{sql}");
    }
}

/// Returns statements that use `table` in every position, with each form of query in each kind of statement.
fn generate_statements(table: &str) -> Vec<String> {
    let sources = [
        "T",
        "main.T",
        "[T]",
        "(T)",
        "(SELECT * FROM T)",
        "own NATURAL JOIN T",
        "own LEFT JOIN T USING(id, v)",
    ];
    let queries = [
        "SELECT count(*) FROM S",
        "SELECT max(v) FROM S",
        "SELECT EXISTS(SELECT 1 FROM S)",
        "WITH log AS (SELECT v FROM S) SELECT sum(v) FROM log",
        "WITH own AS (SELECT 7) SELECT (7, 7) IN T",
        "SELECT 1 UNION SELECT count(*) FROM S ORDER BY 1 DESC LIMIT 1",
    ];
    let statements = [
        "Q",
        "INSERT INTO own(v) VALUES((Q)) RETURNING v",
        "INSERT INTO own(v) VALUES(1), ((Q)) RETURNING v",
        "INSERT INTO own(v) VALUES(1) RETURNING (Q)",
        "INSERT INTO own VALUES(1, 1) ON CONFLICT(id) DO UPDATE SET v = (Q) RETURNING v",
        "INSERT INTO own VALUES(1, 1) ON CONFLICT(id) DO UPDATE SET v = 2 WHERE (Q) > 1 RETURNING v",
        "UPDATE own SET (id, v) = (SELECT 1, (Q)) WHERE id = 1 RETURNING v",
        "UPDATE own SET v = 3 FROM (Q) WHERE own.id = 1",
        "DELETE FROM own WHERE id > 1 AND (Q) > 1",
        "INSERT OR IGNORE INTO own SELECT * FROM T",
        "INSERT INTO T(v) Q",
        "UPDATE T SET v = (Q)",
        "WITH T AS (SELECT 1) DELETE FROM T",
    ];
    let mut generated = Vec::new();
    for statement in statements {
        for query in queries {
            for source in sources {
                let sql = statement.replace('Q', &query.replace("FROM S", &format!("FROM {source}")));
                let is_table = |word: &str| {
                    word.trim_matches(['(', ')', '[', ']']).trim_start_matches("main.") == "T" || word == "T(v)"
                };
                let words = sql.split(' ').map(|word| {
                    if is_table(word) {
                        word.replace('T', table)
                    } else {
                        word.to_owned()
                    }
                });
                generated.push(Vec::from_iter(words).join(" "));
            }
        }
    }
    generated
}

#[test]
fn forbidden_table_is_never_read_or_changed() {
    const GRANTS: &str = "own:select own:insert own:update own:delete exposed:select";
    let mut fixtures = ["(7, 7)", "(1, 1), (8, 9)"].map(Fixture::with_secrets);
    let secrets = fixtures
        .each_mut()
        .map(|fixture| fixture.request("SELECT * FROM secret"));
    let mut denied_count = 0;
    for sql in ["secret", "exposed"].into_iter().flat_map(generate_statements) {
        let [first, second] = fixtures.each_mut().map(|fixture| fixture.request_with(GRANTS, &sql));
        assert_eq!(first, second, "{sql}");
        denied_count += usize::from(first.is_err());
    }
    assert!(denied_count > 800, "{denied_count}");
    assert_eq!(
        fixtures
            .each_mut()
            .map(|fixture| fixture.request("SELECT * FROM secret")),
        secrets
    );
}
