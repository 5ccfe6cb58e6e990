"""Loads the fixtures and the options that all system tests share."""

import pytest

pytest.register_assert_rewrite("harness")

pytest_plugins = ["harness.binaries", "harness.children", "harness.fixtures"]
