"""Celery: the database is both the broker and the result backend. `run` starts `celery worker` for this module."""

import celery
from workflow import DATABASE_URL, main

RESULT_TIMEOUT_S = 120

app = celery.Celery("celery_tasks", broker=f"sqla+{DATABASE_URL}", backend=f"db+{DATABASE_URL}")


@app.task
def append(text, suffix):
    return text + suffix


def set_up():
    # Celery creates its tables on first use, which fails on any database if several processes do so concurrently.
    append.delay("set", "-up").ready()


def start_worker(_number):
    def run_tasks(name):
        # The second task of each chain is sent by the Celery worker that has run the first.
        chains = {f"{name}-{n}": (append.s(name, "-") | append.s(str(n))).delay() for n in range(4)}
        for expected, result in chains.items():
            assert result.get(timeout=RESULT_TIMEOUT_S) == expected
        return {result.id: expected for expected, result in chains.items()}

    return run_tasks


def verify(receipts):
    for receipt in receipts:
        for task_id, expected in receipt.items():
            assert app.AsyncResult(task_id).result == expected, task_id


if __name__ == "__main__":
    main(set_up, start_worker, verify)
