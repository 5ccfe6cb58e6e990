package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
)

const nextStepHeader = "X-Quorlite-Next"

// A step describes how a request continues after an attempt.
type step struct {
	isFinal       bool // no further attempt may follow
	mayHaveRun    bool // the attempt may have had an effect
	isNodeFailure bool // a node has failed during the attempt, possibly because of it
	staysOnNode   bool // the next attempt goes to the same node
}

// nodeSteps has the step for each value of the header X-Quorlite-Next.
var nodeSteps = map[string]step{
	"done":        {isFinal: true},
	"retry":       {},
	"refresh":     {staysOnNode: true},
	"resend":      {mayHaveRun: true},
	"resend-here": {mayHaveRun: true, isNodeFailure: true, staysOnNode: true},
}

// The steps for the failures that a node cannot report.
var (
	notSent        = step{}
	unresponsive   = step{mayHaveRun: true}
	connectionLost = step{mayHaveRun: true, isNodeFailure: true}
)

// A response is an HTTP response from a node or a gateway.
type response struct {
	status     int
	header     http.Header
	next       string // the header X-Quorlite-Next, which a gateway's own responses do not have
	received   []byte // the body, unless it is streamed
	isStreamed bool
}

func (r *response) isFromNode() bool { return r.next != "" }

func (r *response) hasResults() bool { return r.next == "done" && r.status == http.StatusOK }

func (r *response) step() step {
	switch known, isKnown := nodeSteps[r.next]; {
	case isKnown:
		return known
	case !r.isFromNode() && http.StatusBadGateway <= r.status && r.status <= http.StatusGatewayTimeout:
		return connectionLost
	default:
		isRejectedByGateway := !r.isFromNode() && 300 <= r.status && r.status < 500
		return step{isFinal: true, mayHaveRun: !isRejectedByGateway}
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
	detail := ""
	if !r.isFromNode() {
		detail = " from a gateway or another server"
	} else if r.status == http.StatusUnauthorized {
		detail = "; check the user and password, or the token"
	}
	return strings.TrimSpace(fmt.Sprintf("%.500s (status %d%s)", body.Error, r.status, detail))
}

// An attemptError is the failure of one attempt on one node.
type attemptError struct {
	step
	node       *node
	reason     string
	isTimeout  bool // connecting or a health check has timed out
	isFromNode bool // the node itself has reported the failure, so it is running
}

func (n *node) errorf(next step, format string, args ...any) *attemptError {
	return &attemptError{step: next, node: n, reason: fmt.Sprintf(format, args...)}
}

func (e *attemptError) Error() string { return e.node.address + ": " + e.reason }
