"""Retries writes across a failover.

Each retry goes to the next node with the same idempotency key, so the write is applied exactly once. See
docs/connecting/retries.md for the complete contract.

usage: python3 client.py ROWS URL…     inserts ROWS rows into the table `visits`, one at a time
"""

import http.client
import json
import sys
import time
import urllib.error
import urllib.request
import uuid


def execute(nodes, *statements, timeout_s=30):
    """Runs the statements exactly once and returns their results. Raises RuntimeError if one fails."""
    body = json.dumps(statements).encode()
    headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4()), "X-Quorlite-Attempt": "first"}
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        try:
            request = urllib.request.Request(f"{nodes[0]}/db/execute", body, headers)
            with urllib.request.urlopen(request, timeout=10) as response:
                reply = json.load(response)
            if reply.get("code") not in ("not_appended", "outcome_unknown"):
                errors = [part["error"] for part in [reply, *reply["results"]] if "error" in part]
                if errors:
                    raise RuntimeError(errors[0])
                return reply["results"]
            is_unknown = reply["code"] == "outcome_unknown"
        except urllib.error.HTTPError as error:
            if error.code not in (502, 503, 504):
                raise RuntimeError(f"{error.code}: {error.read().decode()}") from error
            is_unknown = error.code != 503
        except (OSError, http.client.HTTPException):
            is_unknown = True  # The node is unreachable, or the connection dropped. Try the next node.
        if is_unknown:
            headers["X-Quorlite-Attempt"] = "resend"
        nodes.append(nodes.pop(0))
        time.sleep(0.1)
    raise TimeoutError("no node responded before the timeout")


if __name__ == "__main__":
    rows, nodes = int(sys.argv[1]), sys.argv[2:]
    for row in range(rows):
        execute(nodes, ["INSERT INTO visits(who) VALUES(?)", row])
