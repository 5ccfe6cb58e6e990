"""Runs the `quorlite` shell for `manage.py dbshell`."""

import base64
from collections.abc import Iterable
from typing import Any

from django.db.backends.base.client import BaseDatabaseClient

from quorlite._settings import parse_settings
from quorlite.django._options import make_driver_options, make_url


class DatabaseClient(BaseDatabaseClient):
    executable_name = "quorlite"

    @classmethod
    def settings_to_cmd_args_env(
        cls, settings_dict: dict[str, Any], parameters: Iterable[str]
    ) -> tuple[list[str], dict[str, str] | None]:
        cluster = parse_settings(make_url(settings_dict), make_driver_options(settings_dict)).cluster
        args = ["quorlite", "--scheme", cluster.scheme, "--host", ",".join(map(str, cluster.addresses))]
        args += ["--prefix", f"{cluster.prefix}/"]
        for name in ("ca_cert", "client_cert", "client_key"):
            if path := getattr(cluster.tls, name, None):
                args += [f"--{name.replace('_', '-')}", path]
        # Secrets go into the environment, because other users can see the command line.
        env = None
        scheme, _, credentials = (cluster.authorization or "").partition(" ")
        if scheme == "Bearer":
            env = {"QUORLITE_TOKEN": credentials}
        elif scheme == "Basic":
            user, _, password = base64.b64decode(credentials).decode().partition(":")
            args += ["--user", user]
            env = {"QUORLITE_PASSWORD": password}
        return [*args, *parameters], env
