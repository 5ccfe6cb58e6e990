package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.math.BigDecimal;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Connection;
import java.sql.Date;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Time;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.util.Calendar;
import java.util.List;
import java.util.Map;
import java.util.TimeZone;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;

/** The conversions that differ from xerial's sqlite-jdbc. The JVM's time zone is Europe/Berlin. */
class ValueTest extends NodeFixture {
    private static final Timestamp TIMESTAMP = Timestamp.valueOf("2024-07-01 13:14:15.123456789");
    private static final Calendar TOKYO = Calendar.getInstance(TimeZone.getTimeZone("Asia/Tokyo"));

    @Test
    void writesIsoTextAndReadsItBack() throws SQLException {
        Map<Object, String> expected = Map.ofEntries(
                Map.entry(TIMESTAMP, "2024-07-01 11:14:15.123456789"),
                Map.entry(Timestamp.valueOf("1969-12-31 23:59:59.5"), "1969-12-31 22:59:59.500000"),
                // The clocks show this time twice.
                Map.entry(Timestamp.from(Instant.parse("2024-10-27T00:30:00Z")), "2024-10-27 00:30:00"),
                Map.entry(Date.valueOf("2024-02-29"), "2024-02-29"),
                Map.entry(Date.valueOf("0001-01-01"), "0001-01-01"),
                Map.entry(new Time(Time.valueOf("13:14:15").getTime() + 250), "13:14:15.250000"),
                Map.entry(LocalDate.parse("2024-02-29"), "2024-02-29"),
                Map.entry(LocalTime.parse("13:14"), "13:14:00"),
                // The clocks skip this time.
                Map.entry(LocalDateTime.parse("2024-03-31T02:30:00.5"), "2024-03-31 02:30:00.500000"),
                Map.entry(OffsetTime.parse("13:14:15-03:30"), "13:14:15-03:30"),
                Map.entry(OffsetDateTime.parse("2024-07-01T13:14:15Z"), "2024-07-01 13:14:15"),
                Map.entry(Instant.parse("2024-07-01T13:14:15.000001Z"), "2024-07-01 13:14:15.000001"),
                Map.entry(new UUID(1, 2), "00000000-0000-0001-0000-000000000002"));
        for (var entry : expected.entrySet()) {
            ResultSet row = Sql.row(connection, "SELECT ?", entry.getKey());
            assertEquals(entry.getValue(), row.getString(1));
            assertEquals(entry.getKey(), row.getObject(1, entry.getKey().getClass()));
        }
        assertEquals(List.of("2024-07-01 11:14:15"), Sql.column(connection, "SELECT datetime(?)", TIMESTAMP));
    }

    @Test
    void honorsACalendar() throws SQLException {
        PreparedStatement statement = connection.prepareStatement("SELECT ?, ?, ?, '2024-07-01 20:14:15.123456789'");
        statement.setTimestamp(1, TIMESTAMP, TOKYO);
        statement.setDate(2, new Date(Instant.parse("2024-07-01T15:00:00Z").toEpochMilli()), TOKYO);
        statement.setTime(3, new Time(0), TOKYO);
        ResultSet row = statement.executeQuery();
        row.next();
        assertEquals("2024-07-01 20:14:15.123456789", row.getString(1));
        assertEquals(List.of("2024-07-02", "09:00:00"), List.of(row.getString(2), row.getString(3)));
        assertEquals(TIMESTAMP, row.getTimestamp(1, TOKYO));
        assertEquals(
                Instant.parse("2024-07-01T15:00:00Z").toEpochMilli(),
                row.getDate(2, TOKYO).getTime());
        assertEquals(0, row.getTime(3, TOKYO).getTime());
        assertEquals(TIMESTAMP, row.getTimestamp(4, TOKYO));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "'2024-07-01T13:14:15.5+02:00[Europe/Berlin]'",
                "'2024-07-01T11:14:15.5Z'",
                "'2024-07-01 16:44:15.5+05:30'",
                "'2024-07-01 08:14:15.5-0300'",
                "1719832455500",
                "'1719832455500'"
            })
    void readsEveryFormat(String literal) throws SQLException {
        ResultSet row = Sql.row(connection, "SELECT " + literal);
        assertEquals(Timestamp.valueOf("2024-07-01 13:14:15.5"), row.getTimestamp(1));
        assertEquals(Instant.parse("2024-07-01T11:14:15.5Z"), row.getObject(1, Instant.class));
        assertEquals(LocalDateTime.parse("2024-07-01T13:14:15.5"), row.getObject(1, LocalDateTime.class));
        assertEquals("2024-07-01 13:14:15", row.getDate(1) + " " + row.getTime(1));
    }

    @ParameterizedTest
    @ValueSource(strings = {"''", "'yesterday'", "'2023-02-29'", "'2024-07-01 13:1415'", "'20240701'", "1.5", "x'00'"})
    void rejectsOtherTimes(String literal) {
        Sql.assertFails("22018", () -> Sql.row(connection, "SELECT " + literal).getTimestamp(1));
    }

    @Test
    void supportsLobs() throws Exception {
        Blob blob = connection.createBlob();
        blob.setBinaryStream(1).write(new byte[] {1, 2, 3});
        blob.setBytes(3, new byte[] {4, 5});
        Clob clob = connection.createClob();
        clob.setCharacterStream(1).write("héllo");
        clob.setString(5, "ö!");

        ResultSet row = Sql.row(connection, "SELECT ?, ?, NULL", blob, clob);
        assertArrayEquals(
                new byte[] {1, 2, 4, 5}, row.getBlob(1).getBinaryStream().readAllBytes());
        assertEquals(3, row.getBlob(1).position(new byte[] {4}, 1));
        assertEquals("éllö!", row.getClob(2).getSubString(2, 100));
        assertNull(row.getBlob(3));

        PreparedStatement statement = connection.prepareStatement("SELECT hex(?) || ?");
        statement.setBinaryStream(1, blob.getBinaryStream(), 2);
        statement.setCharacterStream(2, clob.getCharacterStream(), 3);
        assertEquals(List.of("0102hél"), Sql.column(statement.executeQuery()));
        Sql.assertFails("HY010", () -> statement.setBinaryStream(1, blob.getBinaryStream(), 5));
    }

    @Test
    void readsTextWithoutAnOffsetAsUtcOrAsWallTime() throws SQLException {
        ResultSet row = Sql.row(connection, "SELECT '2024-07-01T23:14:15.5'");
        var instant = Instant.parse("2024-07-01T23:14:15.5Z");
        assertEquals(instant, row.getTimestamp(1).toInstant());
        assertEquals(instant, row.getObject(1, Instant.class));
        assertEquals(LocalDateTime.parse("2024-07-01T23:14:15.5"), row.getObject(1, LocalDateTime.class));
        assertEquals("2024-07-01 23:14:15", row.getDate(1) + " " + row.getTime(1));
    }

    @ParameterizedTest
    @CsvSource({
        "utc, 2024-07-01 07:29:15.500000",
        "mattn, 2024-07-01 13:14:15.5+05:45",
        "millis, 2024-07-01T13:14:15.500+05:45"
    })
    void writesTheSelectedTimeFormat(String format, String expected) throws SQLException {
        try (Connection opened = node.connect("time_format=" + format)) {
            assertEquals(
                    List.of(expected),
                    Sql.column(opened, "SELECT ?", OffsetDateTime.parse("2024-07-01T13:14:15.5+05:45")));
        }
    }

    @ParameterizedTest
    @CsvSource({
        "9223372036854775807, integer",
        "1E+3, integer",
        "2.00, real",
        "19.990000000000000000000, real",
        "2E+23, real",
        "0.30000000000000004, real"
    })
    void bindsADecimalAsANumber(BigDecimal value, String type) throws SQLException {
        ResultSet row = Sql.row(connection, "SELECT ?1, typeof(?1)", value);
        assertEquals(0, value.compareTo(row.getBigDecimal(1)));
        assertEquals(type, row.getString(2));
    }

    @ParameterizedTest
    @ValueSource(strings = {"9223372036854775808", "0.12345678901234567890", "1E+999999999", "1E-400"})
    void bindsOtherDecimalsOnlyAsText(BigDecimal value) throws SQLException {
        PreparedStatement statement = connection.prepareStatement("SELECT ?");
        Sql.assertFails("22003", () -> statement.setBigDecimal(1, value));
        statement.setObject(1, value, Types.VARCHAR);
        assertEquals(List.of(value.toString()), Sql.column(statement.executeQuery()));
        try (Connection opened = node.connect("decimal_format=text")) {
            assertEquals(List.of(value.toString()), Sql.column(opened, "SELECT ?", value));
        }
    }
}
