package quorlite.jdbc.sqltext;

import java.util.ArrayList;
import java.util.List;

/**
 * The parts of an INSERT that decide which rows its generated keys belong to.
 *
 * @param listedRows the number of rows after VALUES, or 0 if a query provides the rows
 * @param mayUpdate whether the statement has a DO UPDATE clause
 */
public record InsertShape(String table, int listedRows, boolean mayUpdate) {
    /** Scans an INSERT or a REPLACE that the server has accepted. */
    public static InsertShape scan(String sql) {
        List<Token> tokens = removeParenthesized(Tokenizer.tokenize(sql));
        String table = "";
        int listedRows = 0;
        boolean mayUpdate = false;
        boolean hasQuery = false;
        for (int i = 0; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            mayUpdate |= token.is("UPDATE");
            hasQuery |= token.is("SELECT");
            if (token.is("INTO")) {
                boolean hasSchema = tokens.get(i + 2).is(".");
                table = tokens.get(hasSchema ? i + 3 : i + 1).unquote();
            } else if (token.is("VALUES")) {
                listedRows++;
                for (int next = i + 2; next < tokens.size() && tokens.get(next).is(","); next += 2) {
                    listedRows++;
                }
            }
        }
        return new InsertShape(table, hasQuery ? 0 : listedRows, mayUpdate);
    }

    /** Reduces each expression in parentheses to its opening parenthesis. */
    private static List<Token> removeParenthesized(List<Token> tokens) {
        var outer = new ArrayList<Token>();
        int depth = 0;
        for (Token token : tokens) {
            if (depth == 0) {
                outer.add(token);
            }
            if (token.is("(")) {
                depth++;
            } else if (token.is(")")) {
                depth--;
            }
        }
        return outer;
    }
}
