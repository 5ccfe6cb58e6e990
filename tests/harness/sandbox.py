"""Runs a test and its container engine in private namespaces and cgroups.

Docker and Kubernetes expect to own a machine: they create bridges, firewall rules, mounts and cgroups, and change
sysctls. `run_in_sandbox` therefore runs the test as a program, with its own network, mount, PID, UTS, IPC and cgroup
namespaces. Inside, the root file system, /sys and the global sysctls are read-only, and /etc, /run, /var/lib and
/var/log are private. When the test exits, the kernel stops every process in the sandbox, and the original process
removes the cgroups and files.

Requires root.
"""

import contextlib
import os
import pathlib
import shutil
import stat
import subprocess
import sys
import tempfile

import pytest

from harness.cluster import LIBC, ROOT, Failed, check, die_with_parent, output, wait_for

# Holds the sandbox's scratch directory. It is set only inside the sandbox.
SCRATCH_VAR = "QUORLITE_SANDBOX"
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]
CLONE_NEWCGROUP = 0x02000000
CGROUP_ROOT = pathlib.Path("/sys/fs/cgroup")
# The cgroup v2 controllers without which the kubelet does not start.
CONTROLLERS = {"cpu", "cpuset", "memory", "pids"}
# The sandbox runs many processes, but a cgroup's default CPU weight equals that of a single process.
CPU_WEIGHT_FACTOR = 4
HOST_NAME = "node1"
HOST_ADDRESS = "10.243.0.1"
START_TIMEOUT_S = 300.0
UNSUPPORTED = "this machine cannot run the test"


def run_in_sandbox(install_tools, image, tmp_path, *args):
    """Runs Python with `args` in a sandbox. That program must first create a `Sandbox`.

    `install_tools` runs first, while the network is available. It returns a directory of programs for PATH, and a
    directory whose files are added to /usr. After a failure, the logs are in `tmp_path`.
    """
    with contextlib.ExitStack() as cleanup:
        cgroups = [cleanup.enter_context(temporary_cgroup(parent)) for parent in find_parent_cgroups()]
        programs, usr = install_tools()
        # In a container, /tmp is an overlay, which cannot hold the layers of other containers.
        scratch = pathlib.Path(tempfile.mkdtemp(prefix="sandbox-", dir=ROOT / "target"))
        cleanup.callback(shutil.rmtree, scratch)
        for name in ("lib", "log", "etc", "etc-work", "tmp"):
            (scratch / name).mkdir()
        (scratch / "programs").symlink_to(programs)
        (scratch / "usr").symlink_to(usr)
        (scratch / "image.tar").symlink_to(image)
        # The shell is the namespace's init process, and reaps the orphans of the container runtime.
        process = subprocess.Popen(
            [*UNSHARE, "sh", "-c", '"$@"; exit', "sh", sys.executable, "-B", "-u", *args],
            env={**os.environ, SCRATCH_VAR: str(scratch)},
            preexec_fn=lambda: enter_cgroups(cgroups),
        )
        try:
            process.wait()
        finally:
            process.kill()
            process.wait()
            wait_for(lambda: all(map(is_empty, cgroups)), "the sandbox's processes to exit", START_TIMEOUT_S)
        if process.returncode != 0:
            shutil.copytree(scratch / "log", tmp_path / "log", symlinks=True)
            pytest.fail(f"the sandbox exited with {process.returncode}; its logs are in {tmp_path}/log", pytrace=False)


def is_cgroup_v2():
    return (CGROUP_ROOT / "cgroup.controllers").exists()


def read_own_cgroups():
    """Maps the controllers of each hierarchy, e.g. `cpu,cpuacct`, to this process's cgroup. For cgroup v2, the key is
    empty.
    """
    lines = pathlib.Path("/proc/self/cgroup").read_text().splitlines()
    return {controllers: path.lstrip("/") for _, controllers, path in (line.split(":", 2) for line in lines)}


def find_parent_cgroups():
    """Returns the cgroup below which the sandbox runs, for each hierarchy."""
    own = read_own_cgroups()
    if not is_cgroup_v2():
        return [
            CGROUP_ROOT / controllers.removeprefix("name=") / path for controllers, path in own.items() if controllers
        ]
    # A cgroup v2 that contains processes cannot delegate its controllers, so use the nearest ancestor that already does.
    path = pathlib.PurePath(own[""])
    for candidate in (path, *path.parents):
        if CONTROLLERS <= set((CGROUP_ROOT / candidate / "cgroup.subtree_control").read_text().split()):
            return [CGROUP_ROOT / candidate]
    raise pytest.skip.Exception(f"no cgroup delegates all of the controllers {', '.join(sorted(CONTROLLERS))}")


@contextlib.contextmanager
def temporary_cgroup(parent):
    """Creates a cgroup, and afterward removes it together with its descendants."""
    cgroup = parent / f"quorlite-sandbox-{os.getpid()}"
    try:
        cgroup.mkdir()
    except OSError as error:
        pytest.skip(f"requires a cgroup: {error}")
    try:
        # With cgroup v1, a new cpuset has no CPUs.
        for name in ("cpuset.cpus", "cpuset.mems"):
            if not is_cgroup_v2() and (cgroup / name).exists():
                (cgroup / name).write_text((parent / name).read_text())
        for weight in (cgroup / "cpu.shares", cgroup / "cpu.weight"):
            if weight.exists():
                weight.write_text(str(CPU_WEIGHT_FACTOR * int(weight.read_text())))
        yield cgroup
    finally:
        for directory, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(directory)


def enter_cgroups(cgroups):
    """Moves this process into `cgroups`, and makes them the root of a new cgroup namespace. Use as `preexec_fn`."""
    die_with_parent()
    for cgroup in cgroups:
        (cgroup / "cgroup.procs").write_text("0")
    check(LIBC.unshare(CLONE_NEWCGROUP) == 0, "could not create a cgroup namespace")
    if is_cgroup_v2():
        # The containers' cgroups can use the controllers only if the namespace's root contains no process.
        (cgroup,) = cgroups
        (cgroup / "daemons").mkdir()
        (cgroup / "daemons/cgroup.procs").write_text("0")


def is_empty(cgroup):
    return not any(file.read_text() for file in cgroup.rglob("cgroup.procs"))


class Sandbox:
    """The inside of the sandbox. Creating it isolates the file system and sets up the network."""

    def __init__(self):
        # A writable directory that is removed afterward.
        self.scratch = scratch = pathlib.Path(os.environ[SCRATCH_VAR])
        self.image = scratch / "image.tar"
        self.daemons = {}
        try:
            self.mount_private_directories()
            self.mount_cgroups()
            self.protect_host()
            self.set_up_network()
        except (Failed, OSError) as error:
            raise Failed(f"{UNSUPPORTED}: {error}") from None
        os.environ.update(
            HOME=str(scratch / "tmp"),
            TMPDIR=str(scratch / "tmp"),
            PATH=f"{scratch}/programs:/usr/bin:/usr/sbin:{os.environ['PATH']}",
        )
        # No proxy is reachable from here, and no command may reach the caller's own engine or cluster.
        for name in list(os.environ):
            if name.lower().endswith("_proxy") or name.startswith(("DOCKER_", "HELM_", "KUBE", "XDG_")):
                del os.environ[name]

    def mount_private_directories(self):
        scratch = self.scratch
        output("mount", "--bind", scratch, scratch)
        for directory in ("/run", "/dev/shm"):
            output("mount", "-t", "tmpfs", "tmpfs", directory)
        output("mount", "--bind", scratch / "lib", "/var/lib")
        output("mount", "--bind", scratch / "log", "/var/log")
        output(
            "mount",
            "-t",
            "overlay",
            "overlay",
            "-o",
            f"lowerdir=/etc,upperdir={scratch}/etc,workdir={scratch}/etc-work",
            "/etc",
        )
        output("mount", "-t", "overlay", "overlay", "-o", f"lowerdir={scratch}/usr:/usr", "/usr")

    def mount_cgroups(self):
        """Mounts a read-only /sys, in which the sandbox's cgroups appear as the root cgroups."""
        was_v2 = is_cgroup_v2()
        output("umount", "--recursive", "/sys")
        output("mount", "-t", "sysfs", "-o", "ro", "sysfs", "/sys")
        if was_v2:
            output("mount", "-t", "cgroup2", "cgroup2", CGROUP_ROOT)
            controllers = (CGROUP_ROOT / "cgroup.controllers").read_text().split()
            (CGROUP_ROOT / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in controllers))
            return
        output("mount", "-t", "tmpfs", "tmpfs", CGROUP_ROOT)
        for controllers in filter(None, read_own_cgroups()):
            directory = CGROUP_ROOT / controllers.removeprefix("name=")
            directory.mkdir()
            output("mount", "-t", "cgroup", "-o", controllers.replace("name=", "none,name="), "cgroup", directory)

    def protect_host(self):
        """Makes the root file system and all sysctls read-only, except for the sysctls of this network namespace."""
        os.mkdir("/run/net")
        output("mount", "--bind", "/proc/sys/net", "/run/net")
        output("mount", "--bind", "/proc/sys", "/proc/sys")
        output("mount", "-o", "remount,bind,ro", "/proc/sys")
        output("mount", "--move", "/run/net", "/proc/sys/net")
        if os.path.exists("/dev/kmsg"):
            # Use a private null device. With the host's /dev/null, a chmod of /dev/kmsg would change the host's device.
            os.mknod("/run/kmsg", stat.S_IFCHR | 0o644, os.stat("/dev/null").st_rdev)
            output("mount", "--bind", "/run/kmsg", "/dev/kmsg")
        output("mount", "-o", "remount,bind,ro", "/")
        # Container runtimes need shared mounts. `unshare` has already detached them from the host's mounts.
        output("mount", "--make-rshared", "/")

    def set_up_network(self):
        output("hostname", HOST_NAME)
        for line in (
            "link set lo up",
            "link add eth0 type bridge",
            f"addr add {HOST_ADDRESS}/24 dev eth0",
            "link set eth0 up",
            "route add default dev eth0",
        ):
            output("ip", *line.split())
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        for name, text in (
            ("resolv.conf", f"nameserver {HOST_ADDRESS}\n"),
            ("hosts", f"127.0.0.1 localhost\n{HOST_ADDRESS} {HOST_NAME}\n"),
        ):
            # The file may be a link into /run.
            pathlib.Path("/etc", name).unlink(missing_ok=True)
            pathlib.Path("/etc", name).write_text(text)

    def start_daemon(self, *args):
        """Starts a program that runs until the sandbox ends. Its output goes to /var/log."""
        with open(f"/var/log/{args[0]}.log", "wb") as log:
            self.daemons[args[0]] = subprocess.Popen(
                list(map(str, args)), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.scratch
            )

    def wait_for_command(self, *args):
        """Repeats a command until it succeeds. Fails with the end of a daemon's log if that daemon exits."""

        def has_succeeded():
            for name, process in self.daemons.items():
                if process.poll() is not None:
                    log = pathlib.Path(f"/var/log/{name}.log").read_text(errors="replace")
                    raise Failed(f"{UNSUPPORTED}: {name} exited with {process.returncode}: {log[-1000:]}")
            return subprocess.run(args, capture_output=True).returncode == 0

        wait_for(has_succeeded, f"`{' '.join(args)}` to succeed", START_TIMEOUT_S, poll_s=1.0)
