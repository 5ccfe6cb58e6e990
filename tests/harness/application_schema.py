"""Generates the schema of a realistic application: 200 tables and 400 indexes, with foreign keys, triggers and views.

The workloads use only the four core tables. The other tables, which are empty, small or large, reveal costs that grow
with the size of the schema. `vendor` is "postgresql" for PostgreSQL's dialect, and anything else for SQLite's.
"""

from harness.loadgen import NUMBERS

AUTHORS = 200
CATEGORIES = 10
ARTICLES = 5_000
OTHER_TABLES = 196
# The other tables form modules of this size, each with a chain of foreign keys, a trigger and a view.
MODULE_TABLES = 14
LARGE_ROWS = 2_000
SMALL_ROWS = (0, 3, 20, 150, 0, 600)
TIMESTAMP = "'2026-01-01 12:00:00'"


def define_table(name, columns, indexes, rows, values):
    """`values` computes the columns after `id` from the row number `k`."""
    yield f"CREATE TABLE {name} (id INTEGER PRIMARY KEY, {columns})"
    for number, key in enumerate(indexes):
        yield f"CREATE INDEX {name}_index{number} ON {name} ({key})"
    if rows:
        yield f"INSERT INTO {name} {NUMBERS.format(rows)} SELECT k, {values} FROM number"


def define_reference(column, table):
    return f"{column} INTEGER REFERENCES {table} DEFERRABLE INITIALLY DEFERRED"


def define_trigger(vendor, table, action):
    name = f"{table}_inserted"
    head = f"CREATE TRIGGER {name} AFTER INSERT ON {table} FOR EACH ROW"
    if vendor == "postgresql":
        yield f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN {action}; RETURN NULL; END'"
        yield f"{head} EXECUTE FUNCTION {name}()"
    else:
        yield f"{head} BEGIN {action}; END"


def define_core_tables(vendor="sqlite"):
    """Yields the statements that create and fill the tables of the workloads."""
    for name, rows in (("author", AUTHORS), ("category", CATEGORIES)):
        yield from define_table(name, "name TEXT, slug TEXT", ("name", "slug"), rows, f"'Name ' || k, '{name}-' || k")
    author = define_reference("author_id", "author")
    category = define_reference("category_id", "category")
    timestamp_type = "TIMESTAMPTZ" if vendor == "postgresql" else "DATETIME"
    yield from define_table(
        "article",
        f"{author}, {category}, title VARCHAR(100), summary TEXT, published_at {timestamp_type}, is_public BOOL, "
        "views INTEGER, replies INTEGER",
        ("author_id", "category_id, id"),
        ARTICLES,
        f"1 + k % {AUTHORS}, 1 + k % {CATEGORIES}, 'Article ' || k, '{'Lorem ipsum. ' * 10}', {TIMESTAMP}, TRUE, 0, 0",
    )
    article = define_reference("article_id", "article")
    yield from define_table("reply", f"{article}, {author}, body TEXT", ("article_id", "author_id"), 0, None)
    yield from define_trigger(vendor, "reply", "UPDATE article SET replies = replies + 1 WHERE id = NEW.article_id")


def define_module(vendor, module):
    names = [f"module{module}_table{number}" for number in range(MODULE_TABLES)]
    parent, parent_rows = names[0], LARGE_ROWS
    for number, name in enumerate(names):
        rows = SMALL_ROWS[number % len(SMALL_ROWS)] if number else LARGE_ROWS
        yield from define_table(
            name,
            f"{define_reference('parent_id', parent)}, name VARCHAR(100) NOT NULL, status INTEGER CHECK (status >= 0), "
            "amount INTEGER DEFAULT 0, note TEXT, created_at TIMESTAMP, updated_at TIMESTAMP",
            ("parent_id", "status, name"),
            rows,
            f"1 + k % {parent_rows}, 'Name ' || k, k % 5, k, NULL, {TIMESTAMP}, {TIMESTAMP}",
        )
        if rows:
            parent, parent_rows = name, rows
    root, child = names[:2]
    yield from define_trigger(vendor, child, f"UPDATE {root} SET amount = amount + NEW.amount WHERE id = NEW.parent_id")
    yield f"CREATE VIEW {child}_view AS SELECT c.id, r.name FROM {child} c JOIN {root} r ON r.id = c.parent_id"


def define_all_tables(vendor="sqlite"):
    """Yields the statements that create and fill the whole schema."""
    yield from define_core_tables(vendor)
    for module in range(OTHER_TABLES // MODULE_TABLES):
        yield from define_module(vendor, module)
