"""Runs the scenarios for local reads. See README.md.

One real node executes all statements. Each listed address reports its own role and state, so no scenario has to wait
for an election or a restart.
"""

import contextlib
import json

from contract_clients import TIMEOUT_S

from harness.cluster import Failed, check, wait_for
from harness.relay import Relay, format_response, read_request

STEP_FIELDS = {"sql", "states", "node", "eventually", "after_readiness_check", "outcome"}
STATES = ("ready", "no leader", "starting", "rate limited", "down")


class ListedNode(Relay):
    """An address that acts as a `leader`, `follower` or `replica`. Appends the statements that it serves to `served`."""

    def __init__(self, role, node, served):
        self.role, self.node, self.served = role, node, served
        self.state = "ready"
        self.readiness_checks = 0
        super().__init__(handler=ListedNode._serve_requests)

    def set_state(self, state):
        check(state in STATES, f"unknown state: {state}")
        self.state, self.readiness_checks = state, 0
        if state == "down":
            self.refuse()
            self.disconnect_all()
        else:
            self.listen()

    def _serve_requests(self, sock):
        with sock.makefile("rb") as stream:
            while request := read_request(stream):
                sock.sendall(self._respond(request))
                self.readiness_checks += request.path == "/readyz"

    def _respond(self, request):
        if self.state == "rate limited":
            return format_response(429, {}, b"a gateway has rejected the request")
        is_local_read = "level=none" in request.path or "level=auto" in request.path
        needs_leader = request.path == "/readyz" or b"INSERT" in request.body or (request.body and not is_local_read)
        if self.state == "starting" or (self.state == "no leader" and needs_leader):
            body = json.dumps({"error": self.state}).encode()
            return format_response(503, {"X-Quorlite-Next": "retry"}, body)
        del request.headers["Expect"]
        response = self.node.request(request.method, request.path, request.body or None, dict(request.headers))
        headers = response.headers
        del headers["X-Quorlite-Leader"], headers["Content-Length"], headers["Transfer-Encoding"]
        if self.role == "leader":
            headers["X-Quorlite-Leader"] = self.url
        elif self.role == "replica":
            headers["X-Quorlite-Replica"] = "true"
        self.served.append((self.role, request.body.decode()))
        return format_response(response.status, dict(headers), response.body)


def run_step(step, execute, listed, served):
    check(step.keys() <= STEP_FIELDS, f"unknown fields: {step.keys() - STEP_FIELDS}")
    for role, state in step.get("states", {}).items():
        listed[role].set_state(state)

    def find_node():
        served.clear()
        reply = execute(step["sql"], TIMEOUT_S)
        check(reply.outcome == step.get("outcome", "ok"), f"the outcome was {reply.outcome} {reply.message}")
        return next((role for role, body in served if step["sql"] in body), None)

    def check_node():
        role = find_node()
        check(role == step.get("node"), f"the statement was served by {role}")

    def has_checked_readiness():
        check_node()
        return listed[step["after_readiness_check"]].readiness_checks > 0

    if step.get("eventually"):
        wait_for(lambda: find_node() == step["node"], f"a statement on the {step['node']}", poll_s=0.1)
    if "after_readiness_check" in step:
        wait_for(has_checked_readiness, "a readiness check", poll_s=0.1)
    check_node()


def run_local_reads_scenario(scenario, client, node, retry_timeout_s):
    served = []
    with contextlib.ExitStack() as stack:
        listed = {role: stack.enter_context(ListedNode(role, node, served)) for role in scenario["listed"]}
        ports = [each.port for each in listed.values()]
        execute = stack.enter_context(client.connect(ports, retry_timeout_s, False, scenario["consistency"]))
        for number, step in enumerate(scenario["steps"], 1):
            try:
                run_step(step, execute, listed, served)
            except Failed as error:
                raise Failed(f"step {number}, {step['sql']}: {error}") from error
