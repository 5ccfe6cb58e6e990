"""Extracts the commands of a documentation page, and compares their output with the page."""

import re
import textwrap

# A block of commands, and the block of expected output that may follow it.
BLOCK = re.compile(r"^```sh(?:,ignore)?\n(.*?)^```\n(?:\n```\n(.*?)^```\n)?", re.DOTALL | re.MULTILINE)


def find_section_blocks(page, heading):
    """Returns the commands and the expected output of each block below a heading, including the blocks in lists."""
    section = page.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    unindented = re.sub(
        r"^( +)```.*?^\1```\n", lambda block: textwrap.dedent(block[0]), section, flags=re.DOTALL | re.MULTILINE
    )
    return BLOCK.findall(unindented + "\n")


def matches(expected, output):
    """Compares like the page tests do: line breaks are ignored, and `…` matches anything."""
    pattern = ".*".join(map(re.escape, expected.replace("\n", "").split("…")))
    return re.fullmatch(pattern, output.replace("\n", "")) is not None
