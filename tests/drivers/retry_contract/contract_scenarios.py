"""Runs the scenarios of the retry contract through a relay that injects faults. See README.md."""

import contextlib
import pathlib
import tomllib

import pytest
from contract_clients import TIMEOUT_S
from contract_faults import FaultInjector, restart
from contract_local_reads import run_local_reads_scenario

from harness.cluster import Failed, check

# What a scenario can require of a client.
FEATURES = ("sessions", "replay", "no replay", "discovery", "sockets", "local reads")
RETRY_TIMEOUT_S = 15
STEP_FIELDS = {
    "sql",
    "by_other_client",
    "idle_s",
    "faults",
    "outage",
    "outage_s",
    "outcome",
    "message",
    "rows",
    "attempts",
    "second_node",
    "discovered",
    "discovered_after_fault",
    "timeout_s",
}


def check_attempts(step, relay):
    """Checks the requests of a step against the step's expectations, and against the rules for all requests."""
    attempts = relay.attempts
    marks = [attempt.mark for attempt in attempts]
    check(not relay.unused_faults, f"too few attempts for the faults: {marks}")
    check(marks == step.get("attempts", marks), f"the attempts were {marks}")
    if "second_node" in step:
        second_node = "same" if attempts[0].port == attempts[1].port else "other"
        check(second_node == step["second_node"], f"the second attempt went to the {second_node} node")
    if step.get("faults", [])[:1] == ["node-412"]:
        check(attempts[1].key_since == relay.offered_index, "the log index of the 412 response was not used")
    previous_by_key = {}
    for attempt in attempts:
        check(attempt.key and attempt.key_since, "an attempt has no key, or no X-Quorlite-Key-Since")
        check(int(attempt.key_since) > 1, "the client has not obtained a log index")
        previous, previous_by_key[attempt.key] = previous_by_key.get(attempt.key), attempt
        if previous is None:
            check(attempt.mark == "first", f"a new key is marked {attempt.mark}")
            continue
        check((attempt.path, attempt.body) == (previous.path, previous.body), "a key was used for different requests")
        if attempt.mark == "first":
            # The server ignores the number of such an attempt.
            check(previous.mark == "first", "the mark returned to first")
            continue
        check(int(attempt.number) > int(previous.number), "the attempt number did not increase")
        check(attempt.key_since == previous.key_since, "a resend has another X-Quorlite-Key-Since")


def run_step(step, execute, relay):
    check(step.keys() <= STEP_FIELDS, f"unknown fields: {step.keys() - STEP_FIELDS}")
    if step.get("by_other_client"):
        relay.node.execute(step["sql"], query="?timeout=10s")
        return
    index_min = 0
    if "idle_s" in step:
        index_min = relay.node.applied()
        relay.stay_idle(step)
    with relay.inject(step):
        reply = execute(step["sql"], step.get("timeout_s", TIMEOUT_S))
    check(reply.outcome == step.get("outcome", "ok"), f"the outcome was {reply.outcome} {reply.message}")
    check(step.get("message", "") in (reply.message or ""), f"the message was {reply.message}")
    check(reply.rows == step.get("rows", reply.rows), f"the rows were {reply.rows}")
    check_attempts(step, relay)
    check(
        all(int(each.key_since) >= index_min for each in relay.attempts), "the log index is from before the idle period"
    )


@contextlib.contextmanager
def fill_disk(node):
    restart(node, ("-disk-watermark", str(2**60)))
    try:
        yield
    finally:
        restart(node)


def run_scenario(scenario, client, node):
    # This write also fails if the previous scenario has leaked the write lock.
    node.execute("DROP TABLE IF EXISTS t", "CREATE TABLE t (n)", query="?timeout=10s")
    retry_timeout_s = scenario.get("retry_timeout_s", RETRY_TIMEOUT_S)
    if scenario.get("requires") == "local reads":
        run_local_reads_scenario(scenario, client, node, retry_timeout_s)
        return
    should_replay = scenario.get("requires") != "no replay"
    disk = fill_disk(node) if scenario.get("is_disk_full") else contextlib.nullcontext()
    relay = FaultInjector(node, scenario.get("discovered"))
    with relay, disk, client.connect(relay.ports, retry_timeout_s, should_replay) as execute:
        for step in scenario["steps"]:
            try:
                run_step(step, execute, relay)
            except Failed as error:
                raise Failed(f"{step['sql']}: {error}") from error
    check(not relay.leaks, f"the discovered address received SQL or credentials: {relay.leaks}")
    check(relay.identity_checks or not relay.discovered, "the client never checked the discovered address")
    table = [n for (n,) in node.query("SELECT n FROM t ORDER BY n", level="linearizable")]
    check(table == scenario["table"], f"the table contains {table}")


def for_each_scenario(features=FEATURES):
    """Parametrizes the argument `scenario` of a test with the scenarios that apply to a client with `features`."""
    scenarios = tomllib.loads(pathlib.Path(__file__).with_name("scenarios.toml").read_text())["scenario"]
    unknown = {*features, *(each["requires"] for each in scenarios if "requires" in each)} - set(FEATURES)
    check(not unknown, f"unknown features: {unknown}")
    scenarios = [each for each in scenarios if "requires" not in each or each["requires"] in features]
    return pytest.mark.parametrize("scenario", scenarios, ids=lambda scenario: scenario["name"])
