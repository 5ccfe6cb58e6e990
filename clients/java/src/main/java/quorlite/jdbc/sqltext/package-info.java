/**
 * Scans SQL text for what the driver needs before it sends a statement: where the statement ends, its kind and its
 * parameters.
 *
 * <p>This package is not a parser. The kind only selects the endpoint and shows whether a request may commit. The
 * server decides whether a statement is valid, and reports whether a transaction is open.
 */
package quorlite.jdbc.sqltext;
