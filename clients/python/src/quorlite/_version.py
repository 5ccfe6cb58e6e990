"""The SQL dialect, which the blocking and the asyncio module both report."""

paramstyle = "qmark"

# The oldest SQLite version in any Quorlite release. For the version of your cluster, run `SELECT sqlite_version()`.
sqlite_version_info = (3, 54, 1)
sqlite_version = ".".join(map(str, sqlite_version_info))
