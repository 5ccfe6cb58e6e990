//! Tests `quorlite sync --once` between two nodes. tests/cluster/test_sync.py adds crashes and partitions.

use std::io::Write as _;
use std::process::Command;

use launcher::Node;

const AS_DEVICE: &str = "--no-deletes --source-column device --source-name d1";

struct Pair {
    source: Node,
    target: Node,
}

impl Pair {
    fn with_source(sql: &str) -> Self {
        let (source, target) = (Node::start(), Node::start());
        source.execute(sql);
        Self { source, target }
    }

    /// Returns the exit status and the messages.
    fn try_sync(&self, options: &str) -> (Option<i32>, String) {
        let urls = [&self.source, &self.target].map(|node| format!("http://{}", node.http_address()));
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
        let output = command
            .args(["sync", "--once"])
            .args(urls)
            .args(options.split_whitespace())
            .output()
            .unwrap();
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stderr).into_owned(),
        )
    }

    #[track_caller]
    fn sync(&self, options: &str) -> String {
        let (status, messages) = self.try_sync(options);
        let has_kept_rows = messages.contains("but kept") || messages.contains("may remain");
        assert_eq!(status, Some(if has_kept_rows { 3 } else { 0 }), "{messages}");
        messages
    }

    #[track_caller]
    fn assert_stops(&self, options: &str, cause: &str) {
        let (status, messages) = self.try_sync(options);
        assert!(status == Some(1) && messages.contains(cause), "{messages}");
    }

    #[track_caller]
    fn assert_same(&self, query: &str) {
        assert_eq!(self.target.execute(query), self.source.execute(query));
    }

    fn list_target(&self, expression: &str) -> String {
        let output = self.target.execute(&format!(
            "SELECT group_concat({expression}, ' ' ORDER BY id) AS x FROM t"
        ));
        output.trim_start_matches("x\n").trim_end().trim_matches('"').to_owned()
    }
}

#[test]
fn values_stay_exact_in_a_copy_and_in_the_feed() {
    const INSERT: &str = "INSERT INTO t(v) VALUES (NULL), (3.0), (-0.0), (1e300), (5e-324), (0.1 + 0.2), (9e999), (-9e999), \
         (9223372036854775807), (-9223372036854775808), (x''), (x'41'), (''), ('x''41' || char(39)), (' X''41'' '), ('12'), \
         (char(233, 0, 13, 128512)), ('2030-01-01 00:00:00')";
    const QUERY: &str =
        "SELECT id, typeof(v), hex(v), iif(typeof(v) = 'real', printf('%!.20g %f', v, atan2(v, -1)), 0) FROM t";
    let pair = Pair::with_source(&format!(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, v ANY, twice INT AS (id * 2), thrice INT AS (id * 3) STORED) STRICT; {INSERT}"
    ));
    assert!(pair.sync("").contains("copied 18 rows of t"));
    pair.source.execute(&format!("{INSERT}, (CAST(x'61ff' AS TEXT))"));
    assert!(!pair.sync("").contains("copied"));
    pair.assert_same(QUERY);
    assert_eq!(pair.target.execute("SELECT * FROM t WHERE id = 1"), "id,v\n1,\n");
}

#[test]
fn mirror_follows_updates_deletes_and_schema_changes() {
    let pair = Pair::with_source(
        r#"CREATE TABLE "order by"(shop, "a""b" TEXT, v, PRIMARY KEY("a""b", shop)) WITHOUT ROWID;
           CREATE VIRTUAL TABLE search USING fts5(body);
           INSERT INTO "order by" VALUES(1, 'a', 1), (1, 'b', 2), (2, 'a', 3), (2, 'b', 4)"#,
    );
    assert!(pair.sync("").contains("the virtual table search is not synced"));
    for change in [
        r#"UPDATE "order by" SET v = v + 1; INSERT INTO search VALUES('ignored')"#,
        r#"UPDATE "order by" SET shop = shop + 2 WHERE v > 3"#,
        r#"REPLACE INTO "order by" VALUES(1, 'a', 9); DELETE FROM "order by" WHERE v = 3"#,
        r#"CREATE TABLE new AS SELECT * FROM "order by" WHERE v > 4; DROP TABLE "order by";
           CREATE TABLE "order by"(shop, "a""b" TEXT, v, PRIMARY KEY("a""b", shop));
           INSERT INTO "order by" SELECT shop, "a""b", -v FROM new; DROP TABLE new"#,
    ] {
        pair.source.execute(change);
        pair.sync("");
        pair.assert_same(r#"SELECT * FROM "order by" ORDER BY 1, 2"#);
    }
    pair.source
        .execute("CREATE TABLE t(id INTEGER PRIMARY KEY); INSERT INTO t VALUES(7)");
    pair.sync("");
    pair.target.execute("DROP TABLE t");
    pair.sync("");
    pair.assert_same("SELECT * FROM t");

    pair.source.execute("ALTER TABLE t ADD size DEFAULT 5");
    pair.assert_stops("", "the column size is missing");
    pair.target.execute("ALTER TABLE t ADD size");
    pair.sync("");
    pair.assert_same("SELECT * FROM t");
}

#[test]
fn copy_never_changes_rows_that_may_be_from_another_source() {
    let pair = Pair::with_source("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 'a'), (2, 'b')");
    pair.sync("");
    pair.target.execute("INSERT INTO t VALUES(3, 'other')");
    pair.source.execute("ALTER TABLE t RENAME TO u; DELETE FROM u WHERE id = 1; INSERT INTO u VALUES(3, 'c'), (4, 'd'); ALTER TABLE u RENAME TO t");
    let messages = pair.sync("--tables t");
    assert!(
        messages.contains("may remain") && messages.contains("kept 2 rows"),
        "{messages}"
    );
    assert_eq!(pair.list_target("v"), "a b other d");
    pair.sync("--tables t --copy --overwrite");
    pair.assert_same("SELECT * FROM t");
    pair.target.execute("DELETE FROM t WHERE id = 2");
    assert!(pair.sync("--tables t").contains("has lost rows"));
    pair.assert_same("SELECT * FROM t");
}

#[test]
fn reused_id_stops_the_sync_unless_one_write_replaces_the_row() {
    let pair = Pair::with_source("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t(v) VALUES('a')");
    pair.target
        .execute("CREATE TABLE t(device, id, v, PRIMARY KEY(device, id) ON CONFLICT REPLACE)");
    pair.sync(AS_DEVICE);
    pair.source
        .execute("REPLACE INTO t VALUES(1, 'b'); INSERT INTO t(v) VALUES('c')");
    pair.source.execute("DELETE FROM t");
    pair.sync(AS_DEVICE);
    assert_eq!(pair.list_target("device || id || v"), "d11b d12c");

    pair.source.execute("INSERT INTO t(v) VALUES('reused')");
    pair.assert_stops(AS_DEVICE, "reuses IDs");
    pair.target.execute("UPDATE t SET id = -id");
    pair.sync(AS_DEVICE);
    assert_eq!(pair.list_target("v"), "c b reused");
}

#[test]
fn copy_includes_the_deleted_rows_that_the_feed_still_has() {
    let pair = Pair::with_source("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 'a')");
    pair.sync(AS_DEVICE);
    pair.source.execute("INSERT INTO t VALUES(2, 'b'); ALTER TABLE t ADD w");
    pair.source
        .execute("INSERT INTO t VALUES(3, 'c', 0), (4, 'd', 0); UPDATE t SET v = 'A' WHERE id = 1");
    pair.source.execute("DELETE FROM t WHERE id < 4");
    pair.target.execute("ALTER TABLE t ADD w");
    pair.sync(AS_DEVICE);
    assert_eq!(pair.list_target("v"), "A b c d");
}

#[test]
fn copy_keeps_the_backlog_and_does_not_overwrite_the_earlier_row_of_a_reused_id() {
    let pair = Pair::with_source(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, v, old); CREATE TABLE u(id INTEGER PRIMARY KEY);
         INSERT INTO t(id, v) VALUES(1, 'a'), (2, 'b')",
    );
    pair.sync(&format!("{AS_DEVICE} --tables t"));
    for sql in [
        "INSERT INTO u VALUES(1)",
        "DELETE FROM t WHERE id = 1",
        "INSERT INTO t(id, v) VALUES(1, 'reused'), (3, 'c')",
        "UPDATE t SET v = upper(v)",
        "DELETE FROM t WHERE id = 3",
    ] {
        pair.source.execute(sql);
    }
    for node in [&pair.source, &pair.target] {
        node.execute("ALTER TABLE t DROP old");
    }
    pair.sync(&format!("{AS_DEVICE} --tables t,u"));
    assert_eq!(pair.list_target("v"), "a B C");
}

#[test]
fn later_changes_do_not_overwrite_a_row_that_a_copy_has_kept() {
    for change in [
        "UPDATE t SET v = 'new' WHERE id = 1",
        "REPLACE INTO t VALUES(1, 'new')",
        "BEGIN; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES(4, 'd'), (1, 'new'); COMMIT",
        "UPDATE t SET id = 9, v = 'new' WHERE id = 1",
    ] {
        let pair =
            Pair::with_source("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 'old'), (2, NULL)");
        pair.sync(AS_DEVICE);
        pair.source.execute("DELETE FROM t WHERE id = 1");
        pair.source.execute("INSERT INTO t VALUES(1, 'reused')");
        assert!(pair.sync(&format!("{AS_DEVICE} --copy")).contains("but kept"));

        pair.source
            .execute("UPDATE t SET v = 'b' WHERE id = 2; INSERT INTO t VALUES(3, 'c')");
        pair.source
            .execute("BEGIN; DELETE FROM t WHERE id > 1; INSERT INTO t VALUES(2, 'B'), (3, 'C'); COMMIT");
        pair.sync(AS_DEVICE);
        assert_eq!(pair.list_target("v"), "old B C");

        pair.source.execute(change);
        pair.assert_stops(AS_DEVICE, "has other values");
        assert_eq!(pair.list_target("v"), "old B C", "{change}");
        pair.sync(&format!("{AS_DEVICE} --copy"));
        assert!(pair.list_target("v").starts_with("old B C"), "{change}");
        pair.sync(&format!("{AS_DEVICE} --copy --overwrite"));
        assert!(pair.list_target("v").contains("new"), "{change}");
    }
}

#[test]
fn mirror_does_not_change_or_delete_a_kept_row_of_another_source() {
    for change in ["UPDATE t SET v = 'new'", "DELETE FROM t"] {
        let create = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)";
        let pair = Pair::with_source(&format!("{create}; INSERT INTO t VALUES(1, 'a'), (2, 'b')"));
        pair.target
            .execute(&format!("{create}; INSERT INTO t VALUES(1, 'other')"));
        pair.sync("");
        // Both tables now have the same number of rows.
        pair.sync("--copy");
        pair.source.execute("DELETE FROM t WHERE id = 2");
        pair.sync("");
        pair.source.execute(change);
        pair.assert_stops("", "has other values");
        assert_eq!(pair.list_target("v"), "other");
    }
}

#[test]
fn message_for_rows_that_have_come_back_leads_to_a_working_sync() {
    let insert = "INSERT INTO t VALUES(1, 'a')";
    let pair = Pair::with_source(&format!("CREATE TABLE t(id INTEGER PRIMARY KEY, v); {insert}"));
    pair.sync(AS_DEVICE);
    pair.source.execute("DELETE FROM t");
    pair.source.execute(insert);
    pair.assert_stops(
        AS_DEVICE,
        "If quorlite undo has brought deleted rows back, run this command once with --copy.",
    );
    pair.sync(&format!("{AS_DEVICE} --copy"));
    pair.source
        .execute("UPDATE t SET v = 'A'; INSERT INTO t VALUES(2, 'b')");
    pair.sync(AS_DEVICE);
    assert_eq!(pair.list_target("v"), "A b");
}

#[test]
fn integer_key_that_is_not_the_rowid_can_contain_text() {
    let pair = Pair::with_source(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO t VALUES('a', 1), (2, 2);
         CREATE TABLE u(id INTEGER PRIMARY KEY DESC); INSERT INTO u VALUES('a'); CREATE TABLE w(id INTEGER PRIMARY KEY)",
    );
    pair.sync("");
    pair.source.execute("INSERT INTO t VALUES(1.5, 3), ('b', 4)");
    pair.sync("");
    pair.assert_same(
        "SELECT typeof(id), * FROM t ORDER BY v; SELECT * FROM u; SELECT type FROM pragma_table_info('w')",
    );
}

#[test]
fn replacing_a_key_that_ignores_case_is_an_update() {
    for (options, key) in [(AS_DEVICE, "device, id"), ("", "id")] {
        for (suffix, collation) in [("", "NOCASE"), ("WITHOUT ROWID", "NOCASE"), ("", "BINARY")] {
            let pair = Pair::with_source(&format!(
                "CREATE TABLE t(id TEXT, v, PRIMARY KEY(id COLLATE NOCASE)) {suffix}; INSERT INTO t VALUES('a', 1)"
            ));
            pair.target.execute(&format!(
                "CREATE TABLE t(device, id TEXT COLLATE {collation}, v, PRIMARY KEY({key}))"
            ));
            pair.sync(options);
            for (rows, expected) in [("('A', 2)", "A2"), ("('a', 3), ('A', 4), ('a', 5), ('a', 6)", "a6")] {
                pair.source.execute(&format!("REPLACE INTO t VALUES{rows}"));
                pair.sync(options);
                assert_eq!(pair.list_target("id || v"), expected, "{options} {suffix} {collation}");
            }
        }
    }
}

#[test]
fn table_whose_name_has_a_comma_keeps_its_backlog_in_a_copy() {
    let pair = Pair::with_source(r#"CREATE TABLE "a,t"(id PRIMARY KEY); CREATE TABLE t(id PRIMARY KEY)"#);
    pair.assert_stops("--tables a,t", "if the name contains a comma");
    pair.sync(AS_DEVICE);
    pair.source
        .execute(r#"INSERT INTO "a,t" VALUES(1); INSERT INTO t VALUES(2)"#);
    pair.source.execute(r#"DELETE FROM "a,t"; DELETE FROM t"#);
    pair.sync(&format!("{AS_DEVICE} --copy"));
    assert_eq!(
        pair.target
            .execute(r#"SELECT id FROM "a,t" UNION ALL SELECT id FROM t"#),
        "id\n1\n2\n"
    );
}

#[test]
fn sync_stops_if_the_triggers_of_the_target_cannot_be_read() {
    let create = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)";
    let pair = Pair::with_source(create);
    pair.target.execute(&format!(
        "{create}; CREATE TRIGGER a AFTER INSERT ON t BEGIN UPDATE t SET v = 'Muller'; END"
    ));
    // The trigger of a database from another program need not be valid UTF-8.
    let file = pair.target.path("backup.db");
    pair.target.execute(&format!(".backup {file}"));
    let mut bytes = std::fs::read(&file).unwrap();
    let at = bytes.windows(6).position(|text| text == b"Muller").unwrap();
    bytes[at + 1] = 0xfc;
    std::fs::write(&file, bytes).unwrap();
    pair.target.execute(&format!(".restore {file}"));
    pair.assert_stops("", "UTF-8");
}

#[test]
fn mirror_survives_a_renamed_column_in_its_backlog() {
    let pair = Pair::with_source("CREATE TABLE t(id INTEGER PRIMARY KEY, old)");
    pair.sync("");
    pair.source.execute("INSERT INTO t VALUES(1, 'a')");
    for node in [&pair.source, &pair.target] {
        node.execute("ALTER TABLE t RENAME old TO v");
    }
    pair.sync("");
    assert_eq!(pair.list_target("v"), "a");
}

#[test]
fn tables_that_cannot_be_synced_exactly_are_rejected() {
    let pair = Pair::with_source(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT); CREATE TABLE keyless(v); CREATE VIEW shown AS SELECT * FROM t;
         CREATE TABLE nullable(id TEXT PRIMARY KEY); INSERT INTO nullable VALUES(NULL);
         CREATE TABLE invalid(id PRIMARY KEY); INSERT INTO invalid VALUES(CAST(x'ff' AS TEXT)); INSERT INTO t VALUES(1, '01')",
    );
    for (options, cause) in [
        ("", "keyless is not an ordinary table with a primary key"),
        ("--tables shown", "shown is not an ordinary table"),
        ("--tables absent", "the source has no table absent"),
        ("--tables nullable", "no value in the key column id"),
        ("--tables invalid", "UTF-8"),
        ("--tables t --source-column v --source-name a", "already has a column v"),
    ] {
        pair.assert_stops(options, cause);
    }
    for (definition, cause) in [
        ("(id INTEGER PRIMARY KEY, v INT)", "would convert"),
        ("(id PRIMARY KEY, v ANY)", "would convert"),
        ("(id, v, PRIMARY KEY(id, v))", "its primary key must be (id)"),
        (
            "(id PRIMARY KEY, v); CREATE TRIGGER a AFTER INSERT ON t BEGIN UPDATE OR FAIL [T] SET v = 0; END",
            "trigger a writes",
        ),
        (
            "(id PRIMARY KEY, v); CREATE TRIGGER a BEFORE INSERT ON t BEGIN SELECT RAISE(IGNORE); END",
            "ignored a row",
        ),
    ] {
        pair.target
            .execute(&format!("DROP TABLE IF EXISTS t; CREATE TABLE t{definition}"));
        pair.assert_stops("--tables t", cause);
    }
}

#[test]
fn restricted_user_stops_at_a_missing_grant() {
    let mut users = tempfile::NamedTempFile::new().unwrap();
    let text = r#"[{"username": "admin", "password": "x", "perms": ["all"]}, {"username": "*", "perms": ["ready"]},
        {"username": "device", "token_hash": "b46c09677343261f0b439a472422225e3a230c9c094d6ab16762e2036b597053",
         "perms": ["t:insert", "t:update", "quorlite_sync:select", "quorlite_sync:insert", "quorlite_sync:update"]}]"#;
    users.write_all(text.as_bytes()).unwrap();
    let pair = Pair {
        source: Node::start(),
        target: Node::start_with(&["-auth", users.path().to_str().unwrap()]),
    };
    let run_as_admin = |sql: &str| {
        pair.target
            .shell_command(&["-u", "admin:x", "--csv", "-e", sql])
            .output()
            .unwrap()
    };
    let options = format!(
        "{AS_DEVICE} --target-token-file {}",
        pair.target.write_file("token", "t0ken")
    );
    pair.source
        .execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES(1, 'a')");
    let (_, messages) = pair.try_sync(&options);
    let (_, definitions) = messages.split_once("have an administrator run: ").expect(&messages);
    assert!(run_as_admin(definitions).status.success(), "{definitions}");
    pair.sync(&options);
    pair.source.execute("UPDATE t SET v = 'b'");
    pair.sync(&options);

    // After a copy has kept rows, an update must compare the target's values.
    pair.sync(&format!("{options} --copy"));
    pair.source.execute("UPDATE t SET v = 'c'");
    pair.assert_stops(&options, "t:select");
    pair.sync(&format!("{options} --copy --overwrite"));
    pair.source.execute("UPDATE t SET v = v || 'd'");
    pair.sync(&options);
    assert_eq!(run_as_admin("SELECT v FROM t").stdout, b"v\ncd\n");
}

#[test]
fn writes_shrink_if_the_target_lacks_memory() {
    let pair = Pair {
        source: Node::start(),
        target: Node::start_with(&["-memory-limit", "64MiB"]),
    };
    pair.source.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)");
    pair.sync("");
    let blobs = ["randomblob(1000000)"; 100].join(", ");
    pair.target
        .execute(&format!("CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT {blobs}; END"));
    pair.source.execute("INSERT INTO t VALUES(1)");
    pair.assert_stops("", "the target rejects even the smallest write");
}
