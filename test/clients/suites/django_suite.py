"""The settings and the test runner for Django's own suite. libpq's environment variables name the server."""
import os
import unittest

from django.contrib.postgres.operations import BloomExtension, CreateExtension
from django.test.runner import DiscoverRunner
from outcomes import is_selected, record

DATABASES = {
    alias: {"ENGINE": "django.db.backends.postgresql", "NAME": f"{os.environ['PGDATABASE']}_{alias}"}
    for alias in ["default", "other"]
}
SECRET_KEY = "only for tests"
USE_TZ = False
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
TEST_RUNNER = "django_suite.Runner"


def create_if_available(self, app_label, schema_editor, *states):
    # Tests count the queries on Django's cursors, so this one uses the driver's.
    with schema_editor.connection.connection.cursor() as cursor:
        cursor.execute("SELECT 1 FROM pg_available_extensions WHERE name = %s", [self.name])
        if cursor.fetchone():
            CreateExtension.database_forwards(self, app_label, schema_editor, *states)


# Without the extension `bloom`, only the tests that use it should fail, and not the setup of the whole suite.
BloomExtension.database_forwards = create_if_available


class Result(unittest.TextTestResult):
    def addSuccess(self, test):
        super().addSuccess(test)
        record(test.id(), "passed")

    def stopTestRun(self):
        super().stopTestRun()
        for outcome, tests in [("skipped", self.skipped), ("failed", self.failures + self.errors)]:
            for test, _ in tests:
                # A subtest counts as the test that contains it.
                record(getattr(test, "test_case", test).id(), outcome)


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result

    def build_suite(self, *args, **kwargs):
        return self.test_suite(test for test in super().build_suite(*args, **kwargs) if is_selected(test.id()))
