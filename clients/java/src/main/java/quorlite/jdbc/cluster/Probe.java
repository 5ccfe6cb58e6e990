package quorlite.jdbc.cluster;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Optional;
import quorlite.jdbc.http.Address;
import quorlite.jdbc.http.HttpConnection;
import quorlite.jdbc.http.HttpSettings;
import quorlite.jdbc.http.Message;

/**
 * A short request on its own connection, so that its failure affects no other request.
 *
 * @param peer the IP address to contact, because a name can have several addresses, or null to resolve the name
 * @param timeout for connecting, and for the response
 */
record Probe(Address address, InetAddress peer, Duration timeout) {
    static Probe of(Node node) {
        return new Probe(node.address, null, Retrier.NODE_TIMEOUT_FIRST);
    }

    /** Returns the response without its body, or nothing after any failure. */
    Optional<Response> send(HttpSettings settings, Message message) {
        try (var connection = new HttpConnection(settings, address)) {
            connection.connect(
                    timeout, peer == null ? InetAddress.getAllByName(address.host()) : new InetAddress[] {peer});
            connection.setReadTimeout(timeout);
            return Optional.of(new Response(connection.send(message), new byte[0]));
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
