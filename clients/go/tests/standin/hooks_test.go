package standin

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-sqlite3"

	"quorlite/internal/testnode"
)

// openWithHook returns a database that opens a new connection for each statement.
func openWithHook(t *testing.T, dsn string, hook func(*sqlite3.SQLiteConn) error) *sql.DB {
	t.Helper()
	connector, err := (&sqlite3.SQLiteDriver{ConnectHook: hook}).OpenConnector(dsn)
	check(t, err)
	db := sql.OpenDB(connector)
	db.SetMaxIdleConns(0)
	t.Cleanup(func() { db.Close() })
	return db
}

func TestConnectHookRunsOnEachConnection(t *testing.T) {
	node, other := start(t)
	connections := 0
	db := openWithHook(t, node.URL, func(c *sqlite3.SQLiteConn) error {
		connections++
		const setup = "PRAGMA journal_mode=WAL; PRAGMA foreign_keys=ON; INSERT INTO t VALUES (?)"
		_, err := c.Exec(setup, []driver.Value{connections})
		return errors.Join(err, c.SetFileControlInt("main", sqlite3.SQLITE_FCNTL_PERSIST_WAL, 1))
	})
	wantText(t, db, "PRAGMA foreign_keys", "1")
	wantText(t, db, "PRAGMA foreign_keys", "1")
	conn, err := db.Driver().Open(node.URL)
	check(t, err)
	defer conn.Close()
	if !conn.(*sqlite3.SQLiteConn).AutoCommit() {
		t.Error("a new connection is in a transaction")
	}
	wantText(t, other, "SELECT group_concat(n) FROM t", "1,2,3")
}

func TestFailedHookClosesItsConnection(t *testing.T) {
	node, _ := start(t)
	err := openWithHook(t, node.URL, func(c *sqlite3.SQLiteConn) error {
		_, err := c.Exec("BEGIN IMMEDIATE", nil)
		return errors.Join(err, c.LoadExtension("spellfix", ""))
	}).Ping()
	if err == nil || !strings.Contains(err.Error(), "-extensions-path") {
		t.Errorf("got the error %v", err)
	}
	check(t, exec(open(t, node.URL+"?timeout=0"), "BEGIN IMMEDIATE; COMMIT"))
}

// This test is not parallel, because it redirects the process's log.
func TestOnlyAStatementThatUsesARegisteredNameFails(t *testing.T) {
	var warnings strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&warnings)
	db := openWithHook(t, testnode.Start(t).URL, func(c *sqlite3.SQLiteConn) error {
		return errors.Join(
			c.RegisterFunc("Shout", strings.ToUpper, true),
			c.RegisterFunc("LOWER", strings.ToLower, true),
			c.RegisterFunc("upper", strings.Repeat, true),
			c.RegisterAggregator("product", func() any { return nil }, true),
			c.RegisterCollation("plain", strings.Compare),
			c.RegisterCollation("nocase", strings.Compare),
		)
	})
	wantText(t, db, "SELECT lower('A')", "a")
	for expression, hasHint := range map[string]bool{
		"shout('a')": true, "upper('a', 2)": true, "product(1)": true, "'a' < 'b' COLLATE plain": true, "plain()": false,
	} {
		err := exec(db, "SELECT "+expression)
		if _, ok := err.(sqlite3.Error); !ok || strings.Contains(err.Error(), "registered in Go") != hasHint {
			t.Errorf("%s: got the error %v", expression, err)
		}
	}
	lines := strings.Split(strings.TrimSpace(warnings.String()), "\n")
	if len(lines) != 2 || !strings.HasSuffix(lines[0], "=LOWER") || !strings.HasSuffix(lines[1], "=nocase") {
		t.Errorf("got the warnings %q", lines)
	}
}

func TestCallbacksThatWouldBeIgnoredDoNotCompile(t *testing.T) {
	for _, name := range []string{"Authorizer", "CommitHook", "RollbackHook", "UpdateHook", "PreUpdateHook"} {
		if _, exists := reflect.TypeFor[*sqlite3.SQLiteConn]().MethodByName("Register" + name); exists {
			t.Errorf("Register%s exists", name)
		}
	}
}

func TestVersionIsNotNewerThanTheServer(t *testing.T) {
	_, db := start(t)
	version, number, sourceID := sqlite3.Version()
	if version != fmt.Sprintf("%d.%d.%d", number/1_000_000, number/1000%1000, number%1000) {
		t.Errorf("%s has the number %d", version, number)
	}
	// A source ID starts with the date of the release.
	wantText(t, db, "SELECT sqlite_source_id() >= ?", "1", sourceID)
}

func TestDefaults(t *testing.T) {
	node, db := start(t, "-fk")
	wantText(t, db, "PRAGMA foreign_keys", "1")
	wantText(t, open(t, node.URL+"?_fk=0"), "PRAGMA foreign_keys", "0")
	at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.FixedZone("", 3600))
	wantText(t, db, "SELECT ?", "2026-03-04 05:06:07+01:00", at)
	wantText(t, open(t, node.URL+"?time_format=utc"), "SELECT ?", "2026-03-04 04:06:07", at)
}
