/**
 * Encodes and decodes version 3 of Hrana, the libSQL protocol.
 *
 * <p>A cursor request streams the rows of a query. A pipeline request runs a sequence of statements, returns their
 * whole results, and reports whether a transaction is open. The server stores nothing for a session: each
 * response contains a baton with the session's state, which the client sends with its next request to any node.
 *
 * <p>A value is null, a {@code Long}, a {@code Double}, a {@code String} or a {@code byte[]}.
 */
package quorlite.jdbc.hrana;
