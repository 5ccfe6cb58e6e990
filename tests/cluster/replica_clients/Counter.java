import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Scanner;

/** Counts rows with the JDBC driver; see test_distant_replica.py. */
public class Counter {
    public static void main(String[] args) throws SQLException {
        try (var db = DriverManager.getConnection("jdbc:quorlite://" + args[0] + "?consistency=none");
                var lines = new Scanner(System.in)) {
            while (lines.hasNextLine()) {
                int rows = run(db, lines.nextLine());
                try (var columns = db.getMetaData().getColumns(null, null, "t", null)) {
                    if (!columns.next() || !db.isValid(10)) {
                        throw new AssertionError("the connection is not usable");
                    }
                }
                System.out.println(rows);
            }
        }
    }

    private static int run(Connection db, String line) throws SQLException {
        db.setReadOnly(line.equals("transaction"));
        db.setAutoCommit(line.equals("write") || line.equals("read"));
        if (line.equals("write") || line.equals("commit")) {
            try (var insert = db.prepareStatement("INSERT INTO t VALUES (1)")) {
                insert.executeUpdate();
            }
            // This commits any open transaction.
            db.setAutoCommit(true);
        }
        try (var count = db.prepareStatement("SELECT count(*) FROM t");
                var result = count.executeQuery()) {
            result.next();
            return result.getInt(1);
        } finally {
            db.setAutoCommit(true);
        }
    }
}
