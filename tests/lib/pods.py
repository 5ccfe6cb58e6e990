"""Runs the containers of compose files and Kubernetes manifests on this machine, without a container runtime.

Each container gets the address, host name, user, files and entry point that it would have with the real image, but
runs the host's programs. Everything runs in private namespaces, so the kernel cleans up when the test exits.
Requires root.
"""

import dataclasses
import itertools
import os
import pathlib
import shutil
import subprocess
import sys

from cluster import ROOT, Node, check
from names import NameServer

ENTRY_POINT = ROOT / "deploy" / "image" / "docker-entrypoint.sh"
IN_NAMESPACES_VAR = "QUORLITE_PODS"
GATEWAY = "10.88.0.1"
NETMASK = 16
USER = 1000
# The DNS suffix that Kubernetes uses for services.
DOMAIN = "default.svc.cluster.local"

# Assembles the container's root file system, then executes its entry point.
START_SCRIPT = """
set -e
root=$1 host=$2 program=$3 entry=$4 files=$5 volume=$6 mounted=$7; shift 7
hostname "$host"
mount -t tmpfs pod "$root"
mkdir -p "$root"/bin "$root"/usr "$root"/proc "$root"/dev "$root"/tmp "$root/$mounted"
ln -s usr/lib "$root"/lib; ln -s usr/lib64 "$root"/lib64
ln -s -t "$root"/bin /usr/bin/*
cp -a "$files"/. "$root"/
mkdir -p "$root"/etc/ssl; mount --bind /etc/ssl "$root"/etc/ssl
mount --rbind /usr "$root"/usr; mount --rbind /proc "$root"/proc; mount --rbind /dev "$root"/dev
mount --bind "$volume" "$root/$mounted"
for bound in "$program:quorlited" "$entry:docker-entrypoint.sh"; do
  touch "$root/bin/${bound##*:}"
  mount --bind "${bound%:*}" "$root/bin/${bound##*:}"
done
exec chroot --userspec=1000:1000 --groups=1000 "$root" "$@"
"""


def enter_namespaces():
    """Re-executes this program in new namespaces and sets up the bridge network. Returns only in the new process."""
    check(os.geteuid() == 0, "must run as root to create namespaces for the containers")
    if IN_NAMESPACES_VAR not in os.environ:
        os.environ[IN_NAMESPACES_VAR] = "1"
        args = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvp(args[0], [*args, sys.executable, *sys.argv])
    pathlib.Path("/run/netns").mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "netns", "/run/netns")
    for line in ("link set lo up", "link add pods type bridge", f"addr add {GATEWAY}/{NETMASK} dev pods", "link set pods up"):
        run("ip", *line.split())


def run(*args):
    """Runs a program and returns its stdout. Fails on a nonzero exit code."""
    done = subprocess.run(args, capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"{' '.join(args)}: {done.stderr.strip()}")
    return done.stdout


@dataclasses.dataclass
class Container:
    """The definition of one container in a compose file or manifest."""

    name: str
    # The container's fully qualified name, and the service name that it shares with other containers.
    full_name: str
    service: str
    args: list
    env: dict
    volume: str
    files: dict = dataclasses.field(default_factory=dict)
    scheme: str = "http"
    # HTTP headers of the readiness probe.
    headers: dict = dataclasses.field(default_factory=dict)


class Network:
    """Allocates IP addresses and runs a DNS server that publishes them after `lag_s`."""

    def __init__(self, lag_s=0.0):
        self.names = NameServer(lag_s, GATEWAY)
        self.numbers = itertools.count(11)

    def new_address(self):
        number = next(self.numbers)
        return f"10.88.{number // 250}.{number % 250}"


class Pod(Node):
    """A container with a stable name and volume. Its address may change on every start."""

    def __init__(self, container, directory, binary, network):
        super().__init__(container.name, directory, binary, (4001, 4002))
        self.container = container
        self.network = network
        self.use_empty_volume()
        run("ip", "netns", "add", self.name)
        self.link = f"v{abs(hash(self.name)) % 10**9}"
        run("ip", "link", "add", self.link, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        run("ip", "link", "set", self.link, "master", "pods", "up")
        run("ip", "-n", self.name, "link", "set", "lo", "up")

    def use_empty_volume(self):
        """Replaces the volume with an empty one."""
        shutil.rmtree(self.data, ignore_errors=True)
        self.data.mkdir()
        os.chown(self.data, USER, USER)

    def start_at(self, address, extra=()):
        """Starts the pod at `address`, as if it had been scheduled on another machine."""
        self.host = address
        run("ip", "-n", self.name, "addr", "flush", "dev", "eth0")
        run("ip", "-n", self.name, "addr", "add", f"{address}/{NETMASK}", "dev", "eth0")
        run("ip", "-n", self.name, "link", "set", "eth0", "up")
        self.publish_address(address)
        return self.start(extra)

    def remove(self):
        """Removes the pod's network namespace, so that its name can be reused."""
        # Delete the link explicitly, because the kernel removes it only some time after the namespace.
        run("ip", "link", "del", self.link)
        run("ip", "netns", "del", self.name)

    def publish_address(self, address):
        """Publishes the pod's address in DNS. None removes it."""
        for name in {self.container.full_name, self.container.service}:
            self.network.names.publish_address(name, self.name, address)

    def start(self, extra=()):
        root = self.directory / "root"
        root.mkdir(exist_ok=True)
        env = [f"{name}={value}" for name, value in {"PATH": "/bin", **self.container.env}.items()]
        args = [root, self.name, self.binary, ENTRY_POINT, self.files(), self.data, self.container.volume,
                "/bin/env", "-i", *env, "docker-entrypoint.sh", *self.container.args, *extra]
        return self.launch(["ip", "netns", "exec", self.name, "unshare", "--mount", "--uts", "sh", "-c", START_SCRIPT, "sh",
                            *map(str, args)])

    def files(self):
        """Writes the files that are mounted into the container, and returns their directory."""
        directory = self.directory / "files"
        shutil.rmtree(directory, ignore_errors=True)
        full = self.container.full_name
        etc = {"/etc/hosts": f"127.0.0.1 localhost\n{self.host} {full} {self.name}\n",
               "/etc/resolv.conf": f"nameserver {GATEWAY}\nsearch {DOMAIN} svc.cluster.local cluster.local\noptions ndots:5\n",
               "/etc/nsswitch.conf": "hosts: files dns\n"}
        for path, text in {**etc, **self.container.files}.items():
            file = directory / path.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            # Kubernetes makes volumes readable through the pod's group.
            os.chown(file, 0, USER)
            file.chmod(0o644 if path in etc else 0o440)
        return directory


def from_compose(file):
    """Yields the containers of a parsed compose file."""
    for service, definition in file["services"].items():
        name = definition["hostname"]
        check(name == service, f"host name {name} differs from service name {service}, so peers cannot resolve it")
        volume = definition["volumes"][0].partition(":")[2]
        yield Container(name, name, name, definition.get("command", ["run"]), definition.get("environment", {}), volume)


def from_kubernetes(documents, secrets=None):
    """Yields the containers of all StatefulSets in parsed manifests. `secrets` adds Secrets that they do not define."""
    secrets = {**(secrets or {}), **{one["metadata"]["name"]: one["stringData"] for one in documents if one["kind"] == "Secret"}}
    services = {one["metadata"]["name"] for one in documents if one["kind"] == "Service"}
    for found in documents:
        if found["kind"] != "StatefulSet":
            continue
        spec = found["spec"]
        check(spec["serviceName"] in services, f"service {spec['serviceName']} is not defined")
        yield from (from_pod_spec(f"{found['metadata']['name']}-{number}", spec["serviceName"], spec["template"]["spec"], secrets)
                    for number in range(spec["replicas"]))


def from_pod_spec(name, service, spec, secrets):
    """Returns the container of one pod in a StatefulSet."""
    (definition,) = spec["containers"]
    mount_paths = {mount["name"]: mount["mountPath"] for mount in definition["volumeMounts"]}
    files = {f"{mount_paths[volume['name']]}/{key}": text
             for volume in spec.get("volumes") or [] for key, text in secrets[volume["secret"]["secretName"]].items()}
    env = {"KUBERNETES_SERVICE_HOST": GATEWAY, **{one["name"]: one["value"] for one in definition.get("env", [])}}
    probe = definition["readinessProbe"]["httpGet"]
    headers = {header["name"]: header["value"] for header in probe.get("httpHeaders", [])}
    return Container(name, f"{name}.{service}.{DOMAIN}", f"{service}.{DOMAIN}", definition["args"], env, mount_paths["data"], files,
                     probe.get("scheme", "HTTP").lower(), headers)
