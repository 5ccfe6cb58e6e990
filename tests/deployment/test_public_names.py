"""Runs scripts/set-public-names on a copy of the repository, and checks that the renamed projects still build.

Requires Go and Maven. The tests also pass after the repository has received its real address.
"""

import json
import resource
import shutil
import subprocess
import tomllib

import pytest

from harness import tools
from harness.cluster import ROOT, output

ADDRESS = "https://example.com/Acme/data-base"
# Matches the initial names wherever they denote the Go module, the Maven group, the image or a link.
PLACEHOLDERS = (
    r'^(import |\t)(\w+ )?"quorlite(/.*)?"$|^module quorlite(/|$)|\bquorlite( v0\.0\.0|@v| =>)|-replace=quorlite'
    r"|groupId>quorlite<|quorlite:quorlite-jdbc|\bquorlite:(\d+\.|latest|\{tag)|(image|repository): quorlite\b"
    r"|runbook: docs|OWNER/REPOSITORY"
)


@pytest.fixture
def clone(tmp_path):
    """A copy of the working tree, whose files are all staged. For speed, it omits the Rust code without placeholders."""
    omitted = [":!crates", ":!fuzz", ":!tests/fixtures", ":!tests/tools"]
    names = output("git", "ls-files", "--cached", "--others", "--exclude-standard", *omitted).splitlines()
    names += output("git", "ls-files", "crates/http-api/console/*/index.html").splitlines()
    for name in {*names, *output("git", "grep", "-IlP", PLACEHOLDERS).splitlines()}:
        if (ROOT / name).exists():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, tmp_path / name, follow_symlinks=False)
    output("git", "init", cwd=tmp_path)
    # Write one pack instead of a file for each object.
    output("git", "-c", "core.bigFileThreshold=1", "add", "--all", cwd=tmp_path)
    return tmp_path


def set_names(clone, *args):
    return output(clone / "scripts/set-public-names", *args, cwd=clone)


def read_changes(clone):
    return output("git", "diff", cwd=clone) + output("git", "ls-files", "--others", "--exclude-standard", cwd=clone)


def check_rejected(clone, args, message, **options):
    before = read_changes(clone)
    done = subprocess.run([clone / "scripts/set-public-names", *args], capture_output=True, text=True, **options)
    assert done.returncode != 0
    assert message in done.stdout + done.stderr
    assert read_changes(clone) == before


@pytest.mark.quick
def test_no_old_name_remains(clone):
    set_names(clone, ADDRESS)
    found = subprocess.run(["git", "grep", "-IP", PLACEHOLDERS, ":!*public?names*"], cwd=clone, capture_output=True)
    assert (found.stdout.decode(), found.returncode) == ("", 1)
    assert output("gofmt", "-l", "clients", "examples", "tests", cwd=clone) == ""
    assert output("git", "diff", "--summary", cwd=clone) == "", "a file mode has changed"
    assert json.loads((clone / "clients/js/package.json").read_text())["repository"] == f"git+{ADDRESS}.git"
    project = tomllib.loads((clone / "clients/python/pyproject.toml").read_text())["project"]
    assert project["urls"] == {"Repository": ADDRESS}
    assert f'content="{ADDRESS}"' in (clone / "crates/http-api/console/dist/index.html").read_text()
    assert "http://quorlite:4001" in (clone / "docs/operations/kubernetes.md").read_text()

    # The result depends only on the last address.
    expected = read_changes(clone)
    report = set_names(clone, "https://github.com/Example/db.git").split()
    assert {"github.com/Example/db/clients/go", "io.github.example", "ghcr.io/example/db"} <= set(report)
    assert "acme" not in read_changes(clone).lower()
    set_names(clone, ADDRESS)
    assert read_changes(clone) == expected


@pytest.mark.deployment
def test_error_changes_nothing(clone):
    for address in ("", "https://example.com/a", "git@example.com:a/b", "https://u:p@example.com/a/b", f"{ADDRESS}\n"):
        check_rejected(clone, [address], "invalid address")
    check_rejected(clone, [ADDRESS, "--image", "example.com/db:1"], "invalid --image")
    check_rejected(clone, [ADDRESS, "--maven-group", "a<b"], "invalid --maven-group")

    def limit_file_size():
        resource.setrlimit(resource.RLIMIT_FSIZE, (10_000, 10_000))

    check_rejected(clone, [ADDRESS], "could not write", preexec_fn=limit_file_size)
    with open(clone / "examples/go/main.go", "a") as source:
        source.write("}")
    check_rejected(clone, [ADDRESS], "could not format examples/go/main.go")
    (clone / "scripts/lib/deb.py").unlink()
    check_rejected(clone, [ADDRESS], "in scripts/lib/deb.py")


@pytest.mark.deployment
def test_renamed_projects_build(clone):
    set_names(clone, ADDRESS, "--image", "registry.example.com:5000/db")
    for module in ("clients/go", "clients/go/go-sqlite3", "clients/go/tests/standin", "tests/drivers/times"):
        output("go", "vet", "./...", cwd=clone / module)
    # These modules take minutes to compile, so only resolve their imports.
    for module in ("clients/go/tests", "examples/go"):
        output("go", "list", "-deps", "-test", "./...", cwd=clone / module)
    assert output("go", "list", cwd=clone / "clients/go") == "example.com/Acme/data-base/clients/go"

    assert "com.example.acme:quorlite-jdbc" in output("mvn", "--batch-mode", "validate", cwd=clone / "clients/java")
    assert "<groupId>com.example.acme<" in (clone / "examples/java/pom.xml").read_text()

    values = "podMonitor.enabled=true,prometheusRule.enabled=true"
    chart = clone / "deploy/helm/quorlite"
    rendered = output(tools.helm(), "template", chart, "--kube-version", tools.KUBERNETES_MIN, "--set", values)
    assert "image: registry.example.com:5000/db:" in rendered
    assert f"runbook: {ADDRESS}/blob/main/docs/" in rendered
