package quorlite.jdbc.http;

import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The host and port of a node or a gateway. The host is in lower case, and an IPv6 address has no brackets. */
public record Address(String host, int port) {
    private static final int PORT_MAX = 65535;
    private static final Pattern PATTERN =
            Pattern.compile("(?:\\[([0-9A-Fa-f:.]+)]|([\\w-]{1,63}(?:\\.[\\w-]{1,63})*\\.?))(?::(\\d{1,5}))?");

    /** Parses the {@code HOST[:PORT]} of a URL. The default port is 443 for https, and otherwise 4001. */
    public static Optional<Address> parse(String scheme, String text) {
        Matcher match = PATTERN.matcher(text);
        if (!match.matches()) {
            return Optional.empty();
        }
        String host = Objects.requireNonNullElse(match.group(1), match.group(2)).toLowerCase(Locale.ROOT);
        int defaultPort = scheme.equals("https") ? 443 : 4001;
        int port = match.group(3) == null ? defaultPort : Integer.parseInt(match.group(3));
        return port == 0 || port > PORT_MAX ? Optional.empty() : Optional.of(new Address(host, port));
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
