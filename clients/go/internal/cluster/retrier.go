package cluster

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	// nodeTimeoutFirst is the first timeout for connecting and for health checks. It doubles each time that it expires
	// for the same request and node, so a slow network delays a request but cannot make it fail forever.
	nodeTimeoutFirst = 3 * time.Second
	// nodeTimeoutMin lets a healthy node pass its health checks even if little of the retry timeout is left.
	nodeTimeoutMin = time.Second

	backoffMin = 5 * time.Millisecond
	backoffMax = 200 * time.Millisecond
	// nodeFailureBackoff gives the other nodes time to notice that the leader has crashed. Until then, they would
	// forward the resend to the crashed leader, and one crash would count twice.
	nodeFailureBackoff = 100 * time.Millisecond
)

// A retrier contains the timers of one request. The retry timeout starts at the first failure.
type retrier struct {
	timeout      time.Duration
	deadline     time.Time
	backoff      time.Duration
	nodeTimeouts map[*node]time.Duration
	lastFailures map[*node]string
}

func newRetrier(timeout time.Duration) *retrier {
	return &retrier{
		timeout:      timeout,
		backoff:      backoffMin,
		nodeTimeouts: map[*node]time.Duration{},
		lastFailures: map[*node]string{},
	}
}

// nodeTimeout returns the timeout for connecting to n, and for its health checks.
func (r *retrier) nodeTimeout(n *node) time.Duration {
	timeout := max(r.nodeTimeouts[n], nodeTimeoutFirst)
	if r.deadline.IsZero() {
		return timeout
	}
	return min(timeout, max(time.Until(r.deadline), nodeTimeoutMin))
}

func (r *retrier) recordFailure(failure *attemptError) {
	r.lastFailures[failure.node] = failure.Error()
	if failure.isTimeout {
		r.nodeTimeouts[failure.node] = 2 * r.nodeTimeout(failure.node)
	}
}

func (r *retrier) describeFailures() string {
	return strings.Join(slices.Sorted(maps.Values(r.lastFailures)), "; ")
}

// wait sleeps before the next attempt. It returns false if the retry timeout or ctx does not allow another attempt.
func (r *retrier) wait(ctx context.Context, next step) bool {
	if r.deadline.IsZero() {
		r.deadline = time.Now().Add(r.timeout)
	}
	delay := r.backoff/2 + rand.N(r.backoff/2)
	if next.isNodeFailure {
		delay = max(delay, nodeFailureBackoff)
	}
	r.backoff = min(2*r.backoff, backoffMax)
	return delay < time.Until(r.deadline) && sleep(ctx, delay) == nil
}
