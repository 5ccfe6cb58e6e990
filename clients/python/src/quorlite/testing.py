"""Starts throwaway nodes for tests."""

import os
import shutil
import subprocess
import tempfile
import urllib.request
import weakref
from collections.abc import Sequence
from typing import IO, Self

__all__ = ["EphemeralNode"]

# Stops the process $0 at the end of its input, which is a pipe that the kernel closes when Python exits.
_WATCHER_SCRIPT = 'read -r _; kill -TERM "$0"'


class EphemeralNode:
    """A running `quorlited -ephemeral`, with an empty database on free ports.

    The server is the program in the environment variable `QUORLITED`, or else `quorlited` in `PATH`. `flags` are added
    to its command line. The constructor returns when the node is ready, and raises `RuntimeError` if it cannot start.
    The node stops at the end of a `with` block, in `stop()`, or when Python exits or is killed.
    """

    def __init__(self, flags: Sequence[str] = ()) -> None:
        name = os.environ.get("QUORLITED") or "quorlited"
        program = shutil.which(name)
        if program is None:
            raise RuntimeError(
                f"could not find the program {name}; add quorlited to PATH, or set QUORLITED to its path"
            )
        log = tempfile.TemporaryFile()  # noqa: SIM115
        command = [program, "-ephemeral", *flags]
        # In their own sessions, both processes survive a signal to the whole test run, so the node can delete its data.
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True, start_new_session=True
        )
        watcher = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHER_SCRIPT, str(process.pid)],
            stdin=subprocess.PIPE,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        self._stop = weakref.finalize(self, _stop_node, process, watcher, log, os.getpid())
        assert process.stdout is not None
        self.url: str = process.stdout.readline().strip()
        if not self.url:
            process.wait()
            log.seek(0)
            output = log.read().decode(errors="replace").strip()
            self.stop()
            raise RuntimeError(f"could not start {program}: {output[-2000:]}")

    def backup(self) -> bytes:
        """Returns the database as a SQLite file."""
        return self._request("/db/backup", None)

    def restore(self, backup: bytes) -> None:
        """Replaces the database with the SQLite file `backup`."""
        self._request("/boot", backup)

    def stop(self) -> None:
        """Stops the node and deletes its data."""
        self._stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _request(self, path: str, body: bytes | None) -> bytes:
        # The node is local, so ignore the proxies in the environment.
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(self.url + path, body) as response:
            return bytes(response.read())


def _stop_node(process: subprocess.Popen[str], watcher: subprocess.Popen[bytes], log: IO[bytes], owner_id: int) -> None:
    # A forked test worker must not stop the node of its parent.
    if os.getpid() == owner_id:
        with process, watcher, log:
            process.terminate()
            watcher.kill()
