package hrana

import (
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// A Cursor decodes the response to a cursor request while it arrives. The response has one JSON object per line:
//
//	{"baton":"…"}
//	{"type":"step_begin","cols":[…]}
//	{"type":"row","row":[…]}
//	{"type":"step_end"}
//
// An error can replace any line after the first. It is returned as an [*Error].
type Cursor struct {
	body    io.ReadCloser
	decoder *json.Decoder
	baton   string
	columns []Column
}

// An event is one line of the response.
type event struct {
	Baton string   `json:"baton"`
	Type  string   `json:"type"`
	Cols  []Column `json:"cols"`
	Row   []cell   `json:"row"`
	Error *Error   `json:"error"`
}

// OpenCursor reads the response to a request from [EncodeCursor] up to its first row. It closes body if it fails.
func OpenCursor(body io.ReadCloser) (*Cursor, error) {
	c := &Cursor{body: body, decoder: json.NewDecoder(body)}
	for {
		e, err := c.readEvent()
		if err != nil {
			body.Close()
			return nil, err
		}
		if e.Baton != "" {
			c.baton = e.Baton
		}
		if e.Type == "step_begin" {
			c.columns = e.Cols
			return c, nil
		}
	}
}

// Baton returns the baton for the next request, which can be sent while the cursor is still open.
func (c *Cursor) Baton() string { return c.baton }

// Columns returns the columns of the result.
func (c *Cursor) Columns() []Column { return c.columns }

// Next decodes the next row into dest. It returns io.EOF only if the server has reported the end of the result.
func (c *Cursor) Next(dest []driver.Value) error {
	for {
		e, err := c.readEvent()
		if err != nil {
			return err
		}
		switch e.Type {
		case "row":
			return decodeRow(e.Row, dest)
		case "step_end":
			// The result is complete. Reading to the end only allows the HTTP connection to be reused.
			_, _ = io.Copy(io.Discard, c.body)
			return io.EOF
		}
	}
}

// Close discards the remaining rows.
func (c *Cursor) Close() error { return c.body.Close() }

func (c *Cursor) readEvent() (event, error) {
	var e event
	if err := c.decoder.Decode(&e); err != nil {
		if errors.Is(err, io.EOF) {
			// To database/sql, io.EOF would mean that the result is complete.
			err = io.ErrUnexpectedEOF
		}
		return e, fmt.Errorf("could not receive the rest of the result: %w", err)
	}
	if e.Error != nil {
		return e, e.Error
	}
	return e, nil
}
