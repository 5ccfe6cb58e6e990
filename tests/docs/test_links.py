"""Links to files and headings resolve in the Markdown pages, in the alerts and on the documentation site."""

import pathlib
import subprocess
import sys

import pytest
import yaml

from harness.cluster import ROOT, output

LYCHEE = [pathlib.Path(sys.executable).with_name("lychee"), "--offline", "--include-fragments", "--no-progress"]


def check_links(*pages):
    assert pages
    subprocess.run([*LYCHEE, *pages], cwd=ROOT, check=True)


def list_files(pattern):
    names = output("git", "ls-files", "--cached", "--others", "--exclude-standard", pattern).splitlines()
    return [ROOT / name for name in names if (ROOT / name).exists()]


def write_page(directory, targets):
    """Returns a page that links to `targets`, which are relative to the repository's root."""
    page = directory / "links.md"
    page.write_text("".join(f"- [link]({ROOT.as_uri()}/{target})\n" for target in targets))
    return page


@pytest.mark.quick
def test_pages():
    check_links(*list_files("*.md"))


@pytest.mark.quick
def test_runbooks_of_alerts(tmp_path):
    runbooks = []
    for path in list_files("deploy/*/alerts.yaml"):
        for group in yaml.safe_load(path.read_text())["groups"]:
            runbooks += [rule["annotations"]["runbook"] for rule in group["rules"] if "alert" in rule]
    assert runbooks
    # scripts/set-public-names turns the paths into URLs.
    check_links(write_page(tmp_path, [runbook.split("/blob/main/")[-1] for runbook in runbooks]))


@pytest.mark.quick
@pytest.mark.parametrize("target", ["missing.md", "README.md#missing"])
def test_broken_link_is_detected(tmp_path, target):
    with pytest.raises(subprocess.CalledProcessError):
        check_links(write_page(tmp_path, [target]))


@pytest.mark.docs
def test_site():
    subprocess.run(["cargo", "xtask", "site"], cwd=ROOT, check=True)
    # The links of the error page depend on the address of the site.
    check_links(*(page for page in (ROOT / "target/site/book").rglob("*.html") if page.name != "404.html"))
