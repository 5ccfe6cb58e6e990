// Package cluster sends HTTP requests to whichever node of a cluster is available, and resends them as
// docs/internals/retries.md specifies.
//
// The contract has one rule: send the same bytes with the same key to the next node, and mark the request as a resend.
// The server then applies the request's write or COMMIT at most once, and reports the true outcome.
//
// A node states the next step in the header X-Quorlite-Next, so the client classifies only transport errors and the
// responses of gateways. Envoy, for example, responds with 503 if the node crashes after it has committed a write.
package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// cleanupTimeout limits a cleanup task, and therefore how long Close can block. If the task does not finish, the server
// performs the same cleanup after its own timeouts.
const cleanupTimeout = 10 * time.Second

// ErrUnavailable means that no node could handle a request within the retry timeout.
var ErrUnavailable = errors.New("no node is available")

// Config describes how to reach a cluster.
type Config struct {
	// Addresses are the listed nodes, as returned by [ParseAddress]. There must be at least one.
	Addresses []string
	// PathPrefix is the path under which a gateway serves the cluster, without a final slash.
	PathPrefix string
	// Authorization is the value of the Authorization header, if any.
	Authorization string
	// LoadTLSConfig is called for each new connection, and must return a new value. It is nil for plain HTTP.
	LoadTLSConfig func() (*tls.Config, error)
	// Discover enables following the leader, and failover to nodes that are not listed.
	Discover bool
	// ReadsLocally is true at the consistency levels none and auto. See "Local reads" in docs/internals/retries.md.
	ReadsLocally bool
}

func (c *Config) scheme() string {
	if c.LoadTLSConfig != nil {
		return "https"
	}
	return "http"
}

// allowsDiscovery is false behind a path prefix, because the gateway selects the node.
func (c *Config) allowsDiscovery() bool { return c.Discover && c.PathPrefix == "" }

// A Client sends requests to a cluster. It is safe for concurrent use.
type Client struct {
	config        Config
	nodes         *nodeSet
	transport     *http.Transport
	isInitialized atomic.Bool

	// healthTransport opens a new connection for each probe.
	healthTransport *http.Transport

	// lifetime is canceled by Close. It stops the background requests, but not the callers' requests.
	lifetime    context.Context
	endLifetime context.CancelFunc
	tasks       sync.WaitGroup
	tasksMu     sync.Mutex // orders the start of a task with the end of the lifetime

	mu              sync.Mutex
	recentIndex     uint64 // the latest X-Quorlite-Key-Since from a node
	indexReceivedAt time.Time
	nextDiscoveryAt time.Time
	healthChecks    map[healthTarget]*healthCheck
}

// NewClient returns a client that has not connected yet. Call [Client.Initialize] before the first request.
func NewClient(config Config) *Client {
	c := &Client{
		config:          config,
		nodes:           newNodeSet(config),
		transport:       newTransport(config.LoadTLSConfig),
		healthTransport: newTransport(config.LoadTLSConfig),
		recentIndex:     1,
		healthChecks:    map[healthTarget]*healthCheck{},
	}
	c.healthTransport.DisableKeepAlives = true
	c.lifetime, c.endLifetime = context.WithCancel(context.Background())
	return c
}

// Close waits for the cleanup tasks, stops all other goroutines, and closes the idle connections.
func (c *Client) Close() {
	c.tasksMu.Lock()
	c.endLifetime()
	c.tasksMu.Unlock()
	c.tasks.Wait()
	c.transport.CloseIdleConnections()
	c.healthTransport.CloseIdleConnections()
}

// CleanUp runs task in the background, for a caller that must not wait, e.g. because its context was canceled.
func (c *Client) CleanUp(task func(context.Context)) {
	c.startTask(func() {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		task(ctx)
	})
}

// startTask runs task in a goroutine for which Close waits, unless Close has already been called.
func (c *Client) startTask(task func()) {
	c.tasksMu.Lock()
	defer c.tasksMu.Unlock()
	if c.lifetime.Err() != nil {
		go task()
		return
	}
	c.tasks.Go(task)
}

// sleep waits for the duration, or until ctx is done. It returns ctx.Err().
func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err()
}
