package testnode

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// A Relay forwards requests to a node, and can interfere with them. Unlike the relay in tests/drivers/retry_contract,
// it keeps connections open between requests.
type Relay struct {
	URL  string
	Node *Node

	mu       sync.Mutex
	requests []Request
	pattern  []byte
	fault    fault
	isFrozen bool
}

// A Request is a request that a [Relay] has received.
type Request struct {
	URI, Body, Mark string
}

// A fault handles the node's response instead of the relay, which then closes the connection.
type fault func(w http.ResponseWriter, req *http.Request, resp *http.Response)

// StartRelay starts a relay, which stops at the end of the test.
func StartRelay(t *testing.T, node *Node) *Relay {
	relay := &Relay{Node: node}
	server := httptest.NewServer(relay)
	t.Cleanup(server.Close)
	relay.URL = server.URL
	return relay
}

// LoseResponse closes the connection of the next request that contains pattern, after the node has executed it.
func (r *Relay) LoseResponse(pattern string) {
	r.inject(pattern, func(http.ResponseWriter, *http.Request, *http.Response) {})
}

// TruncateResponse closes the connection of the next request that contains pattern, after sizeBytes of the response.
func (r *Relay) TruncateResponse(pattern string, sizeBytes int64) {
	r.inject(pattern, func(w http.ResponseWriter, _ *http.Request, resp *http.Response) {
		// The connection is closed after an error too.
		_ = forward(w, resp, io.LimitReader(resp.Body, sizeBytes))
	})
}

// ReplaceResponse sends body instead of the node's body for the next request that contains pattern.
func (r *Relay) ReplaceResponse(pattern, body string) {
	r.inject(pattern, func(w http.ResponseWriter, _ *http.Request, resp *http.Response) {
		resp.Header.Set("Content-Length", strconv.Itoa(len(body)))
		if forward(w, resp, strings.NewReader(body)) == nil {
			w.(http.Flusher).Flush()
		}
	})
}

// CancelAfterExecution calls cancel after the node has executed the next request that contains pattern. The client
// never receives the response.
func (r *Relay) CancelAfterExecution(pattern string, cancel func()) {
	r.inject(pattern, func(_ http.ResponseWriter, req *http.Request, _ *http.Response) {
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

func (r *Relay) inject(pattern string, fault fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pattern, r.fault = []byte(pattern), fault
}

// record stores a request, and returns what to do with it.
func (r *Relay) record(req *http.Request, body []byte) (fault fault, isFrozen bool) {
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
	// The client's timeout would cut off a large response that is still making progress.
	resp, err := client.Transport.RoundTrip(forwarded)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer resp.Body.Close()
	if fault != nil {
		fault(w, req, resp)
		panic(http.ErrAbortHandler)
	}
	if err := forward(w, resp, resp.Body); err != nil {
		panic(http.ErrAbortHandler)
	}
}

// forward sends the status and the headers of resp, followed by body.
func forward(w http.ResponseWriter, resp *http.Response, body io.Reader) error {
	maps.Copy(w.Header(), resp.Header)
	w.Header().Del("Connection")
	w.WriteHeader(resp.StatusCode)
	_, err := io.Copy(w, body)
	return err
}
