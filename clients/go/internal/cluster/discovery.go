package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const (
	discoveryInterval = 10 * time.Second

	membersPath     = "/nodes?ver=2&nonvoters&timeout=2s"
	clusterIDHeader = "X-Quorlite-Cluster-Id"
)

// Initialize selects a listed node and discovers the other nodes. After it has succeeded once, it does nothing.
//
// Unlike [Client.Send], it fails immediately if every node rejects the connection, which usually means a wrong URL.
func (c *Client) Initialize(ctx context.Context, retryTimeout time.Duration) error {
	if c.isInitialized.Load() {
		return nil
	}
	if err := c.findFirstNode(ctx, retryTimeout); err != nil {
		return err
	}
	if c.claimDiscovery() {
		c.discover(ctx)
	}
	c.isInitialized.Store(true)
	return nil
}

func (c *Client) findFirstNode(ctx context.Context, retryTimeout time.Duration) error {
	retry := newRetrier(retryTimeout)
	for {
		mayRecover := false
		// Start with the current node, so that a caller with a short deadline can get past a frozen node.
		for range c.nodes.listed {
			n := c.nodes.choose(&Route{})
			resp, failure := c.getVersion(ctx, n, retry.nodeTimeout(n))
			if failure == nil {
				// A node that is starting, or a gateway without a node, allows another attempt.
				mayRecover = mayRecover || !resp.step().isFinal
				failure = checkVersion(n, resp)
			}
			if failure == nil {
				c.recordRole(n, resp)
				return nil
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			mayRecover = mayRecover || failure.isTimeout
			retry.recordFailure(failure)
			c.nodes.failOverFrom(n)
		}
		if !mayRecover || !retry.wait(ctx, notSent) {
			return cmp.Or(ctx.Err(), fmt.Errorf("%w (%s); check that the nodes are running, and that the URL and the "+
				"TLS options match their configuration", ErrUnavailable, retry.describeFailures()))
		}
	}
}

// checkVersion fails unless n runs Quorlite. Another server would ignore the keys, and could apply a write twice.
func checkVersion(n *node, resp *response) *attemptError {
	switch {
	case !resp.step().isFinal:
		return n.errorf(notSent, "not ready: %s", resp.describe())
	case !bytes.HasPrefix(resp.received, []byte("Quorlite ")):
		return n.errorf(notSent, "not a Quorlite node: %s", resp.describe())
	case !resp.isFromNode():
		return n.errorf(notSent, "a gateway has removed the response header X-Quorlite-Next")
	}
	return nil
}

// claimDiscovery reports whether the caller should refresh the membership now.
func (c *Client) claimDiscovery() bool {
	if !c.config.allowsDiscovery() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Before(c.nextDiscoveryAt) {
		return false
	}
	c.nextDiscoveryAt = now.Add(discoveryInterval)
	return true
}

// discover refreshes the discovered nodes. It keeps the known nodes after any failure, such as a missing permission.
func (c *Client) discover(ctx context.Context) {
	n := c.nodes.choose(&Route{})
	if c.admit(ctx, n, nodeTimeoutFirst) != nil {
		return
	}
	if n.isListed {
		if _, failure := c.getVersion(ctx, n, nodeTimeoutFirst); failure != nil {
			return
		}
	}
	var members struct {
		Nodes []struct {
			ID      string `json:"id"`
			URL     string `json:"api_addr"`
			IsVoter bool   `json:"voter"`
		} `json:"nodes"`
	}
	if c.getJSON(ctx, n, nodeTimeoutFirst, membersPath, &members) != nil {
		return
	}
	var voters []voter
	for _, member := range members.Nodes {
		// The only node of a single-node cluster is already known.
		if member.IsVoter && len(members.Nodes) > 1 {
			voters = append(voters, voter{id: member.ID, address: c.parseAdvertisedURL(member.URL)})
		}
	}
	c.nodes.setVoters(voters)
}

// parseAdvertisedURL returns the address in url, or "" if it is not usable.
func (c *Client) parseAdvertisedURL(url string) string {
	scheme, host, _ := strings.Cut(url, "://")
	// Ignore other schemes, so that nothing is sent in plaintext if TLS is configured.
	if address, ok := ParseAddress(scheme, host); ok && scheme == c.config.scheme() {
		return address
	}
	return ""
}

// admit fails unless n is listed, or belongs to the same cluster as the listed nodes. It must precede SQL and
// credentials, because an advertised address such as localhost:4001 can lead to any program from the client's machine.
func (c *Client) admit(ctx context.Context, n *node, timeout time.Duration) *attemptError {
	c.nodes.revokeIfIdle(n)
	if c.nodes.isAdmitted(n) {
		return nil
	}
	if _, failure := c.getVersion(ctx, n, timeout); failure != nil {
		if failure.isTimeout {
			c.nodes.skip(n)
		}
		return failure
	}
	if !c.nodes.isAdmitted(n) {
		return n.errorf(notSent, "the discovered node reports no cluster ID, or belongs to another cluster")
	}
	return nil
}

func (c *Client) getJSON(ctx context.Context, n *node, timeout time.Duration, path string, value any) *attemptError {
	resp, failure := c.roundTrip(ctx, n, timeout, message{path: path})
	if failure != nil {
		return failure
	}
	if resp.status != http.StatusOK || json.Unmarshal(resp.received, value) != nil {
		return n.errorf(notSent, "unexpected response to %s: %s", path, resp.describe())
	}
	return nil
}
