"""Reads the templates and the contexts in grammar.txt, which also describes its format."""

import dataclasses
import pathlib
import re

REPEATED = re.compile(r"\{(.*?)\}")
SEPARATOR = " ;; "


@dataclasses.dataclass(frozen=True)
class Case:
    """A template in one chain of contexts."""

    # Either "query" or "script".
    kind: str
    template: str

    def generate(self, count):
        """Returns the statements with `count` repetitions."""

        def repeat(match):
            text = match[1].replace("#", "{0}").replace("@", "{1}")
            if text == match[1]:
                return text * count
            return "".join(map(text.format, range(1, count + 1), range(count), strict=True))

        return [REPEATED.sub(repeat, sql.replace("%", str(count))) for sql in self.template.split(SEPARATOR)]

    def count_repeated_tokens(self):
        """Returns the number of tokens that one repetition adds to the longest statement."""
        repeated = ("".join(REPEATED.findall(sql)) for sql in self.template.split(SEPARATOR))
        return max(len(re.findall(r"[\w#@]+|\S", text)) for text in repeated)


def read_cases():
    """Returns the cases of each template."""
    contexts, templates = [], []
    for line in pathlib.Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line and not line.startswith(("--", "rule:")):
            label, text = line.split(": ", 1)
            inner, _, outer = label.partition(" in ")
            (contexts if outer else templates).append((inner, outer, text))

    def embed(kind, template):
        if kind in ("query", "script"):
            return [Case(kind, template)]
        embedded = [(outer, text.replace("$", template)) for inner, outer, text in contexts if inner == kind]
        return [case for outer, text in embedded for case in embed(outer, text)]

    return {template: embed(kind, template) for kind, _, template in templates}
