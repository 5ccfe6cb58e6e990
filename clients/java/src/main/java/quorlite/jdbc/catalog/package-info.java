/** Reads the schema, and returns it with the columns and the order that {@link java.sql.DatabaseMetaData} specifies. */
package quorlite.jdbc.catalog;
