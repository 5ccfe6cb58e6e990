/**
 * HTTP/1.1 with blocking I/O on the driver's own sockets.
 *
 * <p>Apache HttpCore only formats and parses the messages. Nothing in this package resends a request, follows a
 * redirect or uses a proxy.
 */
package quorlite.jdbc.http;
