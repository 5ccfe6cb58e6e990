package quorlite.jdbc.session;

import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.hrana.Requests;
import quorlite.jdbc.hrana.StepResult;
import quorlite.jdbc.sqltext.SqlStatement;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;

/**
 * The content of one request: a statement, or several statements of a batch.
 *
 * @param kind the kind of the only statement, or UPDATE for a batch
 * @param implicitBegin the mode of the transaction that the call begins before its statements, or null
 */
record Call(List<BoundStatement> statements, StatementKind kind, TransactionMode implicitBegin, Form form) {
    enum Form {
        /** The whole results arrive before the call returns. */
        BUFFERED,
        /** As BUFFERED, and the call runs its statements in its own transaction, which it commits. */
        ATOMIC,
        /** The call is one query, whose rows can still be arriving after it has returned. */
        STREAMED
    }

    private static final byte[] COMMIT = Requests.statement("COMMIT");

    static Call of(BoundStatement statement) {
        return new Call(List.of(statement), statement.kind(), null, Form.BUFFERED);
    }

    /** Sets a PRAGMA that is safe to repeat. Like a query, it never has an unknown outcome. */
    static Call setting(String assignment) {
        var pragma = new SqlStatement("PRAGMA " + assignment, StatementKind.QUERY, 0, false, null);
        return of(new BoundStatement(pragma, Requests.statement(pragma.sql())));
    }

    static Call streamed(BoundStatement query) {
        return new Call(List.of(query), StatementKind.QUERY, null, Form.STREAMED);
    }

    static Call batch(List<BoundStatement> statements) {
        return new Call(statements, StatementKind.UPDATE, null, Form.BUFFERED);
    }

    static Call atomicBatch(List<BoundStatement> statements) {
        return new Call(statements, StatementKind.UPDATE, null, Form.ATOMIC);
    }

    Call withImplicitBegin(TransactionMode mode) {
        return new Call(statements, kind, mode, form);
    }

    Call withKind(StatementKind newKind) {
        return new Call(statements, newKind, implicitBegin, form);
    }

    /** Returns the mode of the transaction that the call leaves open if it is sent outside a transaction, or null. */
    TransactionMode beginMode() {
        if (implicitBegin != null) {
            return implicitBegin;
        }
        return kind == StatementKind.SAVEPOINT
                ? TransactionMode.DEFERRED
                : statements.get(0).source().beginMode();
    }

    int sizeBytes() {
        return statements.stream().mapToInt(BoundStatement::sizeBytes).sum();
    }

    /** Returns the number of statements in the request, including the driver's BEGIN and COMMIT. */
    int stepCount() {
        return firstOwnStep() + statements.size() + (form == Form.ATOMIC ? 1 : 0);
    }

    byte[] encode(String baton) {
        var steps = new ArrayList<byte[]>(stepCount());
        if (firstOwnStep() > 0) {
            steps.add(Requests.statement("BEGIN " + (form == Form.ATOMIC ? TransactionMode.IMMEDIATE : implicitBegin)));
        }
        statements.forEach(statement -> steps.add(statement.encoded()));
        return switch (form) {
            case BUFFERED -> Requests.pipeline(baton, steps);
            case STREAMED -> Requests.cursor(baton, steps);
            case ATOMIC -> {
                steps.add(COMMIT);
                yield Requests.atomicPipeline(baton, steps);
            }
        };
    }

    /** Removes the results of the driver's BEGIN and COMMIT. */
    List<StepResult> selectOwnResults(List<StepResult> all) {
        int end = Math.min(firstOwnStep() + statements.size(), all.size());
        return all.subList(Math.min(firstOwnStep(), end), end);
    }

    private int firstOwnStep() {
        return form == Form.ATOMIC || implicitBegin != null ? 1 : 0;
    }
}
