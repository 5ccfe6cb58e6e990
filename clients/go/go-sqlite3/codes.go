package sqlite3

// The numbers are SQLite's result codes. See https://sqlite.org/rescode.html.

// The primary result codes, for [Error.Code]. They are variables, as in go-sqlite3.
var (
	ErrError      ErrNo = 1
	ErrInternal   ErrNo = 2
	ErrPerm       ErrNo = 3
	ErrAbort      ErrNo = 4
	ErrBusy       ErrNo = 5
	ErrLocked     ErrNo = 6
	ErrNomem      ErrNo = 7
	ErrReadonly   ErrNo = 8
	ErrInterrupt  ErrNo = 9
	ErrIoErr      ErrNo = 10
	ErrCorrupt    ErrNo = 11
	ErrNotFound   ErrNo = 12
	ErrFull       ErrNo = 13
	ErrCantOpen   ErrNo = 14
	ErrProtocol   ErrNo = 15
	ErrEmpty      ErrNo = 16
	ErrSchema     ErrNo = 17
	ErrTooBig     ErrNo = 18
	ErrConstraint ErrNo = 19
	ErrMismatch   ErrNo = 20
	ErrMisuse     ErrNo = 21
	ErrNoLFS      ErrNo = 22
	ErrAuth       ErrNo = 23
	ErrFormat     ErrNo = 24
	ErrRange      ErrNo = 25
	ErrNotADB     ErrNo = 26
	ErrNotice     ErrNo = 27
	ErrWarning    ErrNo = 28
)

// The extended result codes, for [Error.ExtendedCode].
var (
	ErrAbortRollback = ErrAbort.Extend(2)

	ErrBusyRecovery = ErrBusy.Extend(1)
	ErrBusySnapshot = ErrBusy.Extend(2)

	ErrLockedSharedCache = ErrLocked.Extend(1)

	ErrReadonlyRecovery = ErrReadonly.Extend(1)
	ErrReadonlyCantLock = ErrReadonly.Extend(2)
	ErrReadonlyRollback = ErrReadonly.Extend(3)
	ErrReadonlyDbMoved  = ErrReadonly.Extend(4)

	ErrIoErrRead              = ErrIoErr.Extend(1)
	ErrIoErrShortRead         = ErrIoErr.Extend(2)
	ErrIoErrWrite             = ErrIoErr.Extend(3)
	ErrIoErrFsync             = ErrIoErr.Extend(4)
	ErrIoErrDirFsync          = ErrIoErr.Extend(5)
	ErrIoErrTruncate          = ErrIoErr.Extend(6)
	ErrIoErrFstat             = ErrIoErr.Extend(7)
	ErrIoErrUnlock            = ErrIoErr.Extend(8)
	ErrIoErrRDlock            = ErrIoErr.Extend(9)
	ErrIoErrDelete            = ErrIoErr.Extend(10)
	ErrIoErrBlocked           = ErrIoErr.Extend(11)
	ErrIoErrNoMem             = ErrIoErr.Extend(12)
	ErrIoErrAccess            = ErrIoErr.Extend(13)
	ErrIoErrCheckReservedLock = ErrIoErr.Extend(14)
	ErrIoErrLock              = ErrIoErr.Extend(15)
	ErrIoErrClose             = ErrIoErr.Extend(16)
	ErrIoErrDirClose          = ErrIoErr.Extend(17)
	ErrIoErrSHMOpen           = ErrIoErr.Extend(18)
	ErrIoErrSHMSize           = ErrIoErr.Extend(19)
	ErrIoErrSHMLock           = ErrIoErr.Extend(20)
	ErrIoErrSHMMap            = ErrIoErr.Extend(21)
	ErrIoErrSeek              = ErrIoErr.Extend(22)
	ErrIoErrDeleteNoent       = ErrIoErr.Extend(23)
	ErrIoErrMMap              = ErrIoErr.Extend(24)
	ErrIoErrGetTempPath       = ErrIoErr.Extend(25)
	ErrIoErrConvPath          = ErrIoErr.Extend(26)

	ErrCorruptVTab = ErrCorrupt.Extend(1)

	ErrCantOpenNoTempDir = ErrCantOpen.Extend(1)
	ErrCantOpenIsDir     = ErrCantOpen.Extend(2)
	ErrCantOpenFullPath  = ErrCantOpen.Extend(3)
	ErrCantOpenConvPath  = ErrCantOpen.Extend(4)

	ErrConstraintCheck      = ErrConstraint.Extend(1)
	ErrConstraintCommitHook = ErrConstraint.Extend(2)
	ErrConstraintForeignKey = ErrConstraint.Extend(3)
	ErrConstraintFunction   = ErrConstraint.Extend(4)
	ErrConstraintNotNull    = ErrConstraint.Extend(5)
	ErrConstraintPrimaryKey = ErrConstraint.Extend(6)
	ErrConstraintTrigger    = ErrConstraint.Extend(7)
	ErrConstraintUnique     = ErrConstraint.Extend(8)
	ErrConstraintVTab       = ErrConstraint.Extend(9)
	ErrConstraintRowID      = ErrConstraint.Extend(10)

	ErrNoticeRecoverWAL      = ErrNotice.Extend(1)
	ErrNoticeRecoverRollback = ErrNotice.Extend(2)

	ErrWarningAutoIndex = ErrWarning.Extend(1)
)

// descriptions has the text of sqlite3_errstr for each primary result code that has one.
var descriptions = map[ErrNo]string{
	0:             "not an error",
	ErrError:      "SQL logic error",
	ErrPerm:       "access permission denied",
	ErrAbort:      "query aborted",
	ErrBusy:       "database is locked",
	ErrLocked:     "database table is locked",
	ErrNomem:      "out of memory",
	ErrReadonly:   "attempt to write a readonly database",
	ErrInterrupt:  "interrupted",
	ErrIoErr:      "disk I/O error",
	ErrCorrupt:    "database disk image is malformed",
	ErrNotFound:   "unknown operation",
	ErrFull:       "database or disk is full",
	ErrCantOpen:   "unable to open database file",
	ErrProtocol:   "locking protocol",
	ErrSchema:     "database schema has changed",
	ErrTooBig:     "string or blob too big",
	ErrConstraint: "constraint failed",
	ErrMismatch:   "datatype mismatch",
	ErrMisuse:     "bad parameter or other API misuse",
	ErrAuth:       "authorization denied",
	ErrRange:      "column index out of range",
	ErrNotADB:     "file is not a database",
	ErrNotice:     "notification message",
	ErrWarning:    "warning message",
}
