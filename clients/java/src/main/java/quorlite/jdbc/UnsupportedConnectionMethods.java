package quorlite.jdbc;

import java.sql.Array;
import java.sql.CallableStatement;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLXML;
import java.sql.Struct;
import quorlite.jdbc.errors.SqlState;

/** The methods of a connection that the driver does not implement, such as those for stored procedures. */
abstract class UnsupportedConnectionMethods extends JdbcObject implements Connection {
    @Override
    public CallableStatement prepareCall(String sql) throws SQLException {
        throw SqlState.unsupported("Connection.prepareCall");
    }

    @Override
    public CallableStatement prepareCall(String sql, int resultSetType, int resultSetConcurrency) throws SQLException {
        throw SqlState.unsupported("Connection.prepareCall");
    }

    @Override
    public CallableStatement prepareCall(
            String sql, int resultSetType, int resultSetConcurrency, int resultSetHoldability) throws SQLException {
        throw SqlState.unsupported("Connection.prepareCall");
    }

    @Override
    public SQLXML createSQLXML() throws SQLException {
        throw SqlState.unsupported("Connection.createSQLXML");
    }

    @Override
    public Array createArrayOf(String typeName, Object[] elements) throws SQLException {
        throw SqlState.unsupported("Connection.createArrayOf");
    }

    @Override
    public Struct createStruct(String typeName, Object[] attributes) throws SQLException {
        throw SqlState.unsupported("Connection.createStruct");
    }
}
