package quorlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"quorlite/internal/sqltext"
)

var (
	_ driver.ConnBeginTx        = (*conn)(nil)
	_ driver.ConnPrepareContext = (*conn)(nil)
	_ driver.ExecerContext      = (*conn)(nil)
	_ driver.QueryerContext     = (*conn)(nil)
	_ driver.Pinger             = (*conn)(nil)
	_ driver.SessionResetter    = (*conn)(nil)
	_ driver.Validator          = (*conn)(nil)
	_ driver.StmtExecContext    = (*stmt)(nil)
	_ driver.StmtQueryContext   = (*stmt)(nil)
)

// conn adapts a session to the interfaces of database/sql/driver.
type conn struct {
	session *session
	// ownConnector is the connector that OpenConn has created for only this connection, or nil.
	ownConnector *Connector
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	s, err := c.prepare(query)
	if err != nil {
		return nil, err
	}
	return s.ExecContext(ctx, args)
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	s, err := c.prepare(query)
	if err != nil {
		return nil, err
	}
	return s.QueryContext(ctx, args)
}

func (c *conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

// PrepareContext does not contact the server, so invalid SQL is reported when the statement runs.
func (c *conn) PrepareContext(_ context.Context, query string) (driver.Stmt, error) {
	s, err := c.prepare(query)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (c *conn) prepare(query string) (*stmt, error) {
	statements, err := sqltext.Split(query)
	if err != nil {
		return nil, c.session.config.standIn.convertError(newError(codeError, nil, err.Error()))
	}
	return &stmt{session: c.session, statements: statements}, nil
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx sends nothing. It accepts every isolation level, because all transactions are serializable.
//
// A plain BEGIN would take the write lock only at the first write. A transaction that reads before it writes would then
// fail whenever another client has changed the same rows, and few applications have a retry loop.
func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	begin := "BEGIN IMMEDIATE"
	switch {
	case options.ReadOnly:
		begin = beginReadOnly
	case sql.IsolationLevel(options.Isolation) == sql.LevelSnapshot:
		// As with snapshot isolation, the transaction waits for no other transaction, and its commit can conflict.
		begin = "BEGIN CONCURRENT"
	case c.session.config.standIn.DefersWriteLock:
		begin = "BEGIN DEFERRED"
	}
	if err := c.session.begin(ctx, begin); err != nil {
		return nil, c.session.config.standIn.convertError(err)
	}
	return &tx{ctx: ctx, session: c.session}, nil
}

// Ping runs a query, so it also checks the credentials.
func (c *conn) Ping(ctx context.Context) error {
	_, err := c.ExecContext(ctx, "SELECT 1", nil)
	return err
}

// IsValid removes a connection from the pool if its transaction was aborted, because all of its statements would fail.
//
// An open transaction stays in the pool, as it does with SQLite. Migration tools run BEGIN and COMMIT as separate calls
// of sql.DB.Exec, and the statements between them would otherwise be committed one by one.
func (c *conn) IsValid() bool { return c.session.state != aborted }

// AutoCommit reports whether no transaction is open.
func (c *conn) AutoCommit() bool { return c.session.state == idle }

// ResetSession keeps the session's PRAGMAs. Without this method, database/sql would discard the connection after a
// canceled transaction.
func (c *conn) ResetSession(context.Context) error { return nil }

func (c *conn) Close() error {
	c.session.rollBack(context.Background())
	if c.ownConnector != nil {
		return c.ownConnector.Close()
	}
	return nil
}

// tx is a transaction that BeginTx has started.
type tx struct {
	ctx     context.Context // from BeginTx, because Commit has no context of its own
	session *session
}

func (t *tx) Commit() error {
	err := t.session.commit(t.ctx)
	// COMMIT leaves the transaction open after some errors, e.g. the violation of a deferred foreign key. To
	// database/sql, the transaction has ended in any case.
	t.session.rollBack(t.ctx)
	return t.session.config.standIn.convertError(err)
}

func (t *tx) Rollback() error {
	// database/sql also calls this method because the context was canceled.
	t.session.rollBack(context.WithoutCancel(t.ctx))
	return nil
}

// stmt is any number of SQL statements that run in order. It has no state on the server.
type stmt struct {
	session    *session
	statements []sqltext.Statement
}

func (s *stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	config := s.session.config
	calls, err := bindArguments(s.statements, args, config)
	if err != nil {
		return nil, config.standIn.convertError(err)
	}
	rowsAffected, err := newScript(s.session).execute(ctx, calls)
	if err != nil {
		return nil, config.standIn.convertError(err)
	}
	return result{
		lastInsertID:    s.session.lastInsertID,
		rowsAffected:    rowsAffected,
		isRowIDWithheld: s.session.isRowIDWithheld,
	}, nil
}

// QueryContext runs all statements, and returns the rows of the last statement.
func (s *stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	config := s.session.config
	calls, err := bindArguments(s.statements, args, config)
	if err != nil {
		return nil, config.standIn.convertError(err)
	}
	source, err := newScript(s.session).query(ctx, calls)
	if err != nil {
		return nil, config.standIn.convertError(err)
	}
	return &rows{source: source, config: config}, nil
}

func (s *stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), toPositional(args))
}

func (s *stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), toPositional(args))
}

// NumInput disables the check in database/sql, because one named argument can fill several parameters.
func (s *stmt) NumInput() int { return -1 }

func (s *stmt) Close() error { return nil }

func toPositional(values []driver.Value) []driver.NamedValue {
	args := make([]driver.NamedValue, len(values))
	for i, value := range values {
		args[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return args
}

type result struct {
	lastInsertID, rowsAffected int64
	isRowIDWithheld            bool
}

// LastInsertId returns the rowid of the connection's latest INSERT, like sqlite3_last_insert_rowid. It fails if a
// concurrent transaction has inserted that row into a table without an INTEGER PRIMARY KEY.
func (r result) LastInsertId() (int64, error) {
	if r.isRowIDWithheld {
		return 0, errors.New("BEGIN CONCURRENT withheld the row ID of the last insert; add RETURNING rowid to the INSERT")
	}
	return r.lastInsertID, nil
}

// RowsAffected returns the count of the last INSERT, UPDATE or DELETE in the call, or 0 if there was none.
func (r result) RowsAffected() (int64, error) { return r.rowsAffected, nil }
