//! Tests that normalization removes every value, and keeps the names.

use super::normalize;

/// Checks pairs of a statement and its normalized form. The statements use the columns `id` and `nick`.
fn assert_normalized(cases: &[(&str, &str)]) {
    for (sql, expected) in cases {
        assert_eq!(&normalize(sql, 200, |name| ["id", "nick"].contains(&name)), expected);
    }
}

#[test]
fn literals_parameters_and_comments_are_removed() {
    assert_normalized(&[
        (
            "; SELECT 'it''s', x'00ff', X'', 12, 0x1F, 1_000;",
            "SELECT ?, ?, ?, ?, ?, ?",
        ),
        (
            "SELECT 1.5, .5, 5., 1e-5, .5E+10, (-3), a - 3",
            "SELECT ?, ?, ?, ?, ?, (?), a - ?",
        ),
        ("SELECT ?, ?7, :a, @b, $c::d(secret)", "SELECT ?, ?, ?, ?, ?"),
        (
            "/* secret */ SELECT a/* secret */FROM\n\tt -- secret",
            "SELECT a FROM t",
        ),
        ("SELECT 1 /* secret", "SELECT ?"),
        (
            "UPDATE t SET a=NULL, b=true WHERE c IS NOT NULL",
            "UPDATE t SET a=?, b=? WHERE c IS NOT NULL",
        ),
        ("PRAGMA main.key=secret", "PRAGMA main.key=?"),
        ("PRAGMA key([secret])", "PRAGMA key(?)"),
        (
            "CREATE VIRTUAL TABLE t USING m(key=secret, a, b = [secret], c=top-secret)",
            "CREATE VIRTUAL TABLE t USING m(key=?, a, b = ?, c=?-?)",
        ),
        (
            "CREATE TABLE t(a DEFAULT secret, b DEFAULT `s`)",
            "CREATE TABLE t(a DEFAULT ?, b DEFAULT ?)",
        ),
        ("INSERT INTO t DEFAULT VALUES", "INSERT INTO t DEFAULT VALUES"),
        (
            "SELECT a, b FROM t ORDER BY 2 DESC, 1 LIMIT 5, 7",
            "SELECT a, b FROM t ORDER BY 2 DESC, 1 LIMIT ?, ?",
        ),
    ]);
}

#[test]
fn lists_have_the_same_form_at_any_length() {
    let ids = vec!["-1"; 10_000].join(",");
    let rows = vec!["(NULL, 'a', f(-1))"; 10_000].join(", ");
    assert_normalized(&[
        ("SELECT a IN (1)", "SELECT a IN (?, ?, ?)"),
        (&format!("SELECT a IN ({ids}) AND b"), "SELECT a IN (?, ?, ?) AND b"),
        ("SELECT a IN (1, b), a IN ()", "SELECT a IN (?, b), a IN ()"),
        (
            &format!("INSERT INTO t VALUES {rows} RETURNING a"),
            "INSERT INTO t VALUES (?, ?, f(?)) RETURNING a",
        ),
        ("VALUES (1), (f(2)), (f(3))", "VALUES (?), (f(?))"),
    ]);
}

#[test]
fn strings_in_double_quotes_are_removed() {
    for sql in [
        r#"SELECT "secret", f("secret"), "secret" || "secret" FROM t WHERE "nick" = "secret""#,
        r#"SELECT * FROM t, json_each("secret") JOIN u ON "secret" WHERE a IN ("secret", "secret")"#,
        r#"SELECT a IS DISTINCT FROM "secret", "secret" FROM t GROUP BY "secret" ORDER BY "secret" LIMIT "secret""#,
        r#"SELECT * FROM t UNION SELECT "secret" FROM u HAVING "secret""#,
        r#"WITH c AS (VALUES("secret")) INSERT INTO "secret_t"(a) VALUES("secret") RETURNING "secret""#,
        r#"INSERT INTO t SELECT "secret" ON CONFLICT DO UPDATE SET a = "secret""#,
        r#"DELETE FROM t RETURNING "secret""#,
        r#"CREATE TABLE t(a REFERENCES u ON UPDATE CASCADE DEFAULT "secret" CHECK(a <> "secret"))"#,
        r#"CREATE TRIGGER r AFTER UPDATE ON t WHEN "secret" BEGIN DELETE FROM t; SELECT RAISE(ABORT, "secret"); END"#,
        r#"CREATE VIRTUAL TABLE t USING m("secret", key="secret")"#,
        r#"VACUUM INTO "secret""#,
        r#"PRAGMA key="secret""#,
    ] {
        let normalized = normalize(sql, 200, |name| name == "nick");
        assert!(!normalized.contains(r#""secret""#), "{normalized}");
    }
}

#[test]
fn names_in_double_quotes_are_kept() {
    for sql in [
        r#"select "id", "p"."weight" as "kg" from "pet" "p", "owner" left join "vet" using ("city") order by "kg""#,
        r#"insert into "pet" ("weight", "age") values (?, ?) returning "id""#,
        r#"update or ignore "pet" set "nick" = ? where `a` = [b]"#,
        r#"with "a"("x") as (select count(*) "n" from "pet" order by "n"), "b" as (select ?) select "x" from "a""#,
        r#"drop table if exists "pet""#,
    ] {
        assert_normalized(&[(sql, sql)]);
    }
}

#[test]
fn long_statement_is_truncated_at_a_character_boundary() {
    assert_eq!(normalize("SELECT ééééé", 13, |_| false), "SELECT é…");
    assert_eq!(normalize(&"(".repeat(100_000), 5, |_| false), "((…");
}

#[test]
fn invalid_sql_does_not_panic() {
    for sql in [
        "",
        "\"",
        "'",
        "x'",
        "))",
        "VALUES(1)) (1)",
        "1e-",
        ".",
        "IN (",
        "-",
        "[",
        "\"é",
    ] {
        normalize(sql, 200, |_| true);
    }
}
