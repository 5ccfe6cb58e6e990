package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

const (
	// deadPeerTimeout is how long a peer can leave data or keepalives unacknowledged. A health check cannot replace it,
	// because the check's connection may lead to another machine, e.g. behind a Kubernetes Service.
	deadPeerTimeout = 10 * time.Second

	// All sessions share the HTTP connections. The limit is high, so that a busy pool does not keep reconnecting.
	idleConnectionsMax    = 256
	idleConnectionTimeout = 90 * time.Second
)

// dialOptions are the settings for a new connection that differ between requests. They are passed in the request's
// context, because http.Transport has no other way to give them to its dial function.
type dialOptions struct {
	timeout time.Duration // includes the DNS lookup and the TLS handshake
	peer    string        // if set, replaces the address in the URL
}

type dialOptionsKey struct{}

func withDialOptions(ctx context.Context, options dialOptions) context.Context {
	return context.WithValue(ctx, dialOptionsKey{}, options)
}

// newTransport returns a transport that uses only HTTP/1.1, and ignores the proxies in the environment. With HTTP/2,
// net/http has further rules for repeating requests, and one broken connection would affect all sessions.
func newTransport(loadTLSConfig func() (*tls.Config, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			dialer, target := newDialer(ctx, address)
			return dialer.DialContext(ctx, network, target)
		},
		DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			config, err := loadTLSConfig()
			if err != nil {
				return nil, err
			}
			host, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			config.ServerName = cmp.Or(config.ServerName, host)
			config.NextProtos = []string{"http/1.1"}
			dialer, target := newDialer(ctx, address)
			return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, network, target)
		},
		DisableCompression:  true,
		MaxIdleConnsPerHost: idleConnectionsMax,
		IdleConnTimeout:     idleConnectionTimeout,
	}
}

// newDialer applies the dialOptions in ctx, and returns the dialer and the address to dial.
func newDialer(ctx context.Context, address string) (dialer *net.Dialer, target string) {
	options, _ := ctx.Value(dialOptionsKey{}).(dialOptions)
	const keepAliveProbes = 5
	dialer = &net.Dialer{
		Timeout: options.timeout,
		Control: setUserTimeout,
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     deadPeerTimeout - keepAliveProbes*time.Second,
			Interval: time.Second,
			Count:    keepAliveProbes,
		},
	}
	return dialer, cmp.Or(options.peer, address)
}
