"""The scheduled workflow runs every long group, or states why it does not."""

import configparser
import re

import pytest
import yaml

from harness.cluster import ROOT

pytestmark = pytest.mark.quick


def test_workflow_names_every_group():
    settings = configparser.ConfigParser()
    settings.read(ROOT / "pytest.ini")
    groups = re.findall(r"^(\w+):", settings["pytest"]["markers"], re.MULTILINE)
    workflow = (ROOT / ".github/workflows/long.yml").read_text()
    scheduled = yaml.safe_load(workflow)["jobs"]["test"]["strategy"]["matrix"]["group"]
    omitted = re.findall(r"# - (\w+):", workflow)
    assert sorted(["quick", *scheduled, *omitted]) == sorted(groups)
