package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A running server with its own directory. */
public final class TestNode implements AutoCloseable {
    /** The server would otherwise release a leaked write lock after 5 seconds, and hide the leak. */
    private static final List<String> STRICT_LOCK_FLAGS =
            List.of("-txn-lock-idle-timeout=10m", "-txn-lock-timeout=10m");

    /** The HTTP address, as HOST:PORT. */
    public final String address = findFreeAddress();

    private final Path directory = Files.createTempDirectory("quorlite-java-");
    private final List<String> command = new ArrayList<>();
    private volatile Process process;

    TestNode(String raftAddress, List<String> flags) throws IOException {
        command.addAll(List.of(Programs.QUORLITED, "-http-addr=" + address, "-raft-addr=" + raftAddress));
        command.addAll(flags);
        command.add(directory.resolve("data").toString());
        launch();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> process.destroyForcibly()));
    }

    /** Starts a single node, and waits until it accepts connections. The driver itself waits for the election. */
    public static TestNode start(String... flags) throws Exception {
        var node = new TestNode(
                findFreeAddress(),
                Stream.concat(STRICT_LOCK_FLAGS.stream(), Stream.of(flags)).toList());
        Wait.until("the node listens", node::isListening);
        return node;
    }

    /** Returns an unused port on a random loopback address, where no other test is going to take it. */
    static String findFreeAddress() throws IOException {
        var random = ThreadLocalRandom.current();
        String host = "127.%d.%d.%d".formatted(random.nextInt(1, 250), random.nextInt(250), random.nextInt(1, 250));
        try (var socket = new ServerSocket(0, 1, InetAddress.getByName(host))) {
            return host + ":" + socket.getLocalPort();
        }
    }

    public String url() {
        return "jdbc:sqlite:quorlite://" + address;
    }

    public InetSocketAddress socketAddress() {
        return new InetSocketAddress(address.split(":")[0], Integer.parseInt(address.split(":")[1]));
    }

    public Connection connect() throws SQLException {
        return connect("");
    }

    public Connection connect(String parameters) throws SQLException {
        return Sql.connect(url() + "?" + parameters);
    }

    /** Returns the body of a response, or "" unless the node responds with status 200. */
    public String get(String path) {
        try (InputStream body = URI.create("http://" + address + path).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            return "";
        }
    }

    /** Changes a cluster setting, e.g. {@code foreign_keys=on}. */
    public void set(String setting) throws Exception {
        Programs.run(
                Path.of(Programs.QUORLITED).resolveSibling("quorlite").toString(),
                "settings",
                "-H",
                address,
                "set",
                setting);
    }

    public boolean isLeader() {
        return get("/status?key=store.raft.state").contains("Leader");
    }

    /** Returns the value of a metric, or 0 if the series does not exist. */
    public long metric(String series) {
        Matcher match =
                Pattern.compile("\n" + Pattern.quote(series) + " (\\d+)").matcher(get("/metrics"));
        return match.find() ? Long.parseLong(match.group(1)) : 0;
    }

    /** Returns the number of requests with SQL that the node has received from clients. */
    public long sqlRequests() {
        return metric("quorlite_http_requests_total{path=\"/v3/pipeline\"}")
                + metric("quorlite_http_requests_total{path=\"/v3/cursor\"}");
    }

    /** Sends SIGKILL. */
    public void kill() {
        process.destroyForcibly().onExit().join();
    }

    /** Sends SIGTERM, and waits for the graceful shutdown. */
    public void stop() throws InterruptedException {
        process.destroy();
        assertEquals(0, process.waitFor());
    }

    public void restart() throws Exception {
        relaunch();
        waitUntilReady();
    }

    /** Is like {@link #restart}, for a node whose readiness cannot be checked with plain HTTP. */
    public void relaunch() throws Exception {
        launch();
        Wait.until("the node listens", this::isListening);
    }

    void waitUntilReady() throws Exception {
        Wait.until("the node is ready", () -> isListening() && !get("/readyz").isEmpty());
    }

    @Override
    public void close() throws IOException {
        kill();
        System.out.println("log of " + address + ":\n" + Files.readString(directory.resolve("log")));
        try (Stream<Path> files = Files.walk(directory)) {
            files.sorted(Comparator.reverseOrder())
                    .forEach(file -> file.toFile().delete());
        }
    }

    private void launch() throws IOException {
        var log = ProcessBuilder.Redirect.appendTo(directory.resolve("log").toFile());
        process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(log)
                .start();
        // If the JVM is killed, the kernel closes the watcher's input, and the watcher kills the node.
        Process watcher = new ProcessBuilder("sh", "-c", "read -r _; kill -KILL " + process.pid()).start();
        process.onExit().thenRun(watcher::destroyForcibly);
    }

    private boolean isListening() throws IOException {
        assertTrue(process.isAlive(), "the node has exited: " + Files.readString(directory.resolve("log")));
        try (var socket = new Socket()) {
            socket.connect(socketAddress());
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
