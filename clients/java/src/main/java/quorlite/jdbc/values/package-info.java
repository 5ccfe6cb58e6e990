/**
 * Converts between Java's types and stored values. A stored value is null, a {@code Long}, a {@code Double}, a
 * {@code String} or a {@code byte[]}.
 *
 * <p>A conversion that would lose the meaning of a value fails, e.g. reading "abc" as a number.
 */
package quorlite.jdbc.values;
