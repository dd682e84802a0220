"""
Records the outcome of each test as a JSON line in the file SUITE_OUTCOMES. If SUITE_SELECTION is set, it names a JSON
file with the tests to run. This module is also a pytest plugin.
"""
import json
import os
import re
from pathlib import Path

_selection = os.environ.get("SUITE_SELECTION")
SELECTED = set(json.loads(Path(_selection).read_text())) if _selection else None


def is_selected(test):
    return SELECTED is None or test in SELECTED


def record(test, outcome):
    with open(os.environ["SUITE_OUTCOMES"], "a") as file:
        print(json.dumps([test, outcome]), file=file)


def name_of(node):
    """SQLAlchemy adds the server's version to the name of a test class."""
    return re.sub(r"_postgresql\+psycopg2[_\d]*", "", node.nodeid)


def pytest_collection_finish(session):
    session.items[:] = [item for item in session.items if is_selected(name_of(item))]


def pytest_runtest_logreport(report):
    if report.when == "call" or not report.passed:
        record(name_of(report), report.outcome)
