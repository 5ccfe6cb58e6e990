package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import quorlite.jdbc.QuorliteDriver;
import quorlite.tests.programs.CountRows;
import quorlite.tests.support.NodeFixture;
import quorlite.tests.support.Programs;

/** The jar works on the class path and on the module path, with and without xerial's sqlite-jdbc. */
class PackagingTest extends NodeFixture {
    @Test
    void containsOnlyItsOwnPackages() throws Exception {
        try (var jar = new JarFile(locate(QuorliteDriver.class))) {
            var foreign = jar.stream()
                    .map(JarEntry::getName)
                    .filter(name -> name.endsWith(".class") && !name.startsWith("quorlite/jdbc/"));
            assertEquals(List.of("module-info.class"), foreign.toList());
            assertTrue(jar.getName().endsWith("-" + connection.getMetaData().getDriverVersion() + ".jar"));
        }
    }

    @Test
    void worksOnBothPathsWithoutCreatingFiles(@TempDir Path directory) throws Exception {
        String ours = locate(QuorliteDriver.class);
        String xerial = locate(org.sqlite.JDBC.class);
        String program = locate(CountRows.class);
        for (List<String> options : List.of(
                List.of("-cp", program + ":" + ours),
                List.of("-cp", program + ":" + xerial + ":" + ours),
                List.of("-cp", program, "-p", ours, "--limit-modules", "quorlite.jdbc"),
                List.of("-cp", program, "-p", xerial + ":" + ours))) {
            var command = new ProcessBuilder(Programs.JAVA).directory(directory.toFile());
            command.command().addAll(options);
            command.command()
                    .addAll(List.of(
                            CountRows.class.getName(), node.url() + "?begin=concurrent&foreign_keys=true", "SELECT 1"));
            assertEquals("1\n1", Programs.run(command), options.toString());
        }
        assertArrayEquals(new String[0], directory.toFile().list());
    }

    private static String locate(Class<?> type) throws URISyntaxException {
        return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI())
                .toString();
    }
}
