"""Tests the container image and the Compose files in deploy/ on a real Docker engine.

A node's data must survive recreating its container. A cluster must survive the loss of a node, and stop within Docker's
default timeout. The documented commands for a test node, migrations and an import must work without local programs.

Requires root, micromamba and Debian's package repository. harness/sandbox.py isolates Docker from this machine.
"""

import contextlib
import os
import pathlib
import re
import shutil
import sqlite3
import subprocess
import time

import pytest

from harness import single_node_recovery as recovery
from harness import tools
from harness.cluster import ROOT, output, wait_for
from harness.pages import find_section_blocks
from harness.sandbox import Sandbox, run_in_sandbox

pytestmark = pytest.mark.containers


DEBIAN_PACKAGES = ("docker.io", "iptables", "iproute2", "curl")
FIRST_ROW = """quorlite -e "CREATE TABLE pet(nick TEXT)" -e "INSERT INTO pet VALUES('Momo')" """
DELETE_WITH_CASCADE = """
quorlite -e "CREATE TABLE orders(id INTEGER PRIMARY KEY)" -e "CREATE TABLE pet(id REFERENCES orders ON DELETE CASCADE)"
quorlite -e "INSERT INTO orders VALUES(1)" -e "INSERT INTO pet VALUES(1)"
quorlite backup now
quorlite -e "DELETE FROM orders"
test "$(quorlite --csv -e "SELECT count(*) FROM pet" | tail -n 1)" = 0
"""
# The smallest Compose file that works for rqlite: no volume and no stable host name.
MINIMAL_COMPOSE = 'services: {quorlite: {image: "quorlite:latest", ports: ["127.0.0.1:4001:4001"]}}'
# The HTTP ports in deploy/compose-cluster.yaml.
CLUSTER_PORTS = (4001, 4011, 4021)
DOCKER_STOP_TIMEOUT_S = 10
PAGE = ROOT / "docs/operations/docker.md"
UNDO = ROOT / "docs/operations/undo.md"
TEST_NODE_PORT = 14001


def install_tools():
    return tools.install_conda_packages("docker", ["docker-compose"]), tools.unpack_debian_packages(
        "docker", DEBIAN_PACKAGES
    )


def start_docker(sandbox):
    """Starts the engine and loads the sandbox's image."""
    # Debian creates this link only when the package is installed.
    os.mkdir("/run/bin")
    os.symlink("/usr/sbin/iptables-nft", "/run/bin/iptables")
    os.environ["PATH"] = f"/run/bin:{os.environ['PATH']}"
    plugins = pathlib.Path.home() / ".docker/cli-plugins"
    plugins.mkdir(parents=True)
    (plugins / "docker-compose").symlink_to(shutil.which("docker-compose"))
    # Ignore the configuration of an engine that is installed on this machine.
    shutil.rmtree("/etc/docker", ignore_errors=True)
    sandbox.start_daemon("dockerd", "--exec-opt=native.cgroupdriver=cgroupfs", "--oom-score-adjust=0")
    sandbox.wait_for_command("docker", "info")
    output("docker", "load", "--quiet", "--input", sandbox.image)


class Project:
    """The containers of a Compose file."""

    def __init__(self, file):
        self.file = file

    def run(self, *args):
        return output("docker", "compose", "--file", self.file, *args)

    def run_script(self, service, script):
        """Runs a script in a container. Fails on a nonzero exit code."""
        self.run("exec", "-T", service, "sh", "-ec", script)

    def __enter__(self):
        self.run("up", "--detach")
        return self

    def __exit__(self, *_):
        self.run("down", "--volumes")


def fetch(url):
    """Repeats a request until it succeeds, and returns the response body."""
    return output(
        "curl", "--silent", "--show-error", "--fail", "--retry", "60", "--retry-delay", "1", "--retry-all-errors", url
    )


def check_row(port):
    """Fails unless the node on `port` becomes ready and has the test row."""
    fetch(f"localhost:{port}/readyz?sync")
    counted = fetch(f"localhost:{port}/db/query?level=none&q=SELECT+count(*)+FROM+pet")
    assert '"values":[[1]]' in counted, f"port {port} returned {counted}"


def check_single_node(file):
    with Project(file) as project:
        fetch("localhost:4001/readyz")
        project.run_script("quorlite", FIRST_ROW)
        project.run_script("quorlite", 'healthcheck; test "$(id -u)" = 1000')
        project.run("up", "--detach", "--force-recreate")
        check_row(4001)
    print(f"{file.name}: the data survived a new container")


def check_undo():
    """Checks that the single node enforces foreign keys, and has the log archive that an undo needs."""
    (open_shell,) = re.findall(r"open a shell in the container with `(.*?)`", PAGE.read_text())
    steps = "".join(commands for commands, _ in find_section_blocks(UNDO.read_text(), "Undo a bad DELETE or UPDATE"))
    with Project(ROOT / "deploy/compose.yaml") as project:
        fetch("localhost:4001/readyz")
        project.run_script("quorlite", DELETE_WITH_CASCADE)
        subprocess.run(open_shell, shell=True, input=f"set -e\n{steps}", text=True, cwd=ROOT, check=True)
        check_row(4001)
    print("compose.yaml: undid a cascading delete")


def check_cluster(file):
    with Project(file) as project:
        for port in CLUSTER_PORTS:
            fetch(f"localhost:{port}/readyz")
        assert '"values":[[1]]' in fetch("localhost:4001/db/query?q=PRAGMA+foreign_keys")
        project.run_script("n1", FIRST_ROW.replace("quorlite", "rqlite", 1))
        project.run("kill", "n1")
        for port in CLUSTER_PORTS[1:]:
            check_row(port)
        project.run("start", "n1")
        check_row(CLUSTER_PORTS[0])

        began = time.monotonic()
        project.run("stop", "--timeout", DOCKER_STOP_TIMEOUT_S)
        seconds = time.monotonic() - began
        codes = output(
            "docker", "inspect", "--format={{.State.ExitCode}}", *project.run("ps", "--all", "--quiet").split()
        ).split()
        assert codes == ["0"] * len(CLUSTER_PORTS), f"the nodes exited with {codes} after {seconds:.1f} s"
        project.run("start")
        for port in CLUSTER_PORTS:
            check_row(port)
    print(f"{file.name}: the cluster survived the loss of a node, and stopped in {seconds:.1f} s")


def find_commands(heading):
    return [commands for commands, _ in find_section_blocks(PAGE.read_text(), heading)]


def check_test_node(directory):
    start, migrate, download, reset, stop = find_commands("Run a test node")
    (directory / "migrations").mkdir(parents=True)
    (directory / "migrations/1_init.sql").write_text("CREATE TABLE pet(nick TEXT); INSERT INTO pet VALUES('Momo');")
    volumes = output("docker", "volume", "list", "--quiet")
    output("sh", "-ec", start + migrate + download, cwd=directory)
    check_row(TEST_NODE_PORT)
    output("docker", "exec", "quorlite-test", "quorlite", "-e", "INSERT INTO pet VALUES('Rex')")
    output("sh", "-ec", reset, cwd=directory)
    check_row(TEST_NODE_PORT)
    output("sh", "-ec", stop)
    wait_for(lambda: not output("docker", "ps", "--all", "--quiet"), "the removal of the test node's container")
    assert output("docker", "volume", "list", "--quiet") == volumes, "the test node left a volume behind"
    print("the test node was migrated, reset and removed")


def check_import(directory):
    (commands,) = find_commands("Import a database")
    directory.mkdir()
    with contextlib.closing(sqlite3.connect(directory / "export.sqlite")) as export:
        export.executescript("PRAGMA journal_mode=WAL; CREATE TABLE pet(nick TEXT); INSERT INTO pet VALUES('Momo');")
    with Project(ROOT / "deploy/compose.yaml"):
        fetch("localhost:4001/readyz")
        output("sh", "-ec", commands, cwd=directory)
        check_row(4001)
    print("imported a database from a mounted directory")


def check_restore(directory):
    """Follows the runbook for a corrupt node in a container."""
    (directory / "config").mkdir(parents=True)
    (directory / "config/backup.json").write_text(recovery.make_backup_config("/rqlite/file/backups"))

    def run(script):
        return output("sh", "-ec", 'quorlite() { docker exec quorlite quorlite "$@"; }\n' + script, cwd=directory)

    def corrupt_page(page):
        command = recovery.make_corruption_command("/rqlite/file/data", page)
        run(f"docker stop quorlite; docker run --rm --volumes-from quorlite quorlite:latest {command}")
        run("docker start quorlite")
        fetch("localhost:4001/readyz")

    options = "--name quorlite --hostname quorlite -p 127.0.0.1:4001:4001 -v quorlite-data:/rqlite/file"
    run(f'docker run -d {options} -v "$PWD/config:/config:ro" quorlite:latest -auto-backup=/config/backup.json')
    fetch("localhost:4001/readyz")
    recovery.check_recovery(run, corrupt_page, recovery.RESTORE_CONTAINER)
    run("docker rm --force quorlite; docker volume rm quorlite-data")
    print("restored a corrupt node from its log archive")


def check_volume_names():
    """Users would lose sight of their data if these names changed."""
    for name, volume in (("compose.yaml", "quorlite_data"), ("compose-cluster.yaml", "quorlite-cluster_n1")):
        config = Project(ROOT / "deploy" / name).run("config")
        assert volume in config.split(), f"{name} has no volume {volume}: {config}"


def check_build(clone, name):
    """Compose builds a missing image. The real Dockerfile needs Docker Hub, so this one extends the loaded image."""
    shutil.copytree(ROOT / "deploy", clone / "deploy", dirs_exist_ok=True)
    shutil.copy(ROOT / "Cargo.toml", clone)
    (clone / "deploy/image/Dockerfile").write_text("FROM quorlite:latest\nCOPY Cargo.toml /\n")
    project = Project(clone / "deploy" / name)
    output("docker", "image", "remove", *set(project.run("config", "--images").split()))
    with project:
        fetch("localhost:4001/readyz")
        for service in project.run("config", "--services").split():
            project.run_script(service, "test -f /Cargo.toml")
    print(f"{name}: built the image")


def check_deployments(sandbox):
    start_docker(sandbox)
    check_volume_names()
    check_test_node(sandbox.scratch / "application")
    check_import(sandbox.scratch / "export")
    check_restore(sandbox.scratch / "device")
    minimal = sandbox.scratch / "minimal.yaml"
    minimal.write_text(MINIMAL_COMPOSE)
    check_single_node(ROOT / "deploy/compose.yaml")
    check_single_node(minimal)
    check_undo()
    check_cluster(ROOT / "deploy/compose-cluster.yaml")
    for name in ("compose.yaml", "compose-cluster.yaml"):
        check_build(sandbox.scratch / "clone", name)


@pytest.mark.usefixtures("namespaces")
def test_compose_files(image, tmp_path):
    run_in_sandbox(install_tools, image, tmp_path, __file__)


if __name__ == "__main__":
    check_deployments(Sandbox())
