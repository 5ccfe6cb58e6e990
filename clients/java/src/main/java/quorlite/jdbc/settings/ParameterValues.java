package quorlite.jdbc.settings;

import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import quorlite.jdbc.errors.SqlState;

/** The values of the parameters, from the URL, the properties and the defaults. The URL has precedence. */
final class ParameterValues {
    /** About 30 years, which fits in a number of nanoseconds. */
    private static final double SECONDS_MAX = 1e9;

    private final Map<Parameter, String> values = new EnumMap<>(Parameter.class);

    ParameterValues(Map<String, String> query, Properties properties) throws SQLException {
        List<String> keys =
                Arrays.stream(Parameter.values()).map(Parameter::key).toList();
        // Unknown properties are ignored, because tools pass the properties of other drivers.
        if (!keys.containsAll(query.keySet())) {
            throw SqlState.INVALID_SETTING.exception("unknown parameter in the URL; expected one of "
                    + String.join(", ", keys) + "; pass credentials as the properties user and password");
        }
        for (Parameter parameter : Parameter.values()) {
            // getProperty ignores a value that is not a String, such as Boolean.TRUE for tls.
            Object property = properties.get(parameter.key());
            String fallback = property == null
                    ? properties.getProperty(parameter.key(), parameter.defaultValue)
                    : property.toString();
            values.put(parameter, query.getOrDefault(parameter.key(), fallback));
        }
    }

    /** Returns null if the parameter is absent or empty. */
    String getText(Parameter parameter) {
        String text = values.get(parameter);
        return text == null || text.isEmpty() ? null : text;
    }

    /** Returns one of the parameter's choices, in lower case. */
    String getChoice(Parameter parameter) throws SQLException {
        String choice = values.get(parameter).toLowerCase(Locale.ROOT);
        if (!parameter.choices.contains(choice)) {
            throw newInvalidException(parameter, "one of " + String.join(", ", parameter.choices));
        }
        return choice;
    }

    boolean getBoolean(Parameter parameter) throws SQLException {
        return switch (values.get(parameter)) {
            case "1" -> true;
            case "0" -> false;
            default -> getChoice(parameter).equals("true");
        };
    }

    /** Returns null if the parameter is absent. */
    Duration getSeconds(Parameter parameter) throws SQLException {
        String text = values.get(parameter);
        if (text == null) {
            return null;
        }
        if (!text.matches("(\\d+\\.?\\d*|\\.\\d+)([eE][-+]?\\d+)?")) {
            throw newInvalidException(parameter, "a number of seconds that is not negative");
        }
        return Duration.ofNanos(Math.round(Math.min(Double.parseDouble(text), SECONDS_MAX) * 1e9));
    }

    private static SQLException newInvalidException(Parameter parameter, String expected) {
        return SqlState.INVALID_SETTING.exception("invalid " + parameter.key() + "; expected " + expected);
    }
}
