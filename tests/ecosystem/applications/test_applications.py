"""Runs real Python and Go applications on three nodes, with only their database setting or driver changed.

Each application gets its own cluster. It creates its schema, and then several worker processes repeat a small workflow
without a retry loop, while all nodes are restarted in turn and the leader is then killed once.

No error may occur before the kill. Errors after the kill are only reported, because the driver cannot replay a
transaction whose data another worker has changed in the meantime. In either case, the workers must continue, and all
work that they have completed must be in the database.

The Python environment is installed in target/python/applications, and needs about 1 GB. The Go applications are built
in target/go/applications, with the stand-in for mattn/go-sqlite3. `workflow.py` describes the interface of each
application's program.
"""

import collections
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading

import pytest

from harness.cluster import ROOT, die_with_parent, output, wait_for
from harness.tools import install_debian_packages

pytestmark = pytest.mark.applications


HERE = pathlib.Path(__file__).resolve().parent
VENV = ROOT / "target" / "python" / "applications"
PYTHON = VENV / "bin" / "python"
GO_BUILD = ROOT / "target" / "go" / "applications"

# Every worker must finish this many rounds of its workflow between two faults.
ROUNDS_PER_PHASE = 2
TIMEOUT_S = 300

# An application may catch an exception and only log it. Celery logs the errors of its broker as warnings.
LOGGED_ERROR = re.compile(r"\b(ERROR|CRITICAL)\b|Connection to broker lost")


@dataclasses.dataclass
class Application:
    # A Python file, or a package in the directory `go`.
    program: str
    workers: int = 2
    scheme: str = "quorlite"
    # Python's arguments for a process that runs next to the workers.
    service: str = ""

    def is_python(self):
        return self.program.endswith(".py")

    def command(self):
        return [PYTHON, HERE / self.program] if self.is_python() else [GO_BUILD / "bin" / self.program]


APPLICATIONS = {
    "optuna": Application("optuna_study.py", workers=4),
    "celery": Application("celery_tasks.py", service="-m celery --app celery_tasks worker --concurrency 2"),
    "mlflow": Application("mlflow_tracking.py", scheme="sqlite+quorlite"),
    "pandas": Application("pandas_tables.py"),
    "peewee": Application("peewee_models.py", scheme="http"),
    "wagtail": Application("wagtail_site.py", scheme="http"),
    "ent": Application("ent", scheme="http"),
    # golang-migrate does not lock a SQLite database against other processes.
    "golang-migrate": Application("migrate", workers=1, scheme="http"),
    "river": Application("river", scheme="http"),
}


class Process:
    """A worker or a service of an application. Collects the rounds that it reports, and the errors that it logs."""

    def __init__(self, name, command, directory, env):
        self.name = name
        self.log = directory / f"{name}.log"
        self.rounds = 0
        self.receipts = []
        self.errors = collections.deque()
        self.program = subprocess.Popen(
            command,
            cwd=directory,
            env=env,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            preexec_fn=die_with_parent,
        )
        self.readers = [threading.Thread(target=read, daemon=True) for read in (self.read_rounds, self.read_log)]
        for reader in self.readers:
            reader.start()

    def read_rounds(self):
        for line in self.program.stdout:
            if not line.startswith("{"):
                continue
            outcome = json.loads(line)
            if "error" in outcome:
                self.errors.append(f"raised: {outcome['error']}")
            else:
                self.receipts.append(outcome["receipt"])
            self.rounds += 1

    def read_log(self):
        with self.log.open("w", buffering=1) as log:
            for line in self.program.stderr:
                log.write(line)
                if match := LOGGED_ERROR.search(line):
                    self.errors.append(f"logged: {line[match.start() :].strip()}")

    def take_errors(self):
        return [self.errors.popleft() for _ in range(len(self.errors))]

    def check_running(self):
        if self.program.poll() is not None:
            self.wait()
            pytest.fail(f"{self.name} exited early")

    def wait(self, text=""):
        """Ends the input of the process with `text`, and waits until the process has exited successfully."""
        with contextlib.suppress(BrokenPipeError), self.program.stdin as stdin:
            stdin.write(text)
        wait_for(lambda: self.program.poll() is not None, f"the end of {self.name}", TIMEOUT_S)
        for reader in self.readers:
            reader.join()
        code = self.program.returncode
        assert code == 0, f"{self.name} exited with {code}:\n{self.log.read_text()[-4000:]}"

    def kill(self):
        self.program.kill()
        self.program.wait()


@functools.cache
def install_python():
    """Installs the pinned applications unless they are already installed, and then the current Python package."""
    pins, installed_pins = HERE / "requirements.txt", VENV / "requirements.txt"
    pip = [PYTHON, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-deps"]
    if not installed_pins.exists() or installed_pins.read_text() != pins.read_text():
        output(sys.executable, "-m", "venv", "--clear", VENV)
        # Compiling only the modules that the applications import is much faster.
        output(*pip, "--no-compile", "--requirement", pins)
        installed_pins.write_text(pins.read_text())
    output(*pip, "--no-build-isolation", "--force-reinstall", ROOT / "clients" / "python")


@functools.cache
def build_go():
    """Builds the Go applications in a copy of their module, because ent generates code next to its schema."""
    shutil.rmtree(GO_BUILD, ignore_errors=True)
    shutil.copytree(HERE / "go", GO_BUILD)
    install_debian_packages({"go": "golang-go"})
    env = {
        "GOCACHE": str(ROOT / "target/go-cache"),
        "GOMODCACHE": str(ROOT / "target/go/modules"),
        **os.environ,
        # Without -modcacherw, `cargo clean` could not delete the downloaded modules.
        "GOFLAGS": os.environ.get("GOFLAGS", "") + " -modcacherw -buildvcs=false",
        "CGO_ENABLED": "0",
    }
    driver = ROOT / "clients" / "go"
    for args in (
        ["mod", "edit", f"-replace=github.com/mattn/go-sqlite3={driver}/go-sqlite3"],
        ["mod", "edit", f"-replace=quorlite={driver}"],
        ["run", "./ent/generate"],
        ["build", "-o", "bin/", "./ent", "./migrate", "./river"],
    ):
        subprocess.run(["go", *args], cwd=GO_BUILD, env=env, check=True)


def make_environment(application, cluster):
    """Returns the environment of the application's processes. Its URL lists the leader first."""
    first, *others = (f"127.0.0.1:{node.http_port}" for node in (cluster.leader(), *cluster.followers()))
    if application.scheme == "http":
        url = f"http://{first},{','.join(others)}"
    else:
        url = f"{application.scheme}://{first}?" + "&".join(f"host={other}" for other in others)
    # Wagtail generates its project in the working directory.
    path = os.pathsep.join([str(HERE), str(cluster.directory)])
    env = {**os.environ, "DATABASE_URL": url, "PYTHONPATH": path, "PYTHONPYCACHEPREFIX": str(VENV / "bytecode")}
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    return env


def inject_faults(cluster, workers, services):
    """Restarts all nodes, kills the leader, and stops the processes. Returns the errors before and after the kill."""
    processes = [*workers, *services]

    def wait_for_rounds():
        goals = {worker: worker.rounds + ROUNDS_PER_PHASE for worker in workers}

        def is_finished():
            for process in processes:
                process.check_running()
            return all(worker.rounds >= goal for worker, goal in goals.items())

        wait_for(is_finished, "the workers to make progress", TIMEOUT_S)

    def take_errors():
        return [error for process in processes for error in process.take_errors()]

    wait_for_rounds()
    for node in (cluster.leader(), *cluster.followers()):
        assert node.terminate() == 0, f"{node.name} did not stop cleanly: {node.log_tail()}"
        wait_for_rounds()
        node.start().wait_ready(TIMEOUT_S)
        wait_for_rounds()
    restart_errors = take_errors()

    leader = cluster.leader()
    leader.kill()
    wait_for_rounds()
    leader.start().wait_ready(TIMEOUT_S)
    successes = {worker: len(worker.receipts) for worker in workers}
    wait_for_rounds()
    for worker in workers:
        assert len(worker.receipts) > successes[worker], f"{worker.name} did not recover: {list(worker.errors)[-1:]}"
        worker.wait()
    for service in services:
        service.program.terminate()
        service.wait()
    return restart_errors, take_errors()


@pytest.mark.parametrize("name", APPLICATIONS)
def test_application(make_cluster, request, name):
    application = APPLICATIONS[name]
    if application.is_python():
        install_python()
    else:
        build_go()
    cluster = make_cluster()
    env = make_environment(application, cluster.start())
    program = application.command()

    def start(process_name, *command):
        process = Process(process_name, command, cluster.directory, env)
        request.addfinalizer(process.kill)
        return process

    def run_step(step, text=""):
        process = start(step, *program, step)
        process.wait(text)
        assert not process.errors, f"{step} reported errors: {list(process.errors)}"

    run_step("set-up")
    services = [start("service", PYTHON, *application.service.split())] if application.service else []
    workers = [start(f"worker-{n}", *program, "work", str(n)) for n in range(application.workers)]
    restart_errors, kill_errors = inject_faults(cluster, workers, services)
    receipts = [receipt for worker in workers for receipt in worker.receipts]
    print(
        f"  {name}: {len(receipts)} rounds completed by {len(workers)} workers, {len(restart_errors)} errors up to the "
        f"end of the rolling restart, {len(kill_errors)} errors after the leader kill"
    )
    for text, count in collections.Counter(restart_errors + kill_errors).most_common(5):
        print(f"    {count} × {text:.300}")
    run_step("verify", json.dumps(receipts))
    cluster.check_equal()
    assert not restart_errors, "errors occurred before the leader kill"
