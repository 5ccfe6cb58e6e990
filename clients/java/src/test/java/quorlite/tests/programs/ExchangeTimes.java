package quorlite.tests.programs;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import quorlite.tests.support.Sql;

/** The Java client of the repository's tests/drivers/test_times.py, which describes its arguments. */
public final class ExchangeTimes {
    public static void main(String[] args) throws SQLException {
        try (Connection connection = Sql.connect(args[0].replace("http:", "jdbc:quorlite:"))) {
            for (String text : List.of(args).subList(2, args.length)) {
                Instant instant = Instant.parse(text);
                if (args[1].equals("store")) {
                    Sql.update(
                            connection, "INSERT INTO event (client, at) VALUES ('java', ?)", Timestamp.from(instant));
                } else {
                    find(connection, instant);
                }
            }
        }
    }

    private static void find(Connection connection, Instant instant) throws SQLException {
        var query = connection.prepareStatement("SELECT client, at FROM event WHERE at = ? ORDER BY client");
        query.setObject(1, instant.atZone(ZoneId.systemDefault()));
        ResultSet rows = query.executeQuery();
        while (rows.next()) {
            System.out.println(rows.getString(1) + " " + rows.getTimestamp(2).toInstant());
        }
    }
}
