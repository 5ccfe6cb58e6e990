package quorlite

import (
	"errors"
	"fmt"
	"time"
)

// StandIn contains the settings of the stand-in for github.com/mattn/go-sqlite3, which is a separate module in the
// directory go-sqlite3. Applications select that module instead of using this type.
type StandIn struct {
	// ConvertError replaces each [*Error] that the driver would return. It may be nil.
	ConvertError func(*Error) error
	// Location is the time zone to which times are converted when they are read. If it is nil, they keep their offset.
	Location *time.Location
	// Pragmas are session PRAGMAs with which every connection starts. They must not write to the database.
	Pragmas []string
	// DefersWriteLock makes a transaction take the write lock at its first write, instead of at its first statement.
	DefersWriteLock bool
}

// WithStandIn applies the settings, and makes all positional parameters take their arguments in order, as in
// go-sqlite3. A statement whose parameters $1, $2 and so on first appear in another order is rejected.
func WithStandIn(settings StandIn) Option {
	return func(o *options) { o.standIn, o.bindsInOrder = settings, true }
}

// convertError returns err in the form that the application receives.
func (s *StandIn) convertError(err error) error {
	var e *Error
	if s.ConvertError != nil && errors.As(err, &e) {
		return s.ConvertError(e)
	}
	return err
}

// checkStandInNumber rejects a parameter such as $2 if it is unclear whether the application relies on go-sqlite3,
// which ignores the number. The numbers may continue across the statements of a call, or start again at $1.
func checkStandInNumber(number int, p position) error {
	if number != p.inStatement && number != p.inCall {
		return fmt.Errorf("parameter $%d first appears out of order, where go-sqlite3 would bind argument %d to it; "+
			"renumber the parameters in the order in which they appear, or use ?%d", number, p.inCall, number)
	}
	return nil
}
