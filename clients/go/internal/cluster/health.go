package cluster

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// healthCheckInterval is the time without progress before a health check starts, and the time between two checks.
const healthCheckInterval = 500 * time.Millisecond

var errUnresponsive = errors.New("the node did not respond to a health check")

// health is the result of a health check.
type health int

const (
	healthy  health = iota
	notReady        // the node is running, but it is starting, stopping or has no leader
	down
)

// A healthTarget identifies the health checks that requests can share.
type healthTarget struct {
	node *node
	// peer is the IP address and port to check, or "" to resolve the node's name. A name can have several addresses.
	peer    string
	timeout time.Duration
}

// A healthCheck is one request to /readyz.
type healthCheck struct {
	done   chan struct{}
	result health // valid after done is closed
}

func (x *exchange) healthTarget() healthTarget {
	target := healthTarget{node: x.node, timeout: x.timeout}
	if peer := x.peer.Load(); peer != nil {
		target.peer = *peer
	}
	return target
}

// monitorHealth cancels the exchange if its node fails a health check before stop is called. It starts no goroutine
// unless the wait is longer than healthCheckInterval.
func (x *exchange) monitorHealth() (stop func()) {
	ctx, cancel := context.WithCancel(x.ctx)
	timer := time.AfterFunc(healthCheckInterval, func() {
		for {
			// Until there is a connection, the connect timeout applies instead.
			if target := x.healthTarget(); target.peer != "" && x.client.checkHealth(ctx, target) == down {
				x.cancel(errUnresponsive)
			}
			if sleep(ctx, healthCheckInterval) != nil {
				return
			}
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// failOverIfUnhealthy checks a node in the background, after a caller has stopped waiting for it.
//
// Without this check, an application whose deadlines are shorter than a health check would never leave a frozen node,
// because each of its requests would be canceled before the failure is detected.
func (c *Client) failOverIfUnhealthy(target healthTarget) {
	c.startTask(func() {
		switch c.checkHealth(c.lifetime, target) {
		case notReady:
			c.nodes.failOverExceptLocalReads(target.node)
		case down:
			c.nodes.failOverFrom(target.node)
		}
	})
}

// failBackIfHealthy returns to a listed node after it has recovered. It checks the node in the background.
func (c *Client) failBackIfHealthy() {
	for _, n := range c.nodes.claimFailback() {
		c.startTask(func() {
			// Only a node's response counts. Another server at that address would reject all requests.
			head, err := c.probe(healthTarget{node: n, timeout: nodeTimeoutFirst}, message{path: "/readyz"})
			if err == nil && head.StatusCode < http.StatusInternalServerError && head.Header.Get(nextStepHeader) != "" {
				c.nodes.failBackTo(n)
			}
		})
	}
}

// checkHealth joins or starts a health check, and waits for its result. If ctx ends first, the node counts as healthy.
func (c *Client) checkHealth(ctx context.Context, target healthTarget) health {
	c.mu.Lock()
	check := c.healthChecks[target]
	if check == nil {
		check = &healthCheck{done: make(chan struct{})}
		c.healthChecks[target] = check
		c.startTask(func() { c.runHealthCheck(target, check) })
	}
	c.mu.Unlock()

	select {
	case <-check.done:
		return check.result
	case <-ctx.Done():
		return healthy
	}
}

func (c *Client) runHealthCheck(target healthTarget, check *healthCheck) {
	// A check that Close has interrupted is no evidence against the node.
	if result := c.requestReadiness(target); c.lifetime.Err() == nil {
		check.result = result
	}
	close(check.done)
	if check.result != down {
		// Share the result for one interval, so that the rate of checks does not depend on the number of requests.
		_ = sleep(c.lifetime, healthCheckInterval)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.healthChecks, target)
}

func (c *Client) requestReadiness(target healthTarget) health {
	switch head, err := c.probe(target, message{path: "/readyz"}); {
	case err != nil:
		return down
	case head.StatusCode >= http.StatusInternalServerError:
		return notReady
	default:
		// Any response shows that the node is running, even status 401.
		return healthy
	}
}

// probe sends msg on a new connection, so that a failure affects no other request. It discards the response's body.
func (c *Client) probe(target healthTarget, msg message) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(c.lifetime, target.timeout)
	defer cancel()
	ctx = withDialOptions(ctx, dialOptions{timeout: target.timeout, peer: target.peer})
	req, err := c.newHTTPRequest(ctx, target.node, msg)
	if err != nil {
		return nil, err
	}
	head, err := c.healthTransport.RoundTrip(req)
	if err == nil {
		head.Body.Close()
	}
	return head, err
}
