package quorlite.jdbc.sqltext;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntPredicate;

/** Splits SQL text into tokens as SQLite does, without whitespace and comments. */
final class Tokenizer {
    private static final char BYTE_ORDER_MARK = '\uFEFF';

    private final String sql;

    private Tokenizer(String sql) {
        this.sql = sql;
    }

    static List<Token> tokenize(String sql) {
        var tokenizer = new Tokenizer(sql);
        var tokens = new ArrayList<Token>();
        for (int start = 0, end; start < sql.length(); start = end) {
            end = tokenizer.skipBlank(start);
            if (end == start) {
                end = tokenizer.skipToken(start);
                tokens.add(new Token(sql.substring(start, end), start));
            }
        }
        return tokens;
    }

    private int skipBlank(int start) {
        char first = sql.charAt(start);
        if (first == ' ' || first >= '\t' && first <= '\r' || first == BYTE_ORDER_MARK) {
            return start + 1;
        }
        if (sql.startsWith("--", start)) {
            return skipPast(start + 2, "\n");
        }
        return sql.startsWith("/*", start) ? skipPast(start + 2, "*/") : start;
    }

    private int skipToken(int start) {
        char first = sql.charAt(start);
        return switch (first) {
            case '\'', '"', '`' -> skipQuoted(start);
            case '[' -> skipPast(start + 1, "]");
            case '?' -> skipWhile(start + 1, Tokenizer::isDigit);
            case ':', '@', '$', '#' -> skipNamedParameter(start);
            default -> isWordCharacter(first) ? skipWhile(start + 1, Tokenizer::isWordCharacter) : start + 1;
        };
    }

    /** A doubled quote does not end the token. */
    private int skipQuoted(int start) {
        String quote = sql.substring(start, start + 1);
        int end = start;
        while (sql.startsWith(quote, end)) {
            end = skipPast(end + 1, quote);
        }
        return end;
    }

    /** As in Tcl, a name can contain "::" and can end with text in parentheses, e.g. $a::b(c). */
    private int skipNamedParameter(int start) {
        int end = skipWhile(start + 1, Tokenizer::isWordCharacter);
        while (sql.startsWith("::", end)) {
            end = skipWhile(end + 2, Tokenizer::isWordCharacter);
        }
        return end > start + 1 && sql.startsWith("(", end) ? skipPast(end, ")") : end;
    }

    private int skipPast(int start, String terminator) {
        int index = sql.indexOf(terminator, start);
        return index < 0 ? sql.length() : index + terminator.length();
    }

    private int skipWhile(int start, IntPredicate matches) {
        int end = start;
        while (end < sql.length() && matches.test(sql.charAt(end))) {
            end++;
        }
        return end;
    }

    private static boolean isDigit(int c) {
        return c >= '0' && c <= '9';
    }

    private static boolean isWordCharacter(int c) {
        return c >= 0x80 || Character.isLetterOrDigit(c) || c == '_' || c == '$';
    }
}
