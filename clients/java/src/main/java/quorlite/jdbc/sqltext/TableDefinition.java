package quorlite.jdbc.sqltext;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * The parts of a CREATE TABLE statement that no PRAGMA reports.
 *
 * @param primaryKeyName null unless the constraint has a name
 * @param foreignKeys in the order of the IDs in {@code PRAGMA foreign_key_list}
 */
public record TableDefinition(String primaryKeyName, boolean hasAutoincrement, List<ForeignKey> foreignKeys) {
    /**
     * A foreign key.
     *
     * @param name null unless the constraint has a name
     */
    public record ForeignKey(String name, boolean isDeferred) {}

    /** Scans the text in {@code sqlite_schema}, which is null for a table that does not exist. */
    public static TableDefinition scan(String sql) {
        List<Token> tokens = Tokenizer.tokenize(Objects.requireNonNullElse(sql, ""));
        String primaryKeyName = null;
        boolean hasAutoincrement = false;
        var foreignKeys = new ArrayList<ForeignKey>();
        for (int i = 2; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            String name = tokens.get(i - 2).is("CONSTRAINT") ? tokens.get(i - 1).unquote() : null;
            hasAutoincrement |= token.is("AUTOINCREMENT");
            if (token.is("PRIMARY")) {
                primaryKeyName = name;
            } else if (token.is("FOREIGN") || token.is("REFERENCES")) {
                // SQLite numbers the keys from last to first.
                foreignKeys.add(0, new ForeignKey(name, false));
                while (i < tokens.size() && !tokens.get(i).is("REFERENCES")) {
                    i++;
                }
            } else if (!foreignKeys.isEmpty() && isDeferredClause(tokens, i)) {
                foreignKeys.set(0, new ForeignKey(foreignKeys.get(0).name(), true));
            }
        }
        return new TableDefinition(primaryKeyName, hasAutoincrement, foreignKeys);
    }

    private static boolean isDeferredClause(List<Token> tokens, int last) {
        return tokens.get(last).is("DEFERRED")
                && tokens.get(last - 2).is("DEFERRABLE")
                && !tokens.get(last - 3).is("NOT");
    }
}
