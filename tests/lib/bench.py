"""Runs `quorlite bench` to generate load and collect measurements."""

import json
import pathlib
import subprocess

from cluster import check, die_with_parent


class Bench:
    """One run of the load generator, in its own process."""

    def __init__(self, binary, workload, nodes, *args):
        binary = pathlib.Path(binary)
        check(binary.exists(), f"{binary} does not exist; build it, or pass its path with --bench")
        addresses = ",".join(f"127.0.0.1:{node.http_port}" for node in nodes)
        command = [str(binary), "bench", workload, "--json", "-a", addresses, *map(str, args)]
        self.command = " ".join(command)
        self.process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )

    def is_running(self):
        return self.process.poll() is None

    def report(self):
        """Waits for the run to finish and returns its JSON report."""
        out, error = self.process.communicate()
        # Failed requests do not affect the exit code. They are counted in the report.
        message = (error or out).decode(errors="replace").strip()
        check(self.process.returncode == 0, f"{self.command}: exit code {self.process.returncode}: {message[-600:]}")
        return json.loads(out)


def p99_ms(report):
    return report["latency_us"]["p99"] / 1e3


def shell_binary(quorlited):
    """Returns the path of the `quorlite` shell in the same directory as `quorlited`."""
    return pathlib.Path(quorlited).parent / "quorlite"
