"""pandas: replaces a table, reads a large result, and then appends batches from several processes."""

import numpy as np
import pandas as pd
import sqlalchemy
from pandas.testing import assert_frame_equal
from workflow import DATABASE_URL, main

TABLE_ROWS = 10_000
# With notes of this length, the table exceeds the limit of 32 MiB for a result inside a transaction.
NOTE_LENGTH = 4_000
BATCH_ROWS = 200

engine = sqlalchemy.create_engine(DATABASE_URL)


def make_frame(batch, rows):
    numbers = np.arange(rows)
    return pd.DataFrame(
        {
            "batch": batch,
            "number": numbers,
            "price": np.where(numbers % 7 == 0, np.nan, numbers / 3),
            "is_even": numbers % 2 == 0,
            "time": pd.date_range("2026-01-01", periods=rows, freq="s", unit="us"),
            "note": [f"ünïcödé 'row' {number:030}" for number in numbers],
        }
    )


def set_up():
    frame = make_frame("sales", TABLE_ROWS)
    frame.head().to_sql("sales", engine, index=False)
    frame.to_sql("sales", engine, index=False, if_exists="replace")
    chunks = pd.read_sql_table("sales", engine, chunksize=3_000)
    assert_frame_equal(pd.concat(chunks, ignore_index=True), frame)

    with engine.begin() as connection:
        connection.exec_driver_sql(f"UPDATE sales SET note = printf('%.{NOTE_LENGTH}c', 'x')")
    assert_frame_equal(pd.read_sql_table("sales", engine), frame.assign(note="x" * NOTE_LENGTH))

    frame.head(0).set_index("batch").to_sql("batches", engine)


def start_worker(_number):
    def append_batch(name):
        make_frame(name, BATCH_ROWS).to_sql("batches", engine, index=False, if_exists="append")
        found = pd.read_sql_query("SELECT number FROM batches WHERE batch = ?", engine, params=(name,))
        assert sorted(found["number"]) == list(range(BATCH_ROWS))
        return name

    return append_batch


def verify(names):
    counts = pd.read_sql_query("SELECT batch, count(*) AS n FROM batches GROUP BY batch", engine, index_col="batch")
    assert set(names) <= set(counts.index)
    assert (counts["n"] == BATCH_ROWS).all(), counts


if __name__ == "__main__":
    main(set_up, start_worker, verify)
