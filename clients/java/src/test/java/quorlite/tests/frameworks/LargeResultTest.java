package quorlite.tests.frameworks;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import quorlite.tests.programs.CountRows;
import quorlite.tests.support.Programs;
import quorlite.tests.support.Sql;
import quorlite.tests.support.TestNode;

class LargeResultTest {
    @Test
    void streamsAMillionRowsThroughASmallHeap() throws Exception {
        try (TestNode node = TestNode.start()) {
            // The text alone is larger than the heap.
            String query = Sql.generate(1_000_000, "n, printf('%080d', n)");
            var command = Programs.java("-Xmx64m", CountRows.class.getName(), node.url(), query);
            assertEquals("1000000\n1000000", Programs.run(command));
        }
    }
}
