package quorlite

// Most applications have no retry loop, and the driver cannot run their code again. It can run their statements again,
// though. If every statement returns what it returned before, the application would have sent the same statements, so
// it can continue as if the transaction had begun on the new node. For example:
//
//	SELECT balance FROM account       100
//	UPDATE account SET balance = 90   1 row
//	(the node is lost)
//
// If the SELECT returns 100 again, the transaction continues. If another client has changed the balance, writing 90
// would lose that update, so the transaction fails. See "Replaying a lost transaction" in docs/internals/retries.md.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"quorlite/internal/cluster"
	"quorlite/internal/hrana"
	"quorlite/internal/sqltext"
)

const (
	// journalBytesMax is the size above which a transaction is not replayed. Each open transaction can use this much.
	journalBytesMax = 4 << 20
	// journalEntryBytes is the approximate size of a journalEntry, without its statement.
	journalEntryBytes = 80
)

// A journal contains the finished statements of a transaction, starting with its first request.
type journal struct {
	// baton and pendingBegin are the session's state before the first request of the transaction.
	baton        string
	pendingBegin hrana.Statement

	entries   []journalEntry
	sizeBytes int
}

type journalEntry struct {
	call        call
	fingerprint fingerprint
}

// A fingerprint is a hash of everything that the application can learn from a statement.
type fingerprint [sha256.Size]byte

func newFingerprint(result *hrana.Result, err error) fingerprint {
	hash := sha256.New()
	if err != nil {
		fmt.Fprintf(hash, "error %d %q", extendedCode(err), err)
		return fingerprint(hash.Sum(nil))
	}
	fmt.Fprintf(hash, "columns %q count %d", result.Cols, result.RowsAffected)
	if result.LastInsertID != nil {
		fmt.Fprintf(hash, " rowid %d", *result.LastInsertID)
	}
	for _, row := range result.Rows {
		hash.Write(row)
	}
	return fingerprint(hash.Sum(nil))
}

func extendedCode(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.ExtendedCode
	}
	return 0
}

// record adds a finished statement. It returns false if the transaction can no longer be replayed.
func (j *journal) record(c call, result *hrana.Result, err error) bool {
	j.entries = append(j.entries, journalEntry{call: c, fingerprint: newFingerprint(result, err)})
	j.sizeBytes += journalEntryBytes + cap(c.statement)
	return j.sizeBytes <= journalBytesMax && extendedCode(err) != codeInterrupt
}

// allowsReplayOf reports whether the statement that has reported the loss of the transaction can run again. It may be
// what crashes the nodes, and must not stop more than two.
func (j *journal) allowsReplayOf(failed call) bool {
	nodeFailures := failed.nodeFailures
	if len(j.entries) == 0 {
		// A resend executes the first statement of a transaction again, so there the loss is a further failure.
		nodeFailures++
	}
	return nodeFailures < cluster.NodeFailuresMax
}

// sendWithReplay sends c. If that reports the loss of the transaction, it replays the transaction and sends c again.
func (s *session) sendWithReplay(ctx context.Context, c call) (*hrana.Result, error) {
	if s.config.replay && (s.state == pending || s.state == idle && c.mayBegin()) {
		s.journal = &journal{baton: s.baton, pendingBegin: s.pendingBegin}
	}
	// The journal is put back below only if the transaction can still be replayed, so there is at most one replay.
	journal, mayCommit := s.journal, s.mayCommit(&c)
	s.journal = nil

	result, err := s.send(ctx, &c)
	switch {
	case journal == nil:
	case isTransactionLost(err) && journal.allowsReplayOf(c):
		if !s.replay(ctx, journal) {
			return nil, cmp.Or(ctx.Err(), err)
		}
		c.nodeFailures = 1
		return s.send(ctx, &c)
	case mayCommit && err != nil:
		// A COMMIT or RELEASE that has failed, e.g. on a deferred foreign key, could commit during a replay.
	case s.state == open && journal.record(c, result, err):
		s.journal = journal
	}
	return result, err
}

// replay runs the journal's statements in a new transaction. If all results are the same, the session continues in
// that transaction. Otherwise the session is unchanged, and keeps any PRAGMAs that the lost transaction has set.
func (s *session) replay(ctx context.Context, j *journal) bool {
	replayed := *s
	replayed.becomeIdle(j.baton)
	if j.pendingBegin != nil {
		replayed.state, replayed.pendingBegin = pending, j.pendingBegin
		replayed.isReadOnly = s.isReadOnly
	}
	for _, entry := range j.entries {
		c := entry.call
		c.nodeFailures = 0
		if c.kind == sqltext.Release {
			// This RELEASE has succeeded without ending the transaction, so it cannot commit.
			c.kind = sqltext.Other
		}
		result, err := replayed.send(ctx, &c)
		if replayed.state != open || newFingerprint(result, err) != entry.fingerprint {
			replayed.rollBack(ctx)
			return false
		}
	}
	*s = replayed
	return true
}
