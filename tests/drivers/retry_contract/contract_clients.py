"""The clients that the scenarios run against.

A client has a context manager `connect`. That yields a function, which executes one statement and returns a `Reply`.
"""

import collections
import contextlib
import json
import pathlib
import select
import subprocess
import sys
import threading

from harness.cluster import Connection, Failed, check, die_with_parent, free_ports, output
from harness.java import build_program
from harness.javascript import prepare_javascript_tests
from harness.tools import install_debian_packages

Reply = collections.namedtuple("Reply", "outcome rows message", defaults=([], ""))

# A statement that takes longer than this is considered to hang.
TIMEOUT_S = 20
# The node ignores the credentials. They show which requests would reveal a password.
CREDENTIALS = "ada:secret"

OUTCOMES_BY_STATUS = {422: "unknown", 502: "unknown", 503: "unavailable", 504: "unknown"}
OUTCOMES_BY_CODE = {
    "TRANSACTION_LOST": "retry",
    "TRANSACTION_TIMEOUT": "retry",
    "TRANSACTION_UNKNOWN": "unknown",
    "RESPONSE_TOO_LARGE": "result_lost",
    "outcome_unknown": "unknown",
    "reply_not_kept": "result_lost",
}


def build_go_command(directory):
    install_debian_packages({"go": "golang-go", "cc": "build-essential"})
    program = directory / "contract"
    output("go", "build", "-C", "clients/go/tests", "-race", "-buildvcs=false", "-o", program, "./contract")
    return ["env", "GORACE=halt_on_error=1", program]


def build_java_command():
    return build_program("ContractClient")


def build_javascript_command():
    return ["node", prepare_javascript_tests() / "contract-client.js"]


def build_python_command(style):
    return [sys.executable, pathlib.Path(__file__).with_name("python_contract_client.py"), style]


class Driver:
    """One of our drivers, behind a program that follows the protocol in README.md."""

    def __init__(self, command):
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()

    @contextlib.contextmanager
    def connect(self, ports, retry_timeout_s, should_replay, consistency=None):
        hosts = ",".join(f"127.0.0.1:{port}" for port in ports)
        url = f"http://{CREDENTIALS}@{hosts}?retry_timeout={retry_timeout_s}&replay={json.dumps(should_replay)}"
        if consistency:
            url += f"&consistency={consistency}"
        reply = self.send(connect=url)
        check(reply.outcome == "ok", f"could not connect: {reply.message}")
        try:
            yield lambda sql, timeout_s: self.send(timeout_s, execute=sql)
        finally:
            self.send(close=True)

    def send(self, timeout_s=TIMEOUT_S, **command):
        print(json.dumps(command), file=self.process.stdin, flush=True)
        check(select.select([self.process.stdout], [], [], timeout_s)[0], f"no reply within {timeout_s} s")
        line = self.process.stdout.readline()
        check(line, "the driver's program has exited")
        return Reply(**json.loads(line))


class LibsqlThroughProxy:
    """A libSQL client that never retries, connected to `quorlite proxy`."""

    def __init__(self, shell):
        self.shell = shell

    @contextlib.contextmanager
    def connect(self, ports, retry_timeout_s, _should_replay):
        baton = None

        def execute(sql, timeout_s):
            nonlocal baton
            body = {"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]}
            response = post("/v3/pipeline", body, timeout_s)
            if response.status != 200:
                return describe_status(response)
            baton, (result,) = response.json()["baton"], response.json()["results"]
            if error := result.get("error"):
                code = error.get("reason_code", error["code"])
                return Reply(OUTCOMES_BY_CODE.get(code, "error"), message=error["message"])
            return Reply("ok", [[int(value["value"]) for value in row] for row in result["response"]["result"]["rows"]])

        with start_proxy(self.shell, ports, retry_timeout_s) as post:
            yield execute
            if baton:
                post("/v3/pipeline", {"baton": baton, "requests": [{"type": "close"}]})


class HttpThroughProxy:
    """A client of `path` that never retries and has no session, connected to `quorlite proxy`."""

    def __init__(self, shell, path="/db/request"):
        self.path = path
        self.shell = shell

    @contextlib.contextmanager
    def connect(self, ports, retry_timeout_s, _should_replay):
        def execute(sql, timeout_s):
            response = post(self.path, [sql], timeout_s)
            if not response.has_outcome_in_body:
                return describe_status(response)
            if response.error:
                return Reply(OUTCOMES_BY_CODE.get(response.json().get("code"), "error"), message=response.error)
            if "queue" in self.path:
                return Reply("ok")
            return Reply("ok", response.json()["results"][0].get("values", []))

        with start_proxy(self.shell, ports, retry_timeout_s) as post:
            yield execute


def describe_status(response):
    return Reply(OUTCOMES_BY_STATUS.get(response.status, "error"), message=response.error)


@contextlib.contextmanager
def start_proxy(shell, ports, retry_timeout_s):
    """Runs `quorlite proxy` in front of `ports`. Yields a function that sends a POST request to it."""
    (port,) = free_ports(1)
    first, *others = (f"127.0.0.1:{each}" for each in ports)
    args = [
        shell,
        "proxy",
        "-l",
        f"127.0.0.1:{port}",
        "-H",
        first,
        "-a",
        ",".join(others),
        "-u",
        CREDENTIALS,
        "--retry-timeout",
        f"{retry_timeout_s * 1000:.0f}ms",
    ]
    process = subprocess.Popen(args, stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent)

    def post(path, body, timeout_s=TIMEOUT_S):
        try:
            with contextlib.closing(Connection(port, timeout_s)) as connection:
                response = connection.request("POST", path, body)
        except OSError as error:
            raise Failed(f"no response from the proxy: {error}") from error
        # Only a gateway's final status is passed on. Anything else must look like the response of a node.
        check(
            response.status == 429 or "X-Quorlite-Next" in response.headers,
            f"status {response.status} has no X-Quorlite-Next",
        )
        return response

    try:
        log = ""
        while "listening on" not in log or "known nodes" not in log:
            line = process.stderr.readline()
            check(line, f"the proxy did not start: {log}")
            log += line
        threading.Thread(target=process.stderr.read, daemon=True).start()
        yield post
    finally:
        process.kill()
        process.wait()
