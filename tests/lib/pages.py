"""Extracts the commands of a documentation page, and compares their output with the page."""

import re

# A block of commands, and the block of expected output that may follow it.
BLOCK = re.compile(r"^```sh(?:,ignore)?\n(.*?)^```\n(?:\n```\n(.*?)^```\n)?", re.DOTALL | re.MULTILINE)


def matches(expected, output):
    """Compares like the page tests do: line breaks are ignored, and `…` matches anything."""
    pattern = ".*".join(map(re.escape, expected.replace("\n", "").split("…")))
    return re.fullmatch(pattern, output.replace("\n", "")) is not None
