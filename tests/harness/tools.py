"""Installs the external tools that tests need, from Debian or into target/tools, unless they are already on PATH."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from harness.cluster import ROOT, check, output

TOOLS = ROOT / "target" / "tools"
HELM = "helm.sh/helm/v4/cmd/helm@v4.3.3"
# The oldest Kubernetes version that the chart supports. A Helm that is built from source defaults to an older version.
KUBERNETES_MIN = "1.25"
CARGO_DENY = "0.19.0"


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
        done = subprocess.run(
            ["apt-get", "-qq", "-oDPkg::Lock::Timeout=300", *args],
            env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"},
        )
        check(done.returncode == 0, f"could not install {' '.join(missing)}")


def unpack_debian_packages(name, packages):
    """Extracts `packages` and their missing dependencies into target/tools, and returns the directory that corresponds
    to /usr. Unlike an installation, this starts no service.
    """
    usr = TOOLS / name / "usr"
    if usr.exists():
        return usr
    check(shutil.which("apt-get"), f"this test needs a Debian system to download {', '.join(packages)}")
    usr.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=usr.parent) as scratch:
        scratch = pathlib.Path(scratch)
        for directory in ("lists/partial", "archives/partial", "root/usr/bin", "root/usr/sbin", "root/usr/lib"):
            (scratch / directory).mkdir(parents=True)
        for directory in ("bin", "sbin", "lib"):
            (scratch / "root" / directory).symlink_to(f"usr/{directory}")
        settings = {
            "Dir::State::lists": scratch / "lists",
            "Dir::Cache": scratch,
            "APT::Sandbox::User": "root",
            "Debug::NoLocking": 1,
        }
        apt = ["apt-get", *(f"--option={setting}={value}" for setting, value in settings.items())]
        output(*apt, "update")
        output(*apt, "install", "--download-only", "--reinstall", "--no-install-recommends", "--yes", *packages)
        for package in scratch.glob("archives/*.deb"):
            output(
                "bash",
                "-o",
                "pipefail",
                "-c",
                'dpkg-deb --fsys-tarfile "$0" | tar --extract --keep-directory-symlink',
                package,
                cwd=scratch / "root",
            )
        (scratch / "root/usr").rename(usr)
    return usr


def install_conda_packages(name, packages):
    """Installs `packages` from conda-forge into target/tools, and returns the directory of their programs."""
    prefix = TOOLS / name / "conda"
    record = prefix / "requested.txt"
    if not record.exists() or record.read_text().split() != list(packages):
        check(shutil.which("micromamba"), f"this test needs micromamba on PATH to download {', '.join(packages)}")
        output(
            "micromamba",
            "create",
            "--quiet",
            "--yes",
            "--prefix",
            prefix,
            "--override-channels",
            "--channel",
            "conda-forge",
            *packages,
        )
        record.write_text("\n".join(packages))
    return prefix / "bin"


def install_rust_target(target):
    """Installs Rust's standard library for `target`, such as aarch64-unknown-linux-gnu, unless it is installed."""
    if os.path.isdir(output("rustc", "--print", "target-libdir", "--target", target)):
        return
    check(shutil.which("rustup"), f"Rust's standard library for {target} is missing; install it, or install rustup")
    output("rustup", "target", "add", target)


def install_python_group(name):
    """Installs a dependency group of tests/pyproject.toml into target/tools, and returns the directory of its programs."""
    environment = TOOLS / f"python-{name}"
    sync = [sys.executable, "-m", "uv", "sync", "--quiet", "--frozen", "--python", sys.executable, "--group", name]
    subprocess.run(sync, check=True, cwd=ROOT / "tests", env={**os.environ, "UV_PROJECT_ENVIRONMENT": str(environment)})
    return environment / "bin"


def cargo_deny():
    """Returns the path of cargo-deny, and downloads it from conda-forge if it is not installed."""
    if found := shutil.which("cargo-deny"):
        return found
    check(
        shutil.which("micromamba"),
        f"cargo-deny is not on PATH; install it with `cargo install --locked cargo-deny@{CARGO_DENY}`",
    )
    return install_conda_packages("cargo-deny", [f"cargo-deny={CARGO_DENY}"]) / "cargo-deny"


def helm():
    """Returns the path of Helm, and builds it from its Go module if it is not installed."""
    found = shutil.which("helm") or TOOLS / "helm"
    if not os.path.exists(found):
        install_debian_packages({"go": "golang-go"})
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
