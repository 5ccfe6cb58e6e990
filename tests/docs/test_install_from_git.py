"""The programs and the drivers install from a Git URL, with the commands of docs/getting-started/installation.md.

The URL is this repository's, so the tests install the current commit, without uncommitted changes. Each test works in
a temporary directory, and runs a query with what it has installed. Requires Cargo, Node.js and Go.
"""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness.cluster import ROOT, Node, output
from harness.pages import BLOCK

pytestmark = pytest.mark.docs

PAGE = ROOT / "docs/getting-started/installation.md"

PYTHON_PROGRAM = """
import sys
import quorlite

print(quorlite.connect(sys.argv[1]).execute("SELECT 6 * 7").fetchone()[0])
"""

JAVASCRIPT_PROGRAM = """
import { createClient } from '@libsql/client'
import { cluster } from 'quorlite'

const { rows } = await createClient(cluster([process.argv[2]])).execute('SELECT 6 * 7 AS product')
console.log(String(rows[0].product))
"""

GO_PROGRAM = """
package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "MODULE"
)

func main() {
	db, err := sql.Open("quorlite", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	var product int
	if err := db.QueryRow("SELECT 6 * 7").Scan(&product); err != nil {
		log.Fatal(err)
	}
	fmt.Println(product)
}
"""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """An empty directory for an application. The page's commands put their clone next to it."""
    path = tmp_path / "application"
    path.mkdir()
    return path


@pytest.fixture
def url(node: Node) -> str:
    """The URL of a running node."""
    return f"http://{node.host}:{node.http_port}"


def run_page_block(text: str, project: Path, setup: str) -> None:
    """Runs the command `setup`, and then the page's only block that contains `text`."""
    (commands,) = (commands for commands, _ in BLOCK.findall(PAGE.read_text()) if text in commands)
    output("bash", "-ec", f"{setup}\n{commands.replace('GIT_URL', ROOT.as_uri())}", cwd=project)


# Cargo builds both programs in the release profile, without this checkout's build directory.
@pytest.mark.timeout(3600)
def test_server_and_shell(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("CARGO_TARGET_DIR", raising=False)
    run_page_block("--git", project, setup='export CARGO_INSTALL_ROOT="$PWD"')
    check_programs(project / "bin")


def check_programs(directory: Path) -> None:
    """Starts the server in `directory`, and queries it with the shell next to it."""
    with subprocess.Popen([directory / "quorlited", "-ephemeral"], stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout is not None
            url = server.stdout.readline().strip()
            assert url.startswith("http://"), "the server did not start"
            assert output(directory / "quorlite", url, "--csv", "-e", "SELECT 6 * 7 AS n").split() == ["n", "42"]
        finally:
            server.terminate()


def test_python_driver(project: Path, url: str) -> None:
    output(sys.executable, "-m", "venv", "venv", cwd=project)
    run_page_block("pip install", project, setup=". venv/bin/activate")
    assert output(project / "venv/bin/python", "-I", "-c", PYTHON_PROGRAM, url, cwd=project) == "42"


def test_javascript_package(project: Path, url: str) -> None:
    (project / "main.mjs").write_text(JAVASCRIPT_PROGRAM)
    run_page_block("npm install", project, setup="npm init --yes")
    shutil.rmtree(project.parent / "quorlite")
    output("npm", "ci", "--no-audit", cwd=project)
    assert output("node", "main.mjs", url, cwd=project) == "42"


def test_go_module(project: Path, url: str) -> None:
    # scripts/set-public-names changes the module's path.
    module = output("go", "list", "-m", cwd=ROOT / "clients/go")
    (project / "main.go").write_text(GO_PROGRAM.replace("MODULE", module))
    run_page_block("go mod vendor", project, setup="go mod init application")
    shutil.rmtree(project.parent / "quorlite")
    assert output("go", "run", ".", url, cwd=project) == "42"
