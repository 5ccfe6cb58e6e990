package quorlite.jdbc.http;

import java.util.Map;

/**
 * The status and the headers of a response. The names of the headers are in lower case.
 *
 * @param hadReceipt whether 100 Continue has preceded the response
 */
public record ResponseHead(int status, Map<String, String> headers, boolean hadReceipt) {}
