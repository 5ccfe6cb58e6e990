"""Samples the peak memory usage of nodes."""

import contextlib
import threading

from harness.cluster import Failed


class PeakMemory(threading.Thread):
    """Records the peak resident memory of each node in KiB, from start() until end(). See Node.resident_kib."""

    def __init__(self, nodes, field="VmRSS"):
        super().__init__(daemon=True)
        self.nodes = nodes
        self.field = field
        self.kib = {node.name: 0 for node in nodes}
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(0.1):
            for node in self.nodes:
                if node.is_running():
                    self.sample(node)

    def sample(self, node):
        # The node may have exited in the meantime.
        with contextlib.suppress(OSError, Failed):
            self.kib[node.name] = max(self.kib[node.name], node.resident_kib(self.field))

    def end(self):
        self.stopping.set()
        self.join()
