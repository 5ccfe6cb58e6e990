package quorlite.tests.support;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;

/** Three nodes with the default flags. */
public final class TestCluster implements AutoCloseable {
    public final List<TestNode> nodes = new ArrayList<>();

    public TestCluster() throws Exception {
        var raftAddresses = List.of(TestNode.findFreeAddress(), TestNode.findFreeAddress(), TestNode.findFreeAddress());
        for (String address : raftAddresses) {
            var flags = List.of(
                    "-node-id=n" + nodes.size(), "-bootstrap-expect=3", "-join=" + String.join(",", raftAddresses));
            nodes.add(new TestNode(address, flags));
        }
        for (TestNode node : nodes) {
            node.waitUntilReady();
        }
    }

    /** Returns a URL that lists all nodes. */
    public String url() {
        return nodes.stream().map(node -> node.address).collect(Collectors.joining(",", "jdbc:sqlite:quorlite://", ""));
    }

    public TestNode leader() throws Exception {
        var leader = new AtomicReference<TestNode>();
        Wait.until("a node is the leader", () -> {
            nodes.stream().filter(TestNode::isLeader).forEach(leader::set);
            return leader.get() != null;
        });
        return leader.get();
    }

    @Override
    public void close() throws IOException {
        for (TestNode node : nodes) {
            node.close();
        }
    }
}
