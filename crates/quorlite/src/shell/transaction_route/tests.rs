//! Tests which route the shell chooses for a transaction.

use super::*;

fn route(text: &str, origin: Origin) -> Route {
    choose_route(&Vec::from_iter(sql_syntax::split_statements(text)), origin)
}

#[test]
fn self_contained_transactions_are_sent_unchanged() {
    for (text, is_unchanged) in [
        ("SELECT 1", true),
        ("BEGIN; UPDATE t SET a = 1; ROLLBACK", true),
        ("BEGIN IMMEDIATE; UPDATE t SET a = 1; END; SELECT 1", true),
        ("COMMIT", true),
        ("BEGIN; UPDATE t SET a = 1", false),
        ("COMMIT; BEGIN", false),
        ("BEGIN CONCURRENT; DELETE FROM t; COMMIT", false),
        ("BEGIN; SAVEPOINT a; COMMIT", false),
        ("CREATE TRIGGER a AFTER DELETE ON t BEGIN DELETE FROM b; END", true),
    ] {
        for (origin, otherwise) in [(Origin::Terminal, Route::Interactive), (Origin::Script, Route::Buffer)] {
            let expected = if is_unchanged { Route::AsEntered } else { otherwise };
            assert_eq!(route(text, origin), expected, "{text}");
        }
    }
}

#[test]
fn buffered_transaction_is_loaded_only_if_it_needs_a_load() {
    for (body, at_first, after_rejection) in [
        ("DELETE FROM t", Route::Request, Route::Load),
        ("INSERT INTO t VALUES(last_insert_rowid())", Route::Request, Route::Load),
        ("SELECT 1", Route::Request, Route::TooLarge),
        ("DELETE FROM t RETURNING a", Route::Request, Route::TooLarge),
        ("CREATE TEMP TABLE u(a)", Route::Request, Route::TooLarge),
        ("PRAGMA writable_schema=ON", Route::Load, Route::Load),
        (
            r#"CREATE VIRTUAL TABLE "a""b" USING fts5(a); DELETE FROM "a""b_config""#,
            Route::Load,
            Route::Load,
        ),
        (
            "PRAGMA writable_schema=ON; CREATE TEMP TABLE quorlite_encoding(a)",
            Route::Load,
            Route::Load,
        ),
        (
            "CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE f_node(a); INSERT INTO f_node VALUES(1)",
            Route::Request,
            Route::Load,
        ),
        (
            r#"CREATE VIRTUAL TABLE f USING fts5(a); DELETE FROM "f_node"; SELECT 1"#,
            Route::Request,
            Route::TooLarge,
        ),
        (
            "CREATE VIRTUAL TABLE f USING fts5(a); DELETE FROM app_config",
            Route::Request,
            Route::Load,
        ),
    ] {
        let text = format!("BEGIN; {body}; COMMIT");
        assert_eq!(route(&text, Origin::Buffer), at_first, "{body}");
        assert_eq!(route(&text, Origin::RejectedRequest), after_rejection, "{body}");
    }
}

#[test]
fn savepoints_rollbacks_and_read_only_transactions_are_interactive() {
    assert_eq!(
        route("BEGIN; DELETE FROM t; ROLLBACK", Origin::Buffer),
        Route::Interactive
    );
    assert_eq!(
        route("BEGIN; DELETE FROM t; SAVEPOINT a", Origin::Buffer),
        Route::Interactive
    );
    assert_eq!(route("BEGIN TRANSACTION READONLY", Origin::Script), Route::Interactive);
}
