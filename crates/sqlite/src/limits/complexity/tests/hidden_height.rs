//! Tests `expression-depth.patch` with the subtrees that SQLite does not count toward an expression's height.

use super::nest_sql;
use super::substitution::{assert_too_deep, open_database, run_on_small_stack};
use crate::limits::complexity::check_statement_size;

/// Nests `level` in itself at its `@`, and applies 990 operators to each level.
fn nest_expression(level: &str, count: usize) -> String {
    let (open, close) = level.split_once('@').unwrap();
    nest_sql(open, "1", &format!("{close}{}", "->1".repeat(990)), count)
}

#[test]
fn contents_of_a_row_value_count_toward_the_height() {
    run_on_small_stack(|| {
        let connection = open_database();
        let select = |count| format!("SELECT {}", nest_expression("((@, 1) = (1, 1))", count));
        connection.query_row(&select(1), [], |_| Ok(())).unwrap();
        for count in [2, 78] {
            let error = connection.execute_batch(&select(count)).unwrap_err().to_string();
            assert!(error.starts_with("Expression tree is too large"), "{error:.200}");
        }
    });
}

#[test]
fn high_tree_is_rejected_before_it_is_copied() {
    run_on_small_stack(|| {
        for level in [
            "sum(1 ORDER BY @)",
            "count() FILTER (WHERE @)",
            "count() OVER (ORDER BY @)",
            "count() OVER (PARTITION BY @)",
            "(1 IN json_each(@))",
            "(SELECT 1 FROM (SELECT @))",
            "(SELECT 1 FROM t JOIN copy ON @)",
            "(SELECT 1 WINDOW w AS (ORDER BY @))",
            "(WITH c AS (SELECT @) SELECT * FROM c)",
        ] {
            let expression = nest_expression(level, 70);
            for statement in [
                "SELECT @",
                "CREATE TABLE x(a DEFAULT (@))",
                "CREATE VIEW v AS SELECT @",
                "CREATE TRIGGER g AFTER INSERT ON t WHEN @ BEGIN SELECT 1; END",
            ] {
                let sql = statement.replace('@', &expression);
                assert_eq!(check_statement_size(&sql), Ok(()), "{level}");
                assert_too_deep(&open_database(), &sql);
            }
        }
    });
}
