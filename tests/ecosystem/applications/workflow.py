"""The command line that each application's program provides to `run`.

    PROGRAM set-up         Creates the schema, and runs the steps that are needed only once.
    PROGRAM work NUMBER    Repeats a round of work until the end of input. After each round, prints a line of JSON:
                           {"receipt": VALUE}, which describes the stored result, or {"error": TEXT}.
    PROGRAM verify         Reads a JSON list of receipts, and fails unless the database contains each result.

The database is in the environment variable DATABASE_URL. Files belong in the current directory.
"""

import itertools
import json
import logging
import os
import select
import sys
import traceback

DATABASE_URL = os.environ["DATABASE_URL"]


def repeat(run_round, worker):
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0)[0]:
            return
        try:
            outcome = {"receipt": run_round(f"w{worker}r{number}")}
        except Exception as error:
            traceback.print_exc()
            # Optuna and MLflow wrap the driver's exception in a general one.
            while error.__cause__:
                error = error.__cause__
            outcome = {"error": f"{type(error).__name__}: {error}"}
        print(json.dumps(outcome), flush=True)


def main(set_up, start_worker, verify):
    """`start_worker(number)` returns a function that runs one round with a unique name, and returns its receipt."""
    logging.basicConfig()
    match sys.argv[1:]:
        case ["set-up"]:
            set_up()
        case ["work", worker]:
            repeat(start_worker(worker), worker)
        case ["verify"]:
            verify(json.load(sys.stdin))
        case _:
            sys.exit(__doc__)
