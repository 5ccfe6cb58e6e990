"""Installs the external tools that tests need, from Debian or into target/tools, unless they are already on PATH."""

import os
import shutil
import subprocess
import sys

from cluster import ROOT, check, output

TOOLS = ROOT / "target" / "tools"
HELM = "helm.sh/helm/v3/cmd/helm@v3.22.1"


def install_debian_packages(packages):
    """Installs the missing programs in `packages`, which maps a program's name to its Debian package. For a package
    without a program, use the absolute path of one of its files.
    """
    def is_installed(name):
        return os.path.exists(name) if os.path.isabs(name) else shutil.which(name)
    missing = sorted({package for name, package in packages.items() if not is_installed(name)})
    if not missing:
        return
    check(os.geteuid() == 0, f"required packages are missing; run apt-get install {' '.join(missing)} as root")
    for args in (["update"], ["install", "--yes", "--no-install-recommends", *missing]):
        done = subprocess.run(["apt-get", "-qq", *args], env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})
        check(done.returncode == 0, f"could not install {' '.join(missing)}")


def install_rust_target(target):
    """Installs Rust's standard library for `target`, such as aarch64-unknown-linux-gnu, unless it is installed."""
    if os.path.isdir(output("rustc", "--print", "target-libdir", "--target", target)):
        return
    check(shutil.which("rustup"), f"Rust's standard library for {target} is missing; install it, or install rustup")
    output("rustup", "target", "add", target)


def with_packages(*packages):
    """Re-executes this program in a virtual environment that has `packages`. Returns only in the new process."""
    python = TOOLS / "python" / "bin" / "python3"
    if sys.executable == str(python):
        return
    if not python.exists():
        subprocess.run([sys.executable, "-m", "venv", TOOLS / "python"], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *packages], check=True)
    os.execv(python, [str(python), *sys.argv])


def helm():
    """Returns the path of Helm, and builds it from its Go module if it is not installed."""
    found = shutil.which("helm") or TOOLS / "helm"
    if not os.path.exists(found):
        subprocess.run(["go", "install", HELM], check=True, env={**os.environ, "GOBIN": str(TOOLS)})
    return found


def promtool():
    """Returns the path of promtool. Extracts it from Debian's package, because installing that would start a server."""
    found = shutil.which("promtool") or TOOLS / "prometheus" / "usr" / "bin" / "promtool"
    if not os.path.exists(found):
        TOOLS.mkdir(parents=True, exist_ok=True)
        for old in TOOLS.glob("prometheus_*.deb"):
            old.unlink()
        subprocess.run(["apt-get", "--quiet=2", "download", "prometheus"], cwd=TOOLS, check=True)
        (package,) = TOOLS.glob("prometheus_*.deb")
        subprocess.run(["dpkg-deb", "--extract", package, TOOLS / "prometheus"], check=True)
    return found
