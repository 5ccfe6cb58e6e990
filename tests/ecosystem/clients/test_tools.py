"""Runs the commands and configuration files of docs/guides/tools.md exactly as printed.

The tests take the place of Drizzle Studio's user interface and of an AI assistant, and send their requests.
"""

import itertools
import json
import os
import re
import subprocess

import pytest

import installers
from harness.cluster import ROOT, Connection, output
from harness.pages import find_section_blocks, run_server_block
from harness.tools import TOOLS, install_debian_packages

pytestmark = pytest.mark.clients


PAGE = (ROOT / "docs/guides/tools.md").read_text()
STUDIO_PORT = 4983
PETS = ["CREATE TABLE pet(id INTEGER PRIMARY KEY, name TEXT)", "INSERT INTO pet VALUES(1, 'Rex')"]


def find_configuration(language):
    (text,) = re.findall(rf"^```{language}\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE)
    return text


def post_to_studio(kind, data=None):
    connection = Connection(STUDIO_PORT)
    headers = {"Content-Type": "application/json", "Origin": "https://example.com"}
    response = connection.request("POST", "/", {"type": kind, "data": data}, headers)
    connection.close()
    assert response.status == 200, response.body
    return response.json()


def test_drizzle_studio(start_production_node, tmp_path):
    install_debian_packages({"npm": "npm"})
    _, env = installers.javascript("drizzle", TOOLS, True)
    (tmp_path / "node_modules").symlink_to(env["NODE_PATH"])
    (tmp_path / "drizzle.config.ts").write_text(find_configuration("ts"))
    node = start_production_node()
    node.execute(*PETS)
    ((commands, _),) = find_section_blocks(PAGE, "Drizzle Studio")
    with run_server_block(commands, tmp_path, STUDIO_PORT):
        assert post_to_studio("init")["dialect"] == "sqlite"
        assert post_to_studio("proxy", {"sql": "SELECT * FROM pet", "method": "all"}) == [{"id": 1, "name": "Rex"}]
        post_to_studio("proxy", {"sql": "UPDATE pet SET name = ?", "params": ["Max"], "method": "run"})
        # The second transaction repeats a key, so it must roll back.
        for keys in [(2, 3), (4, 1)]:
            post_to_studio("tproxy", [{"sql": f"INSERT INTO pet(id) VALUES({key})"} for key in keys])
    assert node.query("SELECT * FROM pet") == [[1, "Max"], [2, None], [3, None]]


class McpClient:
    """Exchanges JSON-RPC messages with an MCP server over its standard streams."""

    def __init__(self, server):
        self.server = server
        self.ids = itertools.count()
        client = {"name": "test", "version": "1"}
        self.request("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
        self.send(method="notifications/initialized")

    def send(self, **message):
        print(json.dumps({"jsonrpc": "2.0", **message}), file=self.server.stdin, flush=True)

    def request(self, method, **params):
        self.send(id=next(self.ids), method=method, params=params)
        return json.loads(self.server.stdout.readline())["result"]

    def call_tool(self, name, **arguments):
        return self.request("tools/call", name=name, arguments=arguments)["content"][0]["text"]


def test_mcp_server(start_production_node, tmp_path):
    (install, _), (create_token, _) = find_section_blocks(PAGE, "MCP server for AI assistants")
    # Only the shell sees this HOME, so `~` is temporary, but pip still finds the user's settings.
    output("bash", "-ec", f"export -n HOME; HOME=$0\n{install}", tmp_path)
    output("bash", "-ec", create_token, cwd=tmp_path)
    node = start_production_node()
    node.execute(*PETS)
    token = (tmp_path / "assistant.token").read_text().strip()
    configuration = find_configuration("json").replace("/PATH", str(tmp_path)).replace("TOKEN", token)
    settings = json.loads(configuration)["mcpServers"]["quorlite"]
    env = {**os.environ, **settings["env"]}
    with subprocess.Popen(
        settings["command"], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as server:
        client = McpClient(server)
        assert client.call_tool("all_table_names") == "pet"
        assert "id: primary key, INTEGER" in client.call_tool("schema_definitions", table_names=["pet"])
        for write in ["INSERT INTO pet VALUES(2, 'Max')", "DELETE FROM pet RETURNING id", "DROP TABLE pet"]:
            assert re.search(r"^Error: .*permission", client.call_tool("execute_query", query=write))
        assert "name: Rex" in client.call_tool(
            "execute_query", query="SELECT * FROM pet WHERE id = :id", params={"id": 1}
        )
    assert node.query("SELECT * FROM pet") == [[1, "Rex"]]
