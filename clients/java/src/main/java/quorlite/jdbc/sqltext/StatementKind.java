package quorlite.jdbc.sqltext;

import java.util.List;

/** What a statement does. */
public enum StatementKind {
    /** SELECT, VALUES or EXPLAIN. */
    QUERY,
    /** INSERT or REPLACE. */
    INSERT,
    /** UPDATE or DELETE. */
    UPDATE,
    /** CREATE, ALTER or DROP. */
    DDL,
    /** Any form of BEGIN. */
    BEGIN,
    /** COMMIT or END. */
    COMMIT,
    /** ROLLBACK, without TO. */
    ROLLBACK,
    /** SAVEPOINT. */
    SAVEPOINT,
    /** RELEASE. */
    RELEASE,
    /** Anything else, such as PRAGMA, ROLLBACK TO or invalid SQL. */
    OTHER;

    /** Returns whether the statement certainly writes to the database. */
    public boolean isWrite() {
        return this == INSERT || this == UPDATE || this == DDL;
    }

    /** Returns whether the statement can begin or end a transaction. */
    public boolean isTransactionControl() {
        return !isWrite() && this != QUERY && this != OTHER;
    }

    static StatementKind classify(List<Token> tokens) {
        Token verb = tokens.get(0).is("WITH") ? findVerbAfterCtes(tokens) : tokens.get(0);
        // Only "[TRANSACTION [name]]" can follow the verb that ends a transaction.
        boolean isPlainEnd =
                tokens.size() == 1 || tokens.size() <= 3 && tokens.get(1).is("TRANSACTION");
        return switch (verb.keyword()) {
            case "SELECT", "VALUES", "EXPLAIN" -> QUERY;
            case "INSERT", "REPLACE" -> INSERT;
            case "UPDATE", "DELETE" -> UPDATE;
            case "CREATE", "ALTER", "DROP" -> DDL;
            case "BEGIN" -> BEGIN;
            case "COMMIT", "END" -> isPlainEnd ? COMMIT : OTHER;
            case "ROLLBACK" -> isPlainEnd ? ROLLBACK : OTHER;
            case "SAVEPOINT" -> SAVEPOINT;
            case "RELEASE" -> RELEASE;
            default -> OTHER;
        };
    }

    private static Token findVerbAfterCtes(List<Token> tokens) {
        int depth = 0;
        for (int i = 1; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            if (depth == 0 && tokens.get(i - 1).is(")") && !token.is(",") && !token.is("AS")) {
                return token;
            }
            if (token.is("(")) {
                depth++;
            } else if (token.is(")")) {
                depth--;
            }
        }
        return tokens.get(0);
    }
}
