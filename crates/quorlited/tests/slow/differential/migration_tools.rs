//! Applies the real output of Prisma, drizzle-kit and Alembic to Quorlite and to plain SQLite, and compares the
//! databases. Each migration rebuilds a table that has child rows. `crates/quorlite/tests/migrations/generate` created
//! the files.

use std::fs::{self, File};
use std::path::Path;

use launcher::TestServer;
use serde_json::json;

use super::oracle::Oracle;
use super::{assert_same_content, shell_command};
use crate::support::server::temp_data_dir;

const ROWS: &str = "INSERT INTO users VALUES(7, 'ada'), (8, 'bob'); INSERT INTO posts VALUES(1, 7, 'a'), (2, 8, 'b');";

/// Runs the migration `init`, inserts rows, and runs `rebuild`: once piped to the shell, and once with `quorlite
/// migrate`. The node is started with `flags`.
async fn compare_migrations(init: &str, rebuild: &str, flags: &[&str]) {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../quorlite/tests/migrations");
    let [init, rebuild] = [init, rebuild].map(|name| fs::read_to_string(fixtures.join(name)).unwrap());
    let scripts = [init.as_str(), ROWS, rebuild.as_str()];
    let setup = format!("PRAGMA foreign_keys={};", flags.contains(&"-fk"));
    let oracle = Oracle::new(&(setup + &scripts.join("\n")));
    let posts = vec![
        vec![json!(1), json!(7), json!("a")],
        vec![json!(2), json!(8), json!("b")],
    ];
    assert!(oracle.content().iter().any(|(_, rows)| *rows == posts));
    for is_piped in [true, false] {
        let (_temp_dir, dir) = temp_data_dir();
        let node = TestServer::start(&dir, flags).await;
        let migrations = tempfile::tempdir().unwrap();
        for (number, script) in scripts.iter().enumerate() {
            let path = migrations.path().join(format!("{number}.sql"));
            fs::write(&path, script).unwrap();
            let mut command = shell_command();
            if is_piped {
                command.stdin(File::open(&path).unwrap())
            } else {
                command.arg("migrate").arg(migrations.path())
            };
            let output = command.args(["-H", &node.http]).output().unwrap();
            assert!(output.status.success(), "{script}\n{output:?}");
        }
        node.post_text("/db/execute", r#"["DROP TABLE IF EXISTS quorlite_migrations"]"#)
            .await;
        assert_same_content(&node, &oracle, &format!("piped: {is_piped}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn prisma_migrations_have_the_same_effect_as_in_sqlite() {
    let init = "prisma/20260301120000_init/migration.sql";
    compare_migrations(init, "prisma/20260302090000_require_email/migration.sql", &["-fk"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn drizzle_migrations_have_the_same_effect_as_in_sqlite() {
    compare_migrations(
        "drizzle-users/0000_init.sql",
        "drizzle-users/0001_not_null.sql",
        &["-fk"],
    )
    .await;
}

/// Alembic does not disable foreign keys. It relies on SQLite's default, which is off.
#[tokio::test(flavor = "multi_thread")]
async fn alembic_migrations_have_the_same_effect_as_in_sqlite() {
    compare_migrations("alembic/1_init.sql", "alembic/2_require_email.sql", &[]).await;
}
