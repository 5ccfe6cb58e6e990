/**
 * Sends HTTP requests to whichever node of a cluster is available, and resends them as docs/internals/retries.md
 * specifies.
 *
 * <p>The contract has one rule: send the same bytes with the same key to the next node, and mark the request as a
 * resend. The server then applies the request's write or COMMIT at most once, and reports the true outcome.
 *
 * <p>A node states the next step in the header X-Quorlite-Next, so the client classifies only transport errors and the
 * responses of gateways. Envoy, for example, responds with 503 if the node crashes after it has committed a write.
 */
package quorlite.jdbc.cluster;
