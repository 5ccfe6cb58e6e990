"""A Django test runner that writes the outcome of each test to the file named in SUITE_REPORT."""

import json
import os
import pathlib
import unittest

from django.test.runner import DiscoverRunner


class RecordingResult(unittest.TextTestResult):
    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self.passed = []

    def addSuccess(self, test):
        super().addSuccess(test)
        self.passed.append(test.id())


class ReportingRunner(DiscoverRunner):
    def get_resultclass(self):
        return RecordingResult

    def suite_result(self, suite, result, **kwargs):
        outcomes = dict.fromkeys(result.passed)
        for test, traceback in result.failures + result.errors:
            outcomes[getattr(test, "test_case", test).id()] = traceback.strip().splitlines()[-1]
        for test, reason in result.skipped:
            outcomes.setdefault(test.id(), f"skipped: {reason}")
        pathlib.Path(os.environ["SUITE_REPORT"]).write_text(json.dumps(outcomes))
        return super().suite_result(suite, result, **kwargs)
