package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

// A response is an HTTP response from a node or a gateway.
type response struct {
	status     int
	header     http.Header
	received   []byte // the body, unless it is streamed
	isStreamed bool
}

// isFromNode reports whether a node has sent the response, and not a gateway such as nginx.
func (r *response) isFromNode() bool { return len(r.header.Values("X-Rqlite-Version")) > 0 }

// isUnavailable reports whether the status is 502, 503 or 504.
func (r *response) isUnavailable() bool {
	return http.StatusBadGateway <= r.status && r.status <= http.StatusGatewayTimeout
}

// isIndexOutdated reports whether a node has rejected a first attempt, because its X-Quorlite-Key-Since is too old.
func (r *response) isIndexOutdated() bool {
	return r.status == http.StatusPreconditionFailed && r.isFromNode()
}

// provesNoEffect reports whether the response proves that its own attempt had no effect.
func (r *response) provesNoEffect() bool {
	switch r.status {
	case http.StatusServiceUnavailable:
		return r.isFromNode()
	case http.StatusUnprocessableEntity:
		return !r.isFromNode()
	default:
		return 300 <= r.status && r.status < 500
	}
}

// describe returns the error message in the response, and its status.
func (r *response) describe() string {
	var body struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(r.received, &body) != nil || body.Error == "" {
		body.Error = string(bytes.TrimSpace(r.received))
	}
	return strings.TrimSpace(fmt.Sprintf("%.500s (status %d)", body.Error, r.status))
}

// failureKind is the way in which an attempt has failed.
type failureKind int

const (
	notSent           failureKind = iota // the connection could not be established, or the node is not usable
	connectTimeout                       // the connection could not be established in time
	unresponsive                         // the node failed a health check while the request was waiting
	connectionLost                       // the connection was lost before the response was complete
	unavailableStatus                    // a node or a gateway responded, but could not handle the request
)

// An attemptError is the failure of one attempt on one node.
type attemptError struct {
	node   *node
	kind   failureKind
	reason string
}

func (n *node) errorf(kind failureKind, format string, args ...any) *attemptError {
	return &attemptError{node: n, kind: kind, reason: fmt.Sprintf(format, args...)}
}

func (e *attemptError) Error() string { return e.node.address + ": " + e.reason }

func (e *attemptError) isTimeout() bool { return e.kind == connectTimeout || e.kind == unresponsive }

func (e *attemptError) mayHaveArrived() bool {
	return e.kind == unresponsive || e.kind == connectionLost
}
