package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

class StatementTest extends NodeFixture {
    @Test
    void preparesWithoutARequest() throws SQLException {
        PreparedStatement statement = connection.prepareStatement("SELECT missing FROM t");
        assertEquals("", relay.takeSent());
        assertEquals(1, Sql.assertFails("42000", statement::executeQuery).getErrorCode());
    }

    @Test
    void runsScriptsInOrder() throws SQLException {
        assertEquals(3, Sql.update(connection, """
                CREATE TRIGGER twice AFTER UPDATE ON t BEGIN SELECT 1; SELECT CASE 1 WHEN 1 THEN 2 END; END; -- ; ?
                INSERT INTO t (v) VALUES (';?'), (?); /* ; */ ;
                INSERT INTO t (v) VALUES (?2 || :a || ?1 || :a)""", "a", "b", "c", "d"));
        assertCommitted(";?", "a", "cdbd");
    }

    @Test
    void rollsBackTheTransactionOfAFailedScript() throws SQLException {
        Sql.assertFails("23505", () -> Sql.update(connection, "BEGIN; INSERT INTO t (v) VALUES (1), (1); COMMIT"));
        Sql.update(connection, "INSERT INTO t (v) VALUES (2)");
        assertCommitted(2);
    }

    @Test
    void forbidsRepeatingAScriptThatHasCommitted() throws SQLException {
        Statement statement = connection.createStatement();
        relay.loseResponse("SELECT 7", statement::cancel);
        Sql.assertFails("08007", () -> statement.execute("INSERT INTO t (v) VALUES (1); SELECT 7"));
    }

    @Test
    void rejectsMisuseBeforeItSendsAnything() throws SQLException {
        Statement statement = connection.createStatement();
        Sql.assertFails("HY010", () -> statement.executeQuery("DELETE FROM t"));
        Sql.assertFails("HY010", () -> statement.executeUpdate("SELECT 1"));
        Sql.assertFails("HY010", () -> connection.prepareStatement("SELECT 1").execute("SELECT 2"));
        Sql.assertFails("07001", () -> statement.execute("DELETE FROM t; SELECT ?"));
        Sql.assertFails("07001", () -> Sql.column(connection, "SELECT ?, ?", 1));
        Sql.assertFails("07009", () -> Sql.column(connection, "SELECT ?", 1, 2));
        Sql.assertFails("22021", () -> statement.execute("SELECT 1\0; DELETE FROM t"));
        Sql.assertFails("22021", () -> Sql.column(connection, "SELECT ?", "\ud83d"));
        Sql.assertFails("22001", () -> Sql.column(connection, "SELECT ?", new byte[25 << 20]));
        assertEquals("", relay.takeSent());
    }

    @Test
    void reportsUnsupportedFeatures() throws SQLException {
        ResultSet rows = Sql.row(connection, "SELECT 1");
        for (Executable call : List.<Executable>of(
                () -> connection.prepareCall("{call p()}"),
                () -> connection.createStatement(ResultSet.TYPE_SCROLL_INSENSITIVE, ResultSet.CONCUR_READ_ONLY),
                () -> connection.prepareStatement("SELECT 1", ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_UPDATABLE),
                rows::previous,
                () -> rows.updateInt(1, 2))) {
            assertThrows(SQLFeatureNotSupportedException.class, call);
        }
    }

    @Test
    void returnsNamedKeyColumnsForEveryRow() throws SQLException {
        var statement =
                connection.prepareStatement("INSERT INTO t (v) VALUES (7), (8); -- two rows", new String[] {"id"});
        assertFalse(statement.execute());
        assertEquals(2, statement.getUpdateCount());
        assertEquals(List.of(1, 2), Sql.column(statement.getGeneratedKeys()));
        assertEquals("id", statement.getGeneratedKeys().getMetaData().getColumnLabel(1));
        Sql.assertFails(
                "42000",
                () -> connection.createStatement().execute("INSERT INTO t (v) VALUES (9)", new String[] {"no"}));
    }

    @Test
    void tracksThePositionOfAResult() throws SQLException {
        Statement statement = connection.createStatement();
        statement.setMaxRows(2);
        statement.closeOnCompletion();
        statement.executeQuery("SELECT 1");
        ResultSet rows = statement.executeQuery(Sql.generate(5, "n"));
        assertTrue(rows.isBeforeFirst());
        assertEquals(1, rows.getInt(1));
        assertTrue(rows.next() && rows.isFirst() && !rows.isLast());
        assertTrue(rows.next() && rows.isLast() && rows.getInt("N") == 2);
        assertTrue(!rows.next() && rows.isAfterLast() && !rows.next());
        Sql.assertFails("24000", () -> rows.getInt(1));
        assertFalse(statement.isClosed());
        rows.close();
        assertTrue(statement.isClosed());
    }

    @Test
    void failsAfterTheConnectionIsClosed() throws SQLException {
        ResultSet rows = Sql.row(connection, "SELECT 1");
        connection.close();
        assertTrue(rows.isClosed());
        assertFalse(connection.isValid(0));
        Sql.assertFails("08003", connection::createStatement);
    }

    @Test
    void keepsAPooledConnectionAfterAnUnsupportedCall() throws SQLException {
        try (var pool = new HikariDataSource()) {
            pool.setJdbcUrl(node.url());
            pool.setDriverClassName(QuorliteDriver.class.getName());
            try (Connection pooled = pool.getConnection()) {
                assertThrows(SQLFeatureNotSupportedException.class, pooled::createSQLXML);
                assertEquals(
                        2,
                        pooled.prepareStatement("SELECT ?, ?")
                                .getParameterMetaData()
                                .getParameterCount());
                assertFalse(pooled.getMetaData().getProcedures(null, null, null).next());
            }
        }
    }
}
