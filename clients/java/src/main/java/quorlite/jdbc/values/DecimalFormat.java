package quorlite.jdbc.values;

/** How {@link java.math.BigDecimal} and {@link java.math.BigInteger} are bound. */
public enum DecimalFormat {
    /** As an integer or a real, which compares correctly with any expression. */
    NUMBER,
    /** As text, which a TEXT column stores exactly. SQLite considers any text greater than any number. */
    TEXT
}
