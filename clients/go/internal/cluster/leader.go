package cluster

// Any node accepts any request, but a follower forwards most requests to the leader, which costs a further round trip.
// The client therefore sends new work to the leader if it knows the leader's address. This is only an optimization: no
// request waits for the search, and a node that has lost its leadership forwards requests like any other follower.
//
// A leader reports its own advertised URL in each response. The client trusts it only if that is the address to which
// it has sent the request. This rules out a gateway, which may select another node for the next request.

import (
	"net/http"
	"slices"
	"time"
)

// leaderSearchIntervalMin is the time between the first two searches. It doubles up to discoveryInterval, because the
// leader may never be reachable from this machine.
const leaderSearchIntervalMin = time.Second

// searchForLeader contacts the nodes that may be the leader in the background, if a search is due.
func (c *Client) searchForLeader() {
	if !c.config.allowsDiscovery() {
		return
	}
	for _, n := range c.nodes.claimLeaderSearch() {
		c.startTask(func() {
			head, err := c.probe(healthTarget{node: n, timeout: nodeTimeoutFirst}, versionRequest)
			if err == nil && c.isLeader(n, head.Header) && c.admit(c.lifetime, n, nodeTimeoutFirst) == nil {
				c.nodes.recordLeader(n)
			}
		})
	}
}

// isLeader reports whether a response from n shows that it is the leader. The request must have had the header
// X-Quorlite-Attempt.
func (c *Client) isLeader(n *node, header http.Header) bool {
	return c.parseAdvertisedURL(header.Get("X-Quorlite-Leader")) == n.address
}

// recordRole starts or stops following n, according to its response.
func (c *Client) recordRole(n *node, resp *response) {
	if c.config.allowsDiscovery() && c.isLeader(n, resp.header) {
		c.nodes.recordLeader(n)
	} else {
		c.nodes.recordFollower(n)
	}
}

// claimLeaderSearch returns the nodes that the caller should contact now, if any.
func (s *nodeSet) claimLeaderSearch() []*node {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.leader != nil || now.Sub(s.searchedAt) < s.searchInterval {
		return nil
	}
	s.searchedAt, s.searchInterval = now, min(max(2*s.searchInterval, leaderSearchIntervalMin), discoveryInterval)
	// The selected node reports its role in its ordinary responses.
	return slices.DeleteFunc(s.allLocked(), func(n *node) bool {
		return n == s.selected || n.skippedUntil.After(now) || !s.mayFollowLocked(n)
	})
}

// mayFollowLocked reports whether new work may move to n if it is the leader.
//
// If no listed address is the advertised address of a voter, the user has chosen a gateway or a read replica on
// purpose. Discovered nodes then serve only for failover.
func (s *nodeSet) mayFollowLocked(n *node) bool {
	var isVoter, isAnyVoterListed bool
	for _, voter := range s.voters {
		isVoter = isVoter || voter == n
		isAnyVoterListed = isAnyVoterListed || voter.isListed
	}
	return n.isListed || isVoter && isAnyVoterListed
}

func (s *nodeSet) recordLeader(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != n && s.mayFollowLocked(n) {
		s.leader = n
	}
}

func (s *nodeSet) recordFollower(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopFollowingLocked(n)
}

func (s *nodeSet) stopFollowingLocked(n *node) {
	if s.leader == n {
		// The next search starts at once, unless the last search was very recent. Its interval is then the minimum.
		s.leader, s.searchInterval = nil, leaderSearchIntervalMin/2
	}
}
