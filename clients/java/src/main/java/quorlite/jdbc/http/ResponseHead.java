package quorlite.jdbc.http;

import java.util.Map;

/** The status and the headers of a response. The names of the headers are in lower case. */
public record ResponseHead(int status, Map<String, String> headers) {}
