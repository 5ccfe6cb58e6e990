package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.util.List;
import java.util.Properties;
import liquibase.Liquibase;
import liquibase.database.jvm.JdbcConnection;
import liquibase.resource.DirectoryResourceAccessor;
import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Options;
import org.apache.ibatis.annotations.Select;
import org.apache.ibatis.datasource.pooled.PooledDataSource;
import org.apache.ibatis.mapping.Environment;
import org.apache.ibatis.session.Configuration;
import org.apache.ibatis.session.ExecutorType;
import org.apache.ibatis.session.SqlSession;
import org.apache.ibatis.session.SqlSessionFactoryBuilder;
import org.apache.ibatis.transaction.jdbc.JdbcTransactionFactory;
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.FlywayException;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.jooq.exception.IntegrityConstraintViolationException;
import org.jooq.impl.DSL;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;

/** Flyway, Liquibase, jOOQ and MyBatis work without a plugin or a configured dialect. */
class LibraryTest extends NodeFixture {
    public static class Item {
        public Long id;
        public Timestamp v;
    }

    interface Items {
        @Insert("INSERT INTO t (v) VALUES (#{v})")
        @Options(useGeneratedKeys = true, keyProperty = "id")
        void insert(Item item);

        @Select("SELECT * FROM t WHERE id = #{id}")
        Item find(long id);
    }

    @Test
    void liquibase(@TempDir Path directory) throws Exception {
        Files.writeString(directory.resolve("changes.yaml"), """
                databaseChangeLog:
                  - changeSet:
                      id: 1
                      author: test
                      changes:
                        - createTable:
                            tableName: person
                            columns:
                              - column: {name: id, type: int, autoIncrement: true, constraints: {primaryKey: true}}
                              - column: {name: name, type: varchar(50)}
                        - insert: {tableName: person, columns: [{column: {name: name, value: ada}}]}
                  - changeSet:
                      id: 2
                      author: test
                      preConditions: [{tableExists: {tableName: person}}]
                      changes:
                        - addColumn: {tableName: person, columns: [{column: {name: age, type: int}}]}
                        - createIndex: {tableName: person, indexName: by_name, columns: [{column: {name: name}}]}
                """);
        for (int run = 0; run < 2; run++) {
            var database = new JdbcConnection(node.connect());
            try (var liquibase = new Liquibase("changes.yaml", new DirectoryResourceAccessor(directory), database)) {
                assertEquals("sqlite", liquibase.getDatabase().getShortName());
                liquibase.update("");
            }
        }
        assertEquals(List.of("ada"), Sql.column(other, "SELECT name FROM person WHERE age IS NULL"));
        assertEquals(List.of("1", "2"), Sql.column(other, "SELECT id FROM databasechangelog ORDER BY id"));
    }

    @Test
    void flywayRebuildsAParentTableAsTheErrorAdvises(@TempDir Path directory) throws Exception {
        Files.writeString(directory.resolve("V1__create.sql"), """
                CREATE TABLE parent (id INTEGER PRIMARY KEY);
                CREATE TABLE child (parent REFERENCES parent ON DELETE CASCADE);
                INSERT INTO parent VALUES (1);
                INSERT INTO child VALUES (1);""");
        Files.writeString(directory.resolve("V2__rebuild.sql"), """
                CREATE TABLE new_parent (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
                INSERT INTO new_parent SELECT id, 'ada' FROM parent;
                DROP TABLE parent;
                ALTER TABLE new_parent RENAME TO parent;""");
        try (TestNode enforcing = TestNode.start("-fk");
                Connection application = enforcing.connect()) {
            String message = assertThrows(FlywayException.class, () -> migrate(enforcing.url(), directory))
                    .getMessage();
            assertTrue(message.contains("separate connection with foreign_keys=false"), message);
            migrate(enforcing.url() + "?foreign_keys=false", directory);
            assertEquals(List.of("ada"), Sql.column(application, "SELECT name FROM child JOIN parent ON parent = id"));
            Sql.assertFails("23503", () -> Sql.update(application, "INSERT INTO child VALUES (2)"));
        }
    }

    @Test
    void jooq() throws SQLException {
        DSLContext jooq = DSL.using(connection);
        assertEquals(SQLDialect.SQLITE, jooq.dialect());
        var table = DSL.table("t");
        var value = DSL.field("v", Integer.class);
        jooq.transaction(outer -> {
            outer.dsl()
                    .batch(outer.dsl().insertInto(table, value).values(0))
                    .bind(1)
                    .bind(2)
                    .execute();
            assertThrows(
                    IntegrityConstraintViolationException.class,
                    () -> outer.dsl().transaction(nested -> {
                        nested.dsl().insertInto(table, value).values(3).execute();
                        nested.dsl().insertInto(table, value).values(1).execute();
                    }));
        });
        assertEquals(
                List.of(1, 2), jooq.select(value).from(table).orderBy(value).fetch(value));
        assertCommitted(1, 2);
    }

    @Test
    void myBatis() {
        var pool = new PooledDataSource(QuorliteDriver.class.getName(), node.url(), new Properties());
        var configuration = new Configuration(new Environment("test", new JdbcTransactionFactory(), pool));
        configuration.addMapper(Items.class);
        try (SqlSession session =
                new SqlSessionFactoryBuilder().build(configuration).openSession(ExecutorType.BATCH)) {
            Items mapper = session.getMapper(Items.class);
            List<Item> items = List.of(new Item(), new Item());
            items.get(1).v = Timestamp.valueOf("2024-07-01 13:14:15.123456");
            items.forEach(mapper::insert);
            session.commit();
            assertEquals(List.of(1L, 2L), items.stream().map(item -> item.id).toList());
            assertEquals(items.get(1).v, mapper.find(2).v);
        }
        pool.forceCloseAll();
    }

    private static void migrate(String url, Path directory) {
        Flyway.configure()
                .driver(QuorliteDriver.class.getName())
                .dataSource(url, null, null)
                .locations("filesystem:" + directory)
                .load()
                .migrate();
    }
}
