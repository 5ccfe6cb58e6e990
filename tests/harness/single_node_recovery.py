"""Follows the runbook's "Restore a single node", for the tests of the systemd service and of the container image."""

import json
import shlex

from harness.cluster import ROOT, wait_for
from harness.pages import find_section_blocks, matches

RUNBOOK = ROOT / "docs/operations/disaster-recovery.md"
BLOCKS = find_section_blocks(RUNBOOK.read_text(), "Restore a single node")
CHECK_ARCHIVE, RESTORE_SERVICE, RESTORE_CONTAINER, CHECK_RESULT = BLOCKS
PAGE_BYTES = 4096


def make_backup_config(directory):
    """Returns an -auto-backup file that archives the log in `directory`."""
    location = {"dir": directory, "name": "main.sqlite.gz"}
    return json.dumps({"type": "file", "interval": "24h", "continuous": True, "sub": location})


def check_recovery(run, corrupt_page, restore_block):
    """Corrupts a running node that archives its log, and checks that the runbook brings back every write.

    `run` runs a shell script in which `quorlite` reaches the node, and returns its output. `corrupt_page` stops the node,
    overwrites the page with the given number, and starts the node again.
    """

    def query(sql):
        return run(f"quorlite --csv -e {shlex.quote(sql)}").split()[-1]

    def is_archived():
        applied = run("quorlite status store.raft.applied_index")
        return run("quorlite status auto_backups.archive.last_index") == applied

    query("CREATE TABLE reading(value); CREATE TABLE later(value); INSERT INTO reading VALUES(1), (2) RETURNING 1")
    corrupt_page(int(query("SELECT rootpage FROM sqlite_schema WHERE name = 'reading'")))
    assert "failed its checksum" in run("quorlite -e 'SELECT * FROM reading' 2>&1 || true")
    query("INSERT INTO later VALUES(4) RETURNING 1")
    wait_for(is_archived, "the log archive")
    wait_for(lambda: "database_corrupt" in run("quorlite doctor || true"), "the problem")

    # `doctor` fails in the first block, because it reports the corruption.
    for prelude, (commands, expected) in (("set +e\n", CHECK_ARCHIVE), ("", restore_block), ("", CHECK_RESULT)):
        printed = run(prelude + commands)
        assert not expected or matches(expected, printed), f"{commands} printed {printed}"
    assert query("SELECT sum(value) FROM (SELECT * FROM reading UNION ALL SELECT * FROM later)") == "7"


def make_corruption_command(data, page):
    """Returns a command that overwrites a page of the database in the directory `data`."""
    return f"dd if=/dev/zero of={data}/db.sqlite bs={PAGE_BYTES} seek={page - 1} count=1 conv=notrunc"
