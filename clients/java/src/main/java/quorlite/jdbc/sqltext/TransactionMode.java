package quorlite.jdbc.sqltext;

import java.util.List;

/** The forms of BEGIN. See docs/guides/transactions.md. */
public enum TransactionMode {
    /** Takes the write lock at the start. */
    IMMEDIATE,
    /** Takes the write lock at the first write. */
    DEFERRED,
    /** Holds no lock, and detects conflicts when it commits. */
    CONCURRENT,
    /** Holds no lock, and rejects writes. */
    READONLY;

    static TransactionMode ofBegin(List<Token> tokens) {
        return switch (tokens.size() > 1 ? tokens.get(1).keyword() : "") {
            case "IMMEDIATE", "EXCLUSIVE" -> IMMEDIATE;
            case "CONCURRENT" -> CONCURRENT;
            case "READONLY" -> READONLY;
            default -> DEFERRED;
        };
    }
}
