package quorlite

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

// Watch yields all rows of a query, and then all rows again whenever they change. The values have the types that
// [sql.Rows.Scan] stores in an *any. Changes in quick succession may be combined.
//
// After a node failure, it continues on another node, and never yields an older result. An error ends the sequence. It
// is ctx.Err(), an [ErrUnavailable] after the retry timeout, or the server's reason for rejecting the query.
func (c *Connector) Watch(ctx context.Context, query string, args ...any) iter.Seq2[[][]any, error] {
	return func(yield func([][]any, error) bool) {
		if err := c.watch(ctx, query, args, func(rows [][]any) bool { return yield(rows, nil) }); err != nil {
			yield(nil, err)
		}
	}
}

// A watchMessage is one line of the response to /db/watch.
type watchMessage struct {
	ClusterID string `json:"cluster_id"`
	Index     uint64
	Types     []string
	Rows      []json.RawMessage
	Error     string
}

func (c *Connector) watch(ctx context.Context, query string, args []any, yield func([][]any) bool) error {
	body, err := encodeWatchRequest(query, args, c.config)
	if err != nil {
		return err
	}
	if err := c.client.Initialize(ctx, c.config.retryTimeout); err != nil {
		return newRequestError(ctx, err)
	}
	position, isStopped := "0", false
	var previous []byte
	handle := func(line []byte) bool {
		var message watchMessage
		// If the message's error persists, the node rejects the next subscription.
		if err = json.Unmarshal(line, &message); err != nil || message.Error != "" {
			return false
		}
		position = fmt.Sprintf("%s-%d", message.ClusterID, message.Index)
		if _, content, _ := bytes.Cut(line, []byte(`"columns":`)); !bytes.Equal(content, previous) {
			previous = content
			var rows [][]any
			rows, err = message.decodeRows(c.config.timeFormat)
			isStopped = err != nil || !yield(rows)
		}
		return !isStopped
	}
	for err == nil && !isStopped {
		req := &cluster.Request{Path: c.config.addConsistency("/db/watch?after=" + position), Body: body}
		req.Route.IsLocalRead = c.config.readsLocally()
		if err := c.client.Subscribe(ctx, req, c.config.retryTimeout, handle); err != nil {
			return newRequestError(ctx, err)
		}
	}
	return err
}

func encodeWatchRequest(query string, args []any, c *config) ([]byte, error) {
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		if named, isNamed := arg.(sql.NamedArg); isNamed {
			values[i].Name, arg = named.Name, named.Value
		}
		value, err := driver.DefaultParameterConverter.ConvertValue(arg)
		if err != nil {
			return nil, fmt.Errorf("could not bind argument %d: %w", i+1, err)
		}
		values[i].Ordinal, values[i].Value = i+1, value
	}
	statements, err := sqltext.Split(query)
	if err != nil {
		return nil, err
	}
	calls, err := bindArguments(statements, values, c)
	if err != nil {
		return nil, err
	}
	if len(calls) != 1 {
		return nil, errors.New("a live query must be exactly one statement")
	}
	return fmt.Appendf(nil, `{"stmt":%s}`, calls[0].statement), nil
}

func (m *watchMessage) decodeRows(format timeFormat) ([][]any, error) {
	rows := make([][]any, len(m.Rows))
	stored := make([]driver.Value, len(m.Types))
	for i, encoded := range m.Rows {
		if err := hrana.DecodeRow(encoded, stored); err != nil {
			return nil, err
		}
		for column, value := range stored {
			rows[i] = append(rows[i], fromSQLiteValue(value, strings.ToUpper(m.Types[column]), format))
		}
	}
	return rows, nil
}
