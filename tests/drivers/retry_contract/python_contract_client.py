"""Runs the commands of tests/drivers/retry_contract on the Python driver. The argument is `blocking` or `asyncio`."""

import asyncio
import inspect
import json
import sys

import quorlite

OUTCOMES = {
    quorlite.RetryTransactionError: "retry",
    quorlite.UnavailableError: "unavailable",
    quorlite.OutcomeUnknownError: "unknown",
    quorlite.ResultLostError: "result_lost",
}


def main():
    loop, db = asyncio.new_event_loop(), None
    module = quorlite.aio if sys.argv[1] == "asyncio" else quorlite

    def finish(result):
        return loop.run_until_complete(result) if inspect.isawaitable(result) else result

    for line in sys.stdin:
        reply = {"outcome": "ok"}
        try:
            match json.loads(line):
                case {"connect": url}:
                    db = finish(module.connect(url, autocommit=True))
                case {"execute": sql}:
                    reply["rows"] = finish(finish(db.execute(sql)).fetchall())
                case {"close": True}:
                    finish(db.close())
        except quorlite.Error as error:
            reply = {"outcome": OUTCOMES.get(type(error), "error"), "message": str(error)}
        print(json.dumps(reply), flush=True)


if __name__ == "__main__":
    main()
