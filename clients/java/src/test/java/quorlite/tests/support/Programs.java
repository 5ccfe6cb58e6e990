package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Future;

/** Runs other programs. */
public final class Programs {
    public static final String QUORLITED =
            Objects.requireNonNull(System.getenv("QUORLITED"), "set QUORLITED to the absolute path of the server");
    public static final Path REPOSITORY = Path.of("../..").toAbsolutePath().normalize();
    public static final String JAVA =
            Path.of(System.getProperty("java.home"), "bin", "java").toString();

    private Programs() {}

    /** Returns the command for a JVM with the class path of the tests. */
    public static ProcessBuilder java(String... arguments) {
        var builder = new ProcessBuilder(JAVA, "-cp", System.getProperty("java.class.path"));
        builder.command().addAll(List.of(arguments));
        return builder;
    }

    public static String run(String... command) throws Exception {
        return run(new ProcessBuilder(command));
    }

    /** Returns the standard output, and fails unless the program succeeds. */
    public static String run(ProcessBuilder builder) throws Exception {
        Process process = builder.start();
        Future<byte[]> errors = Wait.inBackground(process.getErrorStream()::readAllBytes);
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), output + new String(errors.get(), StandardCharsets.UTF_8));
        return output.strip();
    }
}
