package sqlite3

import (
	"cmp"
	"syscall"

	"quorlite"
)

// ErrNoMask selects the primary result code from an extended result code.
const ErrNoMask = 0xff

// An ErrNo is one of SQLite's primary result codes, such as [ErrConstraint].
type ErrNo int

// Error returns SQLite's description of the code.
func (code ErrNo) Error() string { return cmp.Or(descriptions[code&ErrNoMask], "unknown error") }

// Extend returns the extended result code with the given number among the codes that refine this code.
func (code ErrNo) Extend(by int) ErrNoExtended { return ErrNoExtended(int(code) | by<<8) }

// An ErrNoExtended is one of SQLite's extended result codes, such as [ErrConstraintUnique].
type ErrNoExtended int

// Error returns SQLite's description of the primary result code.
func (code ErrNoExtended) Error() string { return ErrNo(code).Error() }

// An Error is the failure of a statement. The driver returns it as a value, not as a pointer.
type Error struct {
	// Code is the primary result code.
	Code ErrNo
	// ExtendedCode is the extended result code. It has the same number as Code if there is no more specific code.
	ExtendedCode ErrNoExtended
	// SystemErrno is always 0, because the server does not report it.
	SystemErrno syscall.Errno

	cause error // nil if the application has created the Error
}

func newError(cause *quorlite.Error) error {
	return Error{
		Code:         ErrNo(cause.Code),
		ExtendedCode: ErrNoExtended(cause.ExtendedCode),
		cause:        addRegistrationHint(cause),
	}
}

// Error returns the error message.
func (e Error) Error() string {
	if e.cause == nil {
		return e.Code.Error()
	}
	return e.cause.Error()
}

// Unwrap leads to the [*quorlite.Error], so that [errors.Is] recognizes errors such as [quorlite.ErrOutcomeUnknown].
func (e Error) Unwrap() error { return e.cause }
