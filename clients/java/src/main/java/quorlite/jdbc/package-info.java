/**
 * The JDBC driver for Quorlite. Applications use it through the interfaces of {@code java.sql}, and need only the name
 * of {@link quorlite.jdbc.QuorliteDriver}. The packages below this package are internal.
 */
package quorlite.jdbc;
