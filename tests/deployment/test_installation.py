"""Checks the contents of the packages, and tests the Debian package under systemd.

Packages the programs under test. In a fresh Debian system booted by systemd-nspawn, the .deb
must install, serve a row directly and through the proxy, survive restarts and an upgrade, and keep its data when purged.

Requires root. Installs mmdebstrap and systemd-container if they are missing.
"""

import pathlib
import shutil
import subprocess
import time

import pytest

from harness import single_node_recovery as recovery
from harness.cluster import ROOT, die_with_parent, output, wait_for
from harness.packages import check_packages
from harness.tools import install_debian_packages

pytestmark = pytest.mark.deployment


TOOLS = {"mmdebstrap": "mmdebstrap", "systemd-nspawn": "systemd-container"}
SYSTEM = ROOT / "target" / "debian-with-tools.tar"
SYSTEM_PACKAGES = "systemd-sysv,dbus,adduser,curl,sudo"
DATA = "/var/lib/quorlite"
FIRST_ROW = """quorlite -e "CREATE TABLE pet(nick TEXT)" -e "INSERT INTO pet VALUES('Momo')" """
COUNT = "quorlite --csv -e 'SELECT count(*) FROM pet'"
PROXY_CONF = "/etc/quorlite-proxy/proxy.conf"
PROXY_PORT = 4100
START_TIMEOUT_S = 60.0


class Machine:
    """A Debian system with systemd, booted from a directory."""

    def __init__(self, directory):
        if not SYSTEM.exists():
            SYSTEM.parent.mkdir(exist_ok=True)
            output("mmdebstrap", "--variant=minbase", f"--include={SYSTEM_PACKAGES}", "bookworm", SYSTEM)
        self.root = directory / "debian"
        self.root.mkdir()
        output("tar", "--extract", "--file", SYSTEM, "--directory", self.root)
        (self.root / "etc/machine-id").unlink(missing_ok=True)
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        # The system has no network, so do not wait for one.
        output("systemctl", "--root", self.root, "mask", "systemd-networkd-wait-online.service")
        self.process = subprocess.Popen(
            [
                "systemd-nspawn",
                "--directory",
                str(self.root),
                "--boot",
                "--private-network",
                "--register=no",
                "--keep-unit",
                "--console=read-only",
            ],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent,
        )

    def __enter__(self):
        wait_for(self.init_pid, "init process", START_TIMEOUT_S)
        wait_for(
            lambda: self.try_run("systemctl is-system-running").strip() in ("running", "degraded"),
            "booted Debian",
            START_TIMEOUT_S,
        )
        return self

    def __exit__(self, *_):
        # The first SIGTERM requests a shutdown, and the second skips waiting for it.
        for _ in range(2):
            self.process.terminate()
        self.process.wait()

    def init_pid(self):
        """Returns the process ID of the system's init, or None if it has not started yet."""
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        return children[0] if children else None

    def nsenter_command(self, script):
        return ["nsenter", "--target", self.init_pid(), "--all", "sh", "-ec", script]

    def try_run(self, script):
        """Runs a script in the system and returns its output, ignoring the exit code."""
        return subprocess.run(self.nsenter_command(script), capture_output=True, text=True).stdout

    def run(self, script):
        """Runs a script in the system and returns its output. Fails on a nonzero exit code."""
        return output(*self.nsenter_command(script))

    def install(self, package):
        shutil.copy(package, self.root / "opt" / package.name)
        return self.run(f"apt-get install --yes /opt/{package.name}")

    def check_row(self):
        """Fails unless the service still has the test row."""
        counted = self.run(COUNT).split()[-1]
        assert counted == "1", f"{counted} rows instead of 1"

    def wait_for_proxy(self):
        """Waits until the proxy returns the test row, and returns its process ID."""
        wait_for(
            lambda: self.try_run(f"{COUNT} --port {PROXY_PORT}").split()[-1:] == ["1"],
            "the row through the proxy",
            START_TIMEOUT_S,
        )
        return self.run("systemctl show --property MainPID --value quorlite-proxy")


def start_proxy(machine):
    """Starts the proxy with a flag in its configuration file, and returns its process ID."""
    mode = machine.run(f"stat --format %a:%U {PROXY_CONF}")
    assert mode == "600:root", f"{PROXY_CONF}, which holds a token, has the mode and owner {mode}"
    machine.run(f"""echo 'QUORLITE_PROXY_FLAGS="--listen 127.0.0.1:{PROXY_PORT}"' >>{PROXY_CONF}""")
    machine.run("systemd-analyze verify quorlite-proxy.service; systemctl enable --now quorlite-proxy")
    pid = machine.wait_for_proxy()
    user = machine.run(f"stat --format %u /proc/{pid}")
    assert user not in ("0", machine.run("id --user quorlite")), "the proxy can read the node's data and keys"
    machine.run(f"kill -KILL {pid}")
    restarted = machine.wait_for_proxy()
    assert restarted != pid, "the proxy was not killed"
    return restarted


def check_device_units(machine):
    """Runs a SQL job, and syncs its table to a second node."""
    job = "CREATE TABLE IF NOT EXISTS summary(id INTEGER PRIMARY KEY); INSERT OR IGNORE INTO summary VALUES(7);"
    (machine.root / "etc/quorlite/summarize.sql").write_text(job)
    machine.run(
        "systemd-analyze verify quorlite-sync.service quorlite-job@summarize.service quorlite-job@summarize.timer"
    )
    machine.run("systemctl start quorlite-job@summarize.timer quorlite-job@summarize.service")
    assert "quorlite-job@summarize.service" in machine.run("systemctl list-timers")

    machine.run("systemd-run --unit central quorlited -http-addr localhost:4011 -raft-addr localhost:4012 /opt/central")
    arguments = "http://localhost:4001 http://localhost:4011 --tables summary --source-name device"
    machine.run(f"""echo 'QUORLITE_SYNC_ARGUMENTS="{arguments}"' >>/etc/quorlite-sync/sync.conf""")
    machine.run("systemctl start quorlite-sync")
    query = "quorlite --port 4011 -e 'SELECT id * 11 FROM summary'"
    wait_for(lambda: "77" in machine.try_run(query), "the row in the central node", START_TIMEOUT_S)
    machine.run("systemctl stop quorlite-sync quorlite-job@summarize.timer central")
    assert machine.run("systemctl show --property Result quorlite-sync") == "Result=success"
    machine.run("rm -r /opt/central /etc/quorlite/summarize.sql")


def next_version(package, directory):
    """Repackages the .deb with a higher version number, to test upgrades."""
    output("dpkg-deb", "--raw-extract", package, directory / "next")
    control = directory / "next/DEBIAN/control"
    control.write_text(control.read_text().replace("\nVersion: ", "\nVersion: 1000."))
    path = directory / "quorlite_next.deb"
    output("dpkg-deb", "--build", "--root-owner-group", "-Zgzip", "-z1", directory / "next", path)
    return path


@pytest.mark.usefixtures("namespaces")
def test_service(packages, tmp_path):
    """Tests the life cycle of the .deb, from installation to removal."""
    install_debian_packages(TOOLS)
    (package,) = packages.glob("*.deb")
    with Machine(tmp_path) as machine:
        began = time.monotonic()
        machine.install(package)
        machine.run(f"systemctl enable --now quorlited; {FIRST_ROW}")
        print(f"{package.name}: {time.monotonic() - began:.1f} s from the file to the first row")
        machine.run("systemd-analyze verify quorlited.service quorlited@shop.service")
        machine.run(
            "cd /usr/share/man/man1; gzip --test quorlite.1.gz quorlite-restore-file.1.gz quorlited.1.gz quorlited-backup-key.1.gz"
        )
        assert "ready to serve" in machine.run("journalctl --unit quorlited"), (
            "the journal contains no log output from the node"
        )

        machine.run(
            """sed -i 's/^QUORLITED_FLAGS=.*/QUORLITED_FLAGS="\\n  -node-id=one\\n  -fk\\n"/' /etc/quorlite/quorlited.conf"""
        )
        machine.run("systemctl stop quorlited")
        assert machine.run("systemctl show --property Result quorlited") == "Result=success", (
            "the service did not stop cleanly"
        )
        machine.run("systemctl start quorlited")
        machine.check_row()
        show_cmdline = "tr '\\0' ' ' </proc/$(systemctl show --property MainPID --value quorlited)/cmdline"
        assert "-node-id=one -fk" in machine.run(show_cmdline), "the flags in quorlited.conf were ignored"

        check_device_units(machine)
        proxy_pid = start_proxy(machine)
        before = machine.run("systemctl show --property MainPID quorlited")
        assert "quorlited.service was not restarted" in machine.install(next_version(package, tmp_path))
        assert machine.run("systemctl show --property MainPID quorlited") == before, "the upgrade restarted the node"
        machine.run("systemctl restart quorlited")
        machine.check_row()
        assert "-node-id=one -fk" in machine.run(show_cmdline), "the upgrade lost the flags"
        assert machine.wait_for_proxy() != proxy_pid, "the upgrade did not restart the proxy"

        machine.run("apt-get purge --yes quorlite")
        assert machine.try_run("systemctl is-active quorlite-proxy").strip() != "active", "the proxy is still running"
        machine.install(package)
        machine.run("systemctl start quorlited")
        machine.check_row()
        machine.run(f"systemctl stop quorlited; rm -r {DATA}/data; apt-get purge --yes quorlite; rm /opt/*.deb")
        left = machine.run("find / -xdev -name '*quorlite*' -not -path '/var/log/*'; getent passwd quorlite || true")
        assert not left, f"left behind: {left}"


@pytest.mark.usefixtures("namespaces")
def test_corrupt_service_is_restored(packages, tmp_path):
    install_debian_packages(TOOLS)
    (package,) = packages.glob("*.deb")
    with Machine(tmp_path) as machine:
        machine.install(package)
        (machine.root / "etc/quorlite/backup.json").write_text(recovery.make_backup_config(f"{DATA}/backups"))
        machine.run("""sed -i 's/^QUORLITED_FLAGS="/&-auto-backup=backup.json/' /etc/quorlite/quorlited.conf""")
        machine.run("systemctl start quorlited")

        def corrupt_page(page):
            command = recovery.make_corruption_command(f"{DATA}/data", page)
            machine.run(f"systemctl stop quorlited; {command}; systemctl start quorlited")

        recovery.check_recovery(machine.run, corrupt_page, recovery.RESTORE_SERVICE)


def test_tarball(packages, tmp_path):
    (tarball,) = packages.glob("*.tar.gz")
    output("tar", "--extract", "--file", tarball, "--directory", tmp_path)
    output(tmp_path / tarball.name.removesuffix(".tar.gz") / "quorlited", "-version")


def test_downloaded_release_is_kept(quorlited, tmp_path):
    """Checks that scripts/package does not mistake a downloaded release for the output of an earlier run."""
    directory = tmp_path / "downloads"
    directory.mkdir()
    package = directory / "quorlite_0.0.1_amd64.deb"
    package.touch()
    (directory / "SHA256SUMS").write_text(output("sha256sum", package.name, cwd=directory).strip() + "\n")
    command = [ROOT / "scripts/package", "--deb-only", "--bin-dir", quorlited.parent, "--out", directory]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert package.exists(), "scripts/package deleted a downloaded release"
    assert "was not created by this script" in done.stdout, (
        f"scripts/package did not refuse the directory: {done.stdout}"
    )


def test_package_contents(packages):
    check_packages(packages)


def test_unrelated_files_are_kept(packages):
    assert (packages / "unrelated.txt").exists()
