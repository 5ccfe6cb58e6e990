package cluster

import (
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// skipDuration is how long a discovered node is excluded from failover if there seems to be no route to it.
const skipDuration = 10 * time.Second

// admissionIdleMax is how long a discovered node stays admitted without a response. An idle client does not notice a
// failure, after which another cluster can take over the address.
const admissionIdleMax = 5 * time.Second

// failbackInterval is the time between two checks of the listed nodes that failover has left.
const failbackInterval = time.Second

var addressPattern = regexp.MustCompile(`^(?:\[([0-9A-Fa-f:.]+)\]|([\w-]{1,63}(?:\.[\w-]{1,63})*\.?))(?::(\d{1,5}))?$`)

// ParseAddress converts the HOST[:PORT] of a URL to HOST:PORT, and reports whether it is valid. The default port is 443
// for the scheme https, and otherwise 4001.
func ParseAddress(scheme, text string) (string, bool) {
	match := addressPattern.FindStringSubmatch(text)
	if match == nil {
		return "", false
	}
	ipv6, name, port := match[1], match[2], match[3]
	switch {
	case port == "" && scheme == "https":
		port = "443"
	case port == "":
		port = "4001"
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(strings.ToLower(ipv6+name), port), err == nil && number > 0
}

// A node is one address of the cluster.
type node struct {
	address  string
	isListed bool

	// The remaining fields are guarded by nodeSet.mu.
	clusterID    string // what a discovered node has reported since its last failure
	respondedAt  time.Time
	failedAt     time.Time
	skippedUntil time.Time

	isKnownVoter   bool // the node has responded as a voter since its last failure
	awaitsRecovery bool // the node has not passed a readiness check since its last failure
}

// A voter is a member of the cluster. Its address is empty if the member is unreachable.
type voter struct {
	id, address string
}

// A nodeSet contains the listed nodes and the discovered voters, and selects the node for each request.
type nodeSet struct {
	listed       []*node
	readsLocally bool

	mu             sync.Mutex
	selected       *node            // the first listed node, until failover selects another node
	local          *node            // the first listed node that serves local reads
	voters         map[string]*node // by node ID
	clusterID      string           // what a listed node has reported
	nextFailbackAt time.Time

	// leader.go maintains these fields.
	leader         *node // nil unless new work follows the leader
	searchedAt     time.Time
	searchInterval time.Duration
}

func newNodeSet(config Config) *nodeSet {
	s := &nodeSet{readsLocally: config.ReadsLocally}
	for _, address := range config.Addresses {
		s.listed = append(s.listed, &node{address: address, isListed: true})
	}
	s.selected, s.local = s.listed[0], s.listed[0]
	return s
}

// A Route restricts where a request is sent. The zero value prefers the leader, or the local read replica.
type Route struct {
	// IsLocalRead keeps the request on the listed node, which can serve it from its own copy of the database.
	IsLocalRead bool

	// node receives the request unless it has failed since chosenAt. It is nil before the first attempt.
	node     *node
	chosenAt time.Time
}

// choose returns the node for the next attempt on route, and keeps the route on that node.
func (s *nodeSet) choose(route *Route) *node {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case route.node != nil && route.node.failedAt.Before(route.chosenAt):
	case route.IsLocalRead || s.hasLocalReplicaLocked():
		route.node = s.local
	case s.leader != nil:
		route.node = s.leader
	default:
		route.node = s.selected
	}
	route.chosenAt = time.Now()
	return route.node
}

// hasLocalReplicaLocked reports whether the local node may be a read replica that can forward writes. A replica responds
// to a write after it has applied the write, so the next local read sees it.
func (s *nodeSet) hasLocalReplicaLocked() bool {
	return s.readsLocally && s.local.isListed && !s.local.isKnownVoter && !s.local.awaitsRecovery
}

// failOverFrom records a failure, and selects another node unless a concurrent request has already done so.
func (s *nodeSet) failOverFrom(failed *node) {
	s.failOverExceptLocalReads(failed)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.local == failed {
		s.local = s.findReplacementLocked()
	}
}

// failOverExceptLocalReads is like failOverFrom, for a node that is running but may have no leader.
func (s *nodeSet) failOverExceptLocalReads(failed *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	failed.failedAt, failed.clusterID = time.Now(), ""
	failed.isKnownVoter, failed.awaitsRecovery = false, true
	s.stopFollowingLocked(failed)
	if s.selected == failed {
		s.selected = s.findReplacementLocked()
	}
}

// findReplacementLocked returns the node whose last failure is the oldest. Listed nodes win a tie.
func (s *nodeSet) findReplacementLocked() *node {
	now := time.Now()
	candidates := slices.DeleteFunc(s.allLocked(), func(n *node) bool { return n.skippedUntil.After(now) })
	return slices.MinFunc(candidates, func(a, b *node) int { return a.failedAt.Compare(b.failedAt) })
}

// claimFailback returns the listed nodes whose health the caller should check now, if any.
//
// The user has chosen the listed addresses on purpose, so failover to a discovered node is temporary. The order of the
// list matters only for local reads, e.g. if it starts with a nearby read replica.
func (s *nodeSet) claimFailback() []*node {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.selected.isListed && !s.readsLocally || now.Before(s.nextFailbackAt) {
		return nil
	}
	s.nextFailbackAt = now.Add(failbackInterval)
	if !s.selected.isListed {
		return s.listed
	}
	return s.betterLocalNodesLocked()
}

// failBackTo selects a listed node that has passed a health check, unless a better node has been selected meanwhile.
func (s *nodeSet) failBackTo(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.awaitsRecovery = false
	if !s.selected.isListed {
		s.selected = n
	}
	if slices.Contains(s.betterLocalNodesLocked(), n) {
		s.local = n
	}
}

// betterLocalNodesLocked returns the listed nodes that precede the local node, and that node if it awaits recovery.
func (s *nodeSet) betterLocalNodesLocked() []*node {
	switch i := slices.Index(s.listed, s.local); {
	case i < 0:
		return s.listed
	case s.local.awaitsRecovery:
		return s.listed[:i+1]
	default:
		return s.listed[:i]
	}
}

func (s *nodeSet) allLocked() []*node {
	all := slices.Clone(s.listed)
	for _, n := range s.voters {
		if !n.isListed {
			all = append(all, n)
		}
	}
	return all
}

// skip excludes a discovered node from failover for a while. A listed node must not be skipped.
func (s *nodeSet) skip(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.skippedUntil = time.Now().Add(skipDuration)
}

// isAdmitted reports whether n may receive SQL and credentials.
func (s *nodeSet) isAdmitted(n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return n.isListed || s.clusterID != "" && n.clusterID == s.clusterID
}

// revokeIfIdle ends the admission of an idle discovered node, so that health checks omit the credentials too.
func (s *nodeSet) revokeIfIdle(n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(n.respondedAt) > admissionIdleMax {
		n.clusterID = ""
	}
}

func (s *nodeSet) recordResponse(n *node, resp *response) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.respondedAt = time.Now()
	// A rejection, e.g. by a gateway, may have no role header.
	if resp.hasResults() {
		n.isKnownVoter = resp.header.Get("X-Quorlite-Replica") == ""
	}
}

// recordClusterID records what n has reported, which is "" if it is starting. Only a listed node defines the cluster.
func (s *nodeSet) recordClusterID(n *node, clusterID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !n.isListed {
		n.clusterID, n.respondedAt = clusterID, time.Now()
	} else if clusterID != "" {
		s.clusterID = clusterID
	}
}

// setVoters replaces the discovered nodes.
func (s *nodeSet) setVoters(voters []voter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.allLocked()
	updated := map[string]*node{}
	for _, v := range voters {
		switch i := slices.IndexFunc(known, func(n *node) bool { return n.address == v.address }); {
		case i >= 0:
			updated[v.id] = known[i]
		case v.address != "":
			updated[v.id] = &node{address: v.address}
		case s.voters[v.id] != nil:
			updated[v.id] = s.voters[v.id]
		}
	}
	s.voters = updated
	if s.leader != nil && !s.mayFollowLocked(s.leader) {
		s.stopFollowingLocked(s.leader)
	}
	if !slices.Contains(s.allLocked(), s.selected) {
		s.selected = s.findReplacementLocked()
	}
	if !slices.Contains(s.allLocked(), s.local) {
		s.local = s.findReplacementLocked()
	}
}
