// Package tests contains the driver's tests that need other modules, so that the driver itself has no dependencies.
package tests

import (
	"database/sql"
	"testing"
)

func open(t *testing.T, driverName, url string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driverName, url)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantNumber(t *testing.T, db *sql.DB, query string, want int) {
	t.Helper()
	var got int
	check(t, db.QueryRow(query).Scan(&got))
	if got != want {
		t.Fatalf("%s returned %d, want %d", query, got, want)
	}
}
