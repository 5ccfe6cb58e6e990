"""Runs `manage.py` in a new project with the settings of the Django page. Django's own tests are in ../suites."""

import os
import pathlib
import re
import shutil
import socket
from urllib.parse import quote

import django
import pytest
from django.core.exceptions import ImproperlyConfigured
from secure_node import PASSWORD
from support import ROOT, list_numbers, read_example_file, run_python

from quorlite.django._options import make_url
from quorlite.django.client import DatabaseClient

PAGE = "docs/connecting/django.md"

SMALL_TEST = """
from django.test import TestCase
from django_app.models import Event

class Tests(TestCase):
    def test_create(self):
        Event.objects.create()
"""


class Project:
    def __init__(self, directory):
        self.directory = directory
        self.version = 0

    def configure(self, url, extra=""):
        databases = re.sub('http://[^"]*', url, read_example_file(PAGE, "settings.py"))
        settings = f"from site_.settings import *\nINSTALLED_APPS += ['django_app']\n{databases}\n{extra}\n"
        # Python would reuse the bytecode of a file that is rewritten within a second.
        self.version += 1
        (self.directory / f"settings{self.version}.py").write_text(settings)

    def manage(self, *args, returncode=0, **variables):
        env = {**os.environ, "DJANGO_SETTINGS_MODULE": f"settings{self.version}", **variables}
        return run_python("manage.py", *args, cwd=self.directory, env=env, returncode=returncode)


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    directory = tmp_path_factory.mktemp("django")
    run_python("-m", "django", "startproject", "site_", ".", cwd=directory)
    shutil.copytree(pathlib.Path(__file__).parent / "django_app", directory / "django_app")
    (directory / "accounts.py").write_text(read_example_file(PAGE, "accounts.py"))
    with (directory / "django_app" / "models.py").open("a") as models:
        models.write(read_example_file(PAGE, "orders.py"))
    (directory / "small.py").write_text(SMALL_TEST)
    project = Project(directory)
    project.configure(
        "http://unused", "DATABASES['default'] = {'ENGINE': 'django.db.backends.sqlite3', 'NAME': ':memory:'}"
    )
    project.manage("makemigrations", "django_app")
    return project


@pytest.fixture
def untouchable_url():
    """The URL of a port to which the test must not connect."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


def test_migrate(project, quorlite_url, quorlite_db):
    project.configure(quorlite_url)
    assert "Applying django_app.0001_initial... OK" in project.manage("migrate")
    assert quorlite_db.execute("SELECT count(*) > 0 FROM auth_permission").fetchone() == (1,)


@pytest.mark.parametrize(
    "settings",
    [
        read_example_file(PAGE, "settings_from_environment.py"),
        "import environ\nDATABASES = {'default': environ.Env().db()}",
    ],
    ids=["dj-database-url", "django-environ"],
)
def test_database_url(project, secure_node, settings):
    project.configure("http://unused", settings)
    (documented,) = re.findall("DATABASE_URL=(.*)", (ROOT / PAGE).read_text())
    url = documented.replace("USER:PASSWORD", f"ada:{quote(PASSWORD, safe='')}")
    # Only the last node is running.
    url = re.sub("db[12]:4001", "localhost:1", url).replace("db3:4001", secure_node.address)
    for name, file in (("ca_cert", "ca.pem"), ("client_cert", "app.pem"), ("client_key", "app.key")):
        url += f"&{name}={secure_node.directory / 'certs' / file}"
    code = "from django.db import connection; print(connection.cursor().execute('SELECT 6 * 7').fetchone())"
    assert "(42,)" in project.manage("shell", "-c", code, DATABASE_URL=url)


def test_inspectdb_skips_system_tables(project, quorlite_url, observer):
    project.configure(quorlite_url)
    assert re.findall("db_table = '(.*)'", project.manage("inspectdb")) == ["t"]


def test_host_and_port():
    empty = {"NAME": "", "HOST": "", "PORT": "", "OPTIONS": {}}
    assert make_url(empty | {"HOST": "::1", "PORT": "80"}) == "http://[::1]:80/"
    options = {"host": ["b", "c:443"], "tls": True, "prefix": "/db"}
    assert make_url(empty | {"HOST": "a", "OPTIONS": options}) == "https://a:4001,b:4001,c:443/db"
    assert make_url(empty | {"NAME": "http://a", "HOST": "b", "PORT": 5432}) == "http://a"
    for settings in ({}, {"NAME": "app", "HOST": "a"}, {"NAME": "http://a", "OPTIONS": {"tls": True}}):
        with pytest.raises(ImproperlyConfigured, match="leave NAME empty"):
            make_url(empty | settings)


SQLITE_SETTINGS = """
import sqlite3
DATABASES['default'] |= {
    'HOST': 'localhost', 'PORT': 5432, 'USER': 'app', 'PASSWORD': 'unused',
    'ATOMIC_REQUESTS': True, 'CONN_MAX_AGE': None, 'CONN_HEALTH_CHECKS': True, 'DISABLE_SERVER_SIDE_CURSORS': True,
    'OPTIONS': {
        'timeout': 20, 'detect_types': 3, 'isolation_level': None, 'check_same_thread': False, 'cached_statements': 0,
        'uri': True, 'factory': type('Traced', (sqlite3.Connection,), {}), 'transaction_mode': 'exclusive',
        'init_command': 'PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA mmap_size=134217728;'
            'PRAGMA journal_size_limit=27103364; PRAGMA cache_size=2000; PRAGMA temp_store=MEMORY;',
    },
}
"""


def test_settings_of_the_sqlite_backend(project, quorlite_url):
    project.configure(quorlite_url, SQLITE_SETTINGS)
    output = project.manage("migrate", "django_app")
    assert "Applying django_app.0001_initial... OK" in output
    assert "['factory'] is ignored" in output


@pytest.mark.parametrize("name", ["':memory:'", "BASE_DIR / 'test.sqlite3'"])
def test_sqlite_test_name_selects_an_ephemeral_node(project, untouchable_url, name):
    project.configure(untouchable_url, f"DATABASES['default']['TEST'] = {{'NAME': {name}}}")
    assert "Ran 1 test" in project.manage("test", "small")


def test_tests_do_not_use_the_configured_host(project, untouchable_url):
    port = untouchable_url.rpartition(":")[2]
    project.configure("", f"DATABASES['default'] |= {{'HOST': '127.0.0.1', 'PORT': {port}}}")
    assert "Ran 1 test" in project.manage("test", "small")


def test_application_in_parallel(project, untouchable_url):
    extra = "DATABASES['sqlite'] = {'ENGINE': 'django.db.backends.sqlite3'}\n"
    extra += "DATABASES['default'] |= {'USER': 'ada', 'PASSWORD': 'x', 'OPTIONS': {'ca_cert': 'production.pem'}}\n"
    extra += "DATABASES['replica'] = {**DATABASES['default'], 'TEST': {'MIRROR': 'default'}}"
    if django.VERSION < (6, 0):
        # This Django cannot run tests in parallel with "forkserver", which is Python's default start method on Linux.
        extra += "\nimport multiprocessing\nmultiprocessing.set_start_method('fork')"
    project.configure(untouchable_url, extra)
    assert re.search(r"Ran 1\d tests", project.manage("test", "django_app", "--parallel=2"))


def test_plain_unittest_cannot_reach_the_configured_database(project, untouchable_url):
    project.configure(untouchable_url)
    (project.directory / "plain.py").write_text(SMALL_TEST.replace("django.test", "unittest"))
    assert "cannot use the configured database" in project.manage("test", "plain", returncode=1)


def test_missing_server_is_reported(project, untouchable_url):
    project.configure(untouchable_url)
    assert "set QUORLITED" in project.manage("test", "small", returncode=1, QUORLITED="missing")


def test_separate_cluster_is_emptied_afterward(project, untouchable_url, quorlite_url, quorlite_db):
    project.configure(untouchable_url, f"DATABASES['default']['TEST'] = {{'NAME': '{quorlite_url}'}}")
    tables = "SELECT count(*) > 0 FROM sqlite_schema WHERE name NOT LIKE 'sqlite%'"
    project.manage("test", "small", "--keepdb")
    assert quorlite_db.execute(tables).fetchone() == (1,)
    project.manage("test", "small")
    assert quorlite_db.execute(tables).fetchone() == (0,)


@pytest.mark.parametrize(("host", "message"), [("127.0.0.1", "names a node"), ("localhost", "not created by a test")])
def test_configured_cluster_is_rejected_as_the_test_cluster(project, quorlite_url, observer, host, message):
    observer.execute("INSERT INTO t VALUES (1)")
    project.configure(
        quorlite_url, f"DATABASES['default']['TEST'] = {{'NAME': '{quorlite_url.replace('127.0.0.1', host)}'}}"
    )
    assert message in project.manage("test", "small", "--noinput", returncode=1)
    assert list_numbers(observer) == [1]


def test_dbshell(project, quorlite_url):
    project.configure(quorlite_url)
    path = os.pathsep.join(
        [os.path.dirname(shutil.which(os.environ.get("QUORLITED", "quorlited"))), os.environ["PATH"]]
    )
    assert "42" in project.manage("dbshell", "--", "-e", "SELECT 6 * 7", PATH=path)
    settings = {"NAME": "http://a,b", "HOST": "", "PORT": "", "USER": "ada", "PASSWORD": "hunter2", "OPTIONS": {}}
    args, env = DatabaseClient.settings_to_cmd_args_env(settings, [])
    assert ("hunter2" not in " ".join(args), env) == (True, {"QUORLITE_PASSWORD": "hunter2"})
