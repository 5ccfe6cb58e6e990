"""Checks the Kubernetes manifest, the Helm chart and the alerts in deploy/, without running a node.

Validates the manifests against the Kubernetes schemas, and checks what the chart renders for various values. promtool
checks the alerts and the dashboard. Also packages the chart and the drivers, as CONTRIBUTING.md describes.
tests/deployment/test_kubernetes.py and tests/deployment/test_compose.py run the deployments.

Requires PyPI, Debian's package repository, Maven, and Go to build Helm.
"""

import json
import os
import re
import shutil
import stat
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
import yaml

from harness import tools
from harness.cluster import ROOT, output
from harness.packages import read_tar
from harness.pages import BLOCK
from harness.tools import KUBERNETES_MIN

pytestmark = pytest.mark.deployment


DEPLOY = ROOT / "deploy"
CHART = DEPLOY / "helm" / "quorlite"
LICENSES = ("LICENSE-MIT", "LICENSE-APACHE")
# Chart values that would prevent nodes from starting or would be silently ignored, and a part of the error message.
INVALID_VALUES = {
    "replicas=5": "the schema",
    "replicaCount=0": "the schema",
    "backup.type=s3": "the schema",
    "restore.type=s4": "the schema",
    "tls.node.verifyServerName=x": "the schema",
    "ingress.enabled=true": "set users or existingUsersSecret",
    "service.type=LoadBalancer": "set users or existingUsersSecret",
    "service.type=NodePort": "set users or existingUsersSecret",
    "ingress.enabled=true,ingress.hosts=null": "the schema",
    "users[0].username=ada,users[0].perms=all": "the schema",
    "users[0].username=ada,users[0].perms={all},users[1].username=ada,users[1].perms={query}": "more than once",
    "extraArgs={-http-verify-client}": "client certificate",
    "users[0].username=_system_quorlite,users[0].perms={all}": "reserved",
    "users[0].username=ada,users[0].perms={all},existingUsersSecret=users": "not both",
}
# The default of `helm upgrade --timeout`.
HELM_TIMEOUT_S = 300


def documents(text):
    """Parses all documents in a YAML file."""
    return [document for document in yaml.safe_load_all(text) if document]


def validate(found):
    """Fails unless all built-in resources match the schemas of the oldest and the latest Kubernetes version."""
    built_in = [document for document in found if not document["apiVersion"].startswith("monitoring.coreos.com/")]
    program = [tools.install_python_group("kubernetes") / "python", ROOT / "tests/deployment/validate_resources.py"]
    subprocess.run([*program, KUBERNETES_MIN], input=json.dumps(built_in), text=True, check=True)


def render(*args):
    """Lints, renders and validates the chart with Helm's options `args`."""
    output(tools.helm(), "lint", "--quiet", "--strict", CHART, *args)
    found = documents(output(tools.helm(), "template", "quorlite", CHART, "--kube-version", KUBERNETES_MIN, *args))
    validate(found)
    return found


def find(found, kind, name="quorlite"):
    (document,) = (document for document in found if document["kind"] == kind and document["metadata"]["name"] == name)
    return document


def pod_template(found, name="quorlite"):
    return find(found, "StatefulSet", name)["spec"]["template"]


@pytest.mark.parametrize(("values", "message"), INVALID_VALUES.items())
def test_invalid_values(values, message):
    done = subprocess.run(
        [tools.helm(), "template", "quorlite", CHART, "--kube-version", KUBERNETES_MIN, "--set", values],
        capture_output=True,
        text=True,
    )
    assert done.returncode != 0 and message in done.stderr, f"the chart accepts {values}: {done.stderr.strip()}"


def check_secure_defaults(found):
    """Checks the defaults that the "restricted" level does not enforce."""
    pod = pod_template(found)["spec"]
    (container,) = pod["containers"]
    assert container["securityContext"]["readOnlyRootFilesystem"], "the root file system is writable"
    assert not pod["automountServiceAccountToken"], "the pods have a Kubernetes API token"
    assert container["resources"]["requests"].keys() == {"cpu", "memory"}, f"resources: {container['resources']}"
    find(found, "NetworkPolicy")
    keys = {constraint["topologyKey"] for constraint in pod["topologySpreadConstraints"]}
    assert keys == {"topology.kubernetes.io/zone", "kubernetes.io/hostname"}, f"the pods are spread by {keys}"
    assert container["livenessProbe"]["httpGet"]["path"] == "/health", "the liveness probe depends on the users file"


def test_scaling():
    """Fails if the number of pods affects a pod template, which would restart the pods."""
    small, large = (render(f"--set=replicaCount={count},readReplicaCount={count}") for count in (1, 5))
    for name in ("quorlite", "quorlite-replica"):
        assert pod_template(small, name) == pod_template(large, name), f"scaling changes the pod template of {name}"


def test_labels_of_a_version_with_build_metadata(tmp_path: Path) -> None:
    """Flux appends a digest to the version: https://fluxcd.io/flux/components/source/helmcharts/#reconcile-strategy.

    The rule for labels is at https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/.
    """
    version = "1.2.3+" + "a." * 40 + "a"
    output(tools.helm(), "package", CHART, "--version", version, "--app-version", version, "--destination", tmp_path)
    (chart,) = tmp_path.glob("*.tgz")
    for document in documents(output(tools.helm(), "template", "quorlite", chart, "--kube-version", KUBERNETES_MIN)):
        for label in document["metadata"]["labels"].values():
            assert re.fullmatch(r"[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?", label), f"{label} is not a valid label"


def test_hook():
    """Fails if the scale-down hook can outlive its Helm command, or run on a host that the nodes' affinity excludes."""
    term = {"matchExpressions": [{"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    job = find(render(f"--set-json=affinity={json.dumps(affinity)}"), "Job", "quorlite-scale-down")["spec"]
    assert job.get("activeDeadlineSeconds", HELM_TIMEOUT_S) < HELM_TIMEOUT_S, (
        "the hook can start after Helm has timed out"
    )
    assert job["template"]["spec"].get("affinity") == affinity, "the hook ignores the node affinity"


def test_anonymous_user():
    """Fails unless the chart merges its entry for `*` with the operator's entry."""
    anonymous = {"username": "*", "perms": ["query"], "tables": ["pet"]}
    users = json.loads(
        find(render(f"--set-json=users={json.dumps([anonymous])}"), "Secret")["stringData"]["users.json"]
    )
    merged = [user for user in users if user["username"] == "*"]
    assert merged == [{**anonymous, "perms": ["query", "ready"]}], f"the entries for * are {merged}"


@pytest.fixture(scope="module")
def all_features():
    return render("--values", CHART / "ci/secure-values.yaml")


def test_platform_values(all_features):
    """Checks the effect of the values in ci/secure-values.yaml that a one-node test cluster cannot observe."""
    for document in all_features:
        assert document["metadata"]["labels"].get("team") == "storage", (
            f"{document['kind']} does not have the common labels"
        )
    template = pod_template(all_features)
    assert template["metadata"]["labels"].items() >= {"team": "storage", "tier": "database"}.items(), (
        "pod labels are missing"
    )
    account = find(all_features, "ServiceAccount", template["spec"]["serviceAccountName"])
    assert account["metadata"]["annotations"] == {"example.com/role": "backups"}, (
        "the ServiceAccount has no annotations"
    )
    (rule,) = find(all_features, "Ingress")["spec"]["rules"]
    find(all_features, "Service", rule["http"]["paths"][0]["backend"]["service"]["name"])
    (endpoint,) = find(all_features, "PodMonitor")["spec"]["podMetricsEndpoints"]
    assert endpoint["scheme"] == "https", "the PodMonitor does not use TLS"
    job = endpoint["relabelings"][0]["replacement"]
    for group in find(all_features, "PrometheusRule")["spec"]["groups"]:
        for alert in group["rules"]:
            assert f'{{job="{job}"}}' in alert["expr"], f"{alert['alert']} does not select the job {job}"


@pytest.mark.parametrize(("secret", "scheme"), [("", "http"), ("null", "http"), ("web", "https")])
def test_application_protocols(secret, scheme):
    """A service mesh would otherwise infer plain HTTP from the name of the port."""
    found = render(f"--set=tls.http.secretName={secret},service.type=LoadBalancer,existingUsersSecret=users")
    ports = [port for document in found if document["kind"] == "Service" for port in document["spec"]["ports"]]
    assert {(port["name"], port["appProtocol"]) for port in ports} == {("http", scheme), ("raft", "tcp")}


def test_guide_values(tmp_path):
    """Fails unless the chart accepts the example in the Kubernetes guide."""
    (example,) = re.findall(
        r"^```yaml\n(.*?)^```", (ROOT / "docs/operations/kubernetes.md").read_text(), re.MULTILINE | re.DOTALL
    )
    (tmp_path / "values.yaml").write_text(example)
    render("--values", tmp_path / "values.yaml")


@pytest.mark.quick
@pytest.mark.parametrize("directory", ["deploy/image", "crates/patched-sqlite/patches"])
def test_checkout_on_windows(directory, tmp_path):
    """The Docker build needs these files unchanged, but Git for Windows converts line endings by default."""
    names = output("git", "ls-files", directory).splitlines()
    assert names
    output("git", "-c", "core.autocrlf=true", "checkout-index", f"--prefix={tmp_path}/", *names)
    assert [name for name in names if b"\r\n" in (tmp_path / name).read_bytes()] == []


def read_version():
    return re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE).group(1)


def test_versions():
    """Fails unless all deployment files refer to the current version."""
    release = read_version()
    for file in [*DEPLOY.glob("*.yaml"), *DEPLOY.glob("kubernetes/*.yaml"), CHART / "Chart.yaml"]:
        named = set(re.findall(r"(?:image: \S+:|^appVersion: |^version: )(\S+)", file.read_text(), re.MULTILINE))
        assert named == {release}, f"{file.name} is for {named}, not for {release}"


@pytest.mark.quick
def test_compose_defaults():
    """Both files enforce foreign keys, and the single node archives its log to a volume that it can write to."""
    single, cluster = (yaml.safe_load((DEPLOY / name).read_text()) for name in ("compose.yaml", "compose-cluster.yaml"))
    for service in (*single["services"].values(), *cluster["services"].values()):
        assert service["environment"]["ENABLE_FK"]
    node = single["services"]["quorlite"]
    assert "-auto-backup=/config/backup.json" in node["command"]
    sources = {target: source for source, target, *_ in (volume.split(":") for volume in node["volumes"])}
    backup = json.loads((DEPLOY / sources["/config"] / "backup.json").read_text())
    directory = backup["sub"]["dir"]
    assert backup["continuous"] and backup["keep_days"] and sources[directory] in single["volumes"]
    # test_compose.py runs only the packaged image.
    assert re.search(f"install --directory --owner quorlite .* {directory} ", (DEPLOY / "image/Dockerfile").read_text())


def check_licenses(package, files):
    for name in LICENSES:
        assert (ROOT / name).read_bytes() in files.values(), f"{package.name} is missing the current {name}"


def read_zip(path):
    with zipfile.ZipFile(path) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def check_jar(jar):
    assert jar.stat().st_mode & stat.S_IROTH, f"only its owner can read {jar.name}"
    files = read_zip(jar)
    check_licenses(jar, files)
    for library in ("HttpComponents", "Jackson", "FastDoubleParser"):
        assert library.encode() in files["META-INF/NOTICE"], f"{jar.name} is missing the notice of {library}"
    for name in ("LICENSE", "FastDoubleParser-LICENSE", "Schubfach-LICENSE"):
        assert f"META-INF/{name}" in files, f"{jar.name} is missing META-INF/{name}"


def test_packaging(tmp_path):
    """Fails unless the commands in CONTRIBUTING.md build the chart, the wheel and the jar, with their licenses."""
    tools.install_debian_packages({"mvn": "maven", "javac": "default-jdk-headless"})
    # Maven writes next to its pom.xml, so run the commands in a copy.
    for name in LICENSES:
        shutil.copy(ROOT / name, tmp_path)
    for source in ("deploy/helm", "clients/python", "clients/java"):
        shutil.copytree(ROOT / source, tmp_path / source, symlinks=True, ignore=shutil.ignore_patterns("target"))
    page = (ROOT / "CONTRIBUTING.md").read_text()
    (commands,) = (commands for commands, _ in BLOCK.findall(page) if commands.startswith("helm package"))
    workflow = (ROOT / ".github/workflows/release.yml").read_text()
    for command in commands.splitlines():
        assert command in workflow, f"the release workflow does not run `{command}`"
    path = os.pathsep.join([os.path.dirname(tools.helm()), os.path.dirname(sys.executable), os.environ["PATH"]])
    maven = f"-Dmaven.repo.local={ROOT}/target/java/repository {os.environ.get('MAVEN_OPTS', '')}"
    output("env", f"PATH={path}", f"MAVEN_OPTS={maven}", "bash", "-ec", commands, cwd=tmp_path)

    release = read_version()
    chart = tmp_path / "target/chart" / f"quorlite-{release}.tgz"
    wheel = tmp_path / "target/wheel" / f"quorlite-{release.replace('-rc.', 'rc')}-py3-none-any.whl"
    jar = tmp_path / "clients/java/target" / f"quorlite-jdbc-{release}.jar"
    for package in (chart, wheel, jar):
        assert package.exists(), f"the commands did not build {package.name}"
    validate(documents(output(tools.helm(), "template", "quorlite", chart, "--kube-version", KUBERNETES_MIN)))
    check_licenses(chart, read_tar(chart.read_bytes()))
    check_licenses(wheel, read_zip(wheel))
    check_jar(jar)


def test_monitoring(all_features, tmp_path):
    """Fails unless Prometheus accepts all expressions and the alerts fire when they should."""
    chart_rules = find(all_features, "PrometheusRule")["spec"]
    monitoring = DEPLOY / "grafana"
    assert (CHART / "files/alerts.yaml").read_text() == (monitoring / "alerts.yaml").read_text(), (
        "the chart's alerts are out of date; copy deploy/grafana/alerts.yaml to deploy/helm/quorlite/files"
    )
    output(tools.promtool(), "test", "rules", monitoring / "alerts-test.yaml")
    panels = json.loads((monitoring / "dashboard.json").read_text())["panels"]
    expressions = [target["expr"].replace("$__rate_interval", "1m") for panel in panels for target in panel["targets"]]
    rules = [{"record": f"shown:{number}", "expr": expression} for number, expression in enumerate(expressions)]
    file = tmp_path / "shown.json"
    file.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}, *chart_rules["groups"]]}))
    output(tools.promtool(), "check", "rules", monitoring / "alerts.yaml", file)


def test_manifest():
    manifest = documents((DEPLOY / "kubernetes/quorlite.yaml").read_text())
    validate(manifest)
    check_secure_defaults(manifest)


def test_chart_defaults():
    check_secure_defaults(render())


def test_single_node_values():
    render("--values", CHART / "ci/single-values.yaml")


def test_null_values():
    render("--set=affinity=null,commonLabels=null,podLabels=null,podMonitor.enabled=true,podMonitor.labels=null")
    render("--set=service.type=null")
