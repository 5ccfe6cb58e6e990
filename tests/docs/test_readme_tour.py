"""Checks that the README and the tutorial work exactly as printed.

Runs the commands of each page in a clone of the current commit, with the real Cargo, and compares their output
with the page. Before each page, the clone is cleaned of everything except the build. `cargo test -p quorlited --test
system` runs the same pages with prebuilt programs. Only the README's `cargo test` is skipped, because CI
runs it separately.

Each page runs in its own network and PID namespaces, so its ports are free and no process outlives it. Dependencies are
therefore downloaded first. The clone shares this checkout's target/.
"""

import os
import shlex
import subprocess
import time

import pytest

from harness.cluster import ROOT
from harness.pages import BLOCK, matches

pytestmark = pytest.mark.docs


PAGES = ["README.md", "docs/getting-started/tutorial.md"]
UNSHARE = [
    "unshare",
    "--user",
    "--map-root-user",
    "--net",
    "--mount",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
]

# The reader leaves `cargo run` running and continues in a second terminal when the node has started.
FIRST_TERMINAL = """{{ {commands}}} &
disown
until curl -sf -o /dev/null localhost:4001/readyz; do kill -0 $!; sleep 0.2; done
"""


def read_blocks(page):
    """Returns the commands of each block with their expected output, which is empty if the page shows none."""
    return [block for block in BLOCK.findall(page.read_text()) if not block[0].startswith("cargo test")]


def build_script(blocks, directory):
    """Returns a Bash script that runs the blocks and writes the output of each to a numbered file."""
    script = "set -eu\nip link set lo up\n"
    for number, (commands, _) in enumerate(blocks):
        script += f"exec >{shlex.quote(str(directory))}/{number}.txt\n"
        script += FIRST_TERMINAL.format(commands=commands) if commands.startswith("cargo run") else commands
    return script


@pytest.fixture(scope="module")
def clone(tmp_path_factory):
    probe = subprocess.run([*UNSHARE, "true"], capture_output=True, text=True)
    if probe.returncode != 0:
        pytest.skip(f"requires user namespaces: {probe.stderr.strip()}")
    path = tmp_path_factory.mktemp("clone")
    subprocess.run(["git", "clone", "--quiet", ROOT, path], check=True)
    (ROOT / "target").mkdir(exist_ok=True)
    (path / "target").symlink_to(ROOT / "target")
    return path


@pytest.mark.parametrize("page", PAGES)
def test_page(page, clone, tmp_path):
    # Keep only the build of the previous page. In a new clone, Cargo would compile the workspace again.
    subprocess.run(["git", "clean", "-qfdx", "--exclude=/target"], cwd=clone, check=True)
    blocks = read_blocks(clone / page)
    subprocess.run(["cargo", "fetch", "--locked", "--quiet"], cwd=clone, check=True)

    env = {**os.environ, "CARGO_NET_OFFLINE": "true"}
    # The pages expect the programs in target/debug.
    env.pop("CARGO_TARGET_DIR", None)
    began = time.monotonic()
    done = subprocess.run(
        [*UNSHARE, "bash", "-c", build_script(blocks, tmp_path)],
        cwd=clone,
        env=env,
        text=True,
        stdin=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        check=False,
    )
    outputs = [path.read_text() for number in range(len(blocks)) if (path := tmp_path / f"{number}.txt").exists()]
    last = blocks[len(outputs) - 1][0] if outputs else ""
    assert done.returncode == 0, f"{page}: exit status {done.returncode} in\n{last}{done.stderr[-4000:]}"
    for (commands, expected), output in zip(blocks, outputs):
        assert not expected or matches(expected, output), (
            f"{page}:\n{commands}printed:\n{output}\nexpected:\n{expected}"
        )
    print(f"{page}: {len(blocks)} blocks in {time.monotonic() - began:.0f} s")
