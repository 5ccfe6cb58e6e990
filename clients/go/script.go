package quorlite

import (
	"context"
	"database/sql/driver"

	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

// A script is one execution of the statements that the application has passed to Exec or Query.
type script struct {
	session     *session
	stateBefore sessionState
	// mayHaveCommitted is true after a statement that can change the database permanently has succeeded.
	mayHaveCommitted bool
}

func newScript(s *session) *script { return &script{session: s, stateBefore: s.state} }

// execute runs calls in order until one fails, and returns the row count of the last INSERT, UPDATE or DELETE.
func (s *script) execute(ctx context.Context, calls []call) (rowsAffected int64, err error) {
	for _, c := range calls {
		source, err := s.run(ctx, c)
		if err != nil {
			return 0, err
		}
		if result, ok := source.(*hrana.Result); ok && c.kind == sqltext.DML {
			rowsAffected = result.RowsAffected
		}
		if err := discardRows(source); err != nil {
			return 0, s.fail(ctx, err)
		}
	}
	return rowsAffected, nil
}

// query runs calls in order until one fails, and returns the rows of the last call.
func (s *script) query(ctx context.Context, calls []call) (rowSource, error) {
	if len(calls) == 0 {
		return &hrana.Result{}, nil
	}
	last := len(calls) - 1
	if _, err := s.execute(ctx, calls[:last]); err != nil {
		return nil, err
	}
	source, err := s.run(ctx, calls[last])
	if err == nil && s.mayHaveCommitted {
		source = rowsAfterCommit{source}
	}
	return source, err
}

func (s *script) run(ctx context.Context, c call) (rowSource, error) {
	mayCommit := s.session.mayCommit(&c)
	source, err := s.session.run(ctx, c)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	// A RELEASE that leaves the transaction open has not committed it.
	if mayCommit && s.session.state != open {
		s.mayHaveCommitted = true
	}
	return source, nil
}

// fail cleans up after a statement has failed with err, and returns the error for the whole script.
func (s *script) fail(ctx context.Context, err error) error {
	if s.stateBefore == idle {
		// End any transaction that the script has begun, as in "BEGIN; …; COMMIT". The connection would otherwise
		// return to the pool, and the writes of its next user would never be committed.
		s.session.rollBack(ctx)
	}
	if s.mayHaveCommitted {
		return newErrorAfterCommit(err)
	}
	return err
}

// rowsAfterCommit is the last result of a script that may have committed a write.
type rowsAfterCommit struct {
	rowSource
}

func (r rowsAfterCommit) Next(dest []driver.Value) error {
	return newErrorAfterCommit(r.rowSource.Next(dest))
}
