"""rqdb, for failover.py."""

from rqdb import connect


class rqdb:
    def __init__(self, url, _token):
        self.connection = connect([url.removeprefix("http://")], log=False, timeout=60)

    def run(self, sql, args):
        return self.connection.cursor().execute(sql, args).results or []
