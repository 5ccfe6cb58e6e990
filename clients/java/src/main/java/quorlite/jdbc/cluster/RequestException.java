package quorlite.jdbc.cluster;

/** A request has ended without results. {@link Request#mayHaveRun} reports whether it may have had an effect. */
public final class RequestException extends Exception {
    /** Why the client has stopped sending the request. */
    public enum Kind {
        /** See {@link Cancellation#reason}. */
        CANCELED,
        /** No node could handle the request within the retry timeout. */
        UNAVAILABLE,
        /** The credentials are invalid, or a permission is missing. */
        UNAUTHORIZED,
        /** A response does not allow another attempt. */
        REJECTED
    }

    private final Kind kind;

    RequestException(Kind kind, String message) {
        super(message);
        this.kind = kind;
    }

    static RequestException canceled() {
        return new RequestException(Kind.CANCELED, "the request was canceled");
    }

    /** Returns why the request has ended. */
    public Kind kind() {
        return kind;
    }
}
