package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import bank.Accounts;
import bank.Application;
import bank.Bank;
import bank.Teller;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.dao.ConcurrencyFailureException;
import quorlite.tests.support.Programs;
import quorlite.tests.support.Relay;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestCluster;
import quorlite.tests.support.TestNode;
import quorlite.tests.support.Wait;

/** Runs examples/java on a new cluster with the default flags. */
class SpringBootTest {
    private static final int THREADS = 4;
    private static final int INCREMENTS = 100;
    private static final int FAULTS = 3;

    private interface Fault {
        void inject(int number) throws Exception;
    }

    @AutoClose
    private final TestCluster cluster = new TestCluster();

    SpringBootTest() throws Exception {}

    @Test
    void threeInstancesApplyEachMigrationOnce() throws Exception {
        var instances = new ArrayList<Future<String>>();
        for (int i = 0; i < 3; i++) {
            var command = Programs.java(Application.class.getName(), "--spring.datasource.url=" + cluster.url());
            instances.add(Wait.inBackground(() -> Programs.run(command)));
        }
        for (Future<String> instance : instances) {
            System.out.println(instance.get());
        }
        try (Connection connection = Sql.connect(cluster.url())) {
            assertEquals(List.of("1", "2"), Sql.column(connection, "SELECT version FROM flyway_schema_history"));
            assertEquals(List.of(130), Sql.column(connection, "SELECT balance FROM account"));
        }
    }

    @Test
    void findByIdCostsTwoRequests() throws Exception {
        // The pool otherwise validates a connection that has been idle for half a second.
        System.setProperty("com.zaxxer.hikari.aliveBypassWindowMs", Long.toString(Wait.TIMEOUT.toMillis()));
        try (var application = start()) {
            Accounts accounts = application.getBean(Accounts.class);
            long before =
                    cluster.nodes.stream().mapToLong(TestNode::sqlRequests).sum();
            assertEquals("ada", accounts.findById(1L).orElseThrow().owner);
            assertEquals(
                    2, cluster.nodes.stream().mapToLong(TestNode::sqlRequests).sum() - before);
        } finally {
            System.clearProperty("com.zaxxer.hikari.aliveBypassWindowMs");
        }
    }

    @Test
    void retriesATransactionThatHadNoEffect() throws Exception {
        try (var relay = new Relay(cluster.leader());
                var application = SpringApplication.run(
                        Application.class, "--spring.datasource.url=" + relay.url() + "?discover=false&replay=false")) {
            relay.loseResponse("update account", () -> {});
            assertThrows(
                    ConcurrencyFailureException.class,
                    () -> application.getBean(Bank.class).deposit("ada", 1));
            relay.loseResponse("update account", () -> {});
            assertEquals(101, application.getBean(Teller.class).deposit("ada", 1));
        }
    }

    @Test
    void storesEveryLockedIncrement() throws Exception {
        assertEquals(List.of(), runIncrements(number -> {}));
    }

    @Test
    void seesNoErrorInARollingRestart() throws Exception {
        var remaining = new ArrayList<>(cluster.nodes);
        assertEquals(List.of(), runIncrements(number -> {
            // Restart the leader whenever possible, because that is the hardest case.
            TestNode leader = cluster.leader();
            TestNode node = remaining.contains(leader) ? leader : remaining.get(0);
            remaining.remove(node);
            node.stop();
            node.restart();
        }));
    }

    @Test
    void storesEachAcknowledgedIncrementOnceThroughLeaderKills() throws Exception {
        List<RuntimeException> errors = runIncrements(number -> {
            TestNode leader = cluster.leader();
            leader.kill();
            leader.restart();
        });
        // A replay fails if another thread has taken the lock first. The transaction then has no effect.
        errors.forEach(error -> assertInstanceOf(ConcurrencyFailureException.class, error));
    }

    /** Injects the faults while the increments run, checks the stored total, and returns the errors. */
    private List<RuntimeException> runIncrements(Fault fault) throws Exception {
        try (var application = start();
                Connection connection = Sql.connect(cluster.url())) {
            Bank bank = application.getBean(Bank.class);
            var errors = new CopyOnWriteArrayList<RuntimeException>();
            var balances = new CopyOnWriteArrayList<Long>();
            ExecutorService threads = Executors.newFixedThreadPool(THREADS);
            for (int number = 0; number < FAULTS; number++) {
                int start = INCREMENTS * number / FAULTS;
                int end = INCREMENTS * (number + 1) / FAULTS;
                for (int i = start; i < end; i++) {
                    threads.execute(() -> {
                        try {
                            balances.add(bank.deposit("grace", 1));
                        } catch (RuntimeException e) {
                            e.printStackTrace();
                            errors.add(e);
                        }
                    });
                }
                Wait.until("the increments are running", () -> balances.size() + errors.size() > start);
                fault.inject(number);
                System.out.println("fault " + number + " has ended after " + balances.size() + " increments");
                Wait.until("the increments have finished", () -> balances.size() + errors.size() == end);
            }
            threads.shutdown();

            assertEquals(
                    LongStream.rangeClosed(1, balances.size()).boxed().toList(),
                    balances.stream().sorted().toList());
            assertEquals(
                    List.of(balances.size()),
                    Sql.column(connection, "SELECT balance FROM account WHERE owner = 'grace'"));
            return errors;
        }
    }

    private ConfigurableApplicationContext start() {
        return SpringApplication.run(Application.class, "--spring.datasource.url=" + cluster.url());
    }
}
