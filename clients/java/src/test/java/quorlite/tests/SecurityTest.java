package quorlite.tests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import quorlite.tests.support.Programs;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;

/** The node requires TLS, a client certificate and credentials. */
class SecurityTest {
    @TempDir
    static Path directory;

    @Test
    void verifiesBothSides() throws Exception {
        Path users = Files.writeString(directory.resolve("users.json"), """
                [{"username": "ada", "password": "p@ss+w/rd", "perms": ["query", "execute"]},
                 {"username": "app", "token_hash": "%s", "perms": ["query"]}]""".formatted(sha256("t0ken")));
        try (TestNode node = startSecureNode(users)) {
            String host = node.address.split(":")[0];
            String trust = "?tls=true&ca_cert=" + directory.resolve("ca.pem");
            String identity =
                    "&client_cert=" + directory.resolve("node.pem") + "&client_key=" + directory.resolve("node.key");
            String url = node.url() + trust + identity;

            // The certificate is valid for the CA, but names another host.
            assertCannotConnect(url, "No subject alternative names matching IP address " + host);
            node.stop();
            issueCertificate(host);
            node.relaunch();

            try (Connection connection = DriverManager.getConnection(url, "ada", "p@ss+w/rd")) {
                Sql.update(connection, "CREATE TABLE t (v)");
            }
            Sql.connect(url.replace("//", "//ada:p%40ss+w%2Frd@")).close();
            try (Connection connection = DriverManager.getConnection(url, null, "t0ken\n")) {
                assertEquals(List.of(), Sql.column(connection, "SELECT v FROM t"));
                assertThrows(SQLException.class, () -> Sql.update(connection, "INSERT INTO t VALUES (1)"));
            }
            Sql.assertFails("28000", () -> Sql.connect(url));
            Sql.assertFails("28000", () -> Sql.connect(url.replace("//", "//ada:wrong@") + "&foreign_keys=true"));
            assertCannotConnect(node.url() + "?tls=true" + identity, "unable to find valid certification path");
            assertCannotConnect(node.url() + trust, "no node is available");
            assertCannotConnect(node.url(), "no node is available");
        }
    }

    @Test
    void acceptsAUserWhoIsRestrictedToTables() throws Exception {
        Path users = Files.writeString(directory.resolve("restricted.json"), """
                [{"username": "ada", "password": "a", "perms": ["all"]},
                 {"username": "app", "password": "b", "perms": ["query"], "tables": ["t"]}]""");
        try (TestNode node = TestNode.start("-auth=" + users);
                Connection owner = Sql.connect(node.url().replace("//", "//ada:a@"));
                Connection restricted = Sql.connect(node.url().replace("//", "//app:b@"))) {
            Sql.update(owner, "CREATE TABLE t AS SELECT 1 AS v");
            assertEquals(List.of(1), Sql.column(restricted, "SELECT v FROM t"));
        }
    }

    private static TestNode startSecureNode(Path users) throws Exception {
        issueCertificate("127.0.0.1");
        return TestNode.start(
                "-auth=" + users,
                "-http-cert=" + directory.resolve("node.pem"),
                "-http-key=" + directory.resolve("node.key"),
                "-http-ca-cert=" + directory.resolve("ca.pem"),
                "-http-verify-client");
    }

    /** Reuses the CA of earlier calls. */
    private static void issueCertificate(String host) throws Exception {
        Programs.run(Programs.QUORLITED, "cert", directory.toString(), host);
        for (String suffix : List.of(".pem", ".key")) {
            Files.move(
                    directory.resolve(host + suffix),
                    directory.resolve("node" + suffix),
                    StandardCopyOption.REPLACE_EXISTING);
        }
    }

    private static void assertCannotConnect(String url, String expected) {
        String message = Sql.assertFails("08001", () -> Sql.connect(url)).getMessage();
        assertTrue(message.contains(expected), message);
    }

    private static String sha256(String text) throws NoSuchAlgorithmException {
        return HexFormat.of()
                .formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8)));
    }
}
