"""A TCP proxy that loses or withholds the responses to chosen requests, after the node has executed them."""

import contextlib
import ctypes
import re
import socket
import struct
import threading
import time

SO_ATTACH_FILTER = 26


class FaultProxy:
    """Forwards a free port to `port`. A fault applies to the next request that contains its pattern."""

    def __init__(self, port):
        self._target = ("127.0.0.1", port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = []
        self._pattern, self._action, self._next_fault = b"", None, None
        self.port = self._listener.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"
        # The value of `X-Quorlite-Attempt` in each request that contains the pattern of the latest fault.
        self.marks = []
        self.has_withheld = threading.Event()
        # While this is set, new connections are accepted and then ignored, as by a frozen process.
        self.is_frozen = False
        self.delay_s = 0
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def inject(self, action, pattern, then=None):
        """`action` is `lose` to close the connection instead of responding, or `withhold` to keep it open.

        `then` holds the arguments for the next fault.
        """
        self._pattern, self._action, self._next_fault, self.marks = pattern.encode(), action, then, []

    def disconnect_all(self):
        for sock in list(self._sockets):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def drop_packets(self):
        """Makes the open connections acknowledge nothing, like a machine without power. New connections work."""
        # A Linux socket filter with the single instruction "return 0".
        program = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
        for sock in self._sockets:
            sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        # The driver may still be connecting in the background, so stop accepting first.
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self.disconnect_all()
        for sock in (self._listener, *self._sockets):
            sock.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                self._sockets.append(client)
                if not self.is_frozen:
                    node = socket.create_connection(self._target)
                    self._sockets.append(node)
                    faults = []
                    threading.Thread(target=self._copy_requests, args=(client, node, faults), daemon=True).start()
                    threading.Thread(target=self._copy_responses, args=(client, node, faults), daemon=True).start()

    def _copy_requests(self, client, node, faults):
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 16):
                if self._pattern and self._pattern in data:
                    self.marks += [mark.decode() for mark in re.findall(rb"X-Quorlite-Attempt: (\w+)", data)]
                    if self._action:
                        faults.append(self._action)
                        self._action = None
                        if self._next_fault:
                            self.inject(*self._next_fault)
                node.sendall(data)
            node.shutdown(socket.SHUT_RDWR)

    def _copy_responses(self, client, node, faults):
        with contextlib.suppress(OSError):
            while (data := node.recv(1 << 16)) and faults != ["lose"]:
                if faults:
                    self.has_withheld.set()
                else:
                    # This simulates the latency of a network.
                    time.sleep(self.delay_s)
                    client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)
