package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// indexAgeMax is how long a log index is used for new writes. It is far below any practical retention of keys.
const indexAgeMax = 5 * time.Second

// versionRequest needs no permission. Its response contains the cluster ID and a log index, and identifies a leader.
var versionRequest = message{path: "/version", header: http.Header{"X-Quorlite-Attempt": {"first"}}}

// Send sends req until a node responds with results, and returns the body of that response. With [Request.Stream], it
// returns no body, and ctx also applies to reading the rest of the stream.
//
// The error is ctx.Err(), an [ErrUnavailable] if retryTimeout has passed since the first failure, or a description of a
// final status such as 401. In each case, [Request.MayHaveRun] reports whether the request may have had an effect.
func (c *Client) Send(ctx context.Context, req *Request, retryTimeout time.Duration) ([]byte, error) {
	if c.claimDiscovery() {
		c.startTask(func() { c.discover(c.lifetime) })
	}
	c.searchForLeader()
	c.failBackIfHealthy()
	retry := newRetrier(retryTimeout)
	for {
		n := c.nodes.choose(&req.Route)
		body, failure := c.attempt(ctx, req, n, retry.nodeTimeout(n))
		switch {
		case failure == nil:
			return body, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case failure.isFinal:
			return nil, failure
		case failure.staysOnNode:
		case failure.isFromNode && !req.Route.IsLocalRead:
			c.nodes.failOverExceptLocalReads(n)
		default:
			c.nodes.failOverFrom(n)
		}
		retry.recordFailure(failure)
		if !retry.wait(ctx, failure.step) {
			err := fmt.Errorf("%w after %v (%s)", ErrUnavailable, retryTimeout, retry.describeFailures())
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
}

// attempt sends req to n, after the checks that must precede it.
func (c *Client) attempt(ctx context.Context, req *Request, n *node, timeout time.Duration) ([]byte, *attemptError) {
	if failure := c.admit(ctx, n, timeout); failure != nil {
		return nil, failure
	}
	if req.hasMetGatewayError {
		if failure := c.probeGateway(ctx, n, timeout); failure != nil {
			return nil, failure
		}
	}
	if req.MayCommit && !req.mayHaveRun {
		if failure := c.refreshIndex(ctx, n, timeout); failure != nil {
			return nil, failure
		}
	}
	body, failure := c.sendOnce(ctx, req, n, timeout)
	if failure != nil && failure.step == nodeSteps["refresh"] {
		// This is normal for a read after a long idle period. The response has supplied a recent index.
		return c.sendOnce(ctx, req, n, timeout)
	}
	return body, failure
}

// sendOnce sends req, and records the outcome in it.
func (c *Client) sendOnce(ctx context.Context, req *Request, n *node, timeout time.Duration) ([]byte, *attemptError) {
	index, _ := c.loadIndex()
	resp, failure := c.roundTrip(ctx, n, timeout, req.startAttempt(index))
	if failure != nil {
		req.recordStep(failure.step)
		return nil, failure
	}
	c.recordIndex(resp)
	c.nodes.recordResponse(n, resp)
	c.recordRole(n, resp)
	req.recordResponse(resp)
	if !resp.hasResults() {
		failure = n.errorf(resp.step(), "%s", resp.describe())
		failure.isFromNode = resp.isFromNode()
		return nil, failure
	}
	return resp.received, nil
}

// probeGateway fails unless a node responds at the address of n.
//
// A gateway reports a node that is down like a node that has just crashed. If the request itself were used to find out,
// one restart would count as any number of node failures.
func (c *Client) probeGateway(ctx context.Context, n *node, timeout time.Duration) *attemptError {
	resp, failure := c.roundTrip(ctx, n, timeout, message{path: "/readyz?noleader"})
	if failure == nil && !resp.isFromNode() {
		return n.errorf(notSent, "could not reach a node: %s", resp.describe())
	}
	return failure
}

// refreshIndex requests a log index unless the known index is recent. A resend cannot change its index, so an outdated
// index would turn a lost response into an unknown outcome.
func (c *Client) refreshIndex(ctx context.Context, n *node, timeout time.Duration) *attemptError {
	if _, receivedAt := c.loadIndex(); time.Since(receivedAt) < indexAgeMax {
		return nil
	}
	resp, failure := c.getVersion(ctx, n, timeout)
	if failure == nil && resp.step() == connectionLost {
		return n.errorf(notSent, "could not reach a node: %s", resp.describe())
	}
	return failure
}

// getVersion sends versionRequest, and records the cluster ID and the log index in the response.
func (c *Client) getVersion(ctx context.Context, n *node, timeout time.Duration) (*response, *attemptError) {
	resp, failure := c.roundTrip(ctx, n, timeout, versionRequest)
	if failure != nil {
		return nil, failure
	}
	c.nodes.recordClusterID(n, resp.header.Get(clusterIDHeader))
	if c.nodes.isAdmitted(n) {
		c.recordIndex(resp)
	}
	return resp, nil
}

func (c *Client) loadIndex() (index uint64, receivedAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recentIndex, c.indexReceivedAt
}

// recordIndex stores the log index in resp, if any. The index can decrease, e.g. after a cluster is replaced.
func (c *Client) recordIndex(resp *response) {
	index, err := strconv.ParseUint(resp.header.Get("X-Quorlite-Key-Since"), 10, 64)
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recentIndex, c.indexReceivedAt = index, time.Now()
}
