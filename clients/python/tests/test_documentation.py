"""Runs the examples of the Python and SQLAlchemy pages, as printed except for their ports."""

import os
import re

from secure_node import TOKEN
from support import read_example_file, read_examples, run_python

PAGE = "docs/connecting/python.md"
SQLALCHEMY_PAGE = "docs/connecting/sqlalchemy.md"


def test_examples(quorlite_url, secure_node):
    # A block that starts with a file name is not part of the pages' one program.
    examples = read_examples(PAGE) + read_examples(SQLALCHEMY_PAGE)
    blocks = [(code, output) for code, output in examples if not re.match(r"# \w+\.py\n", code)]
    program = "".join(code for code, _ in blocks).replace("localhost:4443", secure_node.address)
    program = re.sub("localhost:40[01]1", quorlite_url.removeprefix("http://"), program)
    printed = run_python("-c", program, cwd=secure_node.directory, env={**os.environ, "DATABASE_TOKEN": TOKEN})
    assert printed == "".join(output for _, output in blocks)


def test_pytest_example(tmp_path):
    (tmp_path / "test_users.py").write_text(read_example_file(PAGE, "test_users.py"))
    assert "2 passed" in run_python("-m", "pytest", cwd=tmp_path)
