package quorlite.jdbc.catalog;

import java.sql.SQLException;
import java.util.List;

/** Runs the catalog's queries. */
public interface SchemaReader {
    /** Returns all rows of a query. */
    List<Object[]> query(String sql, Object... arguments) throws SQLException;
}
