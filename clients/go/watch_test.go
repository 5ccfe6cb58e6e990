package quorlite_test

import (
	"context"
	"database/sql"
	"iter"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"quorlite"
	"quorlite/internal/testnode"
)

const watchedQuery = "SELECT n FROM t ORDER BY n"

// A watcher pulls the results of a live query.
type watcher struct {
	t      *testing.T
	next   func() ([][]any, error, bool)
	cancel context.CancelFunc
}

func watch(t *testing.T, url, query string, args ...any) watcher {
	t.Helper()
	connector, err := quorlite.NewConnector(url)
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testnode.Timeout)
	next, stop := iter.Pull2(connector.Watch(ctx, query, args...))
	t.Cleanup(func() {
		stop()
		cancel()
		connector.Close()
	})
	return watcher{t, next, cancel}
}

func (w watcher) want(want ...[]any) {
	w.t.Helper()
	got, err, _ := w.next()
	check(w.t, err)
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		w.t.Fatalf("got the rows %#v, want %#v", got, want)
	}
}

func (w watcher) wantFinalError(text string) error {
	w.t.Helper()
	rows, err, _ := w.next()
	if _, _, continues := w.next(); err == nil || !strings.Contains(err.Error(), text) || continues {
		w.t.Fatalf("got the rows %v and the error %v, want a final error with %q", rows, err, text)
	}
	return err
}

func joinURLs(first *testnode.Node, others ...*testnode.Node) string {
	url := first.URL
	for _, node := range others {
		url += "," + strings.TrimPrefix(node.URL, "http://")
	}
	return url
}

func TestWatchYieldsEachResult(t *testing.T) {
	node, db := start(t)
	w := watch(t, node.URL, "SELECT n FROM t WHERE n < :max ORDER BY n DESC", sql.Named("max", 5))
	w.want()
	exec(t, db, "INSERT INTO t VALUES (1), (2), (9)")
	w.want([]any{int64(2)}, []any{int64(1)})
	exec(t, db, "DROP TABLE t")
	_ = w.wantFinalError("no such table: t")
}

func TestWatchConvertsValuesLikeAQuery(t *testing.T) {
	node, db := start(t)
	exec(t, db, "CREATE TABLE u (b BOOLEAN, d DATETIME); INSERT INTO u VALUES (1, '2026-01-02 03:04:05')")
	values := []any{nil, int64(math.MaxInt64), 1.0, math.Inf(-1), "x'41'", "\xff", []byte{0, 255}}
	w := watch(t, node.URL, "SELECT ?, ?, ?, ?, ?, ?, ?, * FROM u", values...)
	w.want(append(values, true, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)))
	w.cancel()
	wantError(t, w.wantFinalError("canceled"), context.Canceled)
}

func TestWatchContinuesAfterTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	nodes := testnode.StartCluster(t)
	leader := testnode.Leader(t, nodes)
	url := joinURLs(leader, nodes...)
	db := open(t, url)
	exec(t, db, "CREATE TABLE t (n)")
	w := watch(t, url, watchedQuery)
	w.want()
	leader.Kill()
	exec(t, db, "INSERT INTO t VALUES (1)")
	w.want([]any{int64(1)})
}

func TestWatchLeavesAReplicaThatIsCutOffAndNeverReturnsToItsOlderResult(t *testing.T) {
	t.Parallel()
	voter, replica, cutOff := testnode.StartWithReplica(t)
	db := open(t, voter.URL)
	exec(t, db, "CREATE TABLE t (n)")
	watch(t, replica.URL, watchedQuery).want()
	fresh := watch(t, joinURLs(replica, voter)+"?consistency=none&freshness=2", watchedQuery)
	fresh.want()
	cutOff()
	exec(t, db, "INSERT INTO t VALUES (1)")
	fresh.want([]any{int64(1)})

	unbounded := watch(t, joinURLs(voter, replica)+"?consistency=none&retry_timeout=1", watchedQuery)
	unbounded.want([]any{int64(1)})
	voter.Kill()
	wantError(t, unbounded.wantFinalError("behind the previous result"), quorlite.ErrUnavailable)
}

func TestWatchLeavesAFrozenNode(t *testing.T) {
	t.Parallel()
	voter, replica, _ := testnode.StartWithReplica(t)
	db := open(t, voter.URL)
	exec(t, db, "CREATE TABLE t (n)")
	w := watch(t, joinURLs(replica, voter)+"?discover=false", watchedQuery)
	w.want()
	replica.Freeze(t)
	exec(t, db, "INSERT INTO t VALUES (1)")
	w.want([]any{int64(1)})
}
