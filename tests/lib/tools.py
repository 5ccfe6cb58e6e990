"""Finds the external tools that tests need on PATH, or installs them into target/tools."""

import os
import shutil
import subprocess
import sys

from cluster import ROOT

TOOLS = ROOT / "target" / "tools"
HELM = "helm.sh/helm/v3/cmd/helm@v3.22.1"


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
