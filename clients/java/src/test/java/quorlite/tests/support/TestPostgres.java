package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** A PostgreSQL server with its own directory. {@code pg_config} must be on the PATH. */
public final class TestPostgres implements AutoCloseable {
    private final String address = TestNode.findFreeAddress();
    private final Path programs = Path.of(Programs.run("pg_config", "--bindir"));
    private final Path directory;
    private final Process process;

    /** @param directory must be empty */
    public TestPostgres(Path directory) throws Exception {
        this.directory = directory;
        if (isRoot()) {
            Programs.run("chown", "nobody", directory.toString());
        }
        Programs.run(command(
                "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-sync", "--no-locale"));
        String[] hostAndPort = address.split(":");
        process = command("postgres", "-D", "data", "-h", hostAndPort[0], "-p", hostAndPort[1], "-k", "")
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("log").toFile())
                .start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroy));
        Wait.until("PostgreSQL accepts connections", this::isReady);
    }

    public String url() {
        return "jdbc:postgresql://" + address + "/postgres?user=postgres";
    }

    @Override
    public void close() {
        process.destroy();
        process.onExit().join();
    }

    private boolean isReady() throws IOException {
        String log = Files.readString(directory.resolve("log"));
        assertTrue(process.isAlive(), "PostgreSQL has exited: " + log);
        return log.contains("ready to accept connections");
    }

    private ProcessBuilder command(String program, String... arguments) {
        var command = new ArrayList<String>();
        if (isRoot()) {
            // PostgreSQL refuses to run as root.
            command.addAll(List.of("setpriv", "--reuid=nobody"));
        }
        command.add(programs.resolve(program).toString());
        command.addAll(List.of(arguments));
        return new ProcessBuilder(command).directory(directory.toFile());
    }

    private static boolean isRoot() {
        return System.getProperty("user.name").equals("root");
    }
}
