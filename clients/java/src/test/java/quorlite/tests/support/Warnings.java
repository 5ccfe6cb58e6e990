package quorlite.tests.support;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import quorlite.jdbc.QuorliteDriver;

/** Collects the driver's log messages. */
public final class Warnings extends Handler implements AutoCloseable {
    public final List<String> messages = new CopyOnWriteArrayList<>();

    private final Logger logger = new QuorliteDriver().getParentLogger();

    public Warnings() {
        logger.addHandler(this);
    }

    @Override
    public void publish(LogRecord entry) {
        messages.add(entry.getMessage());
    }

    @Override
    public void flush() {}

    @Override
    public void close() {
        logger.removeHandler(this);
    }
}
