package quorlite_test

import (
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"

	"quorlite"
	"quorlite/internal/testnode"
)

func TestMissingArgumentHasNoEffect(t *testing.T) {
	_, db := start(t)
	_, err := db.Exec("INSERT INTO t VALUES (:a); INSERT INTO t VALUES (:b)", sql.Named("a", 1), sql.Named("c", 2))
	if err == nil || !strings.Contains(err.Error(), `"b" has no value`) {
		t.Fatalf("got the error %v", err)
	}
	wantTable(t, db)
}

func TestNamedArgumentAppliesToEveryStatement(t *testing.T) {
	_, db := start(t)
	exec(t, db, "INSERT INTO t VALUES (:a), (?); INSERT INTO t VALUES (@a + $a)", sql.Named("a", 1), 5)
	wantTable(t, db, 1, 2, 5)
}

func TestOversizedStatementIsNotSent(t *testing.T) {
	relay, db := startWithRelay(t)
	_, err := db.Exec("INSERT INTO t VALUES (?)", make([]byte, 24<<20))
	wantCode(t, err, 18)
	if len(relay.Requests("INSERT")) > 0 {
		t.Error("the statement was sent")
	}
}

func TestSessionPragmasLastForTheConnection(t *testing.T) {
	node, db := start(t)
	wantNumbers(t, db, "PRAGMA foreign_keys", 0)
	exec(t, db, "PRAGMA foreign_keys=ON")
	tx := begin(t, db)
	exec(t, tx, "PRAGMA recursive_triggers=ON")
	check(t, tx.Rollback())
	wantTable(t, db)
	wantNumbers(t, db, "PRAGMA foreign_keys", 1)
	wantNumbers(t, db, "PRAGMA recursive_triggers", 1)

	configured := open(t, node.URL+"?foreign_keys=true&timeout=1.5")
	wantNumbers(t, configured, "PRAGMA foreign_keys", 1)
	wantNumbers(t, configured, "PRAGMA busy_timeout", 1500)
}

func TestNewConnectionAdoptsTheClustersForeignKeys(t *testing.T) {
	node, db := start(t)
	earlier, err := db.Conn(t.Context())
	check(t, err)
	defer earlier.Close()
	node.Post(t, "/quorlite/settings", `{"foreign_keys": true}`)

	_, err = db.Exec("CREATE TABLE child (n REFERENCES t (n)); INSERT INTO child VALUES (9)")
	wantCode(t, err, 787)
	wantNumbers(t, earlier, "PRAGMA foreign_keys", 0)
	wantNumbers(t, open(t, node.URL+"?foreign_keys=false"), "PRAGMA foreign_keys", 0)
}

func TestNewConnectionStartsWithTheURLSettings(t *testing.T) {
	relay, _ := startWithRelay(t)
	db := open(t, relay.URL+"?timeout=1.5")
	db.SetMaxIdleConns(0)
	exec(t, db, "PRAGMA busy_timeout=7000; INSERT INTO t VALUES (1)")
	wantNumbers(t, db, "PRAGMA busy_timeout", 1500)
	wantNumbers(t, db, "SELECT last_insert_rowid()", 0)
	if count := len(relay.Requests("busy_timeout=1500")); count != 1 {
		t.Errorf("the setting was sent %d times", count)
	}
}

func TestConsistencySettingsAreSent(t *testing.T) {
	relay, _ := startWithRelay(t)
	wantNumbers(t, open(t, relay.URL+"?consistency=none&freshness=90"), "SELECT 7", 7)
	if uri := relay.Requests("SELECT 7")[0].URI; !strings.HasSuffix(uri, "&level=none&freshness=90000ms&freshness_strict") {
		t.Errorf("the request went to %s", uri)
	}
}

// readEndlessRows reads further than the buffer of a database from openWithSmallBuffer.
func readEndlessRows(t *testing.T, db executor) *sql.Rows {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), endless+"SELECT n, zeroblob(10000) FROM c")
	check(t, err)
	for want := 1; want <= 200; want++ {
		var n int
		if !rows.Next() || rows.Scan(&n, new([]byte)) != nil || n != want {
			t.Fatalf("row %d is %d: %v", want, n, rows.Err())
		}
	}
	return rows
}

func TestClosingRowsStopsTheQuery(t *testing.T) {
	t.Parallel()
	// Without these flags, the server's own timeouts would stop the query.
	node := testnode.Start(t, "-db-read-age-max=10m", "-http-stall-timeout=10m")
	conn, err := openWithSmallBuffer(t, node.URL).Conn(t.Context())
	check(t, err)
	defer conn.Close()

	rows := readEndlessRows(t, conn)
	wantNumbers(t, conn, "SELECT 7", 7)
	node.WaitForMetric(t, "quorlite_reads_running", 1)
	check(t, rows.Close())
	node.WaitForMetric(t, "quorlite_reads_running", 0)
	wantNumbers(t, conn, "SELECT 8", 8)
}

func TestInterruptedStreamIsAnError(t *testing.T) {
	node, _ := start(t)
	rows := readEndlessRows(t, openWithSmallBuffer(t, node.URL))
	node.Kill()
	for rows.Next() {
	}
	wantError(t, rows.Err(), quorlite.ErrUnavailable)
}

// failsAfter2MB is a query with an integer overflow in row 200.
const failsAfter2MB = endless + "SELECT zeroblob(10000), iif(n < 200, n, abs(-9223372036854775807 - 1 + n - n)) FROM c"

// A program that omits rows.Err must not mistake the rows before the error for the whole result.
func TestErrorInABufferedResultFailsTheQuery(t *testing.T) {
	_, db := start(t)
	_, err := db.Query(failsAfter2MB)
	wantCode(t, err, 1)
}

func TestErrorAfterSomeRows(t *testing.T) {
	node, _ := start(t)
	db := openWithSmallBuffer(t, node.URL)
	rows, err := db.Query(failsAfter2MB)
	check(t, err)
	for rows.Next() {
	}
	wantCode(t, rows.Err(), 1)
	_, err = db.Exec(failsAfter2MB)
	wantCode(t, err, 1)
}

func TestDriverOpenWithoutConnector(t *testing.T) {
	node, db := start(t)
	conn, err := quorlite.Driver{}.Open(node.URL)
	check(t, err)
	_, err = conn.(driver.ExecerContext).ExecContext(t.Context(), "BEGIN; INSERT INTO t VALUES (1)", nil)
	check(t, err)
	check(t, conn.Close())
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, db, 2)
}
