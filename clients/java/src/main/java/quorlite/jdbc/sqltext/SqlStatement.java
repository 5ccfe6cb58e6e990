package quorlite.jdbc.sqltext;

import java.math.BigInteger;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import quorlite.jdbc.errors.SqlState;

/**
 * One SQL statement.
 *
 * @param sql the text, without the final semicolon and without surrounding comments
 * @param parameterCount the highest of SQLite's parameter numbers
 * @param hasReturning whether the statement is a write with a RETURNING clause
 * @param beginMode the mode of a BEGIN statement, and otherwise null
 */
public record SqlStatement(
        String sql, StatementKind kind, int parameterCount, boolean hasReturning, TransactionMode beginMode) {
    /** SQLite's limit for the number of parameters, SQLITE_MAX_VARIABLE_NUMBER. */
    private static final int PARAMETERS_MAX = 32766;

    /** Returns the statements in {@code sql}, and skips empty statements. */
    public static List<SqlStatement> split(String sql) throws SQLException {
        if (sql == null) {
            throw SqlState.MISUSE.exception("the SQL text is null");
        }
        // SQLite ignores the text after a NUL character, so the statements there must not run.
        if (sql.indexOf('\0') >= 0) {
            throw SqlState.INVALID_CHARACTER.exception(
                    "the SQL text contains a NUL character; pass such data as a parameter");
        }
        List<Token> tokens = Tokenizer.tokenize(sql);
        var statements = new ArrayList<SqlStatement>();
        for (int start = 0, end = 0; end <= tokens.size(); end++) {
            if (end == tokens.size() || tokens.get(end).is(";") && !isInsideTrigger(tokens.subList(start, end))) {
                if (start < end) {
                    statements.add(fromTokens(sql, tokens.subList(start, end)));
                }
                start = end + 1;
            }
        }
        return statements;
    }

    /** Quotes a name. Unlike with double quotes, SQLite never mistakes the result for a string. */
    public static String quote(String name) {
        return '`' + name.replace("`", "``") + '`';
    }

    /** Returns false if the statement certainly has no result set. */
    public boolean mayReturnRows() {
        return kind == StatementKind.QUERY || kind == StatementKind.OTHER || hasReturning;
    }

    /** Adds a RETURNING clause to an INSERT that has none. Returns any other statement unchanged. */
    public SqlStatement returning(String expressions) {
        if (kind != StatementKind.INSERT || hasReturning || expressions.isEmpty()) {
            return this;
        }

        // To the application, the statement still has no result set.
        return new SqlStatement(sql + " RETURNING " + expressions, kind, parameterCount, false, null);
    }

    private static SqlStatement fromTokens(String sql, List<Token> tokens) throws SQLException {
        StatementKind kind = StatementKind.classify(tokens);
        return new SqlStatement(
                sql.substring(tokens.getFirst().start(), tokens.getLast().end()),
                kind,
                countParameters(tokens),
                kind.isWrite() && tokens.stream().anyMatch(token -> token.is("RETURNING")),
                kind == StatementKind.BEGIN ? TransactionMode.ofBegin(tokens) : null);
    }

    /** Numbers the parameters as SQLite does. See https://sqlite.org/lang_expr.html#varparam. */
    private static int countParameters(List<Token> tokens) throws SQLException {
        int count = 0;
        var names = new HashSet<String>();
        for (Token token : tokens) {
            String text = token.text();
            if (text.length() > 1 && text.startsWith("?")) {
                count = Math.max(count, parseParameterNumber(text.substring(1)));
            } else if (text.equals("?") || token.isParameter() && names.add(text)) {
                count++;
            }
        }
        return count;
    }

    private static int parseParameterNumber(String digits) throws SQLException {
        var number = new BigInteger(digits);
        if (number.signum() == 0 || number.compareTo(BigInteger.valueOf(PARAMETERS_MAX)) > 0) {
            throw SqlState.INVALID_SQL.exception("variable number must be between ?1 and ?" + PARAMETERS_MAX);
        }
        return number.intValue();
    }

    /**
     * Returns whether the tokens are an unfinished CREATE TRIGGER statement, whose body contains semicolons. A trigger
     * ends with "; END". See https://sqlite.org/c3ref/complete.html.
     */
    private static boolean isInsideTrigger(List<Token> tokens) {
        List<String> start = tokens.stream()
                .map(Token::keyword)
                .filter(word ->
                        !Set.of("EXPLAIN", "QUERY", "PLAN", "TEMP", "TEMPORARY").contains(word))
                .limit(2)
                .toList();
        int last = tokens.size() - 1;
        return start.equals(List.of("CREATE", "TRIGGER"))
                && !(tokens.get(last - 1).is(";") && tokens.get(last).is("END"));
    }
}
