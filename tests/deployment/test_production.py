"""Follows the production guide, the disaster recovery runbook and the upgrade page exactly as printed.

Each machine is an empty Debian system with systemd, sshd and sudo, which systemd-nspawn boots in its own network
namespace. The guide installs the .deb that is built from the programs under test. Its commands run
on a "workstation", and a real Prometheus uses its scrape configuration. Only Amazon S3 is emulated.
Two clusters share the machines, and their applications must see no error during any change, up to a package upgrade.
The test then causes each failure of the runbook, up to the loss of all machines, and repairs it with the runbook's commands.
A second test loses the setup directory, and rolls back upgrades.

Requires root. Installs mmdebstrap, systemd-container and openssh-client if they are missing. Everything runs in private
namespaces, and in a cgroup that is removed afterward.
"""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import sqlite3
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

import pytest

import quorlite
from harness import single_node_recovery, tools
from harness.cluster import ROOT, die_with_parent, output, wait_for
from harness.pages import find_section_blocks, matches

pytestmark = pytest.mark.deployment


GUIDE = ROOT / "docs/operations/production.md"
CLUSTERS = ROOT / "docs/operations/multiple-clusters.md"
CREDENTIALS = ROOT / "docs/operations/credentials.md"
RUNBOOK = ROOT / "docs/operations/disaster-recovery.md"
RARE_FAILURES = ROOT / "docs/operations/rare-failures.md"
REPLICAS = ROOT / "docs/operations/read-replicas.md"
TLS = ROOT / "docs/operations/tls.md"
UNDO = ROOT / "docs/operations/undo.md"
UPGRADES = ROOT / "docs/operations/upgrades.md"
# The runbook's placeholder for the log index that `quorlite backup search` has printed.
EXAMPLE_INDEX = "48213"
# The runbook's placeholder for the unwanted history that `quorlite backup list` has printed.
EXAMPLE_HISTORY = "5d1c0a7e93b2f648"
TOKEN_ROTATION = "Rotate a token without downtime"
TOKEN_REVOCATION = "Revoke a leaked token"
DRILL = "Run a restore drill"
REBUILD = "Rebuild a lost setup directory"
ADMIN = "cluster/clients/admin.env"
DATA = "/var/lib/quorlite-clusters/shop/data"
SETTINGS = "/etc/quorlite-clusters/shop"
TOOLS = {"mmdebstrap": "mmdebstrap", "systemd-nspawn": "systemd-container", "ssh": "openssh-client"}
SYSTEM = ROOT / "target" / "debian-server.tar"
WORKSTATION_ADDRESS = "10.90.0.254"
# The guide starts with three machines, and adds the fourth.
ADDRESSES = {f"db{number}.lan": f"10.90.0.{number}" for number in range(1, 5)}
FIRST_HOSTS = list(ADDRESSES)[:3]
APPLICATION_HOST = "app1.lan"
REPLICA = "db9.lan"
NODES = [*ADDRESSES, REPLICA]
MACHINES = ADDRESSES | {REPLICA: "10.90.0.9", APPLICATION_HOST: "10.90.0.11"}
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
# The sections that create the first cluster. The applications run during the guide's other sections.
FIRST_SECTIONS = ["Generate and deploy", "Connect your application", "Run the failover proxy"]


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


def follow_section(page, heading, directory):
    """Runs a section's commands in a new shell, and returns their output."""
    login = [(f". {ADMIN}\n", "")] if os.path.exists(ADMIN) else []
    transcript = run_blocks([*login, *find_section_blocks(page.read_text(), heading)], directory)
    print(f"{page.name}: {heading}")
    return transcript


def list_sections(page):
    """Returns the headings of a page, and checks that their sections contain all of its commands."""
    text = page.read_text()
    headings = re.findall(r"(?m)^## (.*)", text)
    count = sum(len(find_section_blocks(text, heading)) for heading in headings)
    assert count == text.count("```sh"), f"could not extract all commands from {page.name}"
    return headings


def follow_drill(directory):
    """Runs the restore drill in a shell that has neither the administrator's settings nor the bucket's credentials."""
    forget_credentials = (f"unset {' '.join(S3_CREDENTIALS)}\n", "")
    return run_blocks([forget_credentials, *find_section_blocks(GUIDE.read_text(), DRILL)], directory)


def follow_rest_of_guide(directory):
    """Runs the remaining sections, adds a read replica, and rotates all credentials but the token. Returns the output."""
    transcript = ""
    for heading in list_sections(GUIDE):
        if heading == "Add a user":
            transcript += follow_section(REPLICAS, "Add a read replica", directory)
        if heading == DRILL:
            transcript += follow_drill(directory)
        elif heading not in FIRST_SECTIONS:
            transcript += follow_section(GUIDE, heading, directory)
    for heading in list_sections(CREDENTIALS):
        if heading not in (TOKEN_ROTATION, TOKEN_REVOCATION):
            transcript += follow_section(CREDENTIALS, heading, directory)
    return transcript


def deploy(*args, status=0):
    """Runs `quorlite deploy`, checks its exit status, and returns its messages."""
    done = subprocess.run(
        ["quorlite", "deploy", *args],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    assert done.returncode == status, f"deploy {' '.join(args)} exited with {done.returncode}:\n{done.stdout}"
    return done.stdout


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
    ssh(host, f"sudo systemctl stop quorlited@shop && sudo rm -r {DATA}")
    assert f"{host}: the node has no data" in deploy("cluster", status=1)
    deploy("cluster", host)


def check_clusters():
    """Checks that both clusters have their voters and separate data, and that every node accepts writes."""
    for cluster, port, hosts in (("cluster", 4001, list(ADDRESSES)), ("wiki", 4011, FIRST_HOSTS)):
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
        assert voters == hosts, f"{cluster} has the voters {voters}"
    for host in ADDRESSES:
        run_shell("cluster/clients/app.env", "-H", host, "-e", "INSERT INTO pet VALUES(1)")
    count = run_shell("cluster/clients/app.env", "--csv", "-e", "SELECT count(*) FROM pet").split()[-1]
    assert count == str(1 + len(ADDRESSES)), f"the table has {count} rows"
    assert "pet" not in run_shell("wiki/clients/app.env", "-e", ".tables"), "the clusters share their data"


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
    reports = pathlib.Path("reports.password").read_text().strip()
    secrets = [app, monitor, read_secret("admin.password"), reports, ca_key]
    for host in NODES:
        exposed = ssh(host, "sudo find /etc/quorlite-clusters/* -perm /077 -o ! -user quorlite")
        assert not exposed, f"other users on {host} can read {exposed}"
        text = transcript + ssh(host, f"sudo sh -c 'cat {SETTINGS}/*; journalctl'")
        assert not any(secret in text for secret in secrets), (
            f"a secret is in the guide's output, or in a file or log on {host}"
        )


def check_rotation():
    """Checks that every node presents the certificate that the guide has issued last. Only db1.lan has restarted since."""
    for host in NODES:
        presented = ssl.get_server_certificate((host, 4001))
        assert presented in pathlib.Path("cluster/hosts", host, "node.pem").read_text(), (
            f"{host} has an old certificate"
        )


def check_replica(host):
    """Checks that `host` is the only read replica, and has neither the backup key nor the bucket's credentials."""
    status = json.loads(run_shell(ADMIN, "status", "--json", "-H", host))
    replicas = [node["id"] for node in status["nodes"] if node["role"] not in ("leader", "follower")]
    assert replicas == [host], f"{host} is not the only read replica: {status}"
    key = re.search(r"AGE-SECRET-KEY-\S+", pathlib.Path("cluster/shared/backup.key").read_text())[0]
    on_voter, on_replica = (ssh(name, f"sudo grep -rh '' {SETTINGS}") for name in ("db1.lan", host))
    for secret in (key, *S3_CREDENTIALS.values()):
        assert secret in on_voter, "a voter is missing a backup secret"
        assert secret not in on_replica, "the read replica has a backup secret"


def check_added_user():
    """Checks that the guide's new user can read on every node, but cannot write."""
    for host in NODES:
        shell = ["quorlite", "-H", f"https://{host}:4001", "-c", "cluster/ca.pem"]
        shell += ["-u", "reports", "--password-file", "reports.password", "-e"]
        output(*shell, "SELECT * FROM pet", cwd=".")
        assert not succeeds(*shell, "DELETE FROM pet"), f"the new user can write on {host}"


class Application:
    """Writes through every node in turn, without retries, and fails at the first error."""

    def __init__(self, token):
        self.token = token
        self.write_count = 0
        self.stopping = threading.Event()

    def run(self):
        context = ssl.create_default_context(cafile="cluster/ca.pem")
        while not self.stopping.is_set():
            host = NODES[self.write_count % len(NODES)]
            headers = {"Authorization": f"Bearer {self.token}"}
            request = urllib.request.Request(
                f"https://{host}:4001/db/execute", b'["INSERT INTO visit VALUES(1)"]', headers
            )
            with urllib.request.urlopen(request, timeout=30, context=context) as response:
                body = json.load(response)
            assert body["results"][0].get("rows_affected") == 1, f"a write through {host} returned {body}"
            self.write_count += 1


class FailoverApplication:
    """Writes and reads through the Python driver in the background, and fails at the first error."""

    def __init__(self, cluster, port):
        self.cluster = cluster
        self.ca_cert = f"{cluster}/ca.pem"
        self.url = "https://" + ",".join(f"{host}:{port}" for host in FIRST_HOSTS)
        self.token = pathlib.Path(cluster, "clients/runtime.token").read_text().strip()
        self.write_count = 0
        self.stopping = threading.Event()
        self.executor = concurrent.futures.ThreadPoolExecutor()

    def __enter__(self):
        run_shell(f"{self.cluster}/clients/app.env", "-e", "CREATE TABLE request(n)")
        self.load = self.executor.submit(self.run)
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.executor.shutdown()
        self.load.result()
        print(f"{self.cluster}: {self.write_count} writes without an error")

    def run(self):
        while not self.stopping.wait(0.2):
            # Each connection reads the current CA bundle.
            connection = quorlite.connect(self.url, token=self.token, ca_cert=self.ca_cert)
            with contextlib.closing(connection):
                connection.execute("INSERT INTO request VALUES(1)")
                connection.commit()
                (count,) = connection.execute("SELECT count(*) FROM request").fetchone()
            self.write_count += 1
            assert count == self.write_count, f"{self.cluster} has {count} of {self.write_count} writes"

    def wait_for_write(self):
        """Waits for a write that began after this call."""
        count = self.write_count + 2
        wait_for(lambda: self.load.done() or self.write_count >= count, "the application's writes", START_TIMEOUT_S)


def check_token_rotation(shop, directory):
    """Rotates the application's token under load. No request may fail, and the old token must stop working."""
    add_token, drop_token = find_section_blocks(CREDENTIALS.read_text(), TOKEN_ROTATION)
    old_token = read_secret("runtime.token")
    application = Application(old_token)
    run_shell(ADMIN, "-e", "CREATE TABLE visit(n)")

    def wait_for_nodes(token, status):
        """Waits until every node responds to `token` with `status`, and has then served the application."""
        for host in NODES:
            wait_for(lambda: fetch_status(f"https://{host}:4001/status", token) == status, f"{status} from {host}")
        count = application.write_count + 2 * len(NODES)
        wait_for(lambda: load.done() or application.write_count >= count, "the application's writes")

    with concurrent.futures.ThreadPoolExecutor() as executor:
        load = executor.submit(application.run)
        try:
            wait_for_nodes(old_token, "200")
            run_blocks([add_token], directory)
            new_token = read_secret("runtime.token")
            wait_for_nodes(new_token, "200")
            application.token = shop.token = new_token
            shop.wait_for_write()
            ssh(APPLICATION_HOST, f"sudo sed -i 's|{old_token}|{new_token}|' /etc/quorlite-proxy/proxy.conf")
            ssh(APPLICATION_HOST, "sudo systemctl restart quorlite-proxy")
            wait_for_nodes(old_token, "200")
            run_blocks([drop_token], directory)
            wait_for_nodes(old_token, "401")
        finally:
            application.stopping.set()
    load.result()
    stored = run_shell(ADMIN, "--csv", "-e", "SELECT count(*) FROM visit").split()[-1]
    assert stored == str(application.write_count), f"{stored} of {application.write_count} writes are stored"
    print(f"{CREDENTIALS.name}: rotated the token during {stored} writes")


def check_ca_rotation(shop, directory):
    old_ca = pathlib.Path("cluster/ca.pem").read_text()
    for step in find_section_blocks(TLS.read_text(), "Certificate rotation"):
        run_blocks([step], directory)
        shop.wait_for_write()
    for host in NODES:
        assert old_ca.strip() not in ssh(host, f"sudo cat {SETTINGS}/ca.pem"), f"{host} still trusts the old CA"
    check_rotation()
    print(f"{TLS.name}: CA rotation")


def check_staging():
    """Checks that the staging cluster has the data and its own name, and then stops it."""
    assert run_shell("staging/clients/app.env", "--csv", "-e", "SELECT age FROM pet").split() == ["age", "7"]
    assert json.loads(run_shell("staging/clients/monitor.env", "status", "--json"))["cluster_name"] == "staging"
    for host in FIRST_HOSTS:
        ssh(host, "sudo systemctl disable --now quorlited@staging")


def snapshot_hosts(hosts):
    """Returns a value that changes if a node restarts, or its program or settings are written."""
    script = "sudo find /etc/quorlite* /usr/bin/quorlited -printf '%p %C@\\n'; pidof quorlited"
    return [ssh(host, script) for host in hosts]


def check_user_removal():
    """Removes a user while a host is down. Afterward, neither a second run nor another directory may change a host."""
    shutil.copytree("cluster", "stale")
    output("quorlited", "user", "remove", "cluster", "reports", cwd=".")
    output("ip", "link", "set", "db3", "down")
    assert "not current: db3.lan\n" in deploy("cluster", status=1)
    output("ip", "link", "set", "db3", "up")
    doctor = f". {ADMIN}; quorlite doctor | grep 'db3.lan.*users_differ'"
    wait_for(lambda: succeeds("sh", "-ec", doctor), "doctor to report db3.lan", START_TIMEOUT_S, poll_s=1.0)
    login = "quorlite -H https://db3.lan:4001 -c cluster/ca.pem -u reports --password-file reports.password".split()
    query = [*login, "-e", ".consistency none", "-e", "SELECT 1"]
    assert succeeds(*query), "the removal has reached a host that was down"
    deploy("cluster")
    assert not succeeds(*query), "the removed user still has access"
    wait_for(lambda: not succeeds("sh", "-ec", doctor), "the warning to end", START_TIMEOUT_S, poll_s=1.0)

    before = snapshot_hosts([*FIRST_HOSTS, REPLICA])
    deploy("cluster", "--package", "quorlite.deb")
    assert "db1.lan: revision" in deploy("stale", status=1)
    for path, message in (("other/shop", "another cluster"), ("other/blog", "quorlited@shop uses port 4001")):
        output("quorlited", "setup", path, *FIRST_HOSTS, cwd=".")
        assert message in deploy(path, status=1)
    assert snapshot_hosts([*FIRST_HOSTS, REPLICA]) == before, "a host has changed"
    print("removed a user while a host was down")


def check_invalid_flag():
    """Checks that an invalid flag reaches one node, even in two runs, and that the printed command repairs the node."""
    path = pathlib.Path("wiki/shared/quorlited.conf")
    valid = path.read_text()
    path.write_text("QUORLITED_FLAGS=-extensions-path=no-such-file\n")
    output("quorlited", "setup", "wiki", cwd=".")
    for _ in range(2):
        assert "fatal: extension path no-such-file" in deploy("wiki", status=1)
    search = "sudo grep no-such-file /etc/quorlite-clusters/wiki/quorlited.conf"
    reached = [host for host in FIRST_HOSTS if succeeds("ssh", host, search)]
    assert len(reached) == 1, f"the invalid flag has reached {reached}"
    path.write_text(valid)
    output("quorlited", "setup", "wiki", cwd=".")
    # systemd keeps restarting the node, and would otherwise race with the printed command.
    ssh(reached[0], "sudo systemctl stop quorlited@wiki")
    output(*re.search(r"to start it, run `(.*)`", deploy("wiki", status=1))[1].split())
    assert "restarting" not in deploy("wiki")
    print("an invalid flag reached one node")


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
    ssh("db1.lan", "sudo systemctl stop quorlited@shop")
    ssh(APPLICATION_HOST, f"{shell} -e 'INSERT INTO pet VALUES(42)'")
    ssh("db1.lan", "sudo timeout 120 systemctl start quorlited@shop")
    count = run_shell("cluster/clients/app.env", "--csv", "-e", "SELECT count(*) FROM pet WHERE age = 42").split()[-1]
    assert count == "1", f"the write through the proxy was applied {count} times"
    assert not succeeds("ssh", APPLICATION_HOST, "cat /etc/quorlite-proxy/proxy.conf"), "every user can read the token"


def check_purge():
    """Checks that removing the package stops a named cluster's node, and keeps its data, its keys and their owner."""
    printed = ssh("db4.lan", "sudo apt-get purge --yes quorlite 2>&1")
    assert "/var/lib/quorlite-clusters" in printed, f"the purge does not mention the data: {printed}"
    left = ssh("db4.lan", "pidof quorlited; find /etc/systemd -name 'quorlited*'")
    assert not left, f"the node is still running or enabled: {left}"
    ssh("db4.lan", f"sudo test -e {DATA}/identity")
    owner = ssh("db4.lan", f"sudo stat --format %U {SETTINGS}/backup.key")
    assert owner == "quorlite", f"after a purge, the backup key belongs to {owner}"


def retire_added_host():
    """Returns to the three voters of the runbook, with the guide's steps for retiring a host."""
    run_shell(ADMIN, "node", "remove", "db4.lan")
    path = pathlib.Path("cluster/cluster.json")
    definition = json.loads(path.read_text())
    definition["hosts"].remove("db4.lan")
    path.write_text(json.dumps(definition))
    shutil.rmtree("cluster/hosts/db4.lan")
    output("quorlited", "setup", "cluster", cwd=".")
    deploy("cluster")


class Runbook:
    """Causes the failures that the runbook describes, and repairs each in a new shell."""

    def __init__(self, system, cgroup, directory):
        self.system, self.cgroup, self.directory = system, cgroup, directory
        self.page = RUNBOOK.read_text() + RARE_FAILURES.read_text() + UNDO.read_text()
        self.preparation = find_section_blocks(self.page, "Before you start")
        self.followed = {commands for commands, _ in self.preparation + find_section_blocks(self.page, REBUILD)}
        # test_installation.py and test_compose.py run these blocks, which need a single node.
        self.followed.update(commands for commands, _ in single_node_recovery.BLOCKS)
        self.voters, self.replica = ["db1.lan", "db2.lan", "db3.lan"], REPLICA

    def follow(self, heading):
        self.run(find_section_blocks(self.page, heading))
        print(f"runbook: {heading}")

    def run(self, printed_blocks, expects_problem=False):
        """Runs blocks of the page. Like a reader, it fills in the index or ID that it has found, and confirms prompts."""
        blocks = list(self.preparation)
        for commands, expected in printed_blocks:
            commands = commands.replace(EXAMPLE_INDEX, "$(awk 'NR == 1 {print $1}' found)")
            commands = commands.replace(
                EXAMPLE_HISTORY, "$(awk -F '[ :]' '/^history / && !/this cluster/ {print $2}' found)"
            )
            if commands.startswith("quorlite backup search"):
                commands = f"{commands.strip()} | tee found\n"
            if commands.startswith("quorlite undo"):
                commands = f"sed -i /leash/d accident.txt\n{commands}"
            if "needs a decision" in expected:
                commands = f"{commands.strip()} | tee found || [ $? = 3 ]\n"
            if commands.startswith("quorlite deploy cluster --package"):
                # The empty cluster must not look healthy before the restore.
                commands = f"{commands.strip()} || [ $? = 3 ]\n"
                commands += "until (quorlite doctor || true) | grep backup_conflict; do sleep 1; done\n"
            if expects_problem:
                commands = f"{commands.strip()} || [ $? = 3 ]\n"
            if "peers.json" in commands:
                commands = f"{commands.strip()} || [ $? = 1 ]\n"
            if "quorlited recover" in commands:
                commands = f"echo yes | {commands}"
            blocks.append((commands, expected))
        run_blocks(blocks, self.directory)
        self.followed.update(commands for commands, _ in printed_blocks)

    def execute(self, sql):
        return run_shell(ADMIN, "--csv", "-e", sql)

    def read_data(self, *options):
        sql = "SELECT * FROM pet; SELECT * FROM orders; SELECT sql FROM sqlite_schema ORDER BY name"
        return run_shell(ADMIN, "--csv", *options, "-e", sql)

    def wait_for_nodes(self, *hosts):
        for host in hosts:
            run_shell(ADMIN, "node", "wait", host, "--timeout", f"{START_TIMEOUT_S}s")

    def check_repaired(self, expected):
        """Checks that the cluster is healthy, that every node has its role, and that every node has the data."""
        hosts = [*self.voters, self.replica]
        self.wait_for_nodes(*hosts)
        wait_for(
            lambda: succeeds("sh", "-ec", f". {ADMIN}; quorlite doctor"),
            "a healthy cluster",
            START_TIMEOUT_S,
            poll_s=1.0,
        )
        members = sorted(node["id"] for node in json.loads(run_shell(ADMIN, "status", "--json"))["nodes"])
        assert members == hosts, f"the cluster has the members {members}"
        check_replica(self.replica)
        for host in hosts:
            data = self.read_data("-H", host, "-e", ".consistency none")
            assert data == expected, f"{host} has\n{data}\ninstead of\n{expected}"

    def write_and_archive(self, item):
        """Adds an order that is in no backup, but in the log archive. Returns the data."""
        self.execute(f"INSERT INTO orders(item) VALUES('{item}')")
        wait_for(
            lambda: succeeds("sh", "-ec", f". cluster/clients/admin.env; quorlite backup search {item}"),
            "the log archive",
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
        self.execute("DELETE FROM orders WHERE item = 'leash'")  # Deliberate, so the row must stay deleted.
        self.follow("Undo a bad DELETE or UPDATE")
        items = self.execute("SELECT item FROM orders").split()
        assert items == ["item", "bowl", "ball", "later"], f"the repaired table contains {items}"

        for heading, lost in (
            ("Replace a node", ["db2.lan"]),
            ("Recover from quorum loss", ["db2.lan", "db3.lan"]),
            ("Restore the whole cluster", [*self.voters, REPLICA]),
        ):
            data = self.write_and_archive(f"before_losing_{len(lost)}")
            self.wait_for_nodes(*self.voters)
            self.lose_machines(*lost)
            self.follow(heading)
            self.check_repaired(data)
        self.recover_from_replica()
        self.recover_last_copy()
        self.change_addresses()
        assert len(self.followed) == self.page.count("```sh,ignore"), "some commands of the runbook were not run"

    def recover_from_replica(self):
        """Loses the quorum while the read replica has a write that the surviving voter has missed."""
        ssh("db1.lan", "sudo systemctl stop quorlited@shop")
        data = self.write_and_archive("only_on_replica")
        self.wait_for_nodes(REPLICA)
        self.lose_machines("db2.lan", "db3.lan")
        stop, recover, start = find_section_blocks(self.page, "Recover from quorum loss")
        copy = f"ssh -n db1.lan sudo mv {DATA} {DATA}.behind\n"
        copy += f"ssh -n {REPLICA} sudo tar -cPf - {DATA} | ssh db1.lan sudo tar -xPf -\n"
        self.run([stop])
        run_blocks([(copy, "")], self.directory)
        self.run([recover])
        ssh("db1.lan", f"sudo -u quorlite sed -i s/{REPLICA}/db1.lan/ {DATA}/raft/peers.json")
        self.run([start])
        self.check_repaired(data)
        print(f"{RUNBOOK.name}: Recover from quorum loss, with the read replica's data")

    def cause_last_copy(self):
        """Rolls two voters back, so that db1.lan stops with the last copy of a write. Returns that node's data."""
        others = ["db2.lan", "db3.lan"]
        if json.loads(run_shell(ADMIN, "status", "--json"))["leader"] != "db1.lan":
            run_shell(ADMIN, "node", "transfer-leadership", "db1.lan")
        ssh(REPLICA, "sudo systemctl stop quorlited@shop")
        self.wait_for_nodes(*others)
        # Pausing the process makes the copy atomic, like a volume snapshot.
        signal = "systemctl kill quorlited@shop --signal"
        for host in others:
            ssh(host, f"sudo sh -ec '{signal} STOP; cp -a {DATA} {DATA}.snapshot; {signal} CONT'")
        data = self.write_and_archive("last_copy")
        # The leader stops last, so that it cannot start a new term by transferring its leadership.
        for host in [*others, "db1.lan"]:
            ssh(host, "sudo systemctl stop quorlited@shop")
        for host in others:
            ssh(
                host,
                f"sudo sh -ec 'rm -r {DATA}; mv {DATA}.snapshot {DATA}; systemctl start --no-block quorlited@shop'",
            )
        self.wait_for_nodes(*others)
        self.write_and_archive("other_history")
        for host in (REPLICA, "db1.lan"):
            ssh(host, "sudo systemctl start --no-block quorlited@shop")
        wait_for(
            lambda: ssh("db1.lan", "systemctl show --property ExecMainStatus --value quorlited@shop") == "3",
            "db1.lan to exit with status 3",
            START_TIMEOUT_S,
            poll_s=0.5,
        )
        return data

    def recover_last_copy(self):
        """Checks that the writes of both histories survive, and that the backup conflict appears and is resolved."""
        heading = "Recover the last copy of a write"
        data = self.cause_last_copy()
        download, list_histories, retire = find_section_blocks(self.page, heading)
        stop, (recover, _), start = find_section_blocks(self.page, "Recover from quorum loss")
        self.run([download, stop, (recover, "…several histories…")])
        self.run([start], expects_problem=True)
        with contextlib.closing(sqlite3.connect("other.sqlite")) as other:
            items = [item for (item,) in other.execute("SELECT item FROM orders")]
        assert "other_history" in items and "last_copy" not in items, f"the download contains {items}"
        self.run([list_histories])
        wait_for(
            lambda: succeeds("sh", "-ec", f". {ADMIN}; quorlite doctor | grep backup_conflict"),
            "the backup conflict",
            START_TIMEOUT_S,
            poll_s=1.0,
        )
        self.run([retire])
        self.check_repaired(data)
        print(f"runbook: {heading}")

    def change_addresses(self):
        """Moves every node from its host name, which stops resolving on the machines, to its IP address."""
        data = self.write_and_archive("before_moving")
        path = pathlib.Path("cluster/cluster.json")
        for host in [*self.voters, REPLICA]:
            ssh(host, rf"sudo sed -i -e '/\.lan$/d' -e '1a 127.0.1.1 {host}' /etc/hosts")
            path.write_text(path.read_text().replace(host, MACHINES[host]))
        self.voters, self.replica = [MACHINES[host] for host in self.voters], MACHINES[REPLICA]
        self.follow("Change all addresses")
        self.check_repaired(data)
        self.write_and_archive("after_moving")
        run_shell(ADMIN, "backup", "verify")


def build_next_package(directory, server=None):
    """Replaces the guide's package with a higher version that has a different server and default flags file.
    `server` is a script that replaces the server. Returns the server's checksum.
    """
    root = pathlib.Path(tempfile.mkdtemp(dir=directory), "package")
    package = pathlib.Path("quorlite.deb").resolve()
    output("dpkg-deb", "--raw-extract", package, root)
    control = root / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", "Version: 1000.0", control.read_text()))
    if server:
        (root / "usr/bin/quorlited").write_text(server)
    for path in ("usr/bin/quorlited", "etc/quorlite/quorlited.conf"):
        with open(root / path, "ab") as file:
            file.write(b"# The next release\n")
    output("dpkg-deb", "--build", "--root-owner-group", "-Znone", root, package)
    return output("sha256sum", root / "usr/bin/quorlited").split()[0]


def check_upgrade(directory):
    """Follows the upgrade page, and checks that every service runs the new server with its previous flags."""
    checksum = build_next_package(directory)
    show_wiki = "systemctl show --property MainPID quorlited@wiki"
    before = ssh("db1.lan", show_wiki)
    printed = follow_section(UPGRADES, "Rolling upgrade", directory)
    assert re.search("db1.lan: warning: .*quorlited@wiki", printed), f"the other cluster was not named: {printed}"
    assert ssh("db1.lan", show_wiki) == before, "the package has restarted a node"
    deploy("wiki")
    services = [(REPLICA, "shop", "-raft-non-voter")]
    for host in FIRST_HOSTS:
        services += [(host, "shop", "-auto-backup"), (host, "wiki", "-memory-limit")]
    for host, name, flag in services:
        process = "/proc/" + ssh(host, f"systemctl show --property MainPID --value quorlited@{name}")
        assert ssh(host, f"sudo sha256sum {process}/exe").startswith(checksum), f"{host} still runs the old server"
        assert flag in ssh(host, f"sudo cat {process}/cmdline"), f"{host} has lost its flags"


def operate_clusters(runbook, directory):
    """Creates the clusters, and makes every routine change while their applications run."""
    transcript = "".join(follow_section(GUIDE, heading, directory) for heading in FIRST_SECTIONS)
    transcript += "".join(follow_section(CLUSTERS, heading, directory) for heading in list_sections(CLUSTERS))
    check_staging()
    with FailoverApplication("cluster", 4001) as shop, FailoverApplication("wiki", 4011) as wiki:
        transcript += follow_rest_of_guide(directory)
        replace_disk("db1.lan")
        check_clusters()
        check_replica(REPLICA)
        check_added_user()
        check_security(transcript)
        check_rotation()
        check_backups()
        check_monitoring(directory)
        check_token_rotation(shop, directory)
        check_proxy()
        check_ca_rotation(shop, directory)
        check_purge()
        retire_added_host()
        check_user_removal()
        check_invalid_flag()
        runbook.lose_machines("db2.lan")
        runbook.follow("Replace a node")
        deploy("wiki", "db2.lan")
        check_upgrade(directory)
        shop.wait_for_write()
        wiki.wait_for_write()
    for host in FIRST_HOSTS:
        ssh(host, "sudo systemctl disable --now quorlited@wiki")


def follow_guide_and_runbook(runbook, directory):
    operate_clusters(runbook, directory)
    runbook.rehearse()


def check_blocked_start():
    """Checks that a new node's problem names the Raft address that it cannot reach."""
    output("quorlited", "setup", "cluster", "--name", "shop", *FIRST_HOSTS, cwd=".")
    printed = deploy("cluster", "db1.lan", "--package", "quorlite.deb", "--timeout", "15s", status=1)
    assert re.search("still starting.*the node reports: .*db2.lan:4002", printed), printed
    deploy("cluster", *FIRST_HOSTS, "--package", "quorlite.deb")


def check_unwritable_backup_directory():
    """Checks that the backup check has the service's sandbox, in which even the user's own directory is read-only."""
    path = pathlib.Path("cluster/shared/backup.json")
    valid = path.read_text()
    location = {"type": "file", "sub": {"dir": "/var/lib/quorlite", "name": "db"}}
    path.write_text(json.dumps(json.loads(valid) | location))
    output("quorlited", "setup", "cluster", cwd=".")
    assert "needs a confirmation" in deploy("cluster", status=1)
    for _ in range(2):
        printed = deploy("cluster", "--yes", status=1)
        assert "Read-only file system" in printed and "restarting" not in printed, printed
    path.write_text(valid)
    output("quorlited", "setup", "cluster", cwd=".")
    deploy("cluster", "--yes")


def check_rollback(directory):
    """Upgrades one host and rolls it back, first with a working server, and then with a server that fails."""
    upgrade_one_host, _ = find_section_blocks(UPGRADES.read_text(), "Rolling upgrade")
    shutil.copy("quorlite.deb", "old.deb")
    show_server = "sudo sha256sum /proc/$(pidof quorlited)/exe"
    old_checksum = ssh("db3.lan", show_server).split()[0]
    others = snapshot_hosts(["db1.lan", "db2.lan", REPLICA])

    def roll_back():
        follow_section(UPGRADES, "Downgrade", directory)
        assert ssh("db3.lan", show_server).startswith(old_checksum), "db3.lan does not run the old server"

    new_checksum = build_next_package(directory)
    run_blocks([upgrade_one_host], directory)
    assert ssh("db3.lan", show_server).startswith(new_checksum), "db3.lan does not run the new server"
    roll_back()
    build_next_package(directory, server="#!/bin/sh\necho 'fatal: a bug' >&2\nexit 1\n")
    printed = deploy("cluster", "db3.lan", "--package", "quorlite.deb", status=1)
    assert "fatal: a bug" in printed, printed
    roll_back()
    assert snapshot_hosts(["db1.lan", "db2.lan", REPLICA]) == others, "the rollback has changed another host"
    shutil.copy("old.deb", "quorlite.deb")


def rebuild_lost_directory(shop, directory):
    """Follows the runbook. The application receives a new CA bundle only when the CA rotation says so."""
    shutil.rmtree("cluster")
    fetch, (overwrite, _) = find_section_blocks(RARE_FAILURES.read_text(), REBUILD)
    printed = run_blocks([fetch], directory)
    assert "issued a new certificate" not in printed, printed
    assert REBUILD in deploy("cluster", status=1)
    printed = run_blocks([(f"{overwrite.strip()} --yes\n", "")], directory)
    changes = set(re.findall(r"(?m): ((?:flags|variables|users): .*|restarting)$", printed))
    assert changes == {"users: change admin"}, printed
    shop.wait_for_write()
    for step in find_section_blocks(TLS.read_text(), "Certificate rotation"):
        run_blocks([step], directory)
        shop.wait_for_write()
        os.replace(shutil.copy("cluster/ca.pem", "next-ca.pem"), shop.ca_cert)
        shop.wait_for_write()
    print(f"{RARE_FAILURES.name}: {REBUILD}")


def lose_directory_and_roll_back(_runbook, directory):
    check_blocked_start()
    follow_section(GUIDE, "Enable backups", directory)
    follow_section(REPLICAS, "Add a read replica", directory)
    revoked_token = read_secret("runtime.token")
    follow_section(CREDENTIALS, TOKEN_ROTATION, directory)
    shop = FailoverApplication("cluster", 4001)
    shop.ca_cert = shutil.copy("cluster/ca.pem", "application-ca.pem")
    with shop:
        check_unwritable_backup_directory()
        check_rollback(directory)
        rebuild_lost_directory(shop, directory)
        follow_section(GUIDE, "Add a host", directory)
        shop.wait_for_write()
    for host in NODES:
        statuses = [fetch_status(f"https://{host}:4001/status", token) for token in (shop.token, revoked_token)]
        assert statuses == ["200", "401"], f"{host} responds to the current and the revoked token with {statuses}"
    check_rotation()
    check_replica(REPLICA)
    run_shell(ADMIN, "backup", "verify")


SCENARIOS = {
    "guide_runbook_and_upgrade": follow_guide_and_runbook,
    "lost_directory_and_rollback": lose_directory_and_roll_back,
}


def run_in_namespaces(scenario, directory, cgroup, moto):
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
        scenario(Runbook(system, cgroup, directory), directory)
    except AssertionError:
        for name in MACHINES:
            subprocess.run(["ssh", "-n", name, "sudo journalctl --unit 'quorlite*' --lines 15"])
        subprocess.run(["sh", "-c", f". {ADMIN}; quorlite status; quorlite doctor"])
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


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_production(scenario, quorlited, cgroup, tmp_path, monkeypatch):
    """Only a new process can enter a PID namespace, so this test runs `run_in_namespaces` as a program."""
    download_tools()
    moto = tools.install_python_group("moto") / "moto_server"
    output(ROOT / "scripts/package", "--deb-only", "--bin-dir", quorlited.parent, "--out", tmp_path / "home")
    (package,) = tmp_path.glob("home/*.deb")
    package.rename(package.with_name("quorlite.deb"))
    monkeypatch.setenv("PATH", str(quorlited.parent), prepend=os.pathsep)
    unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command = [*unshare, sys.executable, "-u", __file__, scenario, tmp_path, cgroup, moto]
    subprocess.run(command, check=True, preexec_fn=die_with_parent)


if __name__ == "__main__":
    run_in_namespaces(SCENARIOS[sys.argv[1]], *map(pathlib.Path, sys.argv[2:]))
