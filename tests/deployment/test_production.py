"""Follows the production guide, the disaster recovery runbook and the upgrade page exactly as printed.

Each machine is an empty Debian system with systemd, sshd and sudo, which systemd-nspawn boots in its own network
namespace. The guide installs the .deb that is built from the programs under test. Its commands run
in one shell on a "workstation", and a real Prometheus uses its scrape configuration. Only Amazon S3 is emulated.
The test then causes each failure of the runbook, up to the loss of all machines, and repairs it with the runbook's commands.
Finally, it upgrades the cluster to a package with a higher version.

Requires root. Installs mmdebstrap, systemd-container and openssh-client if they are missing. Everything runs in private
namespaces, and in a cgroup that is removed afterward.
"""

import json
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request

import pytest

from harness import tools
from harness.cluster import ROOT, die_with_parent, output, wait_for
from harness.pages import BLOCK, find_section_blocks, matches

pytestmark = pytest.mark.deployment


GUIDE = ROOT / "docs/operations/production.md"
RUNBOOK = ROOT / "docs/operations/disaster-recovery.md"
UPGRADES = ROOT / "docs/operations/upgrades.md"
# The runbook's placeholder for the log index that `quorlite history` has printed.
EXAMPLE_INDEX = "48213"
TOOLS = {"mmdebstrap": "mmdebstrap", "systemd-nspawn": "systemd-container", "ssh": "openssh-client"}
SYSTEM = ROOT / "target" / "debian-server.tar"
WORKSTATION_ADDRESS = "10.90.0.254"
# The guide starts with three machines, and adds the fourth.
ADDRESSES = {f"db{number}.lan": f"10.90.0.{number}" for number in range(1, 5)}
APPLICATION_HOST = "app1.lan"
MACHINES = ADDRESSES | {APPLICATION_HOST: "10.90.0.11"}
BUCKET = "example-backups"
S3_NAMES = ["s3.eu-north-1.amazonaws.com", f"{BUCKET}.s3.eu-north-1.amazonaws.com"]
S3_CREDENTIALS = {"AWS_ACCESS_KEY_ID": "AKIAEXAMPLE", "AWS_SECRET_ACCESS_KEY": "example/secret+key"}
HOSTS_FILE = "".join(
    [
        f"127.0.0.1 localhost\n{WORKSTATION_ADDRESS} {' '.join(S3_NAMES)}\n",
        *(f"{address} {name}\n" for name, address in MACHINES.items()),
    ]
)
START_TIMEOUT_S = 120
GUIDE_TIMEOUT_S = 900


def spawn(args, log):
    """Starts a process that runs until the test's PID namespace ends."""
    with open(log, "wb") as file:
        subprocess.Popen([str(word) for word in args], stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def succeeds(*args):
    return subprocess.run([str(word) for word in args], stdin=subprocess.DEVNULL, capture_output=True).returncode == 0


def ssh(host, script):
    """Runs a script on a machine, and returns its output. Fails on a nonzero exit code."""
    return output("ssh", "-n", host, script)


def set_up_workstation(directory):
    """Sets up the network, the host names and the SSH client. The mounts are visible only to this test."""
    output("mount", "-t", "tmpfs", "run", "/run")
    for line in (
        "link set lo up",
        "link add lan type bridge",
        f"addr add {WORKSTATION_ADDRESS}/24 dev lan",
        "link set lan up",
    ):
        output("ip", *line.split())
    output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / "id")
    ssh_config = (
        f"User ada\nIdentityFile {directory}/id\nUserKnownHostsFile {directory}/known_hosts\n"
        "StrictHostKeyChecking accept-new\nBatchMode yes\nLogLevel ERROR\nKexAlgorithms curve25519-sha256\n"
    )
    for target, text in (("/etc/hosts", HOSTS_FILE), ("/etc/ssh/ssh_config", ssh_config)):
        source = directory / os.path.basename(target)
        source.write_text(text)
        output("mount", "--bind", source, target)


def start_s3(directory, moto):
    """Starts the S3 emulator under Amazon's host names, and creates the guide's bucket."""
    output("quorlited", "cert", directory / "s3", ",".join(["s3", *S3_NAMES]))
    spawn(
        [
            moto,
            "--host",
            WORKSTATION_ADDRESS,
            "--port",
            "443",
            "--ssl-cert",
            directory / "s3/s3.pem",
            "--ssl-key",
            directory / "s3/s3.key",
        ],
        directory / "s3.log",
    )
    os.environ.update(S3_CREDENTIALS, SSL_CERT_FILE=str(directory / "s3/ca.pem"))
    region = (
        "<CreateBucketConfiguration><LocationConstraint>eu-north-1</LocationConstraint></CreateBucketConfiguration>"
    )
    wait_for(
        lambda: succeeds(*s3_command("", "--request", "PUT", "--header", "Content-Type: text/xml", "--data", region)),
        "the S3 emulator",
        START_TIMEOUT_S,
        poll_s=0.5,
    )


def s3_command(path, *args):
    return [
        "curl",
        "--silent",
        "--fail",
        "--cacert",
        os.environ["SSL_CERT_FILE"],
        "--aws-sigv4",
        "aws:amz:eu-north-1:s3",
        "--user",
        ":".join(S3_CREDENTIALS.values()),
        *args,
        f"https://{S3_NAMES[0]}/{BUCKET}{path}",
    ]


def unpack_system(directory):
    """Returns the root directory of a Debian system that has the user `ada`, and trusts the S3 emulator."""
    root = directory / "debian"
    root.mkdir()
    output("tar", "--extract", "--file", SYSTEM, "--directory", root)
    output("chroot", root, "useradd", "--create-home", "--password", "*", "ada")
    (root / "etc/machine-id").write_text("")
    for path, text in {
        "etc/hosts": HOSTS_FILE,
        "etc/sudoers.d/ada": "ada ALL=(ALL) NOPASSWD: ALL\n",
        "etc/ssl/certs/ca-certificates.crt": (directory / "s3/ca.pem").read_text(),
        # The machines inherit the mode of the host's device, which some sandboxes restrict.
        "etc/tmpfiles.d/null.conf": "z /dev/null 0666\n",
        "home/ada/.ssh/authorized_keys": (directory / "id.pub").read_text(),
    }.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)
    return root


def connect_machine(name):
    """Creates a machine's network namespace, and connects it to the workstation."""
    link = name.split(".")[0]
    for line in (
        f"netns add {name}",
        f"link add {link} type veth peer name eth0 netns {name}",
        f"link set {link} master lan up",
        f"-n {name} addr add {MACHINES[name]}/24 dev eth0",
        f"-n {name} link set eth0 up",
        f"-n {name} link set lo up",
    ):
        output("ip", *line.split())


def boot_machine(name, system, cgroup, directory):
    """Boots a copy of `system` in the machine's network namespace."""
    output("cp", "--archive", system, directory / name)
    (directory / name / "etc/hostname").write_text(f"{name}\n")
    (cgroup / name).mkdir()
    spawn(
        [
            "sh",
            "-ec",
            'echo $$ >"$0/cgroup.procs"; exec "$@"',
            cgroup / name,
            "systemd-nspawn",
            "--directory",
            directory / name,
            "--boot",
            f"--network-namespace-path=/run/netns/{name}",
            "--register=no",
            "--keep-unit",
            "--link-journal=no",
            "--console=read-only",
        ],
        directory / f"{name}.log",
    )


def wait_for_ssh(names):
    for name in names:
        wait_for(lambda: succeeds("ssh", name, "true"), f"SSH on {name}", START_TIMEOUT_S, poll_s=0.5)


def follow_guide(directory):
    """Runs the guide's commands, and returns their output."""
    blocks = BLOCK.findall(GUIDE.read_text())
    assert len(blocks) == GUIDE.read_text().count("```sh"), "could not extract all commands from the guide"
    transcript = run_blocks(blocks, directory)
    print(f"{GUIDE.name}: {len(blocks)} blocks")
    return transcript


def run_blocks(blocks, parent):
    """Runs commands in one shell in the current directory, compares their output with the page, and returns the output."""
    directory = pathlib.Path(tempfile.mkdtemp(dir=parent))
    script = "set -euo pipefail\n"
    for number, (commands, _) in enumerate(blocks):
        script += f"exec >{directory}/{number}.out 2>{directory}/{number}.err\n{commands}"
    status = subprocess.run(
        ["timeout", str(GUIDE_TIMEOUT_S), "bash", "-c", script], stdin=subprocess.DEVNULL
    ).returncode
    transcript = ""
    for number, (commands, expected) in enumerate(blocks):
        printed, errors = ((directory / f"{number}.{stream}").read_text() for stream in ("out", "err"))
        is_last = not (directory / f"{number + 1}.out").exists()
        assert status == 0 or not is_last, f"exit status {status} in\n{commands}{printed}{errors}"
        assert not expected or matches(expected, printed), (
            f"{commands}printed:\n{printed}{errors}\nexpected:\n{expected}"
        )
        transcript += printed + errors
    return transcript


def read_secret(name):
    return pathlib.Path("cluster/clients", name).read_text().strip()


def run_shell(settings, *args):
    """Runs quorlite with a client's generated settings, and returns its output."""
    return output("sh", "-ec", '. "./$0"; quorlite "$@"', settings, *args, cwd=".")


def fetch_status(url, token=None):
    header = ["--header", f"Authorization: Bearer {token}"] if token else []
    return output(
        "curl",
        "--silent",
        "--cacert",
        "cluster/ca.pem",
        "--output",
        "response",
        "--write-out",
        "%{http_code}",
        *header,
        url,
        cwd=".",
    )


def replace_disk(host):
    """Starts a node with an empty data directory. It must join the cluster again with its generated settings."""
    ssh(
        host,
        "sudo systemctl stop quorlited && sudo rm -r /var/lib/quorlite/data && sudo timeout 120 systemctl start quorlited",
    )
    wait_for(
        lambda: fetch_status(f"https://{host}:4001/readyz") == "200",
        f"{host} to become a voter",
        START_TIMEOUT_S,
        poll_s=0.5,
    )


def check_clusters():
    """Checks that both clusters have all machines as voters and separate data, and that every node accepts writes."""
    for cluster, port in (("cluster", 4001), ("shop", 4011)):
        nodes = json.loads(
            output(
                "sh",
                "-ec",
                '. "./$0/clients/monitor.env"; curl --silent --fail --cacert "$QUORLITE_CA_CERT" '
                '--header "Authorization: Bearer $QUORLITE_TOKEN" "$1"',
                cluster,
                f"https://db1.lan:{port}/nodes?ver=2",
                cwd=".",
            )
        )["nodes"]
        voters = sorted(node["id"] for node in nodes if node["voter"] and node["reachable"])
        assert voters == list(ADDRESSES), f"{cluster} has the voters {voters}"
    for host in ADDRESSES:
        run_shell("cluster/clients/app.env", "-H", host, "-e", "INSERT INTO pet VALUES(1)")
    count = run_shell("cluster/clients/app.env", "--csv", "-e", "SELECT count(*) FROM pet").split()[-1]
    assert count == str(1 + len(ADDRESSES)), f"the table has {count} rows"
    assert "pet" not in run_shell("shop/clients/app.env", "-e", ".tables"), "the clusters share their data"


def check_security(transcript):
    app, monitor = read_secret("app.token"), read_secret("monitor.token")
    for path, token, expected in (
        ("readyz", None, "200"),
        ("db/query?q=SELECT+1", None, "401"),
        ("metrics", None, "401"),
        ("db/backup", app, "401"),
        ("db/query?q=SELECT+1", monitor, "401"),
    ):
        status = fetch_status(f"https://db1.lan:4001/{path}", token)
        assert status == expected, f"/{path} returned {status} instead of {expected}"
    probe = subprocess.run(
        ["curl", "--silent", "--show-error", "--cacert", "cluster/ca.pem", "https://db1.lan:4002"],
        capture_output=True,
        text=True,
    )
    assert "certificate required" in probe.stderr, (
        f"the Raft port accepts a client without a certificate: {probe.stderr}"
    )

    ca_key = pathlib.Path("cluster/ca.key").read_text().splitlines()[2]
    secrets = [app, monitor, read_secret("admin.password"), ca_key]
    for host in ADDRESSES:
        exposed = ssh(host, r"sudo find /etc/quorlite /etc/quorlite-shop -perm /077 -o ! -user quorlite")
        assert not exposed, f"other users on {host} can read {exposed}"
        text = transcript + ssh(host, "sudo sh -c 'cat /etc/quorlite/*; journalctl --unit quorlited'")
        assert not any(secret in text for secret in secrets), (
            f"a secret is in the guide's output, or in a file or log on {host}"
        )


def check_rotation():
    """Checks that every node presents the certificate that the guide has issued last. Only db1.lan has restarted since."""
    for host in ADDRESSES:
        presented = ssl.get_server_certificate((host, 4001))
        assert presented in pathlib.Path("cluster/hosts", host, "node.pem").read_text(), (
            f"{host} has an old certificate"
        )


def check_backups():
    """Checks that the backup is encrypted, and that the restore drill has recovered the guide's row."""
    names = re.findall(r"<Key>([^<]*_db\.sqlite\.gz)</Key>", output(*s3_command("?list-type=2")))
    assert names, "the bucket contains no backup"
    start = output(*s3_command(f"/{names[0]}", "--range", "0-17"))
    assert start == "age-encryption.org", "the backup is not encrypted"
    spawn(["quorlited", "drill"], "drill.log")
    wait_for(
        lambda: succeeds("curl", "--fail", "localhost:4001/readyz"), "the restored node", START_TIMEOUT_S, poll_s=0.2
    )
    rows = output("quorlite", "--csv", "-e", "SELECT age FROM pet").split()
    assert rows == ["age", "7"], f"the restored table contains {rows}"


def check_monitoring(directory):
    """Runs Prometheus with the guide's configuration, and waits until it has scraped every listed node."""
    config = directory / "prometheus"
    config.mkdir()
    for path in ("cluster/ca.pem", "cluster/clients/monitor.token", ROOT / "deploy/grafana/alerts.yaml"):
        shutil.copy(path, config)
    (printed,) = re.findall(r"^```yaml\n(.*?)^```", GUIDE.read_text(), re.DOTALL | re.MULTILINE)
    (config / "prometheus.yml").write_text("global: {scrape_interval: 5s}\n" + printed)
    spawn(
        [
            pathlib.Path(tools.promtool()).with_name("prometheus"),
            f"--config.file={config}/prometheus.yml",
            f"--storage.tsdb.path={config}/data",
        ],
        directory / "prometheus.log",
    )

    def fetch(path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:9090/api/v1/{path}") as response:
                return json.load(response)["data"]
        except OSError:
            return {}

    wait_for(
        lambda: len(fetch("query?query=quorlite_raft_has_leader==1").get("result", [])) == 3,
        "the metrics of three nodes",
        START_TIMEOUT_S,
        poll_s=0.5,
    )
    assert "QuorliteProblem" in json.dumps(fetch("rules")), "Prometheus has not loaded the alerts"


def check_proxy():
    """Checks that the proxy requires the application's own token, and that it outlives the first node of its list."""
    shell = f"QUORLITE_TOKEN={read_secret('app.token')} quorlite --port 4000"
    assert not succeeds("ssh", APPLICATION_HOST, "quorlite --port 4000 -e 'SELECT 1'"), "the proxy needs no credentials"
    ssh("db1.lan", "sudo systemctl stop quorlited")
    ssh(APPLICATION_HOST, f"{shell} -e 'INSERT INTO pet VALUES(42)'")
    ssh("db1.lan", "sudo timeout 120 systemctl start quorlited")
    count = run_shell("cluster/clients/app.env", "--csv", "-e", "SELECT count(*) FROM pet WHERE age = 42").split()[-1]
    assert count == "1", f"the write through the proxy was applied {count} times"
    assert not succeeds("ssh", APPLICATION_HOST, "cat /etc/quorlite-proxy/proxy.conf"), "every user can read the token"


def check_purge():
    """Checks that removing the package keeps the keys, and the user that owns them, even on a host without data."""
    ssh(
        "db4.lan",
        "sudo systemctl stop quorlited quorlited-shop && sudo rm -r /var/lib/quorlite/data && sudo apt-get purge --yes quorlite",
    )
    owner = ssh("db4.lan", "sudo stat --format %U /etc/quorlite/backup.key")
    assert owner == "quorlite", f"after a purge, the backup key belongs to {owner}"


def retire_added_host():
    """Returns to the three machines of the runbook, with the guide's steps for retiring a host."""
    run_shell("cluster/clients/admin.env", "-H", "db1.lan", "-e", ".remove db4.lan")
    path = pathlib.Path("cluster/cluster.json")
    definition = json.loads(path.read_text())
    definition["hosts"].remove("db4.lan")
    path.write_text(json.dumps(definition))
    shutil.rmtree("cluster/hosts/db4.lan")
    output("quorlited", "cert", "--cluster", "cluster", cwd=".")


class Runbook:
    """Causes the failures that the runbook describes, and repairs each in a new shell."""

    def __init__(self, system, cgroup, directory):
        self.system, self.cgroup, self.directory = system, cgroup, directory
        self.page = RUNBOOK.read_text()
        self.preparation = find_section_blocks(self.page, "Before you start")
        self.block_count = len(self.preparation)

    def follow(self, heading):
        """Runs the commands of a section. Like a reader, it fills in the index that it has found, and confirms prompts."""
        blocks = list(self.preparation)
        for commands, expected in find_section_blocks(self.page, heading):
            commands = commands.replace(EXAMPLE_INDEX, "$(awk '{print $1}' found)")
            if commands.startswith("quorlite history"):
                commands = f"{commands.strip()} | tee found\n"
            if "quorlited recover" in commands:
                commands = f"echo yes | {commands}"
            blocks.append((commands, expected))
            self.block_count += 1
        run_blocks(blocks, self.directory)
        print(f"{RUNBOOK.name}: {heading}")

    def execute(self, sql):
        return run_shell("cluster/clients/admin.env", "--csv", "-e", sql)

    def read_data(self):
        return self.execute("SELECT * FROM pet; SELECT * FROM orders; SELECT sql FROM sqlite_schema ORDER BY name")

    def check_repaired(self, expected):
        def is_healthy():
            nodes = run_shell("cluster/clients/admin.env", "--csv", "-e", ".nodes")
            return nodes.count(".lan:4002") == 3 and succeeds(
                "sh", "-ec", ". cluster/clients/admin.env; quorlite doctor"
            )

        wait_for(is_healthy, "three healthy nodes", START_TIMEOUT_S, poll_s=1.0)
        assert self.read_data() == expected, f"the cluster has\n{self.read_data()}\ninstead of\n{expected}"

    def write_and_archive(self, item):
        """Adds an order that is in no backup, but in the log archive and on every node. Returns the data."""
        self.execute(f"INSERT INTO orders(item) VALUES('{item}')")
        wait_for(
            lambda: succeeds("sh", "-ec", f". cluster/clients/admin.env; quorlite history {item}"), "the log archive"
        )
        return self.read_data()

    def lose_machines(self, *names):
        """Destroys machines with their disks, and boots empty machines with the same names."""
        for name in names:
            (self.cgroup / name / "cgroup.kill").write_text("1")
        for name in names:
            remove_cgroup(self.cgroup / name)
            shutil.rmtree(self.directory / name)
            shutil.rmtree(f"/run/systemd/nspawn/propagate/{name}", ignore_errors=True)
            boot_machine(name, self.system, self.cgroup, self.directory)
        wait_for_ssh(names)

    def rehearse(self):
        self.execute("CREATE TABLE orders(id INTEGER PRIMARY KEY AUTOINCREMENT, item); CREATE INDEX by_age ON pet(age)")
        self.execute("INSERT INTO orders(item) VALUES('leash'), ('bowl'), ('ball')")
        data = self.read_data()
        self.execute("DROP TABLE pet")
        self.follow("Restore a dropped table")
        self.check_repaired(data)

        self.execute("DELETE FROM orders WHERE id > 1")
        self.execute("INSERT INTO orders(item) VALUES('later')")
        self.follow("Undo a bad DELETE")
        items = self.execute("SELECT item FROM orders").split()
        assert items == ["item", "leash", "bowl", "ball", "later"], f"the repaired table contains {items}"

        for heading, lost in (
            ("Replace a node", ["db2.lan"]),
            ("Recover from quorum loss", ["db2.lan", "db3.lan"]),
            ("Restore the whole cluster", ["db1.lan", "db2.lan", "db3.lan"]),
        ):
            data = self.write_and_archive(f"before_losing_{len(lost)}")
            self.lose_machines(*lost)
            self.follow(heading)
            self.check_repaired(data)
        assert self.block_count == self.page.count("```sh,ignore"), "some commands of the runbook were not run"


def build_next_package(directory):
    """Builds the upgrade page's package from the guide's, with a different server and a different default flags file.
    Returns the server's checksum.
    """
    root = directory / "next-package"
    (current,) = pathlib.Path().glob("quorlite_*.deb")
    output("dpkg-deb", "--raw-extract", current.resolve(), root)
    name, version = re.search(r"package=(quorlite_(.+)_amd64\.deb)", UPGRADES.read_text()).groups()
    control = root / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", f"Version: {version}", control.read_text()))
    for path in ("usr/bin/quorlited", "etc/quorlite/quorlited.conf"):
        with open(root / path, "ab") as file:
            file.write(b"# The next release\n")
    output("dpkg-deb", "--build", "--root-owner-group", "-Znone", root, pathlib.Path(name).resolve())
    return output("sha256sum", root / "usr/bin/quorlited").split()[0]


def check_upgrade(runbook, directory):
    """Follows the upgrade page, and checks that every service runs the new server with its previous flags."""
    checksum = build_next_package(directory)
    data = runbook.read_data()
    blocks = find_section_blocks(UPGRADES.read_text(), "Rolling upgrade")
    run_blocks([(". cluster/clients/admin.env\n", ""), *blocks], directory)
    for host in os.listdir("cluster/hosts"):
        process = "/proc/" + ssh(host, "systemctl show --property MainPID --value quorlited")
        assert ssh(host, f"sudo sha256sum {process}/exe").startswith(checksum), f"{host} still runs the old server"
        assert "-auto-backup" in ssh(host, f"sudo cat {process}/cmdline"), f"{host} has lost its flags"
    runbook.check_repaired(data)
    print(f"{UPGRADES.name}: Rolling upgrade")


def run_in_namespaces(directory, cgroup, moto):
    began = time.monotonic()
    for name in [
        name for name in os.environ if name.lower().endswith("_proxy") or name.startswith(("AWS_", "QUORLITE_"))
    ]:
        del os.environ[name]
    # systemd-nspawn would otherwise also use the legacy cgroup hierarchies of a host that has both kinds.
    cgroups = find_cgroup_mount()
    output("mount", "--bind", cgroups, "/sys/fs/cgroup")
    cgroup = "/sys/fs/cgroup" / cgroup.relative_to(cgroups)
    set_up_workstation(directory)
    start_s3(directory, moto)
    system = unpack_system(directory)
    for name in MACHINES:
        connect_machine(name)
        boot_machine(name, system, cgroup, directory)
    wait_for_ssh(MACHINES)
    os.chdir(directory / "home")
    try:
        transcript = follow_guide(directory)
        replace_disk("db1.lan")
        check_clusters()
        check_security(transcript)
        check_rotation()
        check_backups()
        check_monitoring(directory)
        check_proxy()
        check_purge()
        retire_added_host()
        runbook = Runbook(system, cgroup, directory)
        runbook.rehearse()
        check_upgrade(runbook, directory)
    except AssertionError:
        for name in MACHINES:
            subprocess.run(["ssh", "-n", name, "sudo journalctl --unit 'quorlite*' --lines 15"])
        raise
    print(f"{len(MACHINES)} machines in {time.monotonic() - began:.0f} s")


def find_cgroup_mount():
    mounts = subprocess.run(
        ["findmnt", "--noheadings", "--types", "cgroup2", "--output", "TARGET"], capture_output=True, text=True
    )
    if not mounts.stdout:
        pytest.skip("requires cgroup2 to boot systemd in a container")
    return pathlib.Path(mounts.stdout.split()[0])


def remove_cgroup(cgroup):
    wait_for(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), "the machines to stop")
    for path, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(path)


def download_tools():
    """Downloads everything that the test needs, because its namespaces have no route to other networks."""
    tools.install_debian_packages(TOOLS)
    tools.promtool()
    if not SYSTEM.exists():
        partial = SYSTEM.with_suffix(".part.tar")
        output(
            "mmdebstrap",
            "--variant=minbase",
            "--include=systemd-sysv,dbus,adduser,openssh-server,sudo",
            '--aptopt=APT::Sandbox::User "root"',
            "bookworm",
            partial,
        )
        partial.rename(SYSTEM)


@pytest.fixture
def cgroup(namespaces):
    """A cgroup for the machines."""
    path = find_cgroup_mount() / f"quorlite-production-{os.getpid()}"
    try:
        path.mkdir()
    except OSError as error:
        pytest.skip(f"requires a cgroup: {error}")
    yield path
    remove_cgroup(path)


def test_guide_runbook_and_upgrade(quorlited, cgroup, tmp_path, monkeypatch):
    """Only a new process can enter a PID namespace, so this test runs `run_in_namespaces` as a program."""
    download_tools()
    moto = tools.install_python_group("moto") / "moto_server"
    output(ROOT / "scripts/package", "--deb-only", "--bin-dir", quorlited.parent, "--out", tmp_path / "home")
    monkeypatch.setenv("PATH", str(quorlited.parent), prepend=os.pathsep)
    unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*unshare, sys.executable, "-u", __file__, tmp_path, cgroup, moto]
    subprocess.run(command, check=True, preexec_fn=die_with_parent)


if __name__ == "__main__":
    run_in_namespaces(*map(pathlib.Path, sys.argv[1:]))
