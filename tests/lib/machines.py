"""Simulates several machines that run the same application under `quorlite run`, and injects failures into them.

Starts the supervisors like a service manager would, and signals them by process ID. Expectations belong in the
tests.
"""

import os
import pathlib
import re
import signal
import subprocess

from cluster import check, die_with_parent, free_ports

KINDS = ["application", "supervisor", "machine", "frozen"]


def process_tree(process):
    """Returns the IDs of `process` and all its descendants, parents first."""
    parents = {}
    for directory in pathlib.Path("/proc").iterdir():
        if directory.name.isdigit():
            try:
                parents[int(directory.name)] = int((directory / "stat").read_text().rpartition(")")[2].split()[1])
            except (OSError, ValueError):
                pass
    found = [process]
    for parent in found:
        found += [child for child, parent_id in parents.items() if parent_id == parent]
    return found


def send(processes, signal_number):
    for process in processes:
        try:
            os.kill(process, signal_number)
        except ProcessLookupError:
            pass


class Machine:
    """One `quorlite run` process. `command(directory, port)` returns the application's command line."""

    def __init__(self, name, number, cluster, command, port, env=None):
        self.directory = cluster.directory / f"m{number}" / "data"
        self.log = cluster.directory / f"m{number}.log"
        self.port = port
        self.env = {**os.environ, **(env or {})}
        nodes = ",".join(f"127.0.0.1:{node.http_port}" for node in cluster.nodes)
        self.args = [cluster.binary.parent / "quorlite", "run", "--name", name, "--data", self.directory, "--port", port,
                     "--address", "127.0.0.1", "--nodes", nodes, "--", *command(self.directory, port)]
        self.process = None

    def start(self):
        """Starts the process unless it is already running, like a service manager."""
        if self.process is None or self.process.poll() is not None:
            with open(self.log, "a", encoding="utf-8") as log:
                self.process = subprocess.Popen([str(word) for word in self.args], stdin=subprocess.DEVNULL, stdout=log,
                                                stderr=log, env=self.env, preexec_fn=die_with_parent)

    def end(self, kind):
        """Injects a failure of the given kind (one of KINDS). Returns the processes that are now suspended, if any."""
        processes = process_tree(self.process.pid)
        if kind == "application":
            # Skip the supervisor and its guard process. The rest are the application.
            send(processes[2:], signal.SIGKILL)
        elif kind == "supervisor":
            send([self.process.pid], signal.SIGKILL)
        elif kind == "machine":
            send(processes, signal.SIGKILL)
        else:
            send(processes, signal.SIGSTOP)
            return processes
        return []


def make_machines(name, cluster, command, count=3):
    ports = free_ports(count)
    return [Machine(name, number, cluster, command, port) for number, port in enumerate(ports)]


def owner(cluster, machines):
    """Returns the machine that runs the application according to the cluster, or None."""
    nodes = ",".join(f"127.0.0.1:{node.http_port}" for node in cluster.nodes)
    args = [cluster.binary.parent / "quorlite", "run", "status", "--nodes", nodes]
    text = subprocess.run([str(word) for word in args], capture_output=True, text=True, check=True).stdout
    found = re.search(r"runs on \S+ \(127\.0\.0\.1:(\d+)\)", text)
    return next((machine for machine in machines if found and machine.port == int(found[1])), None)


def stop(machines):
    """Shuts down all machines gracefully."""
    for machine in machines:
        machine.process.terminate()
    for machine in machines:
        # A process that has just started has no signal handler yet, so SIGTERM kills it.
        check(machine.process.wait(60) in (0, -signal.SIGTERM), f"{machine.log}: exit code {machine.process.returncode}")

