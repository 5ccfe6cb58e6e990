"""libSQL's packages for Python: `libsql`, `turso_serverless`, SQLAlchemy with its dialect, and `libsql_client`."""


class DatabaseApi:
    """A DB-API connection, on which a write implicitly begins a transaction."""

    def __init__(self, connection):
        self.connection = connection
        self.in_transaction = False

    def run(self, sql, args):
        try:
            cursor = self.connection.execute(sql, args)
            rows = cursor.fetchall() if cursor.description else []
        except Exception:
            if not self.in_transaction:
                self.connection.rollback()
            raise
        if not self.in_transaction:
            self.connection.commit()
        return rows

    def begin(self):
        self.in_transaction = True

    def commit(self):
        self.connection.commit()
        self.in_transaction = False

    def rollback(self):
        self.in_transaction = False
        self.connection.rollback()


def libsql(url, token):
    import libsql

    return DatabaseApi(libsql.connect(url, auth_token=token))


def libsql_autocommit(url, token):
    import libsql

    return DatabaseApi(libsql.connect(url, auth_token=token, isolation_level=None))


def turso_serverless(url, token):
    import turso_serverless

    return DatabaseApi(turso_serverless.connect(url, auth_token=token))


class sqlalchemy:
    """One connection of an engine."""

    def __init__(self, url, token):
        from sqlalchemy import create_engine

        scheme, address = url.split("://")
        secure = "true" if scheme == "https" else "false"
        engine = create_engine(f"sqlite+libsql://{address}?secure={secure}", connect_args={"auth_token": token})
        self.connection = engine.connect()
        self.transaction = None

    def run(self, sql, args):
        try:
            result = self.connection.exec_driver_sql(sql, args)
            rows = [tuple(row) for row in result] if result.returns_rows else []
            if self.transaction is None:
                self.connection.commit()
        except Exception:
            if self.transaction is None:
                self.connection.rollback()
            raise
        return rows

    def begin(self):
        self.transaction = self.connection.begin()

    def commit(self):
        self.transaction.commit()
        self.transaction = None

    def rollback(self):
        transaction, self.transaction = self.transaction, None
        transaction.rollback()


class libsql_client:
    """The deprecated client over a WebSocket. It does not support transactions over HTTP."""

    def __init__(self, url, token):
        from libsql_client import create_client_sync

        self.client = create_client_sync(url.replace("http", "ws"), auth_token=token or None)
        self.transaction = None

    def run(self, sql, args):
        return [tuple(row) for row in (self.transaction or self.client).execute(sql, args).rows]

    def begin(self):
        self.transaction = self.client.transaction()

    def commit(self):
        self.transaction.commit()
        self.transaction = None

    def rollback(self):
        transaction, self.transaction = self.transaction, None
        transaction.rollback()


class libsql_client_http:
    """The deprecated client over HTTP."""

    def __init__(self, url, token):
        from libsql_client import create_client_sync

        self.client = create_client_sync(url, auth_token=token or None)

    def run(self, sql, args):
        return [tuple(row) for row in self.client.execute(sql, args).rows]
