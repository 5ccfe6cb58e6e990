package cluster

import (
	"crypto/rand"
	"io"
	"net/http"
	"strconv"
)

// NodeFailuresMax is the number of node failures after which a request is not executed again, because the request may
// be what crashes the nodes.
const NodeFailuresMax = 2

// A Request is a POST request, and the history of its attempts.
type Request struct {
	Path string
	Body []byte
	// MayCommit is true if the request can change the database permanently.
	MayCommit bool
	// Stream, if set, receives the body of a successful response while it arrives, and must close it eventually. An
	// error counts as a lost connection, so the request is resent. After Stream has returned nil, nothing is resent.
	Stream func(body io.ReadCloser) error
	// Route is updated by each attempt. Copy it to a later request to send that request to the same node.
	Route Route
	// NodeFailures counts the nodes that have failed while they were handling the request.
	NodeFailures int

	key string
	// keySince is a log index from before any attempt that may have run. The cluster uses it to detect an expired key.
	keySince           uint64
	attempts           int
	mayHaveRun         bool
	hasMetGatewayError bool
}

// MayHaveRun reports whether any attempt may have had an effect.
func (r *Request) MayHaveRun() bool { return r.mayHaveRun }

// ForbidExecution makes further attempts only determine the outcome of the earlier attempts, and prevent them from
// committing later.
func (r *Request) ForbidExecution() { r.NodeFailures = NodeFailuresMax }

// startAttempt returns the HTTP message for the next attempt.
func (r *Request) startAttempt(recentIndex uint64) message {
	if r.key == "" {
		r.key = rand.Text()
	}
	mark := "resend"
	switch {
	case !r.mayHaveRun:
		mark, r.keySince = "first", recentIndex
	case r.NodeFailures >= NodeFailuresMax:
		mark = "resolve"
	}
	header := http.Header{
		"Content-Type": {"application/json"},
		// Idempotency-Key would be wrong for two reasons. The server would continue a write after its context is
		// canceled, and net/http would resend the request on its own, without changing the mark.
		"X-Quorlite-Proxy-Key":      {r.key},
		"X-Quorlite-Key-Since":      {strconv.FormatUint(r.keySince, 10)},
		"X-Quorlite-Attempt":        {mark},
		"X-Quorlite-Attempt-Number": {strconv.Itoa(r.attempts)},
	}
	r.attempts++
	return message{path: r.Path, header: header, body: r.Body, stream: r.Stream}
}

func (r *Request) recordStep(next step) {
	r.mayHaveRun = r.mayHaveRun || next.mayHaveRun
	if next.isNodeFailure {
		r.NodeFailures++
	}
}

func (r *Request) recordResponse(resp *response) {
	r.recordStep(resp.step())
	r.hasMetGatewayError = r.hasMetGatewayError || !resp.isFromNode()
	if resp.next == "done" {
		// This response is the outcome of all attempts.
		r.mayHaveRun = resp.hasResults()
	}
}
