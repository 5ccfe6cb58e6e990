// Package standin tests the stand-in for mattn/go-sqlite3. It is a separate module, because the other tests need the
// real go-sqlite3, and the stand-in's own module cannot import the driver's internal packages.
package standin

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-sqlite3"

	"quorlite"
	"quorlite/internal/testnode"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite3", dsn)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// start marks the test as parallel, and starts a node that has the empty table t (n).
func start(t *testing.T, flags ...string) (*testnode.Node, *sql.DB) {
	t.Helper()
	t.Parallel()
	node := testnode.Start(t, flags...)
	db := open(t, node.URL)
	check(t, exec(db, "CREATE TABLE t (n INTEGER UNIQUE)"))
	return node, db
}

func exec(db *sql.DB, query string, args ...any) error {
	_, err := db.Exec(query, args...)
	return err
}

func wantText(t *testing.T, db *sql.DB, query, want string, args ...any) {
	t.Helper()
	var got string
	check(t, db.QueryRow(query, args...).Scan(&got))
	if got != want {
		t.Errorf("%s returned %q, want %q", query, got, want)
	}
}

// wantCode uses a type assertion instead of errors.As, as many applications do.
func wantCode(t *testing.T, err error, code sqlite3.ErrNo, extendedCode sqlite3.ErrNoExtended) {
	t.Helper()
	if e, ok := err.(sqlite3.Error); !ok || e.Code != code || e.ExtendedCode != extendedCode {
		t.Fatalf("got the error %#v (%v), want the codes %d and %d", err, err, code, extendedCode)
	}
}

func TestErrorsHaveTheTypeOfGoSQLite3(t *testing.T) {
	node, _ := start(t)
	db := open(t, node.URL+"?_fk=1")
	check(t, exec(db, "INSERT INTO t VALUES (1)"))
	check(t, exec(db, "CREATE TABLE child (n REFERENCES t (n) DEFERRABLE INITIALLY DEFERRED)"))

	err := exec(db, "INSERT INTO t VALUES (1)")
	wantCode(t, err, sqlite3.ErrConstraint, sqlite3.ErrConstraintUnique)
	if err.Error() != "UNIQUE constraint failed: t.n" {
		t.Errorf("got the message %q", err)
	}
	err = db.QueryRow("INSERT INTO t VALUES (1) RETURNING n").Scan(new(int))
	wantCode(t, err, sqlite3.ErrConstraint, sqlite3.ErrConstraintUnique)
	_, err = db.Prepare("SELECT ?0")
	wantCode(t, err, sqlite3.ErrError, 1)
	wantCode(t, exec(db, "SELECT ?", make([]byte, 24<<20)), sqlite3.ErrTooBig, 18)

	tx, err := db.Begin()
	check(t, err)
	_, err = tx.Exec("INSERT INTO child VALUES (2)")
	check(t, err)
	wantCode(t, tx.Commit(), sqlite3.ErrConstraint, sqlite3.ErrConstraintForeignKey)
}

func TestFailoverErrorsKeepTheirMeaning(t *testing.T) {
	// The race detector makes the driver a slow client, which the server would disconnect.
	node, _ := start(t, "-db-read-age-max=10m", "-http-stall-timeout=10m")
	relay := testnode.StartRelay(t, node)
	db := open(t, relay.URL+"?retry_timeout=0")

	// Applications repeat a statement after ErrBusy, so an unknown outcome must have another code.
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("INSERT", cancel)
	_, err := db.ExecContext(ctx, "INSERT INTO t VALUES (1)")
	wantCode(t, err, sqlite3.ErrError, 1)
	if !errors.Is(err, quorlite.ErrOutcomeUnknown) || !errors.Is(err, context.Canceled) {
		t.Errorf("got the error %v", err)
	}

	const endless = "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT 1 FROM c) "
	rows, err := db.Query(endless + "SELECT zeroblob(1 << 20) FROM c")
	check(t, err)
	node.Kill()
	for rows.Next() {
	}
	wantCode(t, rows.Err(), sqlite3.ErrBusy, 5)
	wantCode(t, open(t, node.URL).Ping(), sqlite3.ErrBusy, 5)
}

func TestErrorThatTheApplicationCreates(t *testing.T) {
	err := sqlite3.Error{Code: sqlite3.ErrBusy}
	if err.Error() != "database is locked" || errors.Unwrap(err) != nil {
		t.Errorf("got the error %#v (%v)", err, err)
	}
	if got := sqlite3.ErrConstraintUnique.Error(); got != "constraint failed" {
		t.Errorf("got the description %q", got)
	}
}

func TestNumberedParametersMustBeInOrder(t *testing.T) {
	_, db := start(t)
	wantText(t, db, "SELECT $1 || '$3' || $2 || $1 /* $4 */", "a$3ba", "a", "b")
	wantText(t, db, "SELECT ?2 || ?1", "ba", "a", "b")
	for _, query := range []string{
		"SELECT $2, $1", "SELECT $1, $3, $2", "SELECT $1, $3", "SELECT $2", "SELECT $0", "SELECT ?, $1",
		"SELECT $1; SELECT $2, $1",
	} {
		err := exec(db, "INSERT INTO t VALUES (NULL);"+query, 1, 2, 3)
		if err == nil || !strings.Contains(err.Error(), "out of order") {
			t.Errorf("%s: got the error %v", query, err)
		}
	}
	wantText(t, db, "SELECT count(*) FROM t", "0")
}

func TestInvalidDSNIsExplainedButNotQuoted(t *testing.T) {
	const useURL = "use the URL of a cluster"
	for dsn, want := range map[string]string{
		"":                                     useURL,
		"secret.db":                            useURL,
		"/var/lib/secret.db?_fk=1":             useURL,
		":memory:":                             useURL,
		"file:secret?mode=memory&cache=shared": useURL,
		"file:///secret.db":                    useURL,
		"ada:secret@localhost:4001":            useURL,
		"http://a?mode=memory":                 useURL,
		"http://a?mode=secret":                 "invalid mode",
		"http://a?_fk=secret":                  "invalid _foreign_keys",
		"http://a?_timeout=secret":             "invalid _busy_timeout",
		"http://a?_txlock=secret":              "invalid _txlock",
		"http://a?_loc=secret":                 "invalid _loc",
		"http://a?_rt=secret":                  "invalid _recursive_triggers",
		"http://a?_auth&_auth_pass=secret":     "put credentials before the host",
		"http://a?secret=1":                    "unknown parameter",
		"http://a?consistency=secret":          "invalid consistency",
		"http://a?_fk=%secret":                 "invalid URL",
		"http://ada:1?_secret@a":               "invalid URL",
	} {
		_, err := sql.Open("sqlite3", dsn)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q", dsn, err, want)
		}
	}
}

func TestParametersApplyToEveryConnection(t *testing.T) {
	node, db := start(t)
	check(t, exec(db, "CREATE TABLE event (at DATETIME); INSERT INTO event VALUES ('2026-01-01 10:00:00')"))
	const tuning = "_journal_mode=WAL&_sync=0&_mutex=full&_cache_size=-2000&_vacuum=1&_secure_delete=off&" +
		"cache=shared&mode=rwc"
	for _, test := range []struct{ parameters, query, want string }{
		{tuning, "PRAGMA foreign_keys", "0"},
		{"_foreign_keys=YES", "PRAGMA foreign_keys", "1"},
		{"_foreign_keys=on&_fk=off", "PRAGMA foreign_keys", "0"},
		{"consistency=weak?_fk=1", "PRAGMA foreign_keys", "1"},
		{"_busy_timeout=1234", "PRAGMA busy_timeout", "1234"},
		{"timeout=20?_timeout=1234", "PRAGMA busy_timeout", "20000"},
		{"_rt=true", "PRAGMA recursive_triggers", "1"},
		{"_ignore_check_constraints=1", "PRAGMA ignore_check_constraints", "1"},
		{"_cslike=1", "SELECT 'a' LIKE 'A'", "0"},
		{"_cslike=0", "SELECT 'a' LIKE 'A'", "1"},
		{"_loc=Asia/Tokyo", "SELECT at FROM event", "2026-01-01T19:00:00+09:00"},
	} {
		t.Run(test.parameters, func(t *testing.T) {
			db := open(t, "file:"+node.URL+"?"+test.parameters)
			db.SetMaxIdleConns(0)
			wantText(t, db, test.query, test.want)
			wantText(t, db, test.query, test.want)
		})
	}

	var at time.Time
	check(t, open(t, node.URL+"?_loc=auto").QueryRow("SELECT at FROM event").Scan(&at))
	if at.Location() != time.Local {
		t.Errorf("the time is in %v", at.Location())
	}
}

func TestReadOnlyParametersPreventWrites(t *testing.T) {
	node, db := start(t)
	for _, parameter := range []string{"mode=ro", "_query_only=1", "immutable=1"} {
		reader := open(t, node.URL+"?"+parameter)
		wantCode(t, exec(reader, "INSERT INTO t VALUES (NULL)"), sqlite3.ErrReadonly, 8)
		wantText(t, reader, "SELECT count(*) FROM t", "0")

		tx, err := reader.Begin()
		check(t, err)
		check(t, tx.QueryRow("SELECT count(*) FROM t").Scan(new(int)))
		_, err = tx.Exec("INSERT INTO t VALUES (NULL)")
		wantCode(t, err, sqlite3.ErrReadonly, 8)
		check(t, tx.Commit())
	}
	wantText(t, db, "SELECT count(*) FROM t", "0")
}

func TestRejectedParameterIsNamed(t *testing.T) {
	node, _ := start(t)
	for name, value := range map[string]string{"writable_schema": "1", "secure_delete": "FAST"} {
		err := open(t, node.URL+"?_"+name+"="+value).Ping()
		if err == nil || !strings.Contains(err.Error(), "PRAGMA "+name) {
			t.Errorf("_%s: got the error %v", name, err)
		}
	}
}

func TestTransactionLock(t *testing.T) {
	node, _ := start(t)
	other := open(t, node.URL+"?_busy_timeout=100")
	for parameter, holdsLock := range map[string]bool{"": true, "_txlock=exclusive": true, "_txlock=deferred": false} {
		tx, err := open(t, node.URL+"?"+parameter).Begin()
		check(t, err)
		check(t, tx.QueryRow("SELECT count(*) FROM t").Scan(new(int)))
		otherTx, err := other.Begin()
		check(t, err)
		if _, err := otherTx.Exec("SELECT 1"); holdsLock {
			wantCode(t, err, sqlite3.ErrBusy, sqlite3.ErrBusySnapshot)
		} else {
			check(t, err)
		}
		check(t, otherTx.Rollback())
		check(t, tx.Rollback())
	}
}

// Libraries that wrap a driver, e.g. to add tracing, call Open for each connection.
func TestDriverType(t *testing.T) {
	node, db := start(t)
	standIn, ok := db.Driver().(*sqlite3.SQLiteDriver)
	if !ok {
		t.Fatalf("the driver has the type %T", db.Driver())
	}
	conn, err := standIn.Open(node.URL + "?_fk=1")
	check(t, err)
	defer conn.Close()
	_, err = conn.(driver.ExecerContext).ExecContext(t.Context(), "INSERT INTO t VALUES (1), (1)", nil)
	wantCode(t, err, sqlite3.ErrConstraint, sqlite3.ErrConstraintUnique)
}
