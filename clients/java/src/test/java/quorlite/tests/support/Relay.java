package quorlite.tests.support;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Forwards TCP connections to a node, records what clients send, and can break a connection. Unlike the relay in
 * tests/drivers/retry_contract, it keeps connections open and streams responses.
 */
public final class Relay implements AutoCloseable {
    public interface Action {
        void run() throws Exception;
    }

    /** What the relay does with {@code Expect: 100-continue}. */
    public enum Receipts {
        FORWARD,
        OMIT,
        REJECT
    }

    private static final String RECEIPT = "HTTP/1.1 100 Continue\r\n\r\n";
    private static final String REJECTION =
            "HTTP/1.1 417 Expectation Failed\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";

    public volatile Receipts receipts = Receipts.FORWARD;
    /** Delays each part of a request, of at most 64 KiB. */
    public volatile Duration uploadDelay = Duration.ZERO;

    private record Fault(String pattern, long responseBytes, Action action) {}

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final StringBuffer sent = new StringBuffer();
    private final AtomicReference<Fault> fault = new AtomicReference<>();
    private final List<Socket> clients = new CopyOnWriteArrayList<>();

    private final List<Socket> dropped = new CopyOnWriteArrayList<>();

    public Relay(TestNode node) throws IOException {
        Wait.inBackground(() -> {
            while (true) {
                Socket client = listener.accept();
                clients.add(client);
                // A blocked accept() can still return a connection that was made after close().
                if (listener.isClosed()) {
                    client.close();
                    return null;
                }
                var server = new Socket(
                        node.socketAddress().getAddress(), node.socketAddress().getPort());
                client.setTcpNoDelay(true);
                server.setTcpNoDelay(true);
                var activeFault = new AtomicReference<Fault>();
                Wait.inBackground(() -> forwardRequests(client, server, activeFault));
                Wait.inBackground(() -> forwardResponses(server, client, activeFault));
            }
        });
    }

    public String url() {
        return "jdbc:sqlite:quorlite://127.0.0.1:" + listener.getLocalPort();
    }

    /** Returns what clients have sent since the last call. */
    public String takeSent() {
        String text = sent.toString();
        sent.setLength(0);
        return text;
    }

    /** Closes the connection of the next request that contains {@code pattern}, after a part of its response. */
    public void truncateResponse(String pattern, long responseBytes) {
        fault.set(new Fault(pattern, responseBytes, () -> {}));
    }

    /** Drops the response to the next request that contains {@code pattern}, after it has run an action. */
    public void loseResponse(String pattern, Action action) {
        fault.set(new Fault(pattern, 0, action));
    }

    /** Discards everything that arrives on the open connections, as a NAT does after it has forgotten them. */
    public void dropConnections() {
        dropped.addAll(clients);
    }

    public void closeConnections() throws IOException {
        for (Socket client : clients) {
            client.close();
        }
    }

    @Override
    public void close() {
        try {
            listener.close();
            closeConnections();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Void forwardRequests(Socket client, Socket server, AtomicReference<Fault> activeFault) throws Exception {
        try (client;
                server) {
            var buffer = new byte[1 << 16];
            for (int count; (count = client.getInputStream().read(buffer)) >= 0; ) {
                String text = new String(buffer, 0, count, StandardCharsets.ISO_8859_1);
                sent.append(text);
                if (dropped.contains(client)) {
                    continue;
                }
                if (receipts == Receipts.REJECT && text.contains("Expect:")) {
                    client.getOutputStream().write(REJECTION.getBytes(StandardCharsets.US_ASCII));
                    continue;
                }
                Thread.sleep(uploadDelay.toMillis());
                Fault planned = fault.get();
                if (planned != null && text.contains(planned.pattern()) && fault.compareAndSet(planned, null)) {
                    activeFault.set(planned);
                }
                server.getOutputStream().write(buffer, 0, count);
            }
        }
        return null;
    }

    private Void forwardResponses(Socket server, Socket client, AtomicReference<Fault> activeFault) throws Exception {
        try (client;
                server) {
            var buffer = new byte[1 << 16];
            long forwardedBytes = 0;
            for (int count; (count = server.getInputStream().read(buffer)) >= 0; ) {
                // A fault applies to the final response, so that the node has run the request.
                int start = new String(buffer, 0, count, StandardCharsets.ISO_8859_1).startsWith(RECEIPT)
                        ? RECEIPT.length()
                        : 0;
                if (receipts == Receipts.FORWARD) {
                    client.getOutputStream().write(buffer, 0, start);
                }
                int length = count - start;
                Fault active = activeFault.get();
                if (active != null && forwardedBytes + length > active.responseBytes()) {
                    client.getOutputStream().write(buffer, start, (int) (active.responseBytes() - forwardedBytes));
                    active.action().run();
                    break;
                }
                forwardedBytes += active == null ? 0 : length;
                client.getOutputStream().write(buffer, start, length);
            }
        }
        return null;
    }
}
