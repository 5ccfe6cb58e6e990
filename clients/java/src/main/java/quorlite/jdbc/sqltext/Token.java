package quorlite.jdbc.sqltext;

import java.util.Locale;

/**
 * A word, a quoted string or name, a parameter or a single symbol.
 *
 * @param start the offset of the first character
 */
record Token(String text, int start) {
    int end() {
        return start + text.length();
    }

    /** Returns the text in upper case. As in SQLite, only ASCII letters are folded. */
    String keyword() {
        return text.chars().allMatch(c -> c < 0x80) ? text.toUpperCase(Locale.ROOT) : text;
    }

    /** Returns whether the token is the given keyword or symbol. */
    boolean is(String keyword) {
        return text.equalsIgnoreCase(keyword) && keyword().equals(keyword);
    }

    boolean isParameter() {
        return "?:@$#".indexOf(text.charAt(0)) >= 0;
    }

    /** Returns the name that the token represents. The token must come from valid SQL. */
    String unquote() {
        String quote = text.substring(0, 1);
        return switch (quote) {
            case "[" -> text.substring(1, text.length() - 1);
            case "'", "\"", "`" -> text.substring(1, text.length() - 1).replace(quote + quote, quote);
            default -> text;
        };
    }
}
