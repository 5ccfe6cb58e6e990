package quorlite_test

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"testing"

	"quorlite"
	"quorlite/internal/testnode"
)

// endless is a common table expression with infinitely many rows.
const endless = "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c) "

// executor is implemented by sql.DB, sql.Conn and sql.Tx.
type executor interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

func open(t *testing.T, url string) *sql.DB {
	t.Helper()
	db, err := sql.Open(quorlite.DriverName, url)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// openWithSmallBuffer is like open, but the driver streams a result after its first MiB.
func openWithSmallBuffer(t *testing.T, url string) *sql.DB {
	t.Helper()
	connector, err := quorlite.NewConnector(url)
	check(t, err)
	connector.SetResultBufferBytes(1 << 20)
	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })
	return db
}

// start marks the test as parallel, and starts a node that has the empty table t (n).
func start(t *testing.T) (*testnode.Node, *sql.DB) {
	t.Helper()
	t.Parallel()
	node := testnode.Start(t)
	db := open(t, node.URL)
	exec(t, db, "CREATE TABLE t (n INTEGER UNIQUE)")
	return node, db
}

// startWithRelay is like start, but the database connects through a relay.
func startWithRelay(t *testing.T) (*testnode.Relay, *sql.DB) {
	t.Helper()
	node, _ := start(t)
	relay := testnode.StartRelay(t, node)
	return relay, open(t, relay.URL)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exec(t *testing.T, db executor, query string, args ...any) {
	t.Helper()
	_, err := db.ExecContext(t.Context(), query, args...)
	check(t, err)
}

func begin(t *testing.T, db *sql.DB) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), nil)
	check(t, err)
	return tx
}

// wantNumbers checks the result of a query that returns one integer per row.
func wantNumbers(t *testing.T, db executor, query string, want ...int) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	check(t, err)
	defer rows.Close()
	var got []int
	for rows.Next() {
		var n int
		check(t, rows.Scan(&n))
		got = append(got, n)
	}
	check(t, rows.Err())
	if !slices.Equal(got, want) {
		t.Fatalf("%s returned %v, want %v", query, got, want)
	}
}

func wantTable(t *testing.T, db executor, want ...int) {
	t.Helper()
	wantNumbers(t, db, "SELECT n FROM t ORDER BY n", want...)
}

func wantError(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got the error %v, want %v", err, target)
	}
}

func wantCode(t *testing.T, err error, extendedCode int) {
	t.Helper()
	var e *quorlite.Error
	if !errors.As(err, &e) || e.ExtendedCode != extendedCode {
		t.Fatalf("got the error %#v, want the code %d", err, extendedCode)
	}
}
