package quorlite.jdbc.settings;

import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.Base64;
import java.util.Properties;
import quorlite.jdbc.errors.SqlState;

/** A user and a password, or a token without a user, or neither. Absent values are empty. */
record Credentials(String user, String secret) {
    /** Returns the properties user and password. An empty property is replaced by the value in {@code fallback}. */
    static Credentials fromProperties(Properties properties, Credentials fallback) {
        String user = properties.getProperty("user", "");
        String secret = properties.getProperty("password", "");
        return new Credentials(user.isEmpty() ? fallback.user : user, secret.isEmpty() ? fallback.secret : secret);
    }

    /** Returns the value of the Authorization header, or null. */
    String toAuthorization() throws SQLException {
        if (!user.isEmpty()) {
            return "Basic "
                    + Base64.getEncoder().encodeToString((user + ":" + secret).getBytes(StandardCharsets.UTF_8));
        }
        // A token that was read from a file usually ends with a line break.
        String token = secret.strip();
        if (!token.chars().allMatch(c -> c >= '!' && c <= '~')) {
            throw SqlState.INVALID_SETTING.exception("invalid token; expected visible ASCII characters");
        }
        return token.isEmpty() ? null : "Bearer " + token;
    }

    /** Omits the secret. */
    @Override
    public String toString() {
        return user;
    }
}
