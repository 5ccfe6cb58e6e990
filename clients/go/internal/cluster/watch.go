package cluster

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"time"
)

const (
	// silenceMax is how long a live query waits for any data. A node sends a heartbeat every 2 seconds.
	silenceMax     = 6 * time.Second
	reconnectDelay = 100 * time.Millisecond
)

// Subscribe sends req like [Client.Send], and passes each line of the response to handle, except for heartbeats.
//
// It returns nil when handle returns false or the stream ends. See "Live queries" in docs/internals/retries.md.
func (c *Client) Subscribe(
	ctx context.Context, req *Request, retryTimeout time.Duration, handle func(line []byte) bool,
) error {
	var stream *exchange
	var lines *bufio.Reader
	req.Stream = func(body io.ReadCloser) error {
		stream = body.(*exchange)
		lines = bufio.NewReader(heartbeatReader{stream})
		// A stream starts with a heartbeat of one byte. The retry timeout runs until the first result begins.
		_, err := lines.Peek(2)
		return err
	}
	if _, err := c.Send(ctx, req, retryTimeout); err != nil {
		return err
	}
	defer stream.Close()
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			if err != io.EOF && ctx.Err() == nil {
				c.nodes.failOverFrom(stream.node)
			}
			return sleep(ctx, reconnectDelay)
		}
		if line = bytes.TrimSpace(line); len(line) > 0 && !handle(line) {
			return nil
		}
	}
}

// A heartbeatReader reads the body of an exchange without health checks, and fails after silenceMax.
type heartbeatReader struct{ exchange *exchange }

func (r heartbeatReader) Read(buffer []byte) (int, error) {
	timer := time.AfterFunc(silenceMax, func() { r.exchange.cancel(errUnresponsive) })
	defer timer.Stop()
	return r.exchange.body.Read(buffer)
}
