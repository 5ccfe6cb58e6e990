package quorlite_test

import (
	"database/sql"
	"errors"
	"reflect"
	"strings"
	"testing"

	"quorlite"
	"quorlite/internal/testnode"
)

func TestReadModifyWriteNeedsNoRetryLoop(t *testing.T) {
	_, db := start(t)
	exec(t, db, "INSERT INTO t VALUES (0)")
	increment := func() error {
		tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
		if err != nil {
			return err
		}
		defer tx.Rollback()
		var n int
		if err := tx.QueryRow("SELECT n FROM t").Scan(&n); err != nil {
			return err
		}
		if _, err := tx.Exec("UPDATE t SET n = ?", n+1); err != nil {
			return err
		}
		return tx.Commit()
	}
	const count = 12
	results := make(chan error, count)
	for range count {
		go func() { results <- increment() }()
	}
	for range count {
		check(t, <-results)
	}
	wantTable(t, db, count)
}

func TestBeginIsSentWithTheFirstStatement(t *testing.T) {
	relay, db := startWithRelay(t)
	check(t, db.Ping())
	before := len(relay.Requests("baton"))
	check(t, begin(t, db).Commit())
	check(t, begin(t, db).Rollback())
	tx := begin(t, db)
	exec(t, tx, "INSERT INTO t VALUES (1)")
	exec(t, tx, "INSERT INTO t VALUES (2)")
	check(t, tx.Commit())
	requests := relay.Requests("baton")[before:]
	if len(requests) != 3 || !strings.Contains(requests[0].Body, "BEGIN IMMEDIATE") {
		t.Errorf("the requests were %v", requests)
	}
	wantTable(t, db, 1, 2)
}

func TestTransactionContinuesAfterAnyFirstStatement(t *testing.T) {
	_, db := start(t)
	for first, succeeds := range map[string]bool{
		"SELECT 1": true, "PRAGMA foreign_keys=ON": true, "SAVEPOINT s; RELEASE s": true, "": true,
		"SELEC 1": false, "SELECT * FROM missing": false, "INSERT INTO t VALUES (1), (1)": false, "RELEASE s": false,
		"BEGIN": false, "VACUUM": false, "PRAGMA writable_schema=ON": false,
	} {
		t.Run(first, func(t *testing.T) {
			tx := begin(t, db)
			defer tx.Rollback()
			if _, err := tx.Exec(first); (err == nil) != succeeds {
				t.Errorf("got the error %v", err)
			}
			exec(t, tx, "INSERT INTO t VALUES (2)")
			wantTable(t, tx, 2)
			check(t, tx.Rollback())
			wantTable(t, db)
			wantNumbers(t, db, "PRAGMA foreign_keys", 0)
		})
	}
}

func TestBeginFailsInsideATransaction(t *testing.T) {
	_, db := start(t)
	exec(t, db, "BEGIN; INSERT INTO t VALUES (1)")
	_, err := db.Begin()
	wantCode(t, err, 1)
	exec(t, db, "COMMIT")
	wantTable(t, db, 1)
}

func TestLostFirstStatementIsResent(t *testing.T) {
	relay, _ := startWithRelay(t)
	db := open(t, relay.URL+"?replay=false")
	tx := begin(t, db)
	relay.LoseResponse("INSERT")
	exec(t, tx, "INSERT INTO t SELECT count(*) FROM t")
	check(t, tx.Commit())
	wantTable(t, db, 0)
}

func TestReadOnlyTransaction(t *testing.T) {
	_, db := start(t)
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	check(t, err)
	wantTable(t, tx)
	exec(t, db, "INSERT INTO t VALUES (1)")
	wantTable(t, tx)
	_, err = tx.Exec("INSERT INTO t VALUES (2)")
	wantCode(t, err, 8)
	check(t, tx.Commit())
	wantTable(t, db, 1)
}

func TestResultInAReadOnlyTransactionHasNoSizeLimit(t *testing.T) {
	t.Parallel()
	// The race detector makes the driver a slow client, which the server would disconnect.
	db := openWithSmallBuffer(t, testnode.Start(t, "-db-read-age-max=10m", "-http-stall-timeout=10m").URL)
	exec(t, db, "CREATE TABLE t (n)")
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	check(t, err)
	defer tx.Rollback()
	wantTable(t, tx)
	exec(t, db, "INSERT INTO t VALUES (1)")

	// A pipeline response is limited to 64 MiB.
	const rowCount = 70
	rows, err := tx.Query(endless+"SELECT zeroblob(1 << 20) FROM c LIMIT ?", rowCount)
	check(t, err)
	wantTable(t, tx)
	count := 0
	for rows.Next() {
		count++
	}
	if count != rowCount || rows.Err() != nil {
		t.Errorf("received %d rows: %v", count, rows.Err())
	}
	wantTable(t, tx)
	check(t, tx.Commit())
}

func TestWriteWhileRowsAreOpen(t *testing.T) {
	_, db := start(t)
	tx := begin(t, db)
	rows, err := tx.Query("VALUES (1), (2)")
	check(t, err)
	for rows.Next() {
		var n int
		check(t, rows.Scan(&n))
		exec(t, tx, "INSERT INTO t VALUES (?)", n)
	}
	check(t, tx.Commit())
	wantTable(t, db, 1, 2)
}

func TestLockTimeoutIsRetryable(t *testing.T) {
	node, db := start(t)
	holder := begin(t, db)
	exec(t, holder, "INSERT INTO t VALUES (1)")
	waiter := open(t, node.URL+"?timeout=0")
	_, err := waiter.Exec("INSERT INTO t VALUES (2)")
	wantError(t, err, quorlite.ErrRetryTransaction)
	_, err = waiter.Exec("BEGIN IMMEDIATE")
	wantError(t, err, quorlite.ErrRetryTransaction)

	// The first statement reports the error of BEGIN, and no later statement may run outside the transaction.
	tx := begin(t, waiter)
	_, firstErr := tx.Exec("SELECT 1")
	if !reflect.DeepEqual(firstErr, err) {
		t.Errorf("got the error %#v, want %#v", firstErr, err)
	}
	check(t, holder.Commit())
	_, err = tx.Exec("INSERT INTO t VALUES (2)")
	wantError(t, err, quorlite.ErrRetryTransaction)
	wantError(t, tx.Commit(), quorlite.ErrRetryTransaction)

	exec(t, waiter, "PRAGMA busy_timeout=60000; INSERT INTO t VALUES (3)")
	wantTable(t, db, 1, 3)
}

func TestConflictIsRetryable(t *testing.T) {
	_, db := start(t)
	conn, err := db.Conn(t.Context())
	check(t, err)
	defer conn.Close()
	exec(t, conn, "BEGIN CONCURRENT; SELECT count(*) FROM t; INSERT INTO t VALUES (1)")
	exec(t, db, "INSERT INTO t VALUES (2)")
	_, err = conn.ExecContext(t.Context(), "COMMIT")
	wantError(t, err, quorlite.ErrRetryTransaction)
	_, err = conn.ExecContext(t.Context(), "COMMIT")
	wantCode(t, err, 1)
	wantTable(t, conn, 2)
}

func TestConcurrentMode(t *testing.T) {
	node, _ := start(t)
	// Without a lock timeout, a transaction that needs the write lock fails instead of waiting.
	db := open(t, node.URL+"?timeout=0")
	insertConcurrently := func(insert string) (secondCommitErr error) {
		var transactions []*sql.Tx
		for key := range 2 {
			tx, err := db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelSnapshot})
			check(t, err)
			exec(t, tx, insert, key+1)
			transactions = append(transactions, tx)
		}
		check(t, transactions[0].Commit())
		return transactions[1].Commit()
	}
	exec(t, db, "CREATE TABLE chosen (n INTEGER PRIMARY KEY); CREATE TABLE keyed (n TEXT PRIMARY KEY)")
	check(t, insertConcurrently("INSERT INTO chosen VALUES (?)"))
	check(t, insertConcurrently("INSERT INTO keyed VALUES (?)"))
	wantError(t, insertConcurrently("INSERT INTO t VALUES (?) RETURNING rowid"), quorlite.ErrRetryTransaction)
	wantNumbers(t, db, "SELECT n FROM chosen UNION ALL SELECT n FROM keyed UNION ALL SELECT n FROM t", 1, 2, 1, 2, 1)

	// The mode applies to only one transaction, so the next transaction on the same connection takes the lock.
	holder := begin(t, db)
	defer holder.Rollback()
	exec(t, holder, "INSERT INTO t VALUES (3)")
	_, err := db.Exec("INSERT INTO t VALUES (4)")
	wantError(t, err, quorlite.ErrRetryTransaction)
}

func TestFailedCommitEndsTheTransaction(t *testing.T) {
	node, db := start(t)
	exec(t, db, "PRAGMA foreign_keys=ON")
	exec(t, db, "CREATE TABLE child (n REFERENCES t (n) DEFERRABLE INITIALLY DEFERRED)")
	tx := begin(t, db)
	exec(t, tx, "INSERT INTO child VALUES (1)")
	wantCode(t, tx.Commit(), 787)
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, open(t, node.URL), 2)
	wantNumbers(t, db, "SELECT n FROM child")
}

func TestNothingIsCommittedAfterAnImplicitRollback(t *testing.T) {
	_, db := start(t)
	tx := begin(t, db)
	_, err := tx.Exec("INSERT OR ROLLBACK INTO t VALUES (1), (1)")
	wantCode(t, err, 2067)
	_, err = tx.Exec("INSERT INTO t VALUES (2)")
	wantCode(t, err, 4)
	if err := tx.Commit(); err == nil || errors.Is(err, quorlite.ErrRetryTransaction) {
		t.Fatalf("Commit returned %v", err)
	}
	wantTable(t, db)
}

func TestFailedScriptLeavesNoTransactionInThePool(t *testing.T) {
	node, db := start(t)
	_, err := db.Exec("BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (1); COMMIT")
	wantCode(t, err, 2067)
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, open(t, node.URL), 2)
}

func TestAbortedTransactionLeavesThePool(t *testing.T) {
	node, db := start(t)
	exec(t, db, "BEGIN")
	_, err := db.Exec("INSERT OR ROLLBACK INTO t VALUES (1), (1)")
	wantCode(t, err, 2067)
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, open(t, node.URL), 2)
}

func TestNoReplayAfterAFailedCommit(t *testing.T) {
	for _, statements := range [][2]string{{"BEGIN", "COMMIT"}, {"SAVEPOINT s", "RELEASE s"}} {
		t.Run(statements[1], func(t *testing.T) {
			relay, db := startWithRelay(t)
			exec(t, db, "PRAGMA foreign_keys=ON")
			exec(t, db, "CREATE TABLE child (n REFERENCES t (n) DEFERRABLE INITIALLY DEFERRED)")
			conn, err := db.Conn(t.Context())
			check(t, err)
			defer conn.Close()
			exec(t, conn, statements[0]+"; INSERT INTO child VALUES (1)")
			_, err = conn.ExecContext(t.Context(), statements[1])
			wantCode(t, err, 787)

			relay.LoseResponse("SELECT 7")
			_, err = conn.ExecContext(t.Context(), "SELECT 7")
			wantError(t, err, quorlite.ErrRetryTransaction)
			if count := len(relay.Requests("INSERT INTO child")); count != 1 {
				t.Errorf("the INSERT was sent %d times", count)
			}
		})
	}
}

func TestLargeTransactionIsNotReplayed(t *testing.T) {
	relay, db := startWithRelay(t)
	tx := begin(t, db)
	exec(t, tx, "SELECT length(?)", make([]byte, 4<<20))
	relay.LoseResponse("SELECT 7")
	_, err := tx.Exec("SELECT 7")
	wantError(t, err, quorlite.ErrRetryTransaction)
	wantError(t, tx.Commit(), quorlite.ErrRetryTransaction)
}

func TestDocumentedConcurrentTransactionIsRepeatedAfterAConflict(t *testing.T) {
	node, db := start(t)
	// This connection would fail if the transaction held the write lock.
	other := open(t, node.URL+"?timeout=1")
	runs := 0
	check(t, runConcurrent(t.Context(), db, func(tx *sql.Tx) error {
		runs++
		_, err := tx.Exec("INSERT INTO t VALUES (?) RETURNING rowid", runs)
		if runs == 1 {
			exec(t, other, "INSERT INTO t VALUES (0)")
		}
		return err
	}))
	wantTable(t, db, 0, 2)
}
