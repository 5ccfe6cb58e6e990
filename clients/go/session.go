package quorlite

import (
	"cmp"
	"context"
	"errors"
	"time"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

const beginReadOnly = "BEGIN READONLY"

type sessionState int

const (
	idle sessionState = iota
	// pending means that the application has begun a transaction, whose BEGIN will be sent with its first statement.
	pending
	open
	// aborted means that the transaction can no longer commit, but the application has not ended it yet.
	aborted
)

// A call is a statement with its arguments.
type call struct {
	statement     hrana.Statement
	kind          sqltext.Kind
	canRunLocally bool // see sqltext.Statement
	// nodeFailures counts the nodes that have failed while they were handling the statement.
	nodeFailures int
}

func (c *call) mayBegin() bool { return c.kind == sqltext.Begin || c.kind == sqltext.Savepoint }

// A session is the state of one connection: its baton and its transaction. It is not safe for concurrent use.
//
// Invariants:
//
//   - After a transaction has ended without the application's request, every statement fails until the application ends
//     the transaction too. Otherwise the remaining statements would be committed without the earlier statements.
//   - commit succeeds only if the transaction has committed. rollBack always ends the transaction.
//   - A request without a response does not leave a transaction holding the write lock.
type session struct {
	client *cluster.Client
	config *config

	baton string
	// idleBaton is the last baton without a transaction. The session continues from it if ROLLBACK cannot be sent.
	idleBaton    string
	lastInsertID int64
	// isRowIDWithheld means that lastInsertID is invalid.
	isRowIDWithheld bool

	state sessionState
	// pendingBegin is the BEGIN statement in the state pending, and otherwise nil.
	pendingBegin hrana.Statement
	// beginCtx is the context with which the application has begun the transaction. Only the state pending uses it.
	beginCtx context.Context
	// abortErr is the error for statements in the state aborted.
	abortErr error
	// isReadOnly is true if BeginTx has begun a read-only transaction.
	isReadOnly bool
	// beganWithSavepoint is true if SAVEPOINT began the transaction, so that RELEASE may commit it.
	beganWithSavepoint bool
	// route keeps an open transaction on the node where it began, even if new work moves to another node.
	route cluster.Route
	// journal is nil unless the transaction can be replayed.
	journal *journal
}

// run runs one statement.
func (s *session) run(ctx context.Context, c call) (rowSource, error) {
	switch {
	case s.state == idle && c.kind == sqltext.Query:
		// Inside a transaction, the server buffers the result anyway, and the journal needs all of it.
		return s.streamQuery(ctx, c)
	case c.kind == sqltext.Commit:
		return &hrana.Result{}, s.commit(ctx)
	case s.state != idle && c.kind == sqltext.Rollback:
		s.rollBack(ctx)
		return &hrana.Result{}, nil
	case s.state == aborted:
		return nil, s.abortErr
	}

	send := s.sendWithReplay
	if s.state == pending {
		send = s.sendFirst
	}
	result, err := send(ctx, c)
	if s.state == open && s.isReadOnly && isResultTooLarge(err) && c.kind == sqltext.Query {
		return s.streamLargeResult(ctx, c)
	}
	return result, err
}

// begin starts a transaction without a request, which saves a round trip. sql is any form of BEGIN.
func (s *session) begin(ctx context.Context, sql string) error {
	switch s.state {
	case idle:
		s.state, s.pendingBegin, s.beginCtx = pending, hrana.EncodeStatement(sql), ctx
		s.isReadOnly = sql == beginReadOnly
		return nil
	case aborted:
		return s.abortErr
	default:
		return newError(codeError, nil, "cannot start a transaction within a transaction")
	}
}

// sendFirst sends the first statement of a transaction. The statement waits for the write lock on behalf of BEGIN, so
// the context of BEGIN cancels it too.
func (s *session) sendFirst(ctx context.Context, c call) (*hrana.Result, error) {
	either, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(s.beginCtx, cancel)
	defer stop()
	result, err := s.sendWithReplay(either, c)
	if err == context.Canceled {
		return nil, cmp.Or(ctx.Err(), s.beginCtx.Err())
	}
	return result, err
}

// commit ends the transaction, unless SQLite keeps it open after an error.
func (s *session) commit(ctx context.Context) error {
	var err error
	switch s.state {
	case idle:
		// The server would report the outcome of the last failed COMMIT in the baton, which may be an older baton.
		err = newError(codeError, nil, "cannot commit - no transaction is active")
	case pending:
		s.becomeIdle(s.baton)
	case open:
		_, err = s.sendWithReplay(ctx, call{statement: hrana.EncodeStatement("COMMIT"), kind: sqltext.Commit})
	case aborted:
		err = s.abortErr
	}
	if s.state == aborted {
		s.rollBack(ctx)
	}
	return err
}

// rollBack ends any transaction. A transaction cannot commit without a COMMIT, so a failed request is not an error.
func (s *session) rollBack(ctx context.Context) {
	if s.state == idle || s.state == pending {
		s.becomeIdle(s.baton)
		return
	}
	baton, ok := sendRollback(ctx, s.client, s.route, s.baton)
	if !ok {
		if ctx.Err() != nil {
			rollBackInBackground(s.client, s.route, s.baton)
		}
		baton = s.idleBaton
	}
	s.becomeIdle(baton)
}

func (s *session) becomeIdle(baton string) {
	s.baton, s.idleBaton, s.route = baton, baton, cluster.Route{}
	s.state, s.pendingBegin, s.abortErr, s.journal = idle, nil, nil, nil
	s.isReadOnly, s.beganWithSavepoint = false, false
}

func (s *session) abort(err error) {
	s.state, s.pendingBegin, s.abortErr, s.journal = aborted, nil, err, nil
}

// mayCommit reports whether c can change the database permanently in the current state.
func (s *session) mayCommit(c *call) bool {
	if s.state == idle {
		return c.kind == sqltext.DML || c.kind == sqltext.Other || c.kind == sqltext.Release
	}
	return c.kind == sqltext.Commit || c.kind == sqltext.Release && s.beganWithSavepoint
}

// send sends c once, apart from the resends of the retry contract, and updates the state.
func (s *session) send(ctx context.Context, c *call) (*hrana.Result, error) {
	req := &cluster.Request{
		Path:         s.config.addConsistency(hrana.PipelinePath),
		Body:         hrana.EncodePipeline(s.baton, s.pendingBegin, c.statement),
		MayCommit:    s.mayCommit(c),
		Route:        s.route,
		NodeFailures: c.nodeFailures,
	}
	if s.state == idle && c.canRunLocally || s.state == pending && s.isReadOnly {
		req.Route.IsLocalRead = s.config.readsLocally()
	}
	resp, err := sendPipeline(ctx, s.client, req, s.config.retryTimeout)
	c.nodeFailures = req.NodeFailures
	if err != nil {
		return nil, s.handleMissingResponse(ctx, c, req, err)
	}

	if resp.Err != nil {
		err = newStatementError(c, resp)
	} else if id := resp.Result.LastInsertID; id != nil {
		s.lastInsertID, s.isRowIDWithheld = *id, false
	} else if resp.Result.IsRowIDWithheld {
		s.isRowIDWithheld = true
	}
	if s.state == pending && resp.IsSkipped && resp.State == hrana.Autocommit {
		s.handleFailedBegin(err)
		return nil, err
	}
	s.updateState(c, resp, err)
	if s.state != idle {
		s.route = req.Route
	}
	return resp.Result, err
}

func newStatementError(c *call, resp *hrana.Response) error {
	err := newServerError(resp.Err)
	err.isResultTooLarge = resp.IsResultMissing
	if resp.IsResultMissing && c.kind != sqltext.Query {
		err.effect = ErrResultLost
		err.Message += "; do not run the statement again"
	}
	return err
}

// handleFailedBegin handles a first statement that has not run, because the server has not begun its transaction.
//
// The session keeps its baton. An error such as a lock timeout ends the transaction, as it would in a later statement.
// After any other error, the next statement sends BEGIN again.
func (s *session) handleFailedBegin(err error) {
	if errors.Is(err, ErrRetryTransaction) || errors.Is(err, ErrOutcomeUnknown) {
		s.abort(newAbortedError())
	}
}

// updateState applies the response to c. err is the statement's error, if any.
func (s *session) updateState(c *call, resp *hrana.Response, err error) {
	wasIdle, mayCommit := s.state == idle, s.mayCommit(c)
	s.baton = resp.Baton
	isAutocommit := resp.State == hrana.Autocommit
	if resp.State == hrana.Unreported {
		isAutocommit = wasIdle && !c.mayBegin() || c.kind == sqltext.Commit && err == nil
	}
	if isAutocommit {
		s.idleBaton = resp.Baton
	}

	switch {
	case !wasIdle && mayCommit && errors.Is(err, ErrOutcomeUnknown):
		s.abort(err)
	case isAutocommit && (wasIdle || mayCommit || err == nil):
		s.becomeIdle(resp.Baton)
	case errors.Is(err, ErrRetryTransaction) || errors.Is(err, ErrOutcomeUnknown) || resp.State == hrana.Unreported:
		s.abort(newAbortedError())
	case isAutocommit:
		// SQLite has ended the transaction, e.g. because of INSERT OR ROLLBACK. Running it again would fail again.
		s.abort(newRolledBackError(err))
	case wasIdle:
		s.state, s.beganWithSavepoint = open, c.kind == sqltext.Savepoint
	default:
		s.state, s.pendingBegin = open, nil
	}
}

// handleMissingResponse cleans up after a request that has failed with cause, and returns the application's error.
func (s *session) handleMissingResponse(ctx context.Context, c *call, req *cluster.Request, cause error) error {
	err, abortErr := newRequestError(ctx, cause), newAbortedError()
	if req.MayCommit && req.MayHaveRun() {
		err = newUnknownOutcomeError(ctx, cause)
		abortErr = err
	}
	switch {
	case s.state == open:
		rollBackInBackground(s.client, s.route, s.baton)
	case req.MayHaveRun() && (req.MayCommit || c.mayBegin() || s.state == pending):
		resolveInBackground(s.client, req)
	}
	if s.state != idle {
		// The transaction cannot continue, because its baton may be out of date.
		s.abort(abortErr)
	}
	return err
}

func sendPipeline(
	ctx context.Context, client *cluster.Client, req *cluster.Request, retryTimeout time.Duration,
) (*hrana.Response, error) {
	body, err := client.Send(ctx, req, retryTimeout)
	if err != nil {
		return nil, err
	}
	return hrana.DecodePipeline(body)
}
