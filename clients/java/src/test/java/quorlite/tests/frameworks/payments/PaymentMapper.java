package quorlite.tests.frameworks.payments;

import java.sql.CallableStatement;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.UUID;
import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Options;
import org.apache.ibatis.annotations.Param;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.type.BaseTypeHandler;
import org.apache.ibatis.type.JdbcType;

/** The statements for MyBatis. */
interface PaymentMapper {
    @Insert("""
            <script>INSERT INTO payment (amount, paid, due, booked, reference, receipt) VALUES
            <foreach collection="list" item="p" separator=",">
                (#{p.amount}, #{p.paid}, #{p.due}, #{p.booked}, #{p.reference}, #{p.receipt})
            </foreach></script>""")
    @Options(useGeneratedKeys = true, keyProperty = "id")
    void insertAll(List<Payment> payments);

    @Select("SELECT * FROM payment ORDER BY id")
    List<Payment> findAll();

    @Select("${sql}")
    List<Object> query(@Param("sql") String sql, @Param("value") Object value);

    /** MyBatis has no handler for UUIDs. */
    final class UuidHandler extends BaseTypeHandler<UUID> {
        @Override
        public void setNonNullParameter(PreparedStatement statement, int number, UUID value, JdbcType type)
                throws SQLException {
            statement.setObject(number, value);
        }

        @Override
        public UUID getNullableResult(ResultSet row, String label) throws SQLException {
            return row.getObject(label, UUID.class);
        }

        @Override
        public UUID getNullableResult(ResultSet row, int column) throws SQLException {
            return row.getObject(column, UUID.class);
        }

        @Override
        public UUID getNullableResult(CallableStatement call, int column) throws SQLException {
            return call.getObject(column, UUID.class);
        }
    }
}
