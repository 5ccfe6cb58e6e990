"""Installs the pinned version of a client library in a cache outside the repository.

Each installer returns the command line and the additional environment of the client's test program.
"""

import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

from harness.cluster import Failed
from harness.tools import install_conda_packages

HERE = pathlib.Path(__file__).resolve().parent
SETUP_TIMEOUT_S = 900


def run_tool(args, cwd, env=None):
    """Runs a package manager. On failure, reports the end of its output."""
    done = subprocess.run(
        args,
        cwd=cwd,
        env={**os.environ, **(env or {})},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=SETUP_TIMEOUT_S,
    )
    if done.returncode:
        raise Failed(f"{' '.join(map(str, args))}: {(done.stdout + done.stderr)[-2000:]}")


def cache_directory(name, cache, *pins):
    """Returns the cache directory for these pinned versions, and whether they are already installed there."""
    digest = hashlib.sha256(b"".join(pathlib.Path(pin).read_bytes() for pin in pins)).hexdigest()[:12]
    directory = cache / f"{name}-{digest}"
    return directory, (directory / "done").exists()


def find_python(pins):
    """Returns an interpreter for which all packages in the requirements file `pins` have a build."""
    if "libsql-experimental==" not in pins.read_text():
        return sys.executable
    # libsql-experimental, which sqlalchemy-libsql requires, has no build for Python 3.14 or later.
    found = shutil.which("python3.13")
    # A version manager such as pyenv puts programs in PATH that fail unless their version is selected.
    if found and subprocess.run([found, "--version"], capture_output=True).returncode == 0:
        return found
    return install_conda_packages("python3.13", ["python=3.13"]) / "python"


def python(name, cache, _is_secure):
    pins = HERE / name / "requirements.txt"
    directory, is_installed = cache_directory(name, cache, pins)
    interpreter = directory / "bin" / "python"
    # The cache can outlive the interpreter that it links to, which may be in the build directory of another checkout.
    if not (is_installed and interpreter.exists()):
        shutil.rmtree(directory, ignore_errors=True)
        run_tool([find_python(pins), "-m", "venv", directory], cwd=cache)
        run_tool([interpreter, "-m", "pip", "install", "--quiet", "--no-deps", "-r", pins], cwd=cache)
        (directory / "done").touch()
    return [interpreter, HERE / name / "main.py"], {"PYTHONPATH": str(HERE)}


def javascript(name, cache, _is_secure):
    pins = [HERE / name / "package.json", HERE / name / "package-lock.json"]
    directory, is_installed = cache_directory(name, cache, *pins)
    if not is_installed:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        for pin in pins:
            shutil.copy(pin, directory)
        run_tool(["npm", "ci", "--no-audit", "--no-fund"], cwd=directory)
        (directory / "done").touch()
    return ["node", HERE / name / "main.js"], {"NODE_PATH": str(directory / "node_modules")}


def rust(name, cache, is_secure):
    target = cache / name
    # The libsql crate is always built with TLS.
    features = ["--features", "tls"] if is_secure and name == "rqlite-rs" else []
    run_tool(["cargo", "build", "--locked", "--quiet", "--target-dir", target, *features], cwd=HERE / name)
    return [target / "debug" / f"client-{name}"], {}


def go(name, cache, _is_secure):
    program = cache / f"client-{name}"
    run_tool(["go", "build", "-mod=readonly", "-o", program, "."], cwd=HERE / name)
    return [program], {}


def java(name, cache, _is_secure):
    pins = HERE / name / "pom.xml"
    directory, is_installed = cache_directory(name, cache, pins)
    if not is_installed:
        run_tool(
            ["mvn", "-q", "-B", "-f", pins, "dependency:copy-dependencies", f"-DoutputDirectory={directory}"], cwd=cache
        )
        (directory / "done").touch()
    return ["java", "-cp", directory / "*", HERE / name / "Main.java"], {}
