package quorlite.jdbc.settings;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.http.Address;

/**
 * The parts of a URL. {@link java.net.URI} cannot parse a list of hosts.
 *
 * <p>No error message quotes the URL, because a malformed URL may contain a password anywhere.
 *
 * @param withoutCredentials the URL in the form from which frameworks choose their SQLite dialect
 */
record JdbcUrl(
        List<String> hosts,
        String pathPrefix,
        Map<String, String> query,
        Credentials credentials,
        String withoutCredentials) {
    static final Pattern SCHEME = Pattern.compile("jdbc:(?:sqlite:)?quorlite:", Pattern.CASE_INSENSITIVE);

    private static final Pattern PATTERN = Pattern.compile(
            SCHEME + "//(?:(?<userInfo>[^/?#]*)@)?"
                    + "(?<rest>(?<hosts>[^/?#@]+)(?<path>/[\\w./~%-]*)?(?:\\?(?<query>[^#@]*))?)",
            Pattern.CASE_INSENSITIVE);

    static JdbcUrl parse(String url) throws SQLException {
        Matcher match = PATTERN.matcher(url.strip());
        if (!match.matches()) {
            throw newInvalidException();
        }
        var query = new HashMap<String, String>();
        for (String pair : group(match, "query").split("&")) {
            if (!pair.isEmpty()) {
                String[] parts = splitAndDecode(pair, "=");
                query.put(parts[0], parts[1]);
            }
        }
        String[] userInfo = splitAndDecode(group(match, "userInfo"), ":");
        return new JdbcUrl(
                Arrays.stream(match.group("hosts").split(",", -1))
                        .map(String::strip)
                        .toList(),
                group(match, "path").replaceAll("/+$", ""),
                query,
                new Credentials(userInfo[0], userInfo[1]),
                "jdbc:sqlite:quorlite://" + match.group("rest"));
    }

    List<Address> parseAddresses(String scheme) throws SQLException {
        var addresses = new LinkedHashSet<Address>();
        for (String host : hosts) {
            addresses.add(Address.parse(scheme, host).orElseThrow(JdbcUrl::newInvalidException));
        }
        return List.copyOf(addresses);
    }

    private static String group(Matcher match, String name) {
        return Objects.requireNonNullElse(match.group(name), "");
    }

    /** Returns the text before and after the first separator. */
    private static String[] splitAndDecode(String text, String separator) throws SQLException {
        String[] parts = text.split(separator, 2);
        return new String[] {decode(parts[0]), parts.length > 1 ? decode(parts[1]) : ""};
    }

    private static String decode(String text) throws SQLException {
        try {
            // URLDecoder is for HTML forms, in which a plus sign represents a space.
            return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException e) {
            throw newInvalidException();
        }
    }

    private static SQLException newInvalidException() {
        return SqlState.INVALID_SETTING.exception("invalid URL; expected a URL such as "
                + "jdbc:sqlite:quorlite://host1:4001,host2:4001, with special characters in the user name and "
                + "password percent-encoded");
    }
}
