package quorlite_test

import (
	"cmp"
	"database/sql"
	"os"
	"strconv"
	"strings"
	"testing"
)

const (
	createTags = "CREATE TABLE tag (name TEXT PRIMARY KEY)"
	insertTag  = "INSERT INTO tag VALUES (hex(randomblob(16)))"
)

func beginConcurrent(t *testing.T, db *sql.DB) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelSnapshot})
	check(t, err)
	return tx
}

func TestWithheldRowIDIsAnError(t *testing.T) {
	_, db := start(t)
	exec(t, db, createTags)
	tx := beginConcurrent(t, db)
	for _, query := range []string{insertTag, "DELETE FROM t"} {
		result, err := tx.Exec(query)
		check(t, err)
		if id, err := result.LastInsertId(); err == nil || !strings.Contains(err.Error(), "RETURNING rowid") {
			t.Errorf("%s returned %d, %v", query, id, err)
		}
	}
	check(t, tx.Commit())
	result, err := db.Exec(insertTag)
	check(t, err)
	if id, err := result.LastInsertId(); id != 2 || err != nil {
		t.Errorf("got %d, %v, want 2", id, err)
	}
}

func TestOverlappingInsertsWithTextKeysDoNotConflict(t *testing.T) {
	_, db := start(t)
	db.SetMaxIdleConns(9)
	exec(t, db, createTags)
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("QUORLITE_INSERT_ROUNDS"), "5"))
	check(t, err)
	for range rounds {
		var transactions [8]*sql.Tx
		for i := range transactions {
			transactions[i] = beginConcurrent(t, db)
			exec(t, transactions[i], insertTag)
		}
		exec(t, db, insertTag)
		for _, tx := range transactions {
			check(t, tx.Commit())
		}
	}
	wantNumbers(t, db, "SELECT count(*) FROM tag", 9*rounds)
}

func TestReplayAllowsAnotherHiddenRowID(t *testing.T) {
	relay, db := startWithRelay(t)
	tx := beginConcurrent(t, db)
	exec(t, tx, "INSERT INTO t VALUES (1)")
	exec(t, db, "INSERT INTO t VALUES (2)")
	relay.LoseResponse("INSERT")
	exec(t, tx, "INSERT INTO t VALUES (3)")
	check(t, tx.Commit())
	wantNumbers(t, db, "SELECT n FROM t ORDER BY rowid", 2, 1, 3)
}
