package quorlite.jdbc;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.Batch;
import quorlite.jdbc.session.BoundStatement;
import quorlite.jdbc.session.RowSource;
import quorlite.jdbc.session.Script;
import quorlite.jdbc.session.StatementResult;
import quorlite.jdbc.sqltext.StatementKind;

/** Executes the statements and the batch of a JDBC statement, and holds their results. */
abstract class StatementExecution extends StatementOptions {
    private final Connection connection;
    private final SessionHandle handle;
    private final List<BoundStatement> batch = new ArrayList<>();

    private volatile Cancellation latest = Cancellation.never();
    private volatile boolean isClosed;
    private QuorliteResultSet resultSet;
    private long updateCount = -1;
    private GeneratedKeys keys = GeneratedKeys.NONE;

    StatementExecution(Connection connection, SessionHandle handle) {
        this.connection = connection;
        this.handle = handle;
    }

    /** Runs statements, and returns whether the last of them has a result set. */
    final boolean runAny(List<BoundStatement> statements) throws SQLException {
        StatementResult result = runScript(statements);
        if (mayReturnRows(statements) && !result.rows().columns().isEmpty()) {
            openResultSet(result);
            return true;
        }
        recordUpdate(result);
        return false;
    }

    final ResultSet runQuery(List<BoundStatement> statements) throws SQLException {
        if (!mayReturnRows(statements)) {
            throw SqlState.MISUSE.exception("the statement returns no rows; use executeUpdate");
        }
        openResultSet(runScript(statements));
        return resultSet;
    }

    final long runUpdate(List<BoundStatement> statements) throws SQLException {
        if (statements.size() == 1 && statements.get(0).kind() == StatementKind.QUERY) {
            throw SqlState.MISUSE.exception("the statement is a query; use executeQuery");
        }
        recordUpdate(runScript(statements));
        return updateCount;
    }

    final void addToBatch(List<BoundStatement> statements) throws SQLException {
        checkOpen();
        StatementKind kind = statements.size() == 1 ? statements.get(0).kind() : null;
        if (kind == null || kind == StatementKind.QUERY || kind.isTransactionControl()) {
            throw SqlState.MISUSE.exception("each entry of a batch must be one statement, which is not a query and "
                    + "does not begin or end a transaction");
        }
        batch.add(statements.get(0));
    }

    @Override
    public void clearBatch() {
        batch.clear();
    }

    @Override
    public long[] executeLargeBatch() throws SQLException {
        List<BoundStatement> statements = List.copyOf(batch);
        batch.clear();
        List<StatementResult> results = run((session, cancellation) -> Batch.run(session, statements, cancellation));
        keys = GeneratedKeys.fromResults(results);
        return Batch.toCounts(results);
    }

    @Override
    public int[] executeBatch() throws SQLException {
        return Arrays.stream(executeLargeBatch())
                .mapToInt(StatementExecution::toInt)
                .toArray();
    }

    @Override
    public ResultSet getResultSet() throws SQLException {
        checkOpen();
        return resultSet;
    }

    @Override
    public long getLargeUpdateCount() throws SQLException {
        checkOpen();
        return updateCount;
    }

    @Override
    public int getUpdateCount() throws SQLException {
        return toInt(getLargeUpdateCount());
    }

    /** Returns false, because only the last statement of a script has a result. */
    @Override
    public boolean getMoreResults() throws SQLException {
        checkOpen();
        discardResult();
        return false;
    }

    @Override
    public boolean getMoreResults(int current) throws SQLException {
        if (current == KEEP_CURRENT_RESULT) {
            throw SqlState.unsupported("keeping several results open");
        }
        return getMoreResults();
    }

    @Override
    public ResultSet getGeneratedKeys() throws SQLException {
        checkOpen();
        return new QuorliteResultSet(this, RowSource.of(keys.columns(), keys.rows()), 0, () -> {});
    }

    /** Stops the running execution, or the arrival of its rows. Any thread can call this method. */
    @Override
    public void cancel() {
        latest.cancel();
    }

    @Override
    public Connection getConnection() {
        return connection;
    }

    @Override
    public boolean isClosed() {
        return isClosed || handle.isClosed();
    }

    @Override
    public void close() {
        isClosed = true;
        batch.clear();
        discardResult();
    }

    static int toInt(long count) {
        return (int) Math.min(count, Integer.MAX_VALUE);
    }

    private static boolean mayReturnRows(List<BoundStatement> statements) {
        return !statements.isEmpty()
                && statements.get(statements.size() - 1).source().mayReturnRows();
    }

    private StatementResult runScript(List<BoundStatement> statements) throws SQLException {
        return run((session, cancellation) -> Script.run(session, statements, cancellation));
    }

    private <T> T run(SessionHandle.Task<T> task) throws SQLException {
        handle.checkOpen();
        checkOpen();
        discardResult();
        keys = GeneratedKeys.NONE;
        latest = handle.newCancellation(Duration.ofSeconds(getQueryTimeout()));
        return handle.call(latest, task);
    }

    private void openResultSet(StatementResult result) {
        keys = GeneratedKeys.fromRowIds(List.of(result));
        resultSet = new QuorliteResultSet(this, result.rows(), getLargeMaxRows(), () -> {
            isClosed |= isCloseOnCompletion() && resultSet != null;
        });
    }

    private void recordUpdate(StatementResult result) throws SQLException {
        updateCount = result.updateCount();
        keys = GeneratedKeys.fromResults(List.of(result));
    }

    private void discardResult() {
        // The field is cleared first, because only the application's own close() counts for closeOnCompletion.
        QuorliteResultSet discarded = resultSet;
        resultSet = null;
        updateCount = -1;
        if (discarded != null) {
            discarded.close();
        }
    }
}
