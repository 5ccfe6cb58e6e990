package quorlite.jdbc.settings;

import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import quorlite.jdbc.errors.SqlState;

/** The values of the parameters, from the URL, the properties and the defaults. The URL has precedence. */
final class ParameterValues {
    /** About 30 years, which fits in a number of nanoseconds. */
    private static final double SECONDS_MAX = 1e9;

    final XerialProperties xerial;
    private final Map<String, String> values = new HashMap<>();

    ParameterValues(Map<String, String> query, Properties properties) throws SQLException {
        List<String> keys =
                Arrays.stream(Parameter.values()).map(Parameter::key).toList();
        // Unknown properties are ignored, because tools pass the properties of other drivers.
        if (!query.keySet().stream().allMatch(key -> keys.contains(key) || XerialProperties.isKnown(key))) {
            throw SqlState.INVALID_SETTING.exception("unknown parameter in the URL; expected one of "
                    + String.join(", ", keys) + "; pass credentials as the properties user and password");
        }
        properties.stringPropertyNames().forEach(key -> values.put(key, properties.getProperty(key)));
        // getProperty ignores a value that is not a String, such as Boolean.TRUE for tls.
        properties.forEach((key, value) -> values.put(key.toString(), value.toString()));
        values.putAll(query);
        xerial = new XerialProperties(Map.copyOf(values));
        xerial.translate().forEach(values::putIfAbsent);
    }

    /** Returns null if the parameter is absent or empty. */
    String getText(Parameter parameter) {
        String text = get(parameter);
        return text == null || text.isEmpty() ? null : text;
    }

    /** Returns one of the parameter's choices, in lower case. */
    String getChoice(Parameter parameter) throws SQLException {
        String choice = get(parameter).toLowerCase(Locale.ROOT);
        if (!parameter.choices.contains(choice)) {
            throw newInvalidException(parameter, "one of " + String.join(", ", parameter.choices));
        }
        return choice;
    }

    boolean getBoolean(Parameter parameter) throws SQLException {
        return XerialProperties.parseBoolean(parameter.key(), get(parameter));
    }

    /** Returns null if the parameter is absent. */
    Duration getSeconds(Parameter parameter) throws SQLException {
        String text = get(parameter);
        if (text == null) {
            return null;
        }
        if (!text.matches("(\\d+\\.?\\d*|\\.\\d+)([eE][-+]?\\d+)?")) {
            throw newInvalidException(parameter, "a number of seconds that is not negative");
        }
        return Duration.ofNanos(Math.round(Math.min(Double.parseDouble(text), SECONDS_MAX) * 1e9));
    }

    private String get(Parameter parameter) {
        return values.getOrDefault(parameter.key(), parameter.defaultValue);
    }

    private static SQLException newInvalidException(Parameter parameter, String expected) {
        return SqlState.INVALID_SETTING.exception("invalid " + parameter.key() + "; expected " + expected);
    }
}
