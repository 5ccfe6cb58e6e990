"""Extracts and runs the commands of a documentation page, and compares their output with the page."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import textwrap

from harness.cluster import check, wait_for

# A block of commands, and the block of expected output that may follow it.
BLOCK = re.compile(r"^```sh(?:,ignore)?\n(.*?)^```\n(?:\n```\n(.*?)^```\n)?", re.DOTALL | re.MULTILINE)


def find_section_blocks(page, heading):
    """Returns the commands and the expected output of each block below a heading, including the blocks in lists."""
    section = page.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    unindented = re.sub(
        r"^( +)```.*?^\1```\n", lambda block: textwrap.dedent(block[0]), section, flags=re.DOTALL | re.MULTILINE
    )
    return BLOCK.findall(unindented + "\n")


def matches(expected, output):
    """Compares like the page tests do: line breaks are ignored, and `…` matches anything."""
    pattern = ".*".join(map(re.escape, expected.replace("\n", "").split("…")))
    return re.fullmatch(pattern, output.replace("\n", "")) is not None


@contextlib.contextmanager
def run_server_block(commands, directory, port):
    """Runs commands that start a server, and waits until it listens on `port`. Kills their processes afterward."""

    def is_listening():
        check(shell.poll() is None, f"{commands} exited with {shell.returncode}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(["bash", "-ec", commands], cwd=directory, stdin=subprocess.DEVNULL, process_group=0) as shell:
        try:
            wait_for(is_listening, f"port {port}", timeout_s=120)
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
