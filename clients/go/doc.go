// Package quorlite is a [database/sql] driver for Quorlite, a distributed SQL database built on SQLite and Raft.
//
// The driver fails over between the nodes of a cluster without a proxy, and applies each write at most once. Importing
// it registers the driver name "quorlite":
//
//	db, err := sql.Open("quorlite", "http://node1:4001,node2:4001,node3:4001")
//
// [NewConnector] describes the URL, and accepts credentials and TLS settings that are not part of it.
//
// # Transactions
//
// Transactions are serializable at every isolation level. [sql.DB.BeginTx] selects BEGIN IMMEDIATE, which waits for the
// cluster's write lock. With [sql.TxOptions.ReadOnly], it selects BEGIN READONLY, which reads one snapshot without a
// lock. With [sql.LevelSnapshot], it selects BEGIN CONCURRENT, which writes without the lock, and can conflict when it
// commits. BEGIN is sent together with the first statement, which therefore also reports its errors.
//
// If the node of an open transaction is lost, the driver runs the transaction's statements again on another node, and
// continues if their results are the same. Otherwise, or after a conflict, the error matches [ErrRetryTransaction].
//
// # Errors
//
// A failed statement returns an [*Error] with SQLite's result codes. Use [errors.Is] with [ErrRetryTransaction],
// [ErrUnavailable], [ErrOutcomeUnknown] and [ErrResultLost] to decide whether it is safe to run the statement again. A
// statement never fails with [driver.ErrBadConn], so database/sql never repeats a statement.
//
// A query buffers up to 32 MiB of its result, so that it can be resent. If the node fails during the rest of a larger
// result, only [sql.Rows.Err] reports it.
//
// # Cancellation
//
// Canceling a context stops its statement on the server, and aborts the statement's transaction. A write outside a
// transaction or a commit may already have been applied, so its error matches both the context's error and
// [ErrOutcomeUnknown].
//
// # Values
//
// Values are converted as in github.com/mattn/go-sqlite3. However, a [time.Time] is stored as text in UTC, unless
// time_format selects another format. A bool is stored as 0 or 1. Columns that are declared as DATE, DATETIME or
// TIMESTAMP return a [time.Time], and columns that are declared as BOOLEAN return a bool. Text that is not a time is
// returned as a string.
//
// Parameters can be positional (?, ?1), numbered ($1) or named (:id, @id, $id, with [sql.Named]). $2 binds the second
// argument, wherever it appears.
package quorlite
