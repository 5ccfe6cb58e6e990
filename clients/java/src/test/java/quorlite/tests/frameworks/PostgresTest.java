package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.SpringApplication;
import quorlite.tests.frameworks.payments.Workload;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;
import quorlite.tests.support.TestPostgres;

/** One Spring Boot application gets the same results from Quorlite and from PostgreSQL, in the zone Europe/Berlin. */
class PostgresTest {
    private static final String TABLE = """
            CREATE TABLE payment (id %s PRIMARY KEY, amount NUMERIC(12, 2), paid %s, due TIMESTAMP, booked DATE,
                reference %s, receipt %s)""";

    /** docs/guides/types.md explains each of these. */
    private static final String DIFFERENCES = """
            arithmetic: 0.30000000000000004 instead of 0.3
            division: 2 instead of 2.5
            order of nulls: null instead of 0.1
            rounding: 1.005 instead of 1.01
            scale: 10 instead of 10.00
            untyped instant: 2024-10-27T00:55 instead of 2024-10-27T00:55:00Z
            untyped values: [Integer, Double, String, String] instead of [Long, BigDecimal, Timestamp, UUID]""";

    @Test
    void differsOnlyAsDocumented(@TempDir Path directory) throws Exception {
        assertEquals("Europe/Berlin", ZoneId.systemDefault().getId());
        try (TestNode node = TestNode.start();
                var postgres = new TestPostgres(directory)) {
            Map<String, String> ours = run(
                    node.url(),
                    TABLE.formatted("INTEGER", "TIMESTAMP", "TEXT", "BLOB"),
                    "--spring.jpa.properties.hibernate.jdbc.time_zone=Europe/Berlin");
            Map<String, String> reference = run(
                    postgres.url(),
                    TABLE.formatted("BIGSERIAL", "TIMESTAMPTZ", "UUID", "BYTEA"),
                    "--spring.datasource.driver-class-name=org.postgresql.Driver",
                    "--spring.jpa.properties.hibernate.type.preferred_uuid_jdbc_type=UUID");
            var differences = new ArrayList<String>();
            reference.forEach((name, expected) -> {
                if (!expected.equals(ours.get(name))) {
                    differences.add(name + ": " + ours.get(name) + " instead of " + expected);
                }
            });
            assertEquals(DIFFERENCES, String.join("\n", differences));
        }
    }

    /** The other properties are the example's, so Hibernate also validates the table. */
    private static Map<String, String> run(String url, String table, String... options) throws SQLException {
        try (Connection connection = DriverManager.getConnection(url)) {
            Sql.update(connection, table);
        }
        var arguments = new ArrayList<>(List.of(options));
        arguments.addAll(List.of("--spring.datasource.url=" + url, "--spring.flyway.enabled=false"));
        try (var application = SpringApplication.run(Workload.class, arguments.toArray(String[]::new))) {
            return application.getBean(Workload.class).run();
        }
    }
}
