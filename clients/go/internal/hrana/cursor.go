package hrana

import (
	"bufio"
	"database/sql/driver"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
)

// valueOverheadBytes is the approximate size of a decoded value, without its text or BLOB. The server counts the same
// amount toward its limit for a result in a transaction.
const valueOverheadBytes = 40

// ErrTruncated means that the response to a cursor request has ended before its result was complete.
var ErrTruncated = errors.New("could not receive the rest of the result")

// IsLeaderLost reports whether a follower has ended a cursor because it lost the leader that was running the query.
func IsLeaderLost(err error) bool {
	reported, ok := errors.AsType[*Error](err)
	return ok && reported.ReasonCode == "LEADER_LOST"
}

// A Cursor decodes the response to a cursor request while it arrives. The response has one JSON value per line:
//
//	{"baton":"…"}
//	{"type":"step_begin","cols":[…]}
//	[1,"a row"]
//	{"type":"step_end"}
//
// An error can replace any line after the first. It is returned as an [*Error].
type Cursor struct {
	body    io.ReadCloser
	lines   *bufio.Reader
	baton   string
	columns []Column

	buffered   [][]byte // the encoded rows that Next returns before it reads from body
	isComplete bool     // whether the server has reported the end of the result
}

// An event is one line of the response.
type event struct {
	Baton string   `json:"baton"`
	Type  string   `json:"type"`
	Cols  []Column `json:"cols"`
	Error *Error   `json:"error"`

	row []byte // the whole line if it is a row
}

// OpenCursor reads the response to a request from [EncodeCursor] until the result is complete, or its rows exceed
// bufferBytes. Any error up to that point is returned instead of the rows. It closes body if it fails.
func OpenCursor(body io.ReadCloser, bufferBytes int) (*Cursor, error) {
	c := &Cursor{body: body, lines: bufio.NewReader(body)}
	err := c.readColumns()
	if err == nil {
		err = c.fillBuffer(bufferBytes)
	}
	if err != nil {
		body.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cursor) readColumns() error {
	for {
		e, err := c.readEvent()
		if err != nil {
			return err
		}
		if e.Baton != "" {
			c.baton = e.Baton
		}
		if e.Type == "step_begin" {
			c.columns = e.Cols
			return nil
		}
	}
}

func (c *Cursor) fillBuffer(bufferBytes int) error {
	for sizeBytes := 0; sizeBytes <= bufferBytes; {
		switch row, err := c.readRow(); err {
		case nil:
			c.buffered = append(c.buffered, row)
			// A BLOB has three quarters of the size of its Base64 encoding.
			sizeBytes += len(c.columns)*valueOverheadBytes + len(row)*3/4
		case io.EOF:
			return nil
		default:
			return err
		}
	}
	return nil
}

// Baton returns the baton for the next request, which can be sent while the cursor is still open.
func (c *Cursor) Baton() string { return c.baton }

// Columns returns the columns of the result.
func (c *Cursor) Columns() []Column { return c.columns }

// Next stores the next row in dest. It returns io.EOF only if the server has reported the end of the result.
func (c *Cursor) Next(dest []driver.Value) error {
	if len(c.buffered) == 0 {
		row, err := c.readRow()
		if err != nil {
			return err
		}
		return DecodeRow(row, dest)
	}
	row := c.buffered[0]
	c.buffered[0] = nil // The slice's array would otherwise keep the row in memory.
	c.buffered = c.buffered[1:]
	return DecodeRow(row, dest)
}

// Close discards the remaining rows.
func (c *Cursor) Close() error {
	c.buffered = nil
	return c.body.Close()
}

func (c *Cursor) readRow() ([]byte, error) {
	for !c.isComplete {
		e, err := c.readEvent()
		if err != nil {
			return nil, err
		}
		switch {
		case e.row != nil:
			return e.row, nil
		case e.Type == "step_end":
			c.isComplete = true
			// Reading to the end only allows the HTTP connection to be reused.
			_, _ = io.Copy(io.Discard, c.body)
		}
	}
	return nil, io.EOF
}

func (c *Cursor) readEvent() (event, error) {
	line, err := c.lines.ReadBytes('\n')
	if err != nil {
		if errors.Is(err, io.EOF) {
			// To database/sql, io.EOF would mean that the result is complete.
			err = io.ErrUnexpectedEOF
		}
		return event{}, fmt.Errorf("%w: %w", ErrTruncated, err)
	}
	if line[0] == '[' {
		return event{row: line}, nil
	}
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		return e, fmt.Errorf("could not decode the response: %w", err)
	}
	if e.Error != nil {
		return e, e.Error
	}
	return e, nil
}
