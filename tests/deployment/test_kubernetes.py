"""Tests the Helm chart, the manifest and docs/operations/kubernetes.md on a real Kubernetes cluster with one node.

Each scenario runs in a namespace that enforces the "restricted" Pod Security Standard, and DNS responses are cached for
30 s. During each step, one client writes through the Service without retries. No acknowledged write may be lost, and
the failed writes are reported.

Requires root, micromamba and Debian's package repository. harness/sandbox.py isolates Kubernetes from this machine.
"""

import contextlib
import datetime
import itertools
import json
import os
import re
import subprocess
import sys
import threading
import time

import pytest

from harness import kubernetes_node
from harness.cluster import ROOT, USER, Node, output, wait_for
from harness.load import TABLE, WriteHistory, Writer
from harness.pages import find_section_blocks
from harness.sandbox import Sandbox, run_in_sandbox

pytestmark = pytest.mark.containers


CHART = ROOT / "deploy/helm/quorlite"
GUIDE = (ROOT / "docs/operations/kubernetes.md").read_text()
MANIFEST = (ROOT / "deploy/kubernetes/quorlite.yaml").read_text()
TIMEOUT_S = 300.0
WRITE_INTERVAL_S = 0.05
WRITE_TIMEOUT_S = 5.0
ADMIN = {"username": USER[0], "password": USER[1], "perms": ["all"]}


def kubectl(*args):
    return output("kubectl", *args)


def find_in_guide(text):
    """Returns the only code block that contains `text`, in the guide or in the manifest's comments."""
    blocks = re.findall(r"^```[a-z,]+\n(.*?)^```", GUIDE, re.MULTILINE | re.DOTALL)
    for comment in re.findall(r"(?:^#   .*\n)+", MANIFEST, re.MULTILINE):
        blocks.append(comment.replace("#   ", ""))
    blocks = [block for block in blocks if text in block]
    assert len(blocks) == 1, f"{len(blocks)} code blocks in the guide contain {text!r}"
    return blocks[0]


def run_script(script, cwd=ROOT, stdin=""):
    """Runs shell commands until one fails, and returns the completed process."""
    return subprocess.run(["bash", "-ec", script], input=stdin, capture_output=True, text=True, cwd=cwd)


def run_guide(text, edit=("", ""), **options):
    """Runs the guide's code block that contains `text`, after replacing `edit[0]` with `edit[1]`. Returns its output."""
    script = find_in_guide(text).replace(*edit)
    done = run_script(script, **options)
    assert done.returncode == 0, f"{script.strip()} exited with {done.returncode}: {done.stderr.strip()}"
    return done.stdout


def create_secret(name, files):
    kubernetes_node.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files})


def is_ready(pod):
    conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def list_pods():
    """Returns the pods of all StatefulSets, by name."""
    found = json.loads(kubectl("get", "pods", "--selector=statefulset.kubernetes.io/pod-name", "--output=json"))
    return {pod["metadata"]["name"]: pod for pod in found["items"]}


def list_containers():
    """Returns the ID of each pod's container, which changes if the container or the pod restarts."""
    return {name: pod["status"]["containerStatuses"][0]["containerID"] for name, pod in list_pods().items()}


def seconds_until_ready(pod):
    """Returns the time from the start of a pod's container until the pod became ready, in whole seconds."""
    started = pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
    (ready,) = (
        condition["lastTransitionTime"] for condition in pod["status"]["conditions"] if condition["type"] == "Ready"
    )
    return (datetime.datetime.fromisoformat(ready) - datetime.datetime.fromisoformat(started)).total_seconds()


class Client(Writer):
    """Writes through the Service. Each write uses a new connection, so that the writes reach every pod."""

    def __init__(self, name, service):
        super().__init__(name, None, "x" * 100, WRITE_TIMEOUT_S, threading.Event())
        self.service = service

    def run(self):
        number = 0
        while not self.stop.wait(WRITE_INTERVAL_S):
            number += 1
            with contextlib.closing(self.service.connection(self.timeout_s)) as connection:
                self.write(connection, f"{self.name}-{number}")

    def wait_for_writes(self):
        """Waits until ten more writes have been acknowledged."""
        count = len(self.acknowledged) + 10
        wait_for(lambda: len(self.acknowledged) >= count, "successful writes", TIMEOUT_S)


class Deployment:
    """A Quorlite cluster in its own namespace, which is `kubectl`'s default until the deployment is removed."""

    def __init__(self, sandbox, namespace):
        self.namespace = namespace
        self.directory = sandbox.scratch / namespace
        self.directory.mkdir()
        self.name = "quorlite"
        self.ca = None
        self.user = None
        self.history = WriteHistory()
        # Makes the keys of each step's writes unique.
        self.step_numbers = itertools.count()

    def __enter__(self):
        kubernetes_node.create(
            {
                "apiVersion": "v1",
                "kind": "Namespace",
                "metadata": {"name": self.namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}},
            }
        )
        kubectl("config", "set-context", "--current", "--namespace", self.namespace)
        return self

    def __exit__(self, kind, error, trace):
        if error:
            print(
                run_script(
                    "kubectl get pods,pvc --output=wide; kubectl events --types=Warning | tail -20; for pod in "
                    "$(kubectl get pods --output=name); do kubectl logs --prefix --tail=10 $pod || true; done"
                ).stdout
            )

    def create_certificate(self, secret, names):
        """Creates a Secret in cert-manager's format, and returns the path of its CA certificate."""
        directory = self.directory / secret
        directory.mkdir()
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        output(
            *request,
            "-subj",
            "/CN=CA",
            "-addext",
            "keyUsage=keyCertSign",
            "-keyout",
            "ca.key",
            "-out",
            "ca.crt",
            cwd=directory,
        )
        output(
            *request,
            "-subj",
            "/CN=quorlite",
            "-CA",
            "ca.crt",
            "-CAkey",
            "ca.key",
            "-addext",
            "basicConstraints=CA:FALSE",
            "-addext",
            "subjectAltName=" + ",".join(f"DNS:{name}" for name in names),
            "-keyout",
            "tls.key",
            "-out",
            "tls.crt",
            cwd=directory,
        )
        create_secret(secret, {file: (directory / file).read_text() for file in ("tls.crt", "tls.key", "ca.crt")})
        return directory / "ca.crt"

    def create_http_certificate(self):
        """Creates the Secret `web` with the names that the guide lists, and connects with TLS from now on."""
        self.ca = self.create_certificate("web", [f"*.{self.namespace}.svc", "localhost"])

    def helm(self, command, values, *args):
        """Runs `helm install` or `helm upgrade` with the dictionary `values`."""
        (self.directory / "values.json").write_text(json.dumps(values))
        output("helm", command, "quorlite", CHART, "--values", self.directory / "values.json", *args)

    def connect(self, service=None):
        """Returns a `Node` that sends its requests to a Service, by default the Service for clients."""
        node = Node(service or self.name, self.directory, "", (4001, 4002))
        node.host, node.ca, node.user = f"{node.name}.{self.namespace}.svc", self.ca, self.user
        return node

    def wait_ready(self, voters, replicas=0):
        """Waits until exactly this many pods exist, are up to date and ready, and are the members of one cluster."""
        expected = {f"{self.name}-{n}": True for n in range(voters)} | {
            f"{self.name}-replica-{n}": False for n in range(replicas)
        }
        for stateful_set in kubectl("get", "statefulsets", "--output=name").split():
            kubectl("rollout", "status", stateful_set, f"--timeout={TIMEOUT_S:.0f}s")
        wait_for(
            lambda: {name: is_ready(pod) for name, pod in list_pods().items()} == dict.fromkeys(expected, True),
            f"{len(expected)} ready pods",
            TIMEOUT_S,
            poll_s=2.0,
        )

        def has_expected_members():
            response = self.connect().try_get("/nodes?ver=2&nonvoters", WRITE_TIMEOUT_S)
            members = response.json()["nodes"] if response and response.status == 200 else []
            return (
                all(member["reachable"] for member in members)
                and {member["id"]: member["voter"] for member in members} == expected
            )

        wait_for(has_expected_members, f"the members {', '.join(expected)}", TIMEOUT_S, poll_s=0.5)

    def initialize(self, voters, replicas=0):
        """Waits for a new cluster, and creates the table that the client writes to."""
        began = time.monotonic()
        self.wait_ready(voters, replicas)
        self.connect().execute(TABLE)
        print(f"{self.namespace}: a {voters + replicas}-node cluster formed in {time.monotonic() - began:.0f} s")

    def check_data(self):
        """Fails unless every pod has all acknowledged writes."""
        nodes = [self.connect(name) for name in list_pods()]
        for node in nodes:
            wait_for(
                lambda: getattr(node.try_get("/readyz?sync"), "status", None) == 200,
                f"{node.name} to catch up",
                TIMEOUT_S,
                0.5,
            )
        self.history.check(nodes)

    @contextlib.contextmanager
    def step(self, name, voters, replicas=0):
        """Writes while the body runs and until the cluster is ready again. Then checks the data, and reports the errors."""
        cluster_id = wait_for(lambda: self.connect().status("store.cluster_id"), "the cluster ID", TIMEOUT_S)
        client = Client(f"step{next(self.step_numbers)}", self.connect())
        client.start()
        try:
            client.wait_for_writes()
            began = time.monotonic()
            yield
            self.wait_ready(voters, replicas)
            seconds = time.monotonic() - began
            client.wait_for_writes()
        finally:
            client.stop.set()
            client.join()
        self.history.add(WriteHistory.from_writers([client]))
        self.check_data()
        assert self.connect().status("store.cluster_id") == cluster_id, f"the cluster ID changed during: {name}"
        failed = sum(client.errors.values())
        errors = "".join(f"\n    {count} times: {error}" for error, count in client.errors.items())
        print(f"  {name}: {seconds:.0f} s, {failed} of {failed + len(client.acknowledged)} writes failed{errors}")

    @contextlib.contextmanager
    def scaling_step(self, voters):
        """A step that changes the number of voters. It must not restart the pods that remain."""
        before = list_containers()
        with self.step(f"scale from {len(before)} to {voters}", voters):
            yield
        restarted = [name for name, container in list_containers().items() if before.get(name, container) != container]
        assert not restarted, f"scaling restarted {restarted}"
        for name in list_pods().keys() - before.keys():
            arguments = kubectl("exec", name, "--", "cat", "/proc/1/cmdline").split("\0")
            assert f"-bootstrap-expect={voters}" in arguments, f"{name} runs with {arguments}"

    def scale_chart(self, voters):
        with self.scaling_step(voters):
            run_guide("replicaCount=5", edit=("=5", f"={voters}"))


def check_rejoin_times():
    """Fails if the replaced pods had to wait for the DNS cache."""
    times = [seconds_until_ready(pod) for pod in list_pods().values()]
    print(f"    ready {', '.join(f'{seconds:.0f}' for seconds in times)} s after the containers started")
    assert max(times) < kubernetes_node.DNS_CACHE_S / 2, "a restarted pod took too long to rejoin"


def delete_pods(*names, flags=()):
    """Deletes pods and waits until they are gone. kubectl's own wait can hang if a new pod takes the name quickly."""

    def list_uids():
        return {pod["metadata"]["uid"] for name, pod in list_pods().items() if name in names}

    deleted = list_uids()
    kubectl("delete", "pod", "--wait=false", *flags, *names)
    wait_for(lambda: deleted.isdisjoint(list_uids()), f"the deletion of {', '.join(names)}", TIMEOUT_S, poll_s=0.5)


def delete_volumes(*pods):
    """Deletes pods together with their volumes."""
    kubectl("delete", "pvc", "--wait=false", *(f"data-{pod}" for pod in pods))
    delete_pods(*pods)


def operations(deployment):
    """With users, TLS and encrypted backups: an upgrade, scaling, a new volume, and a restore after losing all volumes."""
    deployment.user = USER
    deployment.create_http_certificate()
    deployment.create_certificate("nodes", [f"*.{deployment.namespace}.svc"])
    run_guide("quorlited backup key", cwd=deployment.directory)
    kubernetes_node.create(
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": "backups"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
        }
    )
    location = {"type": "file", "sub": {"dir": "/backups", "name": "main.sqlite.gz"}}
    deployment.helm(
        "install",
        {
            "users": [ADMIN, {"username": "*", "perms": ["status"]}],
            "tls": {"http": {"secretName": "web"}, "node": {"secretName": "nodes"}},
            "backup": {**location, "interval": "1h", "continuous": True},
            "existingBackupKeySecret": "quorlite-backup-key",
            "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
            "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
        },
    )
    deployment.initialize(3)
    # Without a terminal, the shell cannot prompt for the password.
    shell = run_guide("--ca-cert", edit=("-- ", f"-- env QUORLITE_PASSWORD={USER[1]} "), stdin=".tables\n")
    assert "writes" in shell, f"the shell printed {shell!r}"
    prometheus = deployment.connect("quorlite-0")
    prometheus.user = None
    assert prometheus.request("GET", "/metrics").status == 200, "the user * lost its own permissions"

    with deployment.step("upgrade", 3):
        run_guide("kubectl wait")
        deployment.helm("upgrade", {"image": {"tag": "latest"}, "restore": location}, "--reuse-values")
    check_rejoin_times()
    deployment.scale_chart(5)
    deployment.scale_chart(3)
    with deployment.step("replace a volume", 3):
        run_guide("delete pvc data-quorlite-1")
    restore_from_backups(deployment)


def restore_from_backups(deployment):
    """Deletes every volume, and checks that the new cluster has all acknowledged writes."""
    now = datetime.datetime.now(datetime.UTC)
    # The archive lags by about a second. It advances past `now` only with a later write.
    deployment.connect().execute("CREATE TABLE last_write(x)")

    def is_archived():
        times = [deployment.connect(name).status("auto_backups.archive.recoverable_until") for name in list_pods()]
        return any(isinstance(until, str) and datetime.datetime.fromisoformat(until) >= now for until in times)

    wait_for(is_archived, "the log archive", TIMEOUT_S, poll_s=1.0)
    files = [file for file in kubernetes_node.find_volume("backups").rglob("*") if file.is_file()]
    assert any(file.read_bytes().startswith(b"age-encryption.org/") for file in files), f"none of {files} is encrypted"

    lost_cluster_id = deployment.connect().status("store.cluster_id")
    began = time.monotonic()
    kubectl("delete", "pvc", "--wait=false", "--selector=app.kubernetes.io/instance=quorlite")
    run_guide("kubectl delete pod -l")
    deployment.wait_ready(3)
    assert deployment.connect().status("store.cluster_id") != lost_cluster_id, (
        "the cluster survived without its volumes"
    )
    deployment.check_data()
    print(f"  restore after losing all volumes: {time.monotonic() - began:.0f} s")


def scale_down(deployment):
    """With an existing users Secret: a refused and a failed scale-down, a single voter, reused volumes, and a rollback."""
    deployment.user = USER
    users = [ADMIN, *json.loads(find_in_guide("NODE_PASSWORD"))]
    create_secret("users", {"users.json": json.dumps(users), "node-password": "NODE_PASSWORD"})
    deployment.helm("install", {"existingUsersSecret": "users"})
    deployment.initialize(3)

    kubectl("set", "image", "pod/quorlite-0", "quorlited=missing")
    kubectl("wait", "--for=condition=Ready=false", "pod/quorlite-0", f"--timeout={TIMEOUT_S:.0f}s")
    wait_for(
        lambda: not deployment.connect("quorlite-0").try_get("/health"), "quorlite-0 to stop", TIMEOUT_S, poll_s=0.5
    )
    assert run_script(find_in_guide("kubectl wait")).returncode != 0, "the check before a rollout ignores a broken pod"
    refused = run_script(find_in_guide("replicaCount=5").replace("=5", "=1"))
    assert refused.returncode != 0, "the chart scaled down to a broken pod"
    steps = kubectl("logs", "job/quorlite-scale-down")
    assert "no pod was deleted" in steps and "quorum" in steps, f"the hook printed {steps}"
    assert sum(map(is_ready, list_pods().values())) == 2, "the refused scale-down stopped a pod"
    with deployment.step("repair the broken pod", 3):
        delete_pods("quorlite-0")

    with deployment.step("restart the voters that a failed upgrade has removed", 3):
        # Helm runs the hook and updates the ConfigMap, but the size of a StatefulSet's volumes is immutable.
        failed = run_script(find_in_guide("replicaCount=5").replace("=5", "=1,storage.size=20Gi"))
        assert failed.returncode != 0, "the chart changed the size of the volumes"
        assert kubectl("get", "configmap", "quorlite", "--output=jsonpath={.data.voters}") == "1", (
            f"Helm failed early: {failed.stderr}"
        )
        delete_pods("quorlite-1", "quorlite-2")
    deployment.scale_chart(1)
    deployment.scale_chart(3)
    with deployment.scaling_step(1):
        output("helm", "rollback", "quorlite")


def failures(deployment):
    """With the plain manifest: scaling, pods that swap addresses, a crash of all pods, and the loss of the quorum."""
    run_guide("kubectl apply")
    deployment.initialize(3)
    assert "writes" in run_guide("-- quorlite\n", stdin=".tables\n"), "the shell does not list the table"
    with deployment.scaling_step(5):
        run_guide("--replicas=5")
    with deployment.scaling_step(3):
        run_guide("--replicas=3")

    with deployment.step("each pod takes the address of another", 3):
        for name, pod in list_pods().items():
            delete_pods(name)
            deployment.wait_ready(3)
            kubernetes_node.set_next_pod_address(pod["status"]["podIP"])
    check_rejoin_times()
    with deployment.step("all pods crash and move", 3):
        # Stop the processes first, so that none of them shuts down gracefully. Only the sandbox's processes are visible.
        output("bash", "-c", "kill -STOP $(pidof quorlited)")
        delete_pods(*list_pods(), flags=["--grace-period=1"])

    delete_volumes("quorlite-0", "quorlite-2")
    for name in ("quorlite-0", "quorlite-2"):
        wait_for(
            lambda: "belongs to an existing cluster" in str(deployment.connect(name).status("cluster.waiting")),
            f"{name} to find the surviving pod",
            TIMEOUT_S,
            poll_s=1.0,
        )
    assert not deployment.connect("quorlite-1").is_ready(), "quorlite-1 is ready without a quorum"
    run_guide("peers.json")
    deployment.wait_ready(3)
    deployment.check_data()
    print("  recovered from the loss of two volumes")


def defaults(deployment):
    """The chart's defaults, with five pods that start together."""
    run_guide("helm install", edit=("image.repository=registry.example.com/quorlite", "replicaCount=5"))
    deployment.initialize(5)
    with deployment.step("write", 5):
        # The root file system is read-only, but SQLite can still spill a large sort to a temporary file.
        assert run_script("kubectl exec quorlite-0 -- touch /rqlite/probe").returncode != 0, (
            "the root file system is writable"
        )
        deployment.connect().query(
            "WITH RECURSIVE n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n WHERE i < 50000) "
            "SELECT count(*) FROM (SELECT DISTINCT randomblob(1000) FROM n)"
        )
    with deployment.step("upgrade with paused writes", 5):
        _, (script, _) = find_section_blocks((ROOT / "docs/operations/upgrades.md").read_text(), "SQLite upgrades")
        done = run_script(re.sub(r"image.tag=\S+", "image.tag=latest", script))
        assert done.returncode == 0, done.stderr


def single_node(deployment):
    """The chart with ci/single-values.yaml."""
    deployment.helm("install", {}, "--values", CHART / "ci/single-values.yaml")
    deployment.initialize(1)
    with deployment.step("restart", 1):
        delete_pods("quorlite-0")
    check_rejoin_times()


def all_features(deployment):
    """The chart with ci/secure-values.yaml, which includes a read replica."""
    deployment.user = USER
    deployment.create_http_certificate()
    deployment.create_certificate("nodes", ["cluster"])
    # This cluster does not have the Prometheus Operator's resource types.
    deployment.helm(
        "install",
        {},
        "--values",
        CHART / "ci/secure-values.yaml",
        "--set=podMonitor.enabled=false,prometheusRule.enabled=false",
    )
    deployment.initialize(3, replicas=1)
    with deployment.step("restart the read replica", 3, replicas=1):
        delete_pods("quorlite-replica-0")
    with deployment.step("remove the read replica", 3):
        deployment.helm("upgrade", {"readReplicaCount": 0}, "--reuse-values")


def rqlite_chart(deployment):
    """Pods that are configured the way Helm charts for rqlite configure them, but with Quorlite's image."""
    deployment.name, deployment.user = "rqlite", USER
    deployment.create_certificate("nodes", ["cluster"])
    users = [
        ADMIN,
        {"username": "_system_rqlite", "password": "r", "perms": ["all"]},
        {"username": "_system_probes", "password": "p", "perms": ["ready"]},
    ]
    bucket = {
        "access_key_id": None,
        "secret_access_key": None,
        "endpoint": None,
        "region": "none",
        "bucket": "none",
        "path": "none",
        "force_path_style": None,
    }
    create_secret(
        "config",
        {
            "users.json": json.dumps(users),
            "backup.json": json.dumps({"version": 1, "type": "s3", "interval": "1h", "sub": bucket}),
        },
    )
    kubectl("create", "--filename", ROOT / "tests/deployment/rqlite-chart.yaml")
    deployment.initialize(3)


SCENARIOS = {
    scenario.__name__.replace("_", "-"): scenario
    for scenario in (operations, scale_down, failures, defaults, single_node, all_features, rqlite_chart)
}


def run_scenario(sandbox, name, bin_dir):
    began = time.monotonic()
    kubernetes_node.start(sandbox)
    # The guide runs `quorlited` on the workstation.
    os.environ["PATH"] = f"{bin_dir}:{os.environ['PATH']}"
    print(f"Kubernetes started in {time.monotonic() - began:.0f} s")
    with Deployment(sandbox, name) as deployment:
        SCENARIOS[name](deployment)
    print(f"{len(deployment.history.acknowledged)} acknowledged writes, none lost")


@pytest.mark.usefixtures("namespaces")
@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(quorlited, image, tmp_path, name):
    run_in_sandbox(kubernetes_node.install_tools, image, tmp_path, __file__, name, quorlited.parent)


if __name__ == "__main__":
    run_scenario(Sandbox(), *sys.argv[1:])
