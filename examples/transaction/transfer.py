"""Transfers money in an interactive transaction, and retries the transaction after a conflict.

usage: python3 transfer.py FROM TO AMOUNT URL
"""

import json
import sys
import urllib.error
import urllib.request


class RolledBack(Exception):
    """The transaction ended without any effect, so it is safe to run it again."""


def post(url, body=None, token=""):
    """Sends one request and returns the response body. Raises RuntimeError if the request or a statement failed."""
    headers = {"Content-Type": "application/json"}
    if token:
        headers["X-Quorlite-Transaction"] = token
    data = b"" if body is None else json.dumps(body).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, headers), timeout=30) as response:
            reply = json.load(response)
    except urllib.error.HTTPError as error:
        if error.code != 409:
            raise
        reply = json.load(error)
    # Check the code, not only the status: 409 with transaction_committed must not be retried.
    if reply.get("code") in ("transaction_conflict", "transaction_aborted"):
        raise RolledBack(reply["error"])
    errors = [part["error"] for part in [reply, *reply.get("results", [])] if "error" in part]
    if errors:
        raise RuntimeError(errors[0])
    return reply


def commit(url, token):
    """Commits. If the outcome is unknown, repeats the request, which returns the outcome of the first attempt."""
    for _ in range(10):
        try:
            return post(f"{url}/db/transaction/commit", token=token)
        except (OSError, RuntimeError) as error:
            failure = error
    raise failure


def transaction(url, work):
    """Runs `work` in a transaction, and retries after conflicts. `work` receives a function that runs a statement."""
    while True:
        token = post(f"{url}/db/transaction", {"mode": "write"})["transaction"]
        try:
            result = work(lambda *statement: post(f"{url}/db/request", [statement], token)["results"][0])
            commit(url, token)
            return result
        except RolledBack:
            continue
        except BaseException:
            post(f"{url}/db/transaction/rollback", token=token)
            raise


def transfer(url, source, destination, amount):
    def work(execute):
        [[balance]] = execute("SELECT balance FROM account WHERE id = ?", source)["values"]
        if balance < amount:
            raise ValueError(f"account {source} has only {balance}")
        execute("UPDATE account SET balance = balance - ? WHERE id = ?", amount, source)
        execute("UPDATE account SET balance = balance + ? WHERE id = ?", amount, destination)
        return balance - amount

    return transaction(url, work)


if __name__ == "__main__":
    source, destination, amount = map(int, sys.argv[1:4])
    print("left:", transfer(sys.argv[4], source, destination, amount))
