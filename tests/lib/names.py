"""A DNS server that publishes changes after a delay, like the DNS service of a Kubernetes cluster.

It serves A records for the published names, and SRV records with the Raft port of every host that shares a name. It
listens on port 53 of a local address, so clients need their own resolv.conf.
"""

import socket
import struct
import threading
import time

A, SRV, IN = 1, 33, 1
RAFT = "_raft._tcp."
RAFT_PORT = 4002
NO_ERROR, NO_SUCH_NAME = 0, 3


def parse_question(packet):
    """Parses a DNS query. Returns the name, the record type and the offset where the question ends."""
    labels, at = [], 12
    while packet[at]:
        labels.append(packet[at + 1:at + 1 + packet[at]].decode().lower())
        at += 1 + packet[at]
    return ".".join(labels), struct.unpack_from(">H", packet, at + 1)[0], at + 5


def encode_name(name):
    """Encodes a name in DNS wire format."""
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class NameServer(threading.Thread):
    """Serves queries until stop(). Changes made with `publish_address` become visible after `lag_s`."""

    def __init__(self, lag_s, address):
        super().__init__(daemon=True)
        self.lag_s = lag_s
        self.address = address
        self.lock = threading.Lock()
        self.changes = []
        self.is_stopped = False
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        self.start()

    def publish_address(self, name, owner, address):
        """Sets the address of `owner`, one of the hosts that share `name`. An address of None removes the host."""
        with self.lock:
            self.changes.append((time.monotonic() + self.lag_s, name, owner, address))

    def owners(self, name):
        """Returns the currently visible address of each host that shares `name`."""
        seen = {}
        with self.lock:
            for since, shared, owner, address in self.changes:
                if since <= time.monotonic() and shared == name:
                    seen[owner] = address
        return {owner: address for owner, address in seen.items() if address}

    def records(self, name, kind):
        """Returns the data of each record for `name`, or None if the name does not exist."""
        shared = name.removeprefix(RAFT)
        owners = self.owners(shared)
        if not owners:
            return None
        if name == shared:
            return [socket.inet_aton(address) for address in owners.values()] if kind == A else []
        return [struct.pack(">HHH", 0, 0, RAFT_PORT) + encode_name(f"{owner}.{shared}") for owner in owners] if kind == SRV else []

    def run(self):
        while not self.is_stopped:
            packet, client = self.socket.recvfrom(512)
            if not packet:
                continue
            name, kind, end = parse_question(packet)
            found = self.records(name, kind)
            code = NO_SUCH_NAME if found is None else NO_ERROR
            head = packet[:2] + struct.pack(">HHHHH", 0x8580 | code, 1, len(found or []), 0, 0)
            records = b"".join(struct.pack(">HHHIH", 0xC00C, kind, IN, 0, len(data)) + data for data in found or [])
            self.socket.sendto(head + packet[12:end] + records, client)

    def stop(self):
        """Stops the server. An empty packet wakes up its thread."""
        self.is_stopped = True
        self.socket.sendto(b"", (self.address, 53))
        self.join()
        self.socket.close()
