"""SQLAlchemy over sqlalchemy-rqlite, for failover.py."""

from sqlalchemy import create_engine

from cluster_link import PASSWORD, USER


class sqlalchemy:
    def __init__(self, url, _token):
        user = f"{USER}:{PASSWORD}@" if USER else ""
        self.engine = create_engine(f"rqlite+pyrqlite://{user}{url.removeprefix('http://')}/")

    def run(self, sql, args):
        with self.engine.begin() as connection:
            result = connection.exec_driver_sql(sql, args)
            return [tuple(row) for row in result] if sql.startswith("SELECT") else []
