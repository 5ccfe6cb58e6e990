"""Tests the web console in a browser, against a three-node cluster and a single node with authentication and HTTPS.
Also tests the console and EventSource through `quorlite proxy`, against a second three-node cluster with authentication.

The console's tests/browser.js drives Debian's Chromium, and controls nodes by printing `kill n1`, `freeze n1`, `thaw n1` or
`start n1`. CONSOLE_BUNDLE=DIR tests the files in DIR instead of those in the server, which then needs no rebuild.
CONSOLE_TESTS='A|B' runs only the tests with A or B in their names. SCREENSHOT_MINUTES=N also regenerates the images in
docs/console after N minutes of traffic.
"""

import contextlib
import filecmp
import json
import os
import re
import signal
import subprocess
import urllib.error
import urllib.request

import pytest

from harness.cluster import ROOT, TOKEN, die_with_parent, free_ports
from harness.pages import find_section_blocks, run_server_block
from harness.tools import install_debian_packages

CONSOLE = ROOT / "crates/http-api/console"
TIMEOUT_S = 600


def run_tool(*args):
    result = subprocess.run(
        args, cwd=CONSOLE, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S
    )
    assert result.returncode == 0, f"{' '.join(args)}: {(result.stdout + result.stderr)[-3000:]}"


def list_files(directory):
    return sorted(path.relative_to(directory) for path in directory.rglob("*") if path.is_file())


@pytest.fixture(scope="module", autouse=True)
def _install_packages():
    install_debian_packages({"npm": "npm"})
    run_tool("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts")


@pytest.fixture
def chromium():
    install_debian_packages({"chromium": "chromium"})


@pytest.mark.quick
def test_types():
    run_tool("npx", "tsc", "--noEmit")


@pytest.mark.quick
def test_units():
    run_tool("node", "tests/unit.js")


@pytest.mark.quick
@pytest.mark.api
def test_committed_bundle_matches_the_source(tmp_path):
    run_tool("node", "build.js", str(tmp_path))
    names, hint = list_files(tmp_path), f"run `npm run build` in {CONSOLE}"
    assert list_files(CONSOLE / "dist") == names, hint
    _, different, errors = filecmp.cmpfiles(tmp_path, CONSOLE / "dist", names, shallow=False)
    assert different + errors == [], hint


def enable_log_archive(cluster):
    """Enables log archiving to a local directory, for the point-in-time recovery tests."""
    config = cluster.directory / "backup.json"
    config.write_text(
        json.dumps(
            {
                "type": "file",
                "interval": "1h",
                "continuous": True,
                "delay": "50ms",
                "sub": {"dir": str(cluster.directory / "bucket"), "name": "main.sqlite"},
            }
        )
    )
    for node in cluster.nodes:
        node.flags += ["-auto-backup", config]


@contextlib.contextmanager
def run_proxy(cluster):
    """Runs `quorlite proxy` without credentials of its own, starting on the leader. Yields the proxy's URL."""
    [port] = free_ports(1)
    hosts = ",".join(f"127.0.0.1:{node.http_port}" for node in [cluster.leader(), *cluster.followers()])
    args = [cluster.binary.with_name("quorlite"), "proxy", "-l", f"127.0.0.1:{port}", "-H", hosts]
    with subprocess.Popen(
        args, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent
    ) as proxy:
        try:
            assert any("listening on" in line for line in proxy.stderr), "the proxy did not start"
            yield f"http://127.0.0.1:{port}"
        finally:
            proxy.kill()


def run_browser_tests(cluster, secured, proxied, proxy_url):
    """Runs browser.js to completion, and kills, freezes or starts nodes when it requests that."""
    nodes = {node.name: node for node in cluster.nodes}
    urls = ",".join(f"{name}=http://127.0.0.1:{node.http_port}" for name, node in nodes.items())
    nodes |= {f"proxied-{node.name}": node for node in proxied.nodes}
    secured_node = secured.nodes[0]
    env = {
        **os.environ,
        "QUORLITE_NODES": urls,
        "QUORLITE_SECURED": f"https://localhost:{secured_node.http_port}",
        "QUORLITE_USER": ":".join(secured_node.user),
        "QUORLITE_TOKEN": TOKEN,
        "QUORLITE_USERS": str(secured.directory / "users.json"),
        "NODE_EXTRA_CA_CERTS": str(secured_node.ca),
        "QUORLITE_PROXY": proxy_url,
    }
    browser = subprocess.Popen(
        ["node", "tests/browser.js", *os.environ.get("CONSOLE_TESTS", "").split("|")],
        cwd=CONSOLE,
        env=env,
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    try:
        for line in browser.stdout:
            verb, _, name = line.strip().partition(" ")
            if verb == "kill":
                (proxied.leader() if name == "proxied-leader" else nodes[name]).kill()
            elif verb == "freeze":
                nodes[name].process.send_signal(signal.SIGSTOP)
            elif verb == "thaw":
                nodes[name].process.send_signal(signal.SIGCONT)
            elif verb == "start":
                stopped = (node for node in proxied.nodes if not node.is_running())
                (next(stopped) if name == "proxied-stopped" else nodes[name]).start().wait_ready()
            else:
                print(line, end="", flush=True)
                continue
            browser.stdin.write("done\n")
            browser.stdin.flush()
        assert browser.wait() == 0, "the browser tests failed"
    finally:
        browser.kill()


@pytest.mark.quick
@pytest.mark.api
@pytest.mark.usefixtures("chromium")
@pytest.mark.timeout(2 * TIMEOUT_S + 60 * int(os.environ.get("SCREENSHOT_MINUTES") or 0), func_only=True)
def test_in_browser(make_cluster):
    cluster, secured, proxied = make_cluster(), make_cluster(1), make_cluster()
    secured.use_tls_and_users()
    enable_log_archive(cluster)
    proxied.use_users()
    with run_proxy(proxied.start()) as proxy_url:
        run_browser_tests(cluster.start(), secured.start(), proxied, proxy_url)


@pytest.mark.api
@pytest.mark.usefixtures("chromium")
def test_secured_cluster_as_documented(start_production_node, tmp_path, monkeypatch):
    install_debian_packages({"certutil": "libnss3-tools"})
    page = (ROOT / "docs/guides/console.md").read_text()
    ((commands, _),) = find_section_blocks(page, "Log in to a secured cluster")
    _, proxy_url, node_url = re.findall(r"https?://[\w.:]+/console/", page)
    node = start_production_node()
    node.execute("CREATE TABLE visit(url)")
    monkeypatch.setenv("HOME", str(tmp_path))

    def log_in(url):
        run_tool("node", "tests/login.js", url, *node.user, f"INSERT INTO visit VALUES('{url}')")

    with run_server_block(commands, tmp_path, 4000):
        with pytest.raises(urllib.error.HTTPError, match="401"):
            urllib.request.urlopen(proxy_url.replace("console/", "quorlite/me"))
        log_in(proxy_url)
    with pytest.raises(AssertionError, match="ERR_CERT_AUTHORITY_INVALID"):
        log_in(node_url)
    trust_store = tmp_path / ".pki/nssdb"
    trust_store.mkdir(parents=True, exist_ok=True)
    run_tool("certutil", "-d", f"sql:{trust_store}", "-A", "-t", "C,,", "-n", "shop", "-i", str(node.ca))
    log_in(node_url)
    assert node.query("SELECT url FROM visit") == [[proxy_url], [node_url]]
