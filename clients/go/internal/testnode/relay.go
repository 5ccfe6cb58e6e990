package testnode

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A Relay forwards requests to a node, and can interfere with them. Unlike the relay in tests/contract, it keeps
// connections open between requests.
type Relay struct {
	URL  string
	Node *Node

	mu       sync.Mutex
	requests []Request
	pattern  []byte
	fault    func(*http.Request)
	isFrozen bool
}

// A Request is a request that a [Relay] has received.
type Request struct {
	URI, Body, Mark string
}

// StartRelay starts a relay, which stops at the end of the test.
func StartRelay(t *testing.T, node *Node) *Relay {
	relay := &Relay{Node: node}
	server := httptest.NewServer(relay)
	t.Cleanup(server.Close)
	relay.URL = server.URL
	return relay
}

// LoseResponse closes the connection of the next request that contains pattern, after the node has executed it.
func (r *Relay) LoseResponse(pattern string) { r.inject(pattern, func(*http.Request) {}) }

// CancelAfterExecution calls cancel after the node has executed the next request that contains pattern. The client
// never receives the response.
func (r *Relay) CancelAfterExecution(pattern string, cancel func()) {
	r.inject(pattern, func(req *http.Request) {
		cancel()
		<-req.Context().Done()
	})
}

// Freeze makes the relay ignore all further requests, without closing their connections.
func (r *Relay) Freeze() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isFrozen = true
}

// Requests returns the requests so far whose body contains pattern.
func (r *Relay) Requests(pattern string) []Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.requests), func(req Request) bool {
		return !strings.Contains(req.Body, pattern)
	})
}

func (r *Relay) inject(pattern string, fault func(*http.Request)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pattern, r.fault = []byte(pattern), fault
}

// record stores a request, and returns what to do with it.
func (r *Relay) record(req *http.Request, body []byte) (fault func(*http.Request), isFrozen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, Request{req.RequestURI, string(body), req.Header.Get("X-Quorlite-Attempt")})
	if bytes.Contains(body, r.pattern) {
		fault, r.fault = r.fault, nil
	}
	return fault, r.isFrozen
}

// ServeHTTP forwards one request. A panic with ErrAbortHandler closes the connection.
func (r *Relay) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	fault, isFrozen := r.record(req, body)
	if isFrozen {
		<-req.Context().Done()
		panic(http.ErrAbortHandler)
	}

	target := r.Node.URL + req.RequestURI
	forwarded, err := http.NewRequestWithContext(req.Context(), req.Method, target, bytes.NewReader(body))
	if err != nil {
		panic(err)
	}
	forwarded.Header = req.Header
	resp, err := client.Do(forwarded)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer resp.Body.Close()
	if fault != nil {
		fault(req)
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), resp.Header)
	w.Header().Del("Connection")
	w.WriteHeader(resp.StatusCode)
	if _, err := io.Copy(w, resp.Body); err != nil {
		panic(http.ErrAbortHandler)
	}
}
