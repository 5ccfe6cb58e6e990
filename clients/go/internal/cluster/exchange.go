package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// A message is the content of one HTTP request. It is a GET request if it has no body.
type message struct {
	path   string // including the query string
	header http.Header
	body   []byte
	stream func(io.ReadCloser) error // see Request.Stream
}

// An exchange is one HTTP request to one node, and the body of its response.
//
// An exchange has no deadline, because the request may be waiting for the write lock or running a long statement.
// Instead, the node must pass health checks for as long as the exchange makes no progress.
type exchange struct {
	client  *Client
	node    *node
	timeout time.Duration // for connecting, and for each health check

	ctx    context.Context
	cancel context.CancelCauseFunc
	// peer is the remote IP address and port. It is nil until there is a connection on which the request may be sent.
	peer atomic.Pointer[string]
	body io.ReadCloser
}

// roundTrip sends msg to n once. Only a response with results can have a streamed body.
func (c *Client) roundTrip(
	ctx context.Context, n *node, timeout time.Duration, msg message,
) (*response, *attemptError) {
	x := &exchange{client: c, node: n, timeout: timeout}
	x.ctx, x.cancel = context.WithCancelCause(ctx)
	resp, err := x.run(msg)
	if err == nil {
		if !resp.isStreamed {
			x.Close()
		}
		return resp, nil
	}

	failure := x.classify(err)
	x.Close()
	if ctx.Err() != nil {
		c.failOverIfUnhealthy(x.healthTarget())
	} else if failure.mayHaveRun {
		// Idle connections to the same machine are probably broken too, and each would count as another node failure.
		c.transport.CloseIdleConnections()
	}
	return nil, failure
}

func (x *exchange) run(msg message) (*response, error) {
	// net/http repeats a POST request without an Idempotency-Key in only one case: it could not write a single byte to
	// a connection from its pool. It then calls GetConn again.
	ctx := httptrace.WithClientTrace(x.ctx, &httptrace.ClientTrace{
		GetConn: func(string) { x.peer.Store(nil) },
		GotConn: func(info httptrace.GotConnInfo) {
			peer := info.Conn.RemoteAddr().String()
			x.peer.Store(&peer)
		},
	})
	req, err := x.client.newHTTPRequest(withDialOptions(ctx, dialOptions{timeout: x.timeout}), x.node, msg)
	if err != nil {
		return nil, err
	}
	stop := x.monitorHealth()
	// Unlike an http.Client, the transport does not follow redirects.
	head, err := x.client.transport.RoundTrip(req)
	stop()
	if err != nil {
		return nil, err
	}

	x.body = head.Body
	resp := &response{status: head.StatusCode, header: head.Header, next: head.Header.Get(nextStepHeader)}
	if msg.stream != nil && resp.hasResults() {
		resp.isStreamed = true
		return resp, msg.stream(x)
	}
	resp.received, err = io.ReadAll(x)
	return resp, err
}

// Read reads the body of the response.
func (x *exchange) Read(buffer []byte) (int, error) {
	stop := x.monitorHealth()
	defer stop()
	return x.body.Read(buffer)
}

// Close ends the exchange. If the response is incomplete, it closes the connection, and the node cancels the statement.
func (x *exchange) Close() error {
	x.cancel(nil)
	if x.body != nil {
		x.body.Close()
	}
	return nil
}

func (x *exchange) classify(err error) *attemptError {
	var netErr net.Error
	switch isConnected := x.peer.Load() != nil; {
	case isConnected && errors.Is(context.Cause(x.ctx), errUnresponsive):
		return &attemptError{step: unresponsive, node: x.node, reason: errUnresponsive.Error(), isTimeout: true}
	case isConnected:
		return x.node.errorf(connectionLost, "lost the connection: %v", err)
	case errors.As(err, &netErr) && netErr.Timeout():
		reason := "could not connect within " + x.timeout.Round(time.Millisecond).String()
		return &attemptError{step: notSent, node: x.node, reason: reason, isTimeout: true}
	default:
		return x.node.errorf(notSent, "%v", err)
	}
}

func (c *Client) newHTTPRequest(ctx context.Context, n *node, msg message) (*http.Request, error) {
	method := http.MethodGet
	if msg.body != nil {
		method = http.MethodPost
	}
	origin := url.URL{Scheme: c.config.scheme(), Host: n.address}
	target := origin.String() + c.config.PathPrefix + msg.path
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(msg.body))
	if err != nil {
		return nil, err
	}
	// Some gateways compare the header with a host name that has no port.
	if origin.Scheme == "https" {
		req.Host = strings.TrimSuffix(n.address, ":443")
	} else {
		req.Host = strings.TrimSuffix(n.address, ":80")
	}
	maps.Copy(req.Header, msg.header)
	// Only these two requests can precede the admission of a discovered node.
	isAnonymous := msg.path == "/version" && !n.isListed || msg.path == "/readyz" && !c.nodes.isAdmitted(n)
	if c.config.Authorization != "" && !isAnonymous {
		req.Header.Set("Authorization", c.config.Authorization)
	}
	return req, nil
}
