package quorlite

import (
	"context"
	"errors"
	"io"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
)

// resultBufferBytes is the size up to which a result is received completely before a query returns, so that the query
// can be resent if its node fails. Programs that were written for a SQLite file often omit rows.Err, and would mistake
// an interrupted result for a complete one. The server has the same limit for a result in a transaction that can write.
const resultBufferBytes = 32 << 20

// streamQuery runs a query outside a transaction.
func (s *session) streamQuery(ctx context.Context, c call) (rowSource, error) {
	cursor, err := s.openCursor(ctx, cluster.Route{IsLocalRead: s.config.readsLocally()}, c)
	if err != nil {
		return nil, err
	}
	s.becomeIdle(cursor.Baton())
	return stream{Cursor: cursor, ctx: ctx}, nil
}

// streamLargeResult repeats a query of a read-only transaction, whose result was too large for a pipeline response.
//
// Other queries in a transaction use a pipeline, because only its response reports the state of the transaction, and
// the journal needs the whole result. The transaction therefore cannot be replayed anymore, and any error aborts it.
func (s *session) streamLargeResult(ctx context.Context, c call) (rowSource, error) {
	s.journal = nil
	cursor, err := s.openCursor(ctx, s.route, c)
	if err != nil {
		s.abort(newRolledBackError(err))
		rollBackInBackground(s.client, s.route, s.baton)
		return nil, err
	}
	s.baton = cursor.Baton()
	return stream{Cursor: cursor, ctx: ctx}, nil
}

func (s *session) openCursor(ctx context.Context, route cluster.Route, c call) (*hrana.Cursor, error) {
	var cursor *hrana.Cursor
	var cursorErr error
	path := s.config.addConsistency(hrana.CursorPath)
	req := &cluster.Request{Path: path, Body: hrana.EncodeCursor(s.baton, c.statement), Route: route}
	req.Stream = func(body io.ReadCloser) error {
		cursor, cursorErr = hrana.OpenCursor(body, s.config.resultBufferBytes)
		if errors.Is(cursorErr, hrana.ErrTruncated) || hrana.IsLeaderLost(cursorErr) {
			return cursorErr
		}
		// Any other error is the outcome of the query.
		return nil
	}
	if _, err := s.client.Send(ctx, req, s.config.retryTimeout); err != nil {
		return nil, newRequestError(ctx, err)
	}
	if cursorErr != nil {
		return nil, newCursorError(ctx, cursorErr)
	}
	return cursor, nil
}
