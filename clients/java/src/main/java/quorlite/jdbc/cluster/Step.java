package quorlite.jdbc.cluster;

/** How a request continues after an attempt. */
enum Step {
    /** The response is the outcome of all attempts. */
    DONE,
    /** A gateway has rejected or redirected this attempt. The outcome of earlier attempts is still unknown. */
    REJECTED,
    /** The attempt may have run, and no further attempt can determine its outcome. */
    UNKNOWN,
    /** The attempt had no effect. Try another node. */
    RETRY,
    /** The attempt had no effect, because its log index was too old. Try the same node. */
    REFRESH,
    /** The attempt may have run. Try another node. */
    RESEND,
    /** The attempt may have run, and the leader behind the node has failed. Try the same node. */
    RESEND_HERE,
    /** The attempt may have run, and the node has failed. Try another node. */
    CONNECTION_LOST;

    /** Returns the step for a value of the header X-Quorlite-Next. */
    static Step fromHeader(String value) {
        return switch (value) {
            case "done" -> DONE;
            case "retry" -> RETRY;
            case "refresh" -> REFRESH;
            case "resend" -> RESEND;
            case "resend-here" -> RESEND_HERE;
            default -> UNKNOWN;
        };
    }

    boolean isFinal() {
        return this == DONE || this == REJECTED || this == UNKNOWN;
    }

    boolean mayHaveRun() {
        return this == UNKNOWN || this == RESEND || isNodeFailure();
    }

    /** Returns whether a node has failed during the attempt, possibly because of it. */
    boolean isNodeFailure() {
        return this == RESEND_HERE || this == CONNECTION_LOST;
    }

    boolean staysOnNode() {
        return this == REFRESH || this == RESEND_HERE;
    }
}
