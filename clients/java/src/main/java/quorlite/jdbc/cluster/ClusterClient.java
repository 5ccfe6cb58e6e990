package quorlite.jdbc.cluster;

import java.time.Duration;
import quorlite.jdbc.http.Message;

/** Sends requests to a cluster. It is thread-safe. */
public final class ClusterClient {
    private final NodeSet nodes;
    private final Transport transport;
    private final Discovery discovery;
    private final RecentIndex index = new RecentIndex();

    /** Creates a client that has not connected yet. Call {@link #initialize} before the first request. */
    public ClusterClient(ClusterSettings settings) {
        nodes = new NodeSet(settings);
        transport = new Transport(settings.http(), nodes);
        discovery = new Discovery(settings, nodes, transport);
    }

    /**
     * Selects a listed node, and discovers the other nodes. Unlike {@link #send}, it fails immediately if every node
     * rejects the connection, which usually means a wrong URL.
     */
    public void initialize(Duration retryTimeout, Cancellation cancellation) throws RequestException {
        var retrier = new Retrier(retryTimeout);
        boolean mayRecover;
        do {
            mayRecover = false;
            for (int i = 0; i < nodes.listedCount(); i++) {
                Node node = nodes.choose(Route.LEADER).node;
                try {
                    Response response = requestVersion(new Target(node, retrier.nodeTimeout(node), cancellation));
                    // A node that is starting, or a gateway without a node, allows another attempt.
                    mayRecover |= !response.step().isFinal();
                    checkVersion(node, response);
                    discovery.recordRole(node, response);
                    discovery.refreshNow(cancellation);
                    return;
                } catch (AttemptException failure) {
                    checkNotCanceled(cancellation);
                    mayRecover |= failure.isTimeout();
                    retrier.recordFailure(failure);
                    nodes.failOverFrom(node);
                }
            }
        } while (mayRecover && retrier.backOff(Step.RETRY, cancellation));
        throw new RequestException(
                RequestException.Kind.UNAVAILABLE,
                "no node is available (" + retrier.describeFailures() + "); check that the nodes are running, and that "
                        + "the URL and the TLS options match their configuration");
    }

    /**
     * Sends a request until a node responds with results.
     *
     * @param retryTimeout how long to continue after the first failure
     * @return the body of the response, which is empty for a streaming request
     */
    public byte[] send(Request request, Duration retryTimeout, Cancellation cancellation) throws RequestException {
        checkNotCanceled(cancellation);
        discovery.refreshInBackground();
        var retrier = new Retrier(retryTimeout);
        while (true) {
            request.route = nodes.choose(request.route);
            Node node = request.route.node;
            try {
                return attempt(request, new Target(node, retrier.nodeTimeout(node), cancellation));
            } catch (AttemptException failure) {
                checkNotCanceled(cancellation);
                if (failure.step.isFinal()) {
                    var kind =
                            failure.status == 401 ? RequestException.Kind.UNAUTHORIZED : RequestException.Kind.REJECTED;
                    throw new RequestException(kind, failure.getMessage());
                }
                if (!failure.step.staysOnNode()) {
                    failOver(request.route, failure);
                }
                retrier.recordFailure(failure);
                if (!retrier.backOff(failure.step, cancellation)) {
                    throw new RequestException(
                            RequestException.Kind.UNAVAILABLE,
                            "no node is available after " + retryTimeout.toMillis() + " ms ("
                                    + retrier.describeFailures() + ")");
                }
            }
        }
    }

    /** Closes the idle connections. Requests in the background can still finish. */
    public void close() {
        transport.close();
    }

    private void failOver(Route route, AttemptException failure) {
        if (failure.isFromNode() && !route.isLocalRead) {
            nodes.failOverExceptLocalReads(route.node);
        } else {
            nodes.failOverFrom(route.node);
        }
    }

    /** Sends a request to one node, after the checks that must precede it. */
    private byte[] attempt(Request request, Target target) throws AttemptException {
        discovery.admit(target);
        if (request.hasMetGatewayError) {
            // A gateway reports a node that is down like a node that has just crashed. If the request itself were used
            // to find out, one restart would count as any number of node failures.
            Response response = transport.probe(target, Message.get("/readyz?noleader"));
            if (!response.isFromNode()) {
                throw newUnreachableException(target, response);
            }
        }
        if (request.mayCommit && !request.mayHaveRun() && index.isOutdated()) {
            // A resend cannot change its index, so an old index would turn a lost response into an unknown outcome.
            Response response = requestVersion(target);
            if (response.step() == Step.CONNECTION_LOST) {
                throw newUnreachableException(target, response);
            }
        }
        Response response = sendOnce(request, target);
        if (response.rejectsExpectation()) {
            response = sendOnce(request, target);
        }
        if (response.step() == Step.REFRESH) {
            // This is normal for a read after a long idle period. The response has supplied a recent index.
            response = sendOnce(request, target);
        }
        if (!response.hasResults()) {
            throw AttemptException.withoutResults(target.node(), response);
        }
        return response.body();
    }

    private Response sendOnce(Request request, Target target) throws AttemptException {
        Response response;
        try {
            response = transport.roundTrip(target, request.startAttempt(index.get()), request.reader);
        } catch (AttemptException failure) {
            request.recordStep(failure.step);
            request.hasMissedReceipt |= failure.timeout == AttemptException.Timeout.RECEIPT;
            throw failure;
        }
        index.record(response);
        discovery.recordRole(target.node(), response);
        // A rejection, e.g. by a gateway, may have no role header.
        if (response.hasResults()) {
            target.node().isKnownVoter = response.header("x-quorlite-replica").isEmpty();
        }
        request.recordResponse(response);
        return response;
    }

    private Response requestVersion(Target target) throws AttemptException {
        Response response = transport.probe(target, Discovery.VERSION_REQUEST);
        index.record(response);
        return response;
    }

    /** Fails unless the node runs Quorlite. Another server would ignore the keys, and could apply a write twice. */
    private static void checkVersion(Node node, Response response) throws AttemptException {
        if (!response.step().isFinal()) {
            throw AttemptException.notSent(node, "not ready: " + response.describe());
        }
        if (!response.text().startsWith("Quorlite ")) {
            throw AttemptException.notSent(node, "not a Quorlite node: " + response.describe());
        }
        if (!response.isFromNode()) {
            throw AttemptException.notSent(node, "the response header X-Quorlite-Next is missing");
        }
    }

    private static AttemptException newUnreachableException(Target target, Response response) {
        return AttemptException.notSent(target.node(), "could not reach a node: " + response.describe());
    }

    private static void checkNotCanceled(Cancellation cancellation) throws RequestException {
        if (cancellation.isCanceled()) {
            throw RequestException.canceled();
        }
    }
}
