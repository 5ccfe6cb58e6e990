"""The settings for Django's own tests. They equal its `test_sqlite`, apart from the engine and the test runner."""

import os

ENGINE = os.environ["SUITE_ENGINE"]
# Nothing listens at these URLs. The tests use ephemeral nodes.
URLS = {"default": "http://127.0.0.1:1", "other": "http://127.0.0.1:2"}

DATABASES = {alias: {"ENGINE": ENGINE, "NAME": url if "quorlite" in ENGINE else ""} for alias, url in URLS.items()}
SECRET_KEY = "django_tests_secret_key"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
TEST_RUNNER = "suite_runner.ReportingRunner"
