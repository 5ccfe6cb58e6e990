package quorlite.tests.frameworks.payments;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.math.BigDecimal;
import java.sql.Timestamp;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import org.apache.ibatis.mapping.Environment;
import org.apache.ibatis.session.Configuration;
import org.apache.ibatis.session.SqlSessionFactoryBuilder;
import org.apache.ibatis.session.SqlSessionManager;
import org.apache.ibatis.transaction.jdbc.JdbcTransactionFactory;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.jdbc.core.simple.SimpleJdbcInsert;
import org.springframework.jdbc.support.GeneratedKeyHolder;

/** A Spring Boot application that stores payments with each library, and records what each library then reads. */
@EnableAutoConfiguration
public class Workload {
    private static final String INSERT = """
            INSERT INTO payment (amount, paid, due, booked, reference, receipt)
            VALUES (:amount, :paid, :due, :booked, :reference, :receipt)""";

    private final HikariDataSource pool;
    private final JdbcClient jdbc;
    private final EntityManagerFactory jpa;
    private final PaymentMapper myBatis;
    private final List<Payment> stored = new ArrayList<>();
    private final Map<String, String> results = new TreeMap<>();

    Workload(HikariDataSource pool, JdbcClient jdbc, EntityManagerFactory jpa) {
        this.pool = pool;
        this.jdbc = jdbc;
        this.jpa = jpa;
        var configuration = new Configuration(new Environment("test", new JdbcTransactionFactory(), pool));
        configuration.getTypeHandlerRegistry().register(UUID.class, new PaymentMapper.UuidHandler());
        configuration.addMapper(PaymentMapper.class);
        myBatis = SqlSessionManager.newInstance(new SqlSessionFactoryBuilder().build(configuration))
                .getMapper(PaymentMapper.class);
    }

    /** Returns each result under a name that is the same for both databases. */
    public Map<String, String> run() {
        storeWithEachLibrary();
        storeImportedRow();
        try (EntityManager manager = jpa.createEntityManager()) {
            checkRows(manager);
            compareAndSort(manager);
            calculate(manager);
            recordDifferences(manager);
        }
        return results;
    }

    private void storeWithEachLibrary() {
        store(payment -> {
            var key = new GeneratedKeyHolder();
            jdbc.sql(INSERT).params(payment.toParameters()).update(key, "id");
            payment.id = key.getKey().longValue();
        });
        var insert = new SimpleJdbcInsert(pool).withTableName("payment").usingGeneratedKeyColumns("id");
        store(payment ->
                payment.id = insert.executeAndReturnKey(payment.toParameters()).longValue());
        store(payment -> jpa.runInTransaction(manager -> manager.persist(payment)));
        store(payment -> jpa.runInTransaction(manager -> {
            var query = manager.createNativeQuery(INSERT + " RETURNING id");
            payment.toParameters().forEach((name, value) -> query.setParameter(name, toJpa(value)));
            payment.id = (Long) query.getSingleResult();
        }));
        List<Payment> payments = Payment.samples();
        myBatis.insertAll(payments);
        stored.addAll(payments);
    }

    private void store(Consumer<Payment> insert) {
        for (Payment payment : Payment.samples()) {
            insert.accept(payment);
            stored.add(payment);
        }
    }

    /** Uses the text that the guide for migrating from PostgreSQL copies. */
    private void storeImportedRow() {
        var payment = new Payment();
        payment.due = LocalDateTime.parse("2024-01-01T23:30:00.25");
        payment.id = jdbc.sql("INSERT INTO payment (due) VALUES ('2024-01-01 23:30:00.250000') RETURNING id")
                .query(Long.class)
                .single();
        stored.add(payment);
    }

    private void checkRows(EntityManager manager) {
        String all = "SELECT * FROM payment ORDER BY id";
        String expected = describe(stored);
        results.put("rows", expected);
        assertEquals(expected, describe(jdbc.sql(all).query(Payment.class).list()));
        assertEquals(
                expected,
                describe(manager.createQuery("FROM Payment ORDER BY id", Payment.class)
                        .getResultList()));
        manager.clear();
        assertEquals(
                expected, describe(manager.createNativeQuery(all, Payment.class).getResultList()));
        assertEquals(expected, describe(myBatis.findAll()));
        for (String column : List.of("id", "amount", "due", "booked", "reference", "receipt")) {
            results.put(
                    "native " + column,
                    describe(manager.createNativeQuery("SELECT " + column + " FROM payment ORDER BY id")
                            .getResultList()));
        }
    }

    private void compareAndSort(EntityManager manager) {
        for (Payment payment : Payment.samples()) {
            payment.toParameters().forEach((column, value) -> {
                for (String operator : List.of("=", "<", "<>")) {
                    query(
                            manager,
                            "SELECT id FROM Payment WHERE %1$s %2$s :value ORDER BY %1$s NULLS LAST, id"
                                    .formatted(column, operator),
                            value);
                }
            });
        }
    }

    private void calculate(EntityManager manager) {
        for (String sql : List.of(
                "SELECT id FROM Payment WHERE amount * 2 < :value ORDER BY id",
                "SELECT amount * 2 FROM Payment WHERE amount > :value ORDER BY id",
                "SELECT round(sum(amount), 2) FROM Payment GROUP BY booked HAVING sum(amount) > :value ORDER BY 1",
                "SELECT count(*) FROM Payment WHERE coalesce(amount, 0) < :value")) {
            query(manager, sql, new BigDecimal("1.00"));
        }
    }

    /** Runs text that is both SQL and JPQL with each library. */
    private void query(EntityManager manager, String sql, Object value) {
        String name = sql + " with " + describe(value);
        results.put(
                "JdbcClient " + name,
                describe(jdbc.sql(sql).param("value", value).query().singleColumn()));
        results.put(
                "JPQL " + name,
                describe(manager.createQuery(sql)
                        .setParameter("value", toJpa(value))
                        .getResultList()));
        results.put(
                "native " + name,
                describe(manager.createNativeQuery(sql)
                        .setParameter("value", toJpa(value))
                        .getResultList()));
        results.put("MyBatis " + name, describe(myBatis.query(sql.replace(":value", "#{value}"), value)));
    }

    private void recordDifferences(EntityManager manager) {
        results.put("scale", manager.find(Payment.class, 1L).amount.toString());
        results.put("arithmetic", describe(queryValue("SELECT amount * 3 FROM payment WHERE id = 3")));
        results.put("division", describe(queryValue("SELECT amount / 4 FROM payment WHERE id = 1")));
        results.put("order of nulls", describe(queryValue("SELECT amount FROM payment ORDER BY amount LIMIT 1")));
        results.put(
                "untyped values",
                describe(jdbc
                        .sql("SELECT id, amount, paid, reference FROM payment WHERE id = 2")
                        .query()
                        .singleRow()
                        .values()
                        .stream()
                        .map(value -> value.getClass().getSimpleName())
                        .toList()));
        results.put(
                "untyped instant",
                describe(manager.createNativeQuery("SELECT paid FROM payment WHERE id = 1")
                        .getSingleResult()));
        results.put("rounding", describe(queryValue("INSERT INTO payment (amount) VALUES (1.005) RETURNING amount")));
    }

    private Object queryValue(String sql) {
        return jdbc.sql(sql).query().singleColumn().get(0);
    }

    private static Object toJpa(Object value) {
        return value instanceof Timestamp timestamp ? timestamp.toInstant() : value;
    }

    /** Omits the class and the scale of a number, which {@link #recordDifferences} covers. */
    private static String describe(Object value) {
        if (value instanceof List<?> list) {
            return list.stream().map(Workload::describe).toList().toString();
        } else if (value instanceof Payment payment) {
            return describe(payment.toList());
        } else if (value instanceof Number) {
            return new BigDecimal(value.toString()).stripTrailingZeros().toPlainString();
        }
        return value instanceof byte[] bytes ? HexFormat.of().formatHex(bytes) : String.valueOf(value);
    }
}
