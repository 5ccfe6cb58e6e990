"""pyrqlite, for failover.py and the test with a full disk."""

import pyrqlite.dbapi2 as dbapi2

from cluster_link import PASSWORD, USER, split


class pyrqlite:
    def __init__(self, url, _token):
        host, port = split(url.removeprefix("http://"))
        self.connection = dbapi2.connect(host=host, port=port, user=USER, password=PASSWORD)

    def run(self, sql, args):
        return [tuple(row) for row in self.connection.execute(sql, args).fetchall()]


class executemany(pyrqlite):
    """Writes with `executemany`, which ignores the errors in a response with status 200."""

    def run(self, sql, args):
        if sql.startswith("SELECT"):
            return super().run(sql, args)
        self.connection.cursor().executemany(sql, [args])
        return []
