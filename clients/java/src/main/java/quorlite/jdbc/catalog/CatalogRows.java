package quorlite.jdbc.catalog;

import java.util.ArrayList;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.session.RowSource;

/** Builds the result of a catalog call. Most of its columns do not apply to SQLite, and stay NULL. */
final class CatalogRows {
    private final List<String> names;
    private final List<Object[]> rows = new ArrayList<>();

    /** @param names separated by whitespace */
    CatalogRows(String names) {
        this.names = List.of(names.strip().split("\\s+"));
    }

    CatalogRows addRow() {
        rows.add(new Object[names.size()]);
        return this;
    }

    /** Sets a column of the last row to a stored value. */
    CatalogRows set(String name, Object stored) {
        rows.getLast()[names.indexOf(name)] = stored;
        return this;
    }

    CatalogRows set(String name, long value) {
        return set(name, (Object) value);
    }

    RowSource build() {
        return RowSource.of(Column.named(names.toArray(String[]::new)), rows);
    }
}
