"""A table of documents with an ordinary, an external-content and a contentless FTS5 index, which triggers maintain."""

import random

from harness.cluster import Violation, check

WORDS = [f"w{number}" for number in range(20)]
INDEXES = {
    "ordinary": "text, prefix=2",
    "external": "text, content=document",
    "contentless": "text, content='', contentless_delete=1",
}
_INSERT = "".join(f"INSERT INTO {index}(rowid, text) VALUES(new.rowid, new.text);" for index in INDEXES)
_DELETE_EXTERNAL = "INSERT INTO external(external, rowid, text) VALUES('delete', old.rowid, old.text);"
SCHEMA = [
    "CREATE TABLE document(name TEXT PRIMARY KEY, text TEXT NOT NULL)",
    *(f"CREATE VIRTUAL TABLE {index} USING fts5({options})" for index, options in INDEXES.items()),
    f"CREATE TRIGGER document_insert AFTER INSERT ON document BEGIN {_INSERT} END",
    f"""CREATE TRIGGER document_update AFTER UPDATE ON document BEGIN
          UPDATE ordinary SET text = new.text WHERE rowid = old.rowid;
          UPDATE contentless SET text = new.text WHERE rowid = old.rowid;
          {_DELETE_EXTERNAL}
          INSERT INTO external(rowid, text) VALUES(new.rowid, new.text);
        END""",
    f"""CREATE TRIGGER document_delete AFTER DELETE ON document BEGIN
          DELETE FROM ordinary WHERE rowid = old.rowid;
          DELETE FROM contentless WHERE rowid = old.rowid;
          {_DELETE_EXTERNAL}
        END""",
]


def make_changes(name):
    """Returns statements that insert or update the document `name`, and sometimes delete it first."""
    text = " ".join(random.choices(WORDS, k=random.randrange(12)))
    upsert = ["INSERT INTO document VALUES(?, ?) ON CONFLICT DO UPDATE SET text = excluded.text", name, text]
    if random.random() < 0.3:
        return [["DELETE FROM document WHERE name = ?", name], upsert]
    return [upsert]


def check_search(source, query, word=None):
    """Fails unless every index finds the same documents as a scan. `query` returns the rows of a statement."""
    word = word or random.choice(WORDS)
    sources = [f"document WHERE instr(text || ' ', '{word} ')", *(f"{index}('{word}')" for index in INDEXES)]
    searches = [f"(SELECT group_concat(rowid ORDER BY rowid) FROM {rows})" for rows in sources]
    [found] = query(f"SELECT {', '.join(searches)}")
    check(len(set(found)) == 1, f"{source}: the searches for {word} differ: {found}", Violation)


def check_indexes(node):
    for word in WORDS:
        check_search(node.name, node.query, word)
