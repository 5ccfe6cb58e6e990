"""pyrqlite, for failover.py."""

import pyrqlite.dbapi2 as dbapi2

from cluster_link import PASSWORD, USER, split


class pyrqlite:
    def __init__(self, url, _token):
        host, port = split(url.removeprefix("http://"))
        self.connection = dbapi2.connect(host=host, port=port, user=USER, password=PASSWORD)

    def run(self, sql, args):
        return [tuple(row) for row in self.connection.execute(sql, args).fetchall()]
