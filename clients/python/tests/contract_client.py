"""Runs the commands of tests/contract on the driver. The argument is `blocking` or `asyncio`."""

import asyncio
import json
import sys

from support import BlockingFacade

import quorlite

OUTCOMES = {
    quorlite.RetryTransactionError: "retry",
    quorlite.UnavailableError: "unavailable",
    quorlite.OutcomeUnknownError: "unknown",
    quorlite.ResultLostError: "result_lost",
}


def main():
    loop, db = asyncio.new_event_loop(), None
    for line in sys.stdin:
        reply = {"outcome": "ok"}
        try:
            match json.loads(line):
                case {"connect": url} if sys.argv[1] == "asyncio":
                    db = BlockingFacade(loop, loop.run_until_complete(quorlite.aio.connect(url, autocommit=True)))
                case {"connect": url}:
                    db = quorlite.connect(url, autocommit=True)
                case {"execute": sql}:
                    reply["rows"] = db.execute(sql).fetchall()
                case {"close": True}:
                    db.close()
        except quorlite.Error as error:
            reply = {"outcome": OUTCOMES.get(type(error), "error"), "message": str(error)}
        print(json.dumps(reply), flush=True)


if __name__ == "__main__":
    main()
