package quorlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
)

// These errors describe the effect of a failed statement. Test for them with [errors.Is].
var (
	// ErrRetryTransaction means that the transaction had no effect. Roll it back and run it again. The cause is a
	// conflict with a concurrent write, a timeout while waiting for the write lock, or a node failure.
	ErrRetryTransaction = errors.New("the transaction had no effect and can be run again")

	// ErrUnavailable means that no node could handle the request within retry_timeout, that the cluster is overloaded,
	// or that a node failed while it was streaming rows. The request committed nothing.
	ErrUnavailable = errors.New("the cluster is unavailable")

	// ErrOutcomeUnknown means that a write or a commit may or may not have been applied, or that a call with several
	// statements was interrupted after a commit. Running it again could apply a write twice.
	ErrOutcomeUnknown = errors.New("the outcome of the write is unknown")

	// ErrResultLost means that a write was executed, but its RETURNING rows are not available. Do not run it again.
	ErrResultLost = errors.New("the write was executed, but its result is not available")
)

// An Error is the failure of a statement.
//
// The fields for the codes have the same names as in github.com/mattn/go-sqlite3. GORM's SQLite dialector depends on
// that, and on receiving the Error itself instead of an error that wraps it.
type Error struct {
	// Code is SQLite's primary result code, e.g. 19 for SQLITE_CONSTRAINT. See https://sqlite.org/rescode.html.
	Code int
	// ExtendedCode is SQLite's extended result code, e.g. 2067 for SQLITE_CONSTRAINT_UNIQUE. It equals Code if there
	// is no more specific code.
	ExtendedCode int
	// Message is the error message. If SQLite has reported the error, it is SQLite's own text.
	Message string

	effect error // one of the Err variables above, or nil
	cause  error // the context's error, or nil
	// isTransactionLost is true if the transaction's node was lost, so that the transaction can be replayed.
	isTransactionLost bool
	// isResultTooLarge is true if the statement was executed, but its rows did not fit in the response.
	isResultTooLarge bool
}

// Error returns e.Message.
func (e *Error) Error() string { return e.Message }

// Is reports whether target, such as [ErrRetryTransaction], describes the effect of the failed statement.
func (e *Error) Is(target error) bool { return target == e.effect }

// Unwrap returns the context's error if a cancellation has made the outcome unknown, and otherwise nil.
func (e *Error) Unwrap() error { return e.cause }

// The result codes that the driver itself reports or examines.
const (
	codeError        = 1
	codeAbort        = 4
	codeBusy         = 5
	codeInterrupt    = 9
	codeTooBig       = 18
	codeBusySnapshot = 517
)

// resultCodes has the number for each name that the server can report.
var resultCodes = map[string]int{
	"SQLITE_ERROR":      codeError,
	"SQLITE_INTERNAL":   2,
	"SQLITE_PERM":       3,
	"SQLITE_ABORT":      codeAbort,
	"SQLITE_BUSY":       codeBusy,
	"SQLITE_LOCKED":     6,
	"SQLITE_NOMEM":      7,
	"SQLITE_READONLY":   8,
	"SQLITE_INTERRUPT":  codeInterrupt,
	"SQLITE_IOERR":      10,
	"SQLITE_CORRUPT":    11,
	"SQLITE_NOTFOUND":   12,
	"SQLITE_FULL":       13,
	"SQLITE_CANTOPEN":   14,
	"SQLITE_PROTOCOL":   15,
	"SQLITE_SCHEMA":     17,
	"SQLITE_TOOBIG":     codeTooBig,
	"SQLITE_CONSTRAINT": 19,
	"SQLITE_MISMATCH":   20,
	"SQLITE_MISUSE":     21,
	"SQLITE_NOLFS":      22,
	"SQLITE_AUTH":       23,
	"SQLITE_RANGE":      25,
	"SQLITE_NOTADB":     26,

	"SQLITE_ERROR_MISSING_COLLSEQ": 257,
	"SQLITE_ABORT_ROLLBACK":        516,
	"SQLITE_BUSY_SNAPSHOT":         codeBusySnapshot,
	"SQLITE_LOCKED_VTAB":           518,
	"SQLITE_CORRUPT_VTAB":          267,
	"SQLITE_CORRUPT_SEQUENCE":      523,
	"SQLITE_CORRUPT_INDEX":         779,
	"SQLITE_CONSTRAINT_CHECK":      275,
	"SQLITE_CONSTRAINT_COMMITHOOK": 531,
	"SQLITE_CONSTRAINT_FOREIGNKEY": 787,
	"SQLITE_CONSTRAINT_FUNCTION":   1043,
	"SQLITE_CONSTRAINT_NOTNULL":    1299,
	"SQLITE_CONSTRAINT_PRIMARYKEY": 1555,
	"SQLITE_CONSTRAINT_TRIGGER":    1811,
	"SQLITE_CONSTRAINT_UNIQUE":     2067,
	"SQLITE_CONSTRAINT_VTAB":       2323,
	"SQLITE_CONSTRAINT_ROWID":      2579,
	"SQLITE_CONSTRAINT_PINNED":     2835,
	"SQLITE_CONSTRAINT_DATATYPE":   3091,

	"RESPONSE_TOO_LARGE": codeTooBig,
}

func newError(extendedCode int, effect error, message string) *Error {
	return &Error{Code: extendedCode & 0xff, ExtendedCode: extendedCode, Message: message, effect: effect}
}

// newServerError converts an error that the server has reported for a statement.
func newServerError(reported *hrana.Error) *Error {
	message := strings.TrimPrefix(reported.Message, "SQLite error: ")
	message = strings.TrimPrefix(message, "SQL input error: ")
	err := newError(cmp.Or(resultCodes[reported.ExtendedCode], resultCodes[reported.Code], codeError), nil, message)
	switch {
	case reported.Code == "TRANSACTION_UNKNOWN":
		err.effect = ErrOutcomeUnknown
	case err.ExtendedCode == codeBusySnapshot:
		err.effect = ErrRetryTransaction
		err.isTransactionLost = reported.ReasonCode == "TRANSACTION_LOST"
	case reported.Code == "SQLITE_BUSY" && reported.ExtendedCode == "":
		err.effect = ErrUnavailable
	}
	return err
}

// newRequestError converts the error of a request that has received no result, and has committed nothing.
func newRequestError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, cluster.ErrUnavailable):
		return newError(codeBusy, ErrUnavailable, err.Error())
	default:
		return newError(codeError, nil, err.Error())
	}
}

// newUnknownOutcomeError converts the error of a request that has received no result, but may have committed.
func newUnknownOutcomeError(ctx context.Context, err error) error {
	const format = "could not determine whether the write was committed: %v; check the data before you repeat it"
	unknown := newError(codeError, ErrOutcomeUnknown, fmt.Sprintf(format, err))
	unknown.cause = ctx.Err()
	return unknown
}

// newErrorAfterCommit replaces an error that would allow the application to repeat its call, although an earlier
// statement of the call may have committed. It returns any other err unchanged.
func newErrorAfterCommit(err error) error {
	const message = "could not finish the call after some of its statements had run; check the data before you " +
		"repeat it; the failed statement reported: "
	switch {
	case errors.Is(err, ErrRetryTransaction) || errors.Is(err, ErrUnavailable):
		return newError(codeError, ErrOutcomeUnknown, message+err.Error())
	case err == context.Canceled || err == context.DeadlineExceeded:
		unknown := newError(codeError, ErrOutcomeUnknown, message+err.Error())
		unknown.cause = err
		return unknown
	default:
		return err
	}
}

// newCursorError converts an error that has occurred while the rows of a query were being streamed.
func newCursorError(ctx context.Context, err error) error {
	var reported *hrana.Error
	switch {
	case errors.As(err, &reported):
		return newServerError(reported)
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		return newError(codeBusy, ErrUnavailable, err.Error()+"; run the query again")
	}
}

func newAbortedError() error {
	return newError(codeBusySnapshot, ErrRetryTransaction,
		"the transaction was aborted and had no effect; roll it back and run it again")
}

func newRolledBackError(cause error) error {
	return newError(codeAbort, nil, "the transaction was rolled back by an earlier error: "+cause.Error())
}

func isTransactionLost(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.isTransactionLost
}

func isResultTooLarge(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.isResultTooLarge
}
