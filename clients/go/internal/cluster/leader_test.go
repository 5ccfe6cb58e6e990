package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quorlite/internal/testnode"
)

// The servers of a fakeCluster.
const (
	voterA = iota
	voterB
	voterC
	readReplica
	gateway // forwards to the leader
	serverCount
)

// A fakeCluster responds to each request for /sql with the number of the server that has received it.
type fakeCluster struct {
	servers [serverCount]*httptest.Server
	leader  atomic.Int64
	// isReplicaCutOff makes the read replica respond like a node without a leader.
	isReplicaCutOff atomic.Bool
	// hasCredentials records which servers have received an Authorization header.
	hasCredentials [serverCount]atomic.Bool

	// These settings must not change after the client has started.
	deniesStatus     bool
	isLeaderForeign  bool // whether the leader's address leads to another cluster
	advertisedScheme string
}

func startFakeCluster(t *testing.T, leader int64) *fakeCluster {
	f := &fakeCluster{advertisedScheme: "http"}
	f.leader.Store(leader)
	for i := range f.servers {
		f.servers[i] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			f.respond(w, r, i)
		}))
		t.Cleanup(f.servers[i].Close)
	}
	return f
}

func (f *fakeCluster) advertisedURL(server int) string {
	return f.advertisedScheme + "://" + f.servers[server].Listener.Addr().String()
}

func (f *fakeCluster) respond(w http.ResponseWriter, r *http.Request, server int) {
	leader := int(f.leader.Load())
	if r.Header.Get("Authorization") != "" {
		f.hasCredentials[server].Store(true)
	}
	w.Header().Set("X-Quorlite-Next", "done")
	if server == leader || server == gateway {
		w.Header().Set("X-Quorlite-Leader", f.advertisedURL(leader))
	}
	w.Header().Set(clusterIDHeader, "same")
	if server == leader && f.isLeaderForeign {
		w.Header().Set(clusterIDHeader, "other")
	}
	switch path := strings.TrimPrefix(r.URL.Path, "/prefix"); {
	case server == readReplica && f.isReplicaCutOff.Load():
		w.Header().Set("X-Quorlite-Next", "retry")
		w.WriteHeader(http.StatusServiceUnavailable)
	case path == "/version" || path == "/readyz":
		fmt.Fprint(w, "Quorlite fake")
	case path == "/sql":
		fmt.Fprint(w, server)
	case f.deniesStatus:
		w.WriteHeader(http.StatusUnauthorized)
	default:
		var members []map[string]any
		for i := range gateway {
			member := map[string]any{"id": strconv.Itoa(i), "api_addr": f.advertisedURL(i), "voter": i != readReplica}
			members = append(members, member)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"nodes": members}) // The client reports a missing response.
	}
}

func (f *fakeCluster) connect(t *testing.T, config Config, listed ...int) *Client {
	for _, server := range listed {
		config.Addresses = append(config.Addresses, f.servers[server].Listener.Addr().String())
	}
	client := NewClient(config)
	t.Cleanup(client.Close)
	if err := client.Initialize(t.Context(), testnode.Timeout); err != nil {
		t.Fatal(err)
	}
	return client
}

// send returns the server that has received a request on route, after any search for the leader has ended.
func send(t *testing.T, client *Client, route *Route) int {
	t.Helper()
	req := &Request{Path: "/sql", Body: []byte("{}"), Route: *route}
	body, err := client.Send(t.Context(), req, testnode.Timeout)
	if err != nil {
		t.Fatal(err)
	}
	client.tasks.Wait()
	*route = req.Route
	return int(body[0] - '0')
}

func wantServer(t *testing.T, client *Client, route Route, want int) {
	t.Helper()
	if got := send(t, client, &route); got != want {
		t.Errorf("server %d received the request, want server %d", got, want)
	}
}

func TestWhenTheLeaderIsFollowed(t *testing.T) {
	denyStatus := func(f *fakeCluster, _ *Config) { f.deniesStatus = true }
	for _, test := range []struct {
		name   string
		listed []int
		change func(*fakeCluster, *Config)
		want   int
	}{
		{"listed leader", []int{voterA, voterC}, nil, voterC},
		{"discovered leader", []int{voterA}, nil, voterC},
		{"gateway and voter", []int{gateway, voterA}, nil, voterC},
		{"gateway", []int{gateway}, nil, gateway},
		{"read replica", []int{readReplica}, nil, readReplica},
		{"read replica and gateway", []int{readReplica, gateway}, nil, readReplica},
		{"listed leader without permission", []int{voterA, voterC}, denyStatus, voterC},
		{"unlisted leader without permission", []int{voterA}, denyStatus, voterA},
		{"no discovery", []int{voterA, voterC}, func(_ *fakeCluster, c *Config) { c.Discover = false }, voterA},
		{"path prefix", []int{voterA, voterC}, func(_ *fakeCluster, c *Config) { c.PathPrefix = "/prefix" }, voterA},
		{"other scheme", []int{voterA, voterC}, func(f *fakeCluster, _ *Config) { f.advertisedScheme = "https" }, voterA},
		{"other cluster", []int{voterA}, func(f *fakeCluster, _ *Config) { f.isLeaderForeign = true }, voterA},
		{"unreachable leader", []int{voterA}, func(f *fakeCluster, _ *Config) { f.servers[voterC].Close() }, voterA},
	} {
		t.Run(test.name, func(t *testing.T) {
			f, config := startFakeCluster(t, voterC), Config{Discover: true}
			if test.change != nil {
				test.change(f, &config)
			}
			client := f.connect(t, config, test.listed...)
			send(t, client, &Route{})
			wantServer(t, client, Route{}, test.want)
			wantServer(t, client, Route{IsLocalRead: true}, test.listed[0])
		})
	}
}

func TestSearchSendsNoCredentialsToOtherAddresses(t *testing.T) {
	f := startFakeCluster(t, voterC)
	client := f.connect(t, Config{Discover: true, Authorization: "Bearer secret"}, voterA)
	send(t, client, &Route{})
	wantServer(t, client, Route{}, voterC)
	if f.hasCredentials[voterB].Load() {
		t.Error("a discovered follower has received the credentials")
	}
}

func TestOnlyNewWorkMovesAfterAnElection(t *testing.T) {
	f := startFakeCluster(t, voterB)
	client := f.connect(t, Config{Discover: true}, voterA)
	send(t, client, &Route{})
	var transaction Route
	send(t, client, &transaction)

	f.leader.Store(voterC)
	testnode.WaitFor(t, "new work goes to the new leader", func() bool { return send(t, client, &Route{}) == voterC })
	wantServer(t, client, transaction, voterB)
	f.servers[voterB].Close()
	wantServer(t, client, transaction, voterC)
}

func TestWorkReturnsToTheListedNodeIfTheLeaderFails(t *testing.T) {
	f := startFakeCluster(t, voterC)
	client := f.connect(t, Config{Discover: true}, voterA)
	send(t, client, &Route{})
	wantServer(t, client, Route{}, voterC)
	f.servers[voterC].Close()
	wantServer(t, client, Route{}, voterA)
}

func TestRequestsReturnToARecoveredListedNode(t *testing.T) {
	for _, test := range []struct {
		listed      []int
		isLocalRead bool
	}{
		{[]int{readReplica}, false},
		{[]int{readReplica}, true},
		{[]int{readReplica, voterA}, true},
	} {
		f := startFakeCluster(t, voterC)
		client := f.connect(t, Config{Discover: true, ReadsLocally: test.isLocalRead}, test.listed...)
		isOnReplica := func() bool { return send(t, client, &Route{IsLocalRead: test.isLocalRead}) == readReplica }
		f.isReplicaCutOff.Store(true)
		for range 2 {
			if isOnReplica() {
				t.Fatalf("%+v: the client has not failed over", test)
			}
		}
		f.isReplicaCutOff.Store(false)
		testnode.WaitFor(t, fmt.Sprintf("%+v returns to the read replica", test), isOnReplica)
	}
}

func TestRequestsDoNotReturnToAnotherServer(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	config := Config{Addresses: []string{other.Listener.Addr().String()}, ReadsLocally: true}
	client := startFakeCluster(t, voterC).connect(t, config, voterA)
	for range 2 {
		wantServer(t, client, Route{IsLocalRead: true}, voterA)
	}
}

func TestLeaderSearchBacksOff(t *testing.T) {
	nodes := newNodeSet(Config{Addresses: []string{"a:1", "b:1"}})
	// measureInterval advances the time by moving the last search into the past.
	measureInterval := func() (seconds float64) {
		for ; nodes.claimLeaderSearch() == nil; seconds += 0.5 {
			nodes.searchedAt = nodes.searchedAt.Add(-time.Second / 2)
		}
		return seconds
	}
	var intervals []float64
	for range 7 {
		intervals = append(intervals, measureInterval())
	}
	nodes.recordLeader(nodes.listed[1])
	nodes.recordFollower(nodes.listed[1])
	intervals = append(intervals, measureInterval(), measureInterval())
	if !slices.Equal(intervals, []float64{0, 1, 2, 4, 8, 10, 10, 0.5, 1}) {
		t.Errorf("the intervals were %v", intervals)
	}
}
