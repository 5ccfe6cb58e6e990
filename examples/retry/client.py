"""Retries writes across a failover.

Each retry goes to the next node with the same idempotency key, so the write is applied exactly once. See
docs/internals/retries.md for the complete contract.

usage: python3 client.py ROWS URL…     inserts ROWS rows into the table `visits`, one at a time
"""

import http.client
import json
import sys
import time
import urllib.error
import urllib.request
import uuid


def send(url, body, headers):
    """Makes one attempt. Returns the next step and the body of the response."""
    try:
        try:
            response = urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=10)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            gateway_step = "resend" if response.status in (502, 503, 504) else "unknown"
            return response.headers.get("X-Quorlite-Next", gateway_step), response.read().decode()
    except OSError, http.client.HTTPException:
        return "resend", ""  # The node is unreachable, or the connection dropped.


def execute(nodes, *statements, timeout_s=30):
    """Runs the statements exactly once and returns their results. Raises RuntimeError if one fails."""
    body = json.dumps(statements).encode()
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4()), "X-Quorlite-Attempt": "first"}
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        step, text = send(f"{nodes[0]}/db/execute", body, headers)
        if step == "unknown":
            raise RuntimeError(f"the write may or may not have been applied: {text}")
        if step == "done":
            reply = json.loads(text) if text.startswith("{") else {"results": [], "error": text}
            errors = [part["error"] for part in [reply, *reply["results"]] if "error" in part]
            if errors:
                raise RuntimeError(errors[0])
            return reply["results"]
        if step != "retry":
            headers["X-Quorlite-Attempt"] = "resend"
        nodes.append(nodes.pop(0))
        time.sleep(0.1)
    raise TimeoutError("no node responded before the timeout")


if __name__ == "__main__":
    rows, nodes = int(sys.argv[1]), sys.argv[2:]
    for row in range(rows):
        execute(nodes, ["INSERT INTO visits(who) VALUES(?)", row])
