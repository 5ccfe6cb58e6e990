// Package tests contains the driver's tests that need other modules, so that the driver itself has no dependencies.
package tests

import (
	"database/sql"
	"strings"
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

// wantMigrationAdvice checks that the server has rejected a DROP TABLE, and returns the URL that it advises.
func wantMigrationAdvice(t *testing.T, url string, err error) string {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "separate connection with foreign_keys=false") {
		t.Fatalf("got the error %v", err)
	}
	return url + "?foreign_keys=false"
}
