package sqlite3

import (
	"context"
	"database/sql/driver"
	"errors"
)

var (
	errExtension = errors.New("could not load the extension, because SQL runs on the server; load it there with " +
		"-extensions-path")
	errCopy = errors.New("could not copy the database, because it is not a local file; use the commands .backup and " +
		".restore of the quorlite shell")
)

// driverConn has the methods that the driver's connection already provides.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
	driver.SessionResetter
	driver.Validator
	AutoCommit() bool
}

// A SQLiteConn is a connection, as [SQLiteDriver.ConnectHook] and [database/sql.Conn.Raw] receive it.
//
// It has no methods for authorizers, limits, or commit, rollback and update hooks. They cannot return an error, so the
// program would run without the checks that it relies on.
type SQLiteConn struct {
	driverConn
	url string
}

// Exec runs statements with positional arguments.
func (c *SQLiteConn) Exec(query string, args []driver.Value) (driver.Result, error) {
	named, err := convertArguments(args)
	if err != nil {
		return nil, err
	}
	return c.ExecContext(context.Background(), query, named)
}

// Query runs statements with positional arguments, and returns the rows of the last statement.
func (c *SQLiteConn) Query(query string, args []driver.Value) (driver.Rows, error) {
	named, err := convertArguments(args)
	if err != nil {
		return nil, err
	}
	return c.QueryContext(context.Background(), query, named)
}

// convertArguments does the work of database/sql, which is not involved in a direct call.
func convertArguments(args []driver.Value) ([]driver.NamedValue, error) {
	named := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		value, err := driver.DefaultParameterConverter.ConvertValue(arg)
		if err != nil {
			return nil, err
		}
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: value}
	}
	return named, nil
}

// GetFilename returns "", as SQLite does for a database without a file.
func (*SQLiteConn) GetFilename(schemaName string) string { return "" }

// SetFileControlInt has no effect, like the URL parameters that tune a local file.
func (*SQLiteConn) SetFileControlInt(dbName string, op int, arg int) error { return nil }

// SetFileControlInt64 has no effect either.
func (*SQLiteConn) SetFileControlInt64(dbName string, op int, arg int64) error { return nil }

// LoadExtension always fails.
func (*SQLiteConn) LoadExtension(lib string, entry string) error { return errExtension }

// Serialize always fails.
func (*SQLiteConn) Serialize(schema string) ([]byte, error) { return nil, errCopy }

// Deserialize always fails.
func (*SQLiteConn) Deserialize(data []byte, schema string) error { return errCopy }

// Backup always fails. It lets a program compile whose backups are optional.
func (*SQLiteConn) Backup(dest string, source *SQLiteConn, src string) (*SQLiteBackup, error) {
	return nil, errCopy
}

// SQLiteBackup is the result type of [SQLiteConn.Backup], which never returns one.
type SQLiteBackup struct{}

// Step always fails.
func (*SQLiteBackup) Step(pages int) (isDone bool, err error) { return false, errCopy }

// Finish always fails.
func (*SQLiteBackup) Finish() error { return errCopy }

// Close always fails.
func (*SQLiteBackup) Close() error { return errCopy }

// PageCount returns 0.
func (*SQLiteBackup) PageCount() int { return 0 }

// Remaining returns 0.
func (*SQLiteBackup) Remaining() int { return 0 }
