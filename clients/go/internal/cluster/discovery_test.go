package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quorlite/internal/testnode"
)

func TestAllVotersAreDiscovered(t *testing.T) {
	var addresses []string
	for _, n := range testnode.StartCluster(t) {
		addresses = append(addresses, strings.TrimPrefix(n.URL, "http://"))
	}
	client := NewClient(Config{Addresses: addresses[:1], Discover: true})
	defer client.Close()
	testnode.WaitFor(t, "the other nodes are discovered and verified", func() bool {
		client.discover(t.Context())
		var usable []string
		for _, n := range client.nodes.voters {
			if client.admit(t.Context(), n, nodeTimeoutFirst) == nil {
				usable = append(usable, n.address)
			}
		}
		slices.Sort(usable)
		return slices.Equal(usable, slices.Sorted(slices.Values(addresses)))
	})
}

// A fakeNode responds to the requests of discovery, and counts all other requests.
type fakeNode struct {
	*httptest.Server
	requests atomic.Int64
}

func startFakeNode(t *testing.T, clusterID, otherURL string) *fakeNode {
	n := &fakeNode{}
	n.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Quorlite-Next", "done")
		switch r.URL.Path {
		case "/version", "/readyz":
			w.Header().Set(clusterIDHeader, clusterID)
			fmt.Fprint(w, "Quorlite fake")
		case "/nodes":
			const members = `{"nodes": [{"id": "1", "voter": true}, {"id": "2", "voter": true, "api_addr": %q}]}`
			fmt.Fprintf(w, members, otherURL)
		default:
			n.requests.Add(1)
		}
	}))
	t.Cleanup(n.Close)
	return n
}

func TestDiscoveredNodeMustBeUsable(t *testing.T) {
	for _, test := range []struct {
		name, clusterID, scheme string
		discover, isUsed        bool
	}{
		{"same cluster", "a", "http", true, true},
		{"other cluster", "b", "http", true, false},
		{"no cluster ID", "", "http", true, false},
		{"other scheme", "a", "https", true, false},
		{"discovery disabled", "a", "http", false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			discovered := startFakeNode(t, test.clusterID, "")
			listed := startFakeNode(t, "a", strings.Replace(discovered.URL, "http", test.scheme, 1))
			client := NewClient(Config{Addresses: []string{listed.Listener.Addr().String()}, Discover: test.discover})
			defer client.Close()
			if err := client.Initialize(t.Context(), time.Minute); err != nil {
				t.Fatal(err)
			}
			listed.Close()

			// Each request makes one attempt, and then selects the next node.
			var err error
			for range 2 {
				_, err = client.Send(t.Context(), &Request{Path: "/sql", Body: []byte("{}")}, 0)
			}
			if isUsed := discovered.requests.Load() > 0; isUsed != test.isUsed {
				t.Errorf("the discovered node was used: %t", isUsed)
			}
			if errors.Is(err, ErrUnavailable) == test.isUsed {
				t.Errorf("Send returned %v", err)
			}
		})
	}
}

func TestOtherServersAreRejected(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client := NewClient(Config{Addresses: []string{server.Listener.Addr().String()}})
	defer client.Close()
	err := client.Initialize(t.Context(), time.Hour)
	if err == nil || !strings.Contains(err.Error(), "not a Quorlite node") {
		t.Errorf("Initialize returned %v", err)
	}
}

func TestIdleAddressReceivesNoCredentialsWhileItIsCheckedAgain(t *testing.T) {
	var once sync.Once
	checked := make(chan struct{})
	stranger := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("%s received the credentials", r.URL.Path)
		}
		if r.URL.Path == "/readyz" {
			once.Do(func() { close(checked) })
		}
		<-checked
	}))
	defer stranger.Close()
	client := NewClient(Config{Addresses: []string{"127.0.0.1:1"}, Authorization: "Bearer secret", Discover: true})
	defer client.Close()
	client.nodes.clusterID = "ours"
	idle := &node{address: stranger.Listener.Addr().String(), clusterID: "ours"}
	if client.admit(t.Context(), idle, nodeTimeoutFirst) == nil {
		t.Error("an address without a cluster ID was admitted")
	}
}
