package quorlite.jdbc.http;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketOption;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import jdk.net.ExtendedSocketOptions;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.ContentType;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpStatus;
import org.apache.hc.core5.http.Method;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.DefaultConnectionReuseStrategy;
import org.apache.hc.core5.http.impl.io.DefaultBHttpClientConnection;
import org.apache.hc.core5.http.io.entity.EntityTemplate;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.apache.hc.core5.http.protocol.HttpCoreContext;

/** One connection, which handles one request at a time. Any thread can close it to interrupt the current operation. */
public final class HttpConnection implements AutoCloseable {
    private static final int BUFFER_BYTES = 16 << 10;
    private static final Http1Config HTTP_CONFIG = Http1Config.custom()
            .setBufferSize(BUFFER_BYTES)
            .setChunkSizeHint(BUFFER_BYTES)
            .build();

    /**
     * Detects a dead peer after 10 seconds. A health check cannot replace this, because the check's connection may lead
     * to another machine, e.g. behind a Kubernetes Service.
     */
    private static final Map<SocketOption<Integer>, Integer> KEEPALIVE_OPTIONS = Map.of(
            ExtendedSocketOptions.TCP_KEEPIDLE, 5,
            ExtendedSocketOptions.TCP_KEEPINTERVAL, 1,
            ExtendedSocketOptions.TCP_KEEPCOUNT, 5);

    private final HttpSettings settings;
    private final Address address;
    private final DefaultBHttpClientConnection http = new DefaultBHttpClientConnection(
            HTTP_CONFIG, null, null, null, null, null, _ -> new StrictResponseParser());

    private volatile SocketChannel channel;
    private volatile boolean isClosed;
    /** The last progress of a request whose receipt the peer has not confirmed yet, and otherwise null. */
    private volatile Long unconfirmedSinceNs;

    private InetAddress peer;
    private InputStream body;
    private boolean isKeptAlive;
    private boolean isBodyComplete;

    /** Creates a connection that is not connected yet. */
    public HttpConnection(HttpSettings settings, Address address) {
        this.settings = settings;
        this.address = address;
    }

    /** Connects to the first of {@code peers} that accepts the connection, and completes any TLS handshake. */
    public void connect(Duration timeout, InetAddress... peers) throws IOException {
        // Each IP address gets a share of the time, so that an unreachable address cannot hide the others.
        int timeoutMs = (int) Math.max(timeout.toMillis() / peers.length, 1);
        for (int i = 0; peer == null; i++) {
            try {
                connectChannel(peers[i], timeoutMs);
            } catch (IOException e) {
                closeChannel();
                if (i == peers.length - 1) {
                    throw e;
                }
            }
        }
        setReadTimeout(timeout);
        http.bind(settings.tls() == null ? channel.socket() : startTls());
        setReadTimeout(Duration.ZERO);
    }

    private void connectChannel(InetAddress target, int timeoutMs) throws IOException {
        channel = SocketChannel.open();
        if (isClosed) {
            throw new ClosedChannelException();
        }
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        channel.setOption(StandardSocketOptions.SO_KEEPALIVE, true);
        for (var option : KEEPALIVE_OPTIONS.entrySet()) {
            if (channel.supportedOptions().contains(option.getKey())) {
                channel.setOption(option.getKey(), option.getValue());
            }
        }
        channel.socket().connect(new InetSocketAddress(target, address.port()), timeoutMs);
        peer = target;
    }

    private Socket startTls() throws IOException {
        SSLSocketFactory factory = settings.tls().load().getSocketFactory();
        var socket = (SSLSocket) factory.createSocket(channel.socket(), address.host(), address.port(), true);
        SSLParameters parameters = socket.getSSLParameters();
        // By default, an SSLSocket accepts a certificate for any host name.
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        parameters.setApplicationProtocols(new String[] {"http/1.1"});
        socket.setSSLParameters(parameters);
        socket.startHandshake();
        return socket;
    }

    /** Limits how long each read waits. Zero means that there is no limit. */
    public void setReadTimeout(Duration timeout) throws IOException {
        channel.socket().setSoTimeout((int) timeout.toMillis());
    }

    /** Returns the IP address at the other end. */
    public InetAddress peer() {
        return peer;
    }

    /** Returns how long the request has made no progress, or zero once the peer has responded in any way. */
    public Duration timeWithoutReceipt() {
        Long since = unconfirmedSinceNs;
        return since == null ? Duration.ZERO : Duration.ofNanos(System.nanoTime() - since);
    }

    /** Sends a request, and waits for the start of the response. Read the rest with {@link #readBody}. */
    public ResponseHead send(Message message) throws IOException {
        ClassicHttpRequest request = newRequest(message);
        isBodyComplete = false;
        unconfirmedSinceNs = System.nanoTime();
        try {
            boolean isSent = tryToWrite(request);
            ClassicHttpResponse response = http.receiveResponseHeader();
            unconfirmedSinceNs = null;
            boolean hadReceipt = response.getCode() == HttpStatus.SC_CONTINUE;
            while (response.getCode() < HttpStatus.SC_OK) {
                response = http.receiveResponseHeader();
            }
            http.receiveResponseEntity(response);
            body = response.getEntity() == null
                    ? InputStream.nullInputStream()
                    : response.getEntity().getContent();
            isKeptAlive = isSent
                    && DefaultConnectionReuseStrategy.INSTANCE.keepAlive(request, response, HttpCoreContext.create());

            var headers = new HashMap<String, String>();
            for (Header header : response.getHeaders()) {
                headers.put(header.getName().toLowerCase(Locale.ROOT), header.getValue());
            }
            return new ResponseHead(response.getCode(), headers, hadReceipt);
        } catch (HttpException e) {
            throw new IOException("invalid HTTP message: " + e.getMessage(), e);
        }
    }

    private ClassicHttpRequest newRequest(Message message) {
        byte[] content = message.body();
        Method method = content == null ? Method.GET : Method.POST;
        var request = new BasicClassicHttpRequest(method.name(), null, null, settings.pathPrefix() + message.path());
        request.addHeader("Host", settings.hostHeader(address));
        if (settings.authorization() != null && !message.isAnonymous()) {
            request.addHeader("Authorization", settings.authorization());
        }
        message.headers().forEach(request::addHeader);
        if (content != null) {
            request.addHeader("Content-Type", "application/json");
            request.addHeader("Content-Length", content.length);
            request.setEntity(new EntityTemplate(content.length, ContentType.APPLICATION_JSON, null, out -> {
                // The JDK copies each write to a native buffer of the same size, which the thread then keeps.
                for (int start = 0; start < content.length; start += BUFFER_BYTES) {
                    out.write(content, start, Math.min(BUFFER_BYTES, content.length - start));
                    unconfirmedSinceNs = System.nanoTime();
                }
            }));
        }
        return request;
    }

    /** Returns false if writing fails. A response may still be readable, e.g. if the request was too large. */
    private boolean tryToWrite(ClassicHttpRequest request) throws HttpException {
        try {
            http.sendRequestHeader(request);
            http.sendRequestEntity(request);
            http.flush();
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** Reads like {@link InputStream#read(byte[], int, int)}. Fails if the body is truncated. */
    public int readBody(byte[] buffer, int offset, int length) throws IOException {
        int count = body.read(buffer, offset, length);
        isBodyComplete = count < 0;
        return count;
    }

    /** Returns whether the last response was read to its end, and allows another request. */
    boolean isReusable() {
        return isKeptAlive && isBodyComplete;
    }

    /**
     * Returns whether the peer has closed this idle connection, without waiting. A request on such a connection would
     * count as a node failure, although the node has never received it.
     */
    boolean isStale() {
        try {
            channel.configureBlocking(false);
            int count = channel.read(ByteBuffer.allocate(1));
            channel.configureBlocking(true);
            return count != 0;
        } catch (IOException e) {
            return true;
        }
    }

    /** Closes the socket without waiting for the peer. A node then cancels the statement of an unfinished request. */
    @Override
    public void close() {
        isClosed = true;
        closeChannel();
    }

    private void closeChannel() {
        try {
            if (channel != null) {
                channel.close();
            }
        } catch (IOException e) {
            // The socket is released even if closing it reports an error.
        }
    }
}
