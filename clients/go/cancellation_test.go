package quorlite_test

import (
	"context"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"quorlite"
	"quorlite/internal/testnode"
)

func TestCancellationStopsAQuery(t *testing.T) {
	t.Parallel()
	node := testnode.Start(t, "-db-read-age-max=10m")
	db := open(t, node.URL)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- db.QueryRowContext(ctx, endless+"SELECT count(*) FROM c").Scan(new(int)) }()
	node.WaitForMetric(t, "quorlite_reads_running", 1)
	cancel()
	if err := <-result; err != context.Canceled {
		t.Fatalf("got the error %v", err)
	}
	node.WaitForMetric(t, "quorlite_reads_running", 0)
}

func TestDeadlineStopsAWrite(t *testing.T) {
	_, db := start(t)
	exec(t, db, "PRAGMA db_timeout=600000")
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	_, err := db.ExecContext(ctx, endless+"INSERT INTO t SELECT count(*) FROM c")
	wantError(t, err, context.DeadlineExceeded)
	// Writes run one at a time, so this write succeeds only if the endless write has stopped.
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, db, 2)
}

func TestCanceledWriteHasAnUnknownOutcome(t *testing.T) {
	relay, db := startWithRelay(t)
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("INSERT", cancel)
	_, err := db.ExecContext(ctx, "INSERT INTO t SELECT count(*) FROM t")
	wantError(t, err, context.Canceled)
	wantError(t, err, quorlite.ErrOutcomeUnknown)
	check(t, db.Close())
	wantTable(t, open(t, relay.URL), 0)
}

func TestCanceledBeginReleasesTheWriteLock(t *testing.T) {
	relay, db := startWithRelay(t)
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("BEGIN", cancel)
	_, err := db.ExecContext(ctx, "BEGIN IMMEDIATE")
	wantError(t, err, context.Canceled)
	// The server takes the lock from a transaction without statements anyway, so check that the transaction has ended.
	relay.Node.WaitForMetric(t, "quorlite_transactions_open", 0)
	exec(t, db, "INSERT INTO t VALUES (1)")
	wantTable(t, open(t, relay.URL), 1)
}

func TestCanceledFirstStatementReleasesTheWriteLock(t *testing.T) {
	relay, db := startWithRelay(t)
	tx := begin(t, db)
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("INSERT", cancel)
	_, err := tx.ExecContext(ctx, "INSERT INTO t VALUES (1)")
	if err != context.Canceled {
		t.Fatalf("got the error %v", err)
	}
	relay.Node.WaitForMetric(t, "quorlite_transactions_open", 0)
	_, err = tx.Exec("INSERT INTO t VALUES (2)")
	wantError(t, err, quorlite.ErrRetryTransaction)
	wantError(t, tx.Commit(), quorlite.ErrRetryTransaction)
	exec(t, db, "INSERT INTO t VALUES (3)")
	wantTable(t, db, 3)
}

func TestDeadlineOfATransactionEndsItsWaitForTheLock(t *testing.T) {
	_, db := start(t)
	holder := begin(t, db)
	exec(t, holder, "INSERT INTO t VALUES (1)")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	tx, err := db.BeginTx(ctx, nil)
	check(t, err)
	_, err = tx.Exec("INSERT INTO t VALUES (2)")
	wantError(t, err, context.DeadlineExceeded)
	check(t, holder.Commit())
	exec(t, db, "INSERT INTO t VALUES (3)")
	wantTable(t, db, 1, 3)
}

func TestCanceledStatementAbortsItsTransaction(t *testing.T) {
	relay, db := startWithRelay(t)
	tx := begin(t, db)
	exec(t, tx, "INSERT INTO t VALUES (1)")
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("VALUES (2)", cancel)
	_, err := tx.ExecContext(ctx, "INSERT INTO t VALUES (2)")
	wantError(t, err, context.Canceled)

	exec(t, db, "INSERT INTO t VALUES (3)")
	_, err = tx.Exec("INSERT INTO t VALUES (4)")
	wantError(t, err, quorlite.ErrRetryTransaction)
	wantError(t, tx.Commit(), quorlite.ErrRetryTransaction)
	wantTable(t, db, 3)
}

func TestCanceledTransactionKeepsItsConnection(t *testing.T) {
	_, db := start(t)
	db.SetMaxOpenConns(1)
	exec(t, db, "PRAGMA recursive_triggers=ON")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	tx, err := db.BeginTx(ctx, nil)
	check(t, err)
	exec(t, tx, "INSERT INTO t VALUES (1)")
	cancel()
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, db, 2)
	wantNumbers(t, db, "PRAGMA recursive_triggers", 1)
}

func TestCanceledCommitHasAnUnknownOutcome(t *testing.T) {
	relay, db := startWithRelay(t)
	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("COMMIT", cancel)
	tx, err := db.BeginTx(ctx, nil)
	check(t, err)
	exec(t, tx, "INSERT INTO t VALUES (1)")
	wantError(t, tx.Commit(), quorlite.ErrOutcomeUnknown)
	exec(t, db, "INSERT INTO t VALUES (2)")
	wantTable(t, open(t, relay.URL), 1, 2)
}

// This test is not parallel, so it sees only its own goroutines.
func TestCloseStopsAllGoroutines(t *testing.T) {
	node := testnode.Start(t)
	db := openWithSmallBuffer(t, node.URL)
	check(t, readEndlessRows(t, db).Close())
	tx := begin(t, db)
	// The deadline is long enough for health checks to start.
	ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
	defer cancel()
	_, err := tx.ExecContext(ctx, endless+"SELECT count(*) FROM c")
	wantError(t, err, context.DeadlineExceeded)
	check(t, tx.Rollback())
	check(t, db.Close())

	testnode.WaitFor(t, "the driver has no goroutines", func() bool {
		var stacks strings.Builder
		check(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		return !strings.Contains(stacks.String(), "internal/cluster") && !strings.Contains(stacks.String(), "net/http")
	})
}
