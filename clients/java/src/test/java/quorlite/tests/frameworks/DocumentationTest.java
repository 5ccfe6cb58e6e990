package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.util.FileSystemUtils;
import quorlite.tests.support.Programs;
import quorlite.tests.support.TestNode;

/** docs/connecting/java.md shows the code of examples/java, and its commands work as printed. */
class DocumentationTest {
    private static final Pattern BLOCK =
            Pattern.compile("^```([\\w,]*)\n(.*?)^```$", Pattern.DOTALL | Pattern.MULTILINE);

    @Test
    void showsOnlyCodeFromTheExample() throws IOException {
        String retryLoop = "clients/java/src/test/java/quorlite/tests/ConcurrentExampleTest.java";
        var sources = new StringBuilder(Files.readString(Programs.REPOSITORY.resolve(retryLoop)));
        try (Stream<Path> files = Files.walk(Programs.REPOSITORY.resolve("examples/java"))) {
            for (Path file : files.filter(each -> each.toString().matches(".*\\.(java|xml|properties|sql)"))
                    .toList()) {
                sources.append(Files.readString(file));
            }
        }
        for (String code : findBlocks("java|xml|properties|sql")) {
            assertTrue(unindent(sources.toString()).contains(unindent(code)), code);
        }
    }

    @Test
    void commandsWork(@TempDir Path clone) throws Exception {
        // The commands would otherwise replace the jar that these tests are using.
        for (String path :
                List.of("clients/java/src", "clients/java/pom.xml", "examples/java/src", "examples/java/pom.xml")) {
            FileSystemUtils.copyRecursively(Programs.REPOSITORY.resolve(path), clone.resolve(path));
        }
        try (TestNode node = TestNode.start()) {

            var shell = new ProcessBuilder("bash", "-ec", String.join("", findBlocks("sh,ignore")))
                    .directory(clone.toFile());
            shell.environment().put("SPRING_DATASOURCE_URL", node.url());
            List<String> expected = findBlocks("");
            assertEquals(1, expected.size());
            String output = Programs.run(shell);
            assertTrue(output.contains(expected.get(0)), output);
        }
    }

    private static List<String> findBlocks(String languages) throws IOException {
        List<String> blocks = BLOCK.matcher(Files.readString(Programs.REPOSITORY.resolve("docs/connecting/java.md")))
                .results()
                .filter(block -> block.group(1).matches(languages))
                .map(block -> block.group(2))
                .toList();
        assertFalse(blocks.isEmpty());
        return blocks;
    }

    private static String unindent(String text) {
        return text.replaceAll("(?m)^ +", "");
    }
}
