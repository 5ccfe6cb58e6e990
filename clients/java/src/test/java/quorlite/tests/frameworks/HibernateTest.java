package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import jakarta.persistence.Column;
import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.Lob;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;
import org.junit.jupiter.api.Test;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.support.TestNode;
import quorlite.tests.support.Warnings;

class HibernateTest {
    @Entity(name = "Sample")
    static class Sample {
        @Id
        @GeneratedValue(strategy = GenerationType.IDENTITY)
        Integer id;

        @Column(unique = true)
        String name = "é";

        boolean flag = true;
        BigDecimal price = new BigDecimal("12.34");
        UUID token = new UUID(1, 2);
        Instant instant = Instant.parse("2024-07-01T11:14:15.123456Z");
        LocalDateTime localDateTime = LocalDateTime.parse("2024-07-01T13:14:15.123456");
        LocalDate localDate = LocalDate.parse("2024-02-29");
        LocalTime localTime = LocalTime.parse("13:14:15");
        OffsetDateTime offsetDateTime = OffsetDateTime.parse("2024-07-01T11:14:15Z");

        @Lob
        String document = "text";

        @Lob
        byte[] image = {0, -1};

        List<Object> values() {
            return List.of(
                    name,
                    flag,
                    price,
                    token,
                    instant,
                    localDateTime,
                    localDate,
                    localTime,
                    offsetDateTime,
                    document,
                    Arrays.toString(image));
        }
    }

    @Entity(name = "Sequenced")
    static class Sequenced {
        @Id
        @GeneratedValue
        Long id;
    }

    @Test
    void createsValidatesAndUsesItsSchema() throws Exception {
        try (TestNode node = TestNode.start()) {
            for (String action : List.of("create", "update", "validate")) {
                build(node.url(), Sample.class, action).close();
            }
            try (SessionFactory factory = build(node.url(), Sample.class, "none")) {
                var sample = new Sample();
                factory.inTransaction(session -> session.persist(sample));
                assertEquals(
                        sample.values(),
                        factory.fromTransaction(
                                session -> session.find(Sample.class, sample.id).values()));
            }
        }
    }

    @Test
    void warnsAboutAPlainGeneratedValue() throws Exception {
        try (TestNode node = TestNode.start("-txn-lock-idle-timeout=500ms");
                SessionFactory factory = build(node.url(), Sequenced.class, "create");
                var warnings = new Warnings()) {
            factory.inTransaction(session -> {
                session.find(Sequenced.class, 1L);
                session.persist(new Sequenced());
            });
            assertTrue(warnings.messages.get(0).contains("@GeneratedValue"));
        }
    }

    private static SessionFactory build(String url, Class<?> entity, String schemaAction) {
        return new Configuration()
                .addAnnotatedClass(entity)
                .setProperty("jakarta.persistence.jdbc.url", url)
                .setProperty("jakarta.persistence.jdbc.driver", QuorliteDriver.class.getName())
                .setProperty("hibernate.hbm2ddl.auto", schemaAction)
                .setProperty("hibernate.hbm2ddl.halt_on_error", "true")
                .buildSessionFactory();
    }
}
