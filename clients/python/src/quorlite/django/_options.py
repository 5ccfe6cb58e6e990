"""Translates an entry of `settings.DATABASES` to the options of `quorlite.connect()`."""

from collections.abc import Mapping
from typing import Any

_BACKEND_OPTIONS = ("transaction_mode", "init_command")


def make_driver_options(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the keyword arguments for `connect()`. A `PASSWORD` without a `USER` is a token."""
    options = {name: value for name, value in settings["OPTIONS"].items() if name not in _BACKEND_OPTIONS}
    if settings["USER"]:
        options.update(user=settings["USER"], password=settings["PASSWORD"])
    elif settings["PASSWORD"]:
        options.update(token=settings["PASSWORD"])
    return options
