package quorlite_test

// The scenarios in tests/drivers/retry_contract cover the retry contract itself. These tests cover what is specific to
// Go.

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"quorlite"
	"quorlite/internal/testnode"
)

// net/http repeats some requests if a reused connection is lost. Such a request would still have the mark "first".
func TestOnlyTheDriverResendsARequest(t *testing.T) {
	relay, db := startWithRelay(t)
	check(t, db.Ping())
	relay.LoseResponse("INSERT")
	exec(t, db, "INSERT INTO t SELECT count(*) FROM t")
	var marks []string
	for _, request := range relay.Requests("INSERT") {
		marks = append(marks, request.Mark)
	}
	if !slices.Equal(marks, []string{"first", "resend"}) {
		t.Errorf("the attempts were %v", marks)
	}
	wantTable(t, db, 0)
}

// After driver.ErrBadConn, database/sql would run the write again with a new key.
func TestUnknownOutcomeIsNotRepeated(t *testing.T) {
	relay, _ := startWithRelay(t)
	db := open(t, relay.URL+"?retry_timeout=0")
	relay.LoseResponse("INSERT")
	_, err := db.Exec("INSERT INTO t SELECT count(*) FROM t")
	wantError(t, err, quorlite.ErrOutcomeUnknown)
	wantTable(t, db, 0)
}

func TestShortDeadlinesDoNotPreventFailover(t *testing.T) {
	relay, _ := startWithRelay(t)
	db := open(t, relay.URL+","+relay.Node.URL)
	check(t, db.Ping())
	relay.Freeze()
	testnode.WaitFor(t, "a query succeeds", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		return db.PingContext(ctx) == nil
	})
}

func TestWrongAddressFailsImmediately(t *testing.T) {
	node, _ := start(t)
	node.Kill()
	err := open(t, strings.Replace(node.URL, "://", "://ada:secret@", 1)+"?retry_timeout=3600").Ping()
	wantError(t, err, quorlite.ErrUnavailable)
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("the error contains the password: %v", err)
	}
}

// This test is not parallel, so that the other tests do not starve the cluster.
func TestLeaderFailure(t *testing.T) {
	nodes := testnode.StartCluster(t)
	leader := testnode.Leader(t, nodes)
	db := open(t, strings.Join([]string{leader.URL, nodes[0].URL, nodes[1].URL, nodes[2].URL}, ","))
	exec(t, db, "CREATE TABLE t (n)")
	idle, err := db.Conn(t.Context())
	check(t, err)
	defer idle.Close()
	exec(t, idle, "PRAGMA recursive_triggers=ON")

	const insert = "INSERT INTO t SELECT count(*) FROM t"
	insertTwice := func() error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.Exec(insert); err != nil {
			return err
		}
		leader.Kill()
		if _, err := tx.Exec(insert); err != nil {
			return err
		}
		return tx.Commit()
	}
	// The driver replays the transaction once. On a loaded machine, a further election can abort it again.
	testnode.WaitFor(t, "the transaction has ended", func() bool {
		err = insertTwice()
		return !errors.Is(err, quorlite.ErrRetryTransaction)
	})
	check(t, err)

	exec(t, idle, insert)
	wantNumbers(t, idle, "PRAGMA recursive_triggers", 1)
	wantTable(t, db, 0, 1, 2)
}

// This test is not parallel, so that the other tests do not starve the cluster.
func TestNewWorkFollowsTheLeader(t *testing.T) {
	nodes := testnode.StartCluster(t)
	leader := testnode.Leader(t, nodes)
	follower := nodes[(slices.Index(nodes, leader)+1)%len(nodes)]
	db, local := open(t, follower.URL), open(t, follower.URL+"?consistency=none")
	isReceivedBy := func(node *testnode.Node, db executor, path, query string) bool {
		before := node.Requests(path)
		exec(t, db, query)
		return node.Requests(path) > before
	}
	waitForLeader := func(db executor) {
		testnode.WaitFor(t, "a write goes to the leader", func() bool {
			return isReceivedBy(testnode.Leader(t, nodes), db, "/v3/pipeline", "CREATE TABLE IF NOT EXISTS t (n)")
		})
	}
	waitForLeader(local)
	if !isReceivedBy(follower, local, "/v3/cursor", "SELECT 1") {
		t.Error("a local read has left the listed node")
	}
	for _, query := range []string{"PRAGMA table_info(t)", "BEGIN READONLY; SELECT 1; COMMIT"} {
		if isReceivedBy(leader, local, "/v3/pipeline", query) {
			t.Errorf("%s has left the listed node", query)
		}
	}
	localTx, err := local.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	check(t, err)
	if !isReceivedBy(follower, localTx, "/v3/pipeline", "SELECT 1") {
		t.Error("a read-only transaction has left the listed node")
	}
	check(t, localTx.Commit())

	waitForLeader(db)
	tx, err := db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	check(t, err)
	defer tx.Rollback()
	wantTable(t, tx)
	leader.StepDown(t)
	// A write during the transfer could be rejected, which counts as a failure of the node and moves the transaction.
	testnode.Leader(t, slices.DeleteFunc(slices.Clone(nodes), func(n *testnode.Node) bool { return n == leader }))
	waitForLeader(db)
	if !isReceivedBy(leader, tx, "/v3/pipeline", "SELECT 1") {
		t.Error("an open transaction has moved")
	}
}

// Applications repeat a call after ErrUnavailable or ErrRetryTransaction, which would apply its first write twice.
func TestPartlyCommittedCallIsNotRetryable(t *testing.T) {
	relay, direct := startWithRelay(t)
	db := open(t, relay.URL+"?retry_timeout=0&replay=false")
	const insert = "INSERT INTO t SELECT count(*) FROM t;"
	for _, script := range []string{
		insert + "SELECT 7",
		"BEGIN;" + insert + "COMMIT; SELECT 7; SELECT 8",
		insert + "BEGIN;" + insert + "SELECT 7; COMMIT",
	} {
		relay.LoseResponse("SELECT 7")
		_, err := db.Exec(script)
		wantError(t, err, quorlite.ErrOutcomeUnknown)
		if errors.Is(err, quorlite.ErrUnavailable) || errors.Is(err, quorlite.ErrRetryTransaction) {
			t.Errorf("%s: the error is retryable: %v", script, err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	relay.CancelAfterExecution("SELECT 7", cancel)
	_, err := db.QueryContext(ctx, insert+"SELECT 7")
	wantError(t, err, quorlite.ErrOutcomeUnknown)
	wantError(t, err, context.Canceled)

	// A call that has committed nothing remains retryable.
	relay.LoseResponse("SELECT 7")
	_, err = db.Exec("SELECT 6; BEGIN;" + insert + "SELECT 7; COMMIT")
	wantError(t, err, quorlite.ErrUnavailable)
	wantTable(t, direct, 0, 1, 2, 3)
}

// wantLargeResult checks a query whose rows have 1 MiB each, and whose first response ends shortly before the last row.
func wantLargeResult(t *testing.T, relay *testnode.Relay, db executor, rowCount int) {
	t.Helper()
	// A BLOB needs 4/3 of its size in the response.
	relay.TruncateResponse("zeroblob", int64(rowCount-1)<<20*4/3)
	rows, err := db.QueryContext(t.Context(), endless+"SELECT n, zeroblob(1 << 20) FROM c LIMIT ?", rowCount)
	check(t, err)
	defer rows.Close()
	for want := 1; want <= rowCount; want++ {
		var n int
		if !rows.Next() || rows.Scan(&n, new([]byte)) != nil || n != want {
			t.Fatalf("row %d is %d: %v", want, n, rows.Err())
		}
	}
	if rows.Next() || rows.Err() != nil {
		t.Fatalf("the result did not end after its last row: %v", rows.Err())
	}
	if count := len(relay.Requests("zeroblob")); count < 2 {
		t.Fatalf("the query was sent %d times", count)
	}
}

// The response is larger than 32 MiB, but the values in it are not.
func TestInterruptedResultIsResent(t *testing.T) {
	t.Parallel()
	// The race detector makes the driver a slow client, which the server would disconnect.
	relay := testnode.StartRelay(t, testnode.Start(t, "-db-read-age-max=10m", "-http-stall-timeout=10m"))
	wantLargeResult(t, relay, open(t, relay.URL), 31)
}

func TestInterruptedResultInATransactionIsReplayed(t *testing.T) {
	relay, db := startWithRelay(t)
	tx := begin(t, db)
	exec(t, tx, "INSERT INTO t SELECT count(*) FROM t")
	wantLargeResult(t, relay, tx, 3)
	check(t, tx.Commit())
	wantTable(t, db, 0)
}

// This is a follower's response if the leader fails during a read with the consistency level weak or strong.
func TestInterruptedForwardedResultIsResent(t *testing.T) {
	relay, db := startWithRelay(t)
	relay.ReplaceResponse("VALUES", `{"baton":"b"}
{"type":"step_begin","step":0,"cols":[{"name":"column1","decltype":null}]}
[1]
{"type":"step_error","step":0,"error":{"message":"lost","code":"SQLITE_BUSY","reason_code":"LEADER_LOST"}}
`)
	wantNumbers(t, db, "VALUES (1), (2)", 1, 2)
}

func TestReadThatExceedsALimitIsNotResent(t *testing.T) {
	relay, db := startWithRelay(t)
	relay.ReplaceResponse("VALUES", `{"baton":"b"}
{"type":"step_begin","step":0,"cols":[{"name":"column1","decltype":null}]}
{"type":"step_error","step":0,"error":{"message":"result exceeds the limit","code":"SQLITE_UNKNOWN"}}
`)
	if _, err := db.Query("VALUES (1)"); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
		t.Errorf("got the error %v", err)
	}
}

func TestAbortedReadKeepsItsCause(t *testing.T) {
	t.Parallel()
	db := open(t, testnode.Start(t, "-http-result-bytes-max=3000000").URL)
	_, err := db.Query(endless + "SELECT zeroblob(10000) FROM c")
	if err == nil || !strings.Contains(err.Error(), "exceeds the limit") || errors.Is(err, quorlite.ErrUnavailable) {
		t.Errorf("got the error %v", err)
	}
}

func TestInterruptedResultFailsTheQueryWithoutAResend(t *testing.T) {
	relay, _ := startWithRelay(t)
	relay.TruncateResponse("zeroblob", 3<<20)
	_, err := open(t, relay.URL+"?retry_timeout=0").Query(endless + "SELECT zeroblob(1 << 20) FROM c LIMIT 4")
	wantError(t, err, quorlite.ErrUnavailable)
}

func TestInterruptedStreamAfterAWriteIsNotRetryable(t *testing.T) {
	node, _ := start(t)
	db := openWithSmallBuffer(t, node.URL)
	rows, err := db.Query("INSERT INTO t VALUES (1);" + endless + "SELECT zeroblob(10000) FROM c")
	check(t, err)
	node.Kill()
	for rows.Next() {
	}
	wantError(t, rows.Err(), quorlite.ErrOutcomeUnknown)
}

// The PRAGMAs for the URL's parameters are not a write, and the application's statement has not been sent yet.
func TestFailedConnectionHasNoUnknownOutcome(t *testing.T) {
	relay, _ := startWithRelay(t)
	db := open(t, relay.URL+"?retry_timeout=0&timeout=5")
	relay.LoseResponse("busy_timeout")
	wantError(t, db.Ping(), quorlite.ErrUnavailable)
	wantNumbers(t, db, "PRAGMA busy_timeout", 5000)
}
