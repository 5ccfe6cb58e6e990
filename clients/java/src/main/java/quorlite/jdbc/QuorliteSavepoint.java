package quorlite.jdbc;

import java.sql.SQLException;
import java.sql.Savepoint;
import quorlite.jdbc.errors.SqlState;

/**
 * A savepoint.
 *
 * @param id is unique within the connection
 * @param name the application's name, or null
 */
record QuorliteSavepoint(SessionHandle owner, int id, String name) implements Savepoint {
    @Override
    public int getSavepointId() throws SQLException {
        if (name != null) {
            throw SqlState.MISUSE.exception("a savepoint with a name has no ID");
        }
        return id;
    }

    @Override
    public String getSavepointName() throws SQLException {
        if (name == null) {
            throw SqlState.MISUSE.exception("the savepoint has no name");
        }
        return name;
    }

    /** Returns the name in SQL. Unlike the application's name, it never refers to another savepoint. */
    String sqlName() {
        return "jdbc_savepoint_" + id;
    }
}
