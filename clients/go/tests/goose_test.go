package tests

import (
	"database/sql"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pressly/goose/v3"

	"quorlite"
	"quorlite/internal/testnode"
)

var migrations = fstest.MapFS{
	"1_create.sql": {Data: []byte(`-- +goose Up
CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE child (parent_id REFERENCES parent ON DELETE CASCADE);
-- +goose StatementBegin
CREATE TRIGGER adopt AFTER INSERT ON parent BEGIN
  INSERT INTO child VALUES (new.id);
END;
INSERT INTO parent VALUES (1, 'a;b');
-- +goose StatementEnd
-- +goose Down
DROP TABLE child;
DROP TABLE parent;
`)},
	// SQLite's procedure for rebuilding a table. PRAGMA foreign_keys has no effect inside a transaction.
	"2_rebuild.sql": {Data: []byte(`-- +goose NO TRANSACTION
-- +goose Up
PRAGMA foreign_keys=OFF;
BEGIN;
CREATE TABLE new_parent (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
INSERT INTO new_parent SELECT * FROM parent;
DROP TABLE parent;
ALTER TABLE new_parent RENAME TO parent;
COMMIT;
PRAGMA foreign_keys=ON;
VACUUM;
-- +goose Down
`)},
	"3_fail.sql": {Data: []byte(`-- +goose Up
CREATE TABLE partial (n);
INSERT INTO parent VALUES (2, NULL);
`)},
}

// checkMigrated checks that only the last migration has failed, with upErr, and that it had no effect.
func checkMigrated(t *testing.T, db *sql.DB, upErr error) {
	t.Helper()
	if upErr == nil || !strings.Contains(upErr.Error(), "NOT NULL constraint failed: parent.name") {
		t.Fatalf("got the error %v", upErr)
	}
	wantNumber(t, db, "SELECT max(version_id) FROM goose_db_version", 2)
	wantNumber(t, db, "SELECT count(*) FROM child", 1)
	wantNumber(t, db, "SELECT count(*) FROM sqlite_schema WHERE name = 'partial'", 0)
	wantNumber(t, db, "PRAGMA foreign_keys", 1)
}

func TestGooseProvider(t *testing.T) {
	t.Parallel()
	db := open(t, quorlite.DriverName, testnode.Start(t).URL+"?foreign_keys=true")
	provider, err := goose.NewProvider(goose.DialectSQLite3, db, migrations)
	check(t, err)
	_, err = provider.Up(t.Context())
	checkMigrated(t, db, err)

	statuses, err := provider.Status(t.Context())
	check(t, err)
	if statuses[1].AppliedAt.IsZero() || statuses[2].State != goose.StatePending {
		t.Errorf("got the statuses %+v and %+v", statuses[1], statuses[2])
	}
	_, err = provider.DownTo(t.Context(), 0)
	check(t, err)
	wantNumber(t, db, "SELECT count(*) FROM sqlite_schema WHERE name = 'parent'", 0)
}

// The package-level functions run each statement of a NO TRANSACTION migration through the pool.
func TestGooseFunctions(t *testing.T) {
	t.Parallel()
	db := open(t, quorlite.DriverName, testnode.Start(t).URL+"?foreign_keys=true")
	goose.SetBaseFS(migrations)
	goose.SetLogger(goose.NopLogger())
	check(t, goose.SetDialect("sqlite3"))
	checkMigrated(t, db, goose.Up(db, "."))
}

// This migration needs a separate connection, because its PRAGMA has no effect in goose's transaction.
func TestGooseRebuildsATableInATransaction(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"1_create.sql": migrations["1_create.sql"],
		"2_rebuild.sql": {Data: []byte(`-- +goose Up
PRAGMA foreign_keys=OFF;
CREATE TABLE new_parent (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
INSERT INTO new_parent SELECT * FROM parent;
DROP TABLE parent;
ALTER TABLE new_parent RENAME TO parent;
`)},
	}
	migrate := func(url string) error {
		provider, err := goose.NewProvider(goose.DialectSQLite3, open(t, quorlite.DriverName, url), files)
		check(t, err)
		_, err = provider.Up(t.Context())
		return err
	}
	url := testnode.Start(t, "-fk").URL
	check(t, migrate(wantMigrationAdvice(t, url, migrate(url))))
	db := open(t, quorlite.DriverName, url)
	wantNumber(t, db, "SELECT max(version_id) FROM goose_db_version", 2)
	wantNumber(t, db, "SELECT count(*) FROM child", 1)
}
