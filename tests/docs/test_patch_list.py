"""The list of SQLite patches, to which the README links, names exactly the patches other than backports."""

import re

import pytest

from harness.cluster import ROOT


@pytest.mark.quick
def test_every_patch_is_listed():
    page = (ROOT / "docs/reference/compatibility.md").read_text()
    table = page.partition("| Library | Purpose | Patches |")[2].partition("\n\n")[0]
    listed = []
    for library, names in re.findall(r"^\| (\S+) \| .* \| (`.*`) \|$", table, re.MULTILINE):
        listed += [f"{library.lower()}/{name}.patch" for name in re.findall(r"`(.*?)`", names)]
    directory = ROOT / "crates/patched-sqlite/patches"
    assert sorted(listed) == sorted(str(path.relative_to(directory)) for path in directory.glob("sqlite*/*.patch"))
