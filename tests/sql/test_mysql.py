"""Runs the MySQL commands of docs/guides/migrating.md exactly as printed, and checks what they keep and what they lose.

The source is conda-forge's MySQL server, on its default port in a private network namespace.
"""

import os
import subprocess

import pytest

from harness.cluster import ROOT, output
from harness.pages import find_section_blocks, run_server_block
from harness.tools import install_conda_packages, install_python_group

pytestmark = pytest.mark.api


SOURCE = """
CREATE DATABASE shop;
USE shop;
CREATE TABLE customer(
  id bigint AUTO_INCREMENT PRIMARY KEY, name varchar(20) NOT NULL UNIQUE, photo blob, profile json, joined datetime(6),
  is_active boolean DEFAULT true, changed timestamp NULL ON UPDATE CURRENT_TIMESTAMP
);
CREATE TABLE `order`(
  id int AUTO_INCREMENT PRIMARY KEY, customer bigint, name varchar(20) UNIQUE, price decimal(30, 2) CHECK(price > 0),
  twice int AS (customer * 2), FOREIGN KEY(customer) REFERENCES customer(id)
);
CREATE VIEW names AS SELECT name FROM customer;
CREATE TRIGGER trim_name BEFORE INSERT ON customer FOR EACH ROW SET NEW.name = trim(NEW.name);
INSERT INTO customer(name, photo, profile, joined) VALUES
  ('it''s é😀', X'00FF27', '{"a": [1, null]}', '2026-03-01 08:30:00.25'), ('Ada', NULL, NULL, NULL),
  ('deleted', '', '1', NULL);
DELETE FROM customer WHERE id = 3;
INSERT INTO `order`(customer, name, price) VALUES(1, 'tea', 2.99), (2, 'gold', 1234567890123456.78);
ALTER USER root@localhost IDENTIFIED BY 'secret';
"""


@pytest.fixture
def mysql(request, namespaces, tmp_path, monkeypatch):
    """Installs the converter, and runs a MySQL server with the database `shop`."""
    programs = install_conda_packages("mysql", ["mysql-server=9.6.0", "mysql-client=9.6.0"])
    monkeypatch.setenv("PATH", str(install_python_group("mysql")), prepend=os.pathsep)
    request.getfixturevalue("private_network")
    server = f"'{programs}/mysqld' --no-defaults --user=root --datadir='{tmp_path}/mysql' --socket=socket --mysqlx=off"
    output("bash", "-c", f"{server} --initialize-insecure")
    with run_server_block(server, tmp_path, 3306):
        output(programs / "mysql", "--no-defaults", "--host=127.0.0.1", "--default-character-set=utf8mb4", "-e", SOURCE)
        yield


@pytest.mark.usefixtures("mysql")
def test_migration_guide(node, shell, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(shell.parent), prepend=os.pathsep)
    monkeypatch.setenv("QUORLITE_URL", f"http://127.0.0.1:{node.http_port}")
    ((commands, _),) = find_section_blocks((ROOT / "docs/guides/migrating.md").read_text(), "Migrate from MySQL")
    # A new session has no terminal, so the password prompt reads the standard input.
    subprocess.run(["bash", "-ec", commands], cwd=tmp_path, input=b"secret\n", start_new_session=True, check=True)

    assert node.query(
        "SELECT name, hex(photo), profile, CAST(joined AS TEXT), is_active FROM customer ORDER BY id"
    ) == [
        ["it's é😀", "00FF27", '{"a": [1, null]}', "2026-03-01 08:30:00.250000", 1],
        ["Ada", "", None, None, 1],
    ]
    assert node.query("SELECT count(*) FROM names") == [[2]]
    assert node.query("SELECT `table` FROM pragma_foreign_key_list('order')") == [["customer"]]
    for duplicate in ["INSERT INTO customer(name) VALUES('Ada')", "INSERT INTO `order`(name) VALUES('tea')"]:
        assert "UNIQUE constraint failed" in node.request("POST", "/db/execute", [duplicate]).error

    # The page lists these losses.
    assert node.query("SELECT name FROM sqlite_schema WHERE type = 'trigger'") == []
    node.execute("INSERT INTO `order`(customer, price) VALUES(1, -1)")
    assert node.query("SELECT price, twice FROM `order`") == [[2.99, 2], [1234567890123456.75, 4], [-1, None]]
    node.execute("INSERT INTO customer(name) VALUES('ADA')", "UPDATE customer SET is_active = 0")
    assert node.query("SELECT id, changed FROM customer WHERE name = 'ADA'") == [[3, None]]
