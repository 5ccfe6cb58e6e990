package quorlite.jdbc.cluster;

import java.time.Duration;

/**
 * The destination of an attempt and of the checks that precede it.
 *
 * @param timeout for connecting, and for each health check
 */
record Target(Node node, Duration timeout, Cancellation cancellation) {}
