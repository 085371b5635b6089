"""Runs kazoo's own tests with pytest, and speaks the line protocol of case_lines.ts."""
import contextlib
import os
import sys

import kazoo
import pytest

TESTS = os.path.join(os.path.dirname(kazoo.__file__), "tests")
# The first builds kazoo's docs. The others repeat the client's tests under libraries that are not installed.
LEFT_OUT = ["test_build.py", "test_eventlet_handler.py", "test_gevent_handler.py"]
LINES = os.fdopen(os.dup(1), "w", buffering=1)


def name_of(node_id):
    return node_id.split("/")[-1].replace(".py", "").replace("::", ".").replace(" ", "_")


class Cases:
    def __init__(self, wanted):
        self.wanted = wanted

    def pytest_collection_modifyitems(self, items):
        if self.wanted is None:
            for item in items:
                print(name_of(item.nodeid), file=LINES)
        items[:] = [item for item in items if name_of(item.nodeid) in (self.wanted or ())]

    def pytest_runtest_logreport(self, report):
        if report.when != "call" and report.passed:
            return
        outcome = {"passed": "pass", "failed": "fail", "skipped": "skip"}[report.outcome]
        reason = ""
        if report.skipped:
            reason = report.longrepr[2]
        elif report.failed:
            reason = report.longrepr.reprcrash.message.splitlines()[0]
        print(f"case {name_of(report.nodeid)} {outcome} {round(report.duration * 1000)} {reason}", file=LINES)


wanted = None
if "--names" in sys.argv:
    with open(sys.argv[sys.argv.index("--names") + 1]) as names:
        wanted = set(names.read().split())
ignored = [f"--ignore={os.path.join(TESTS, name)}" for name in LEFT_OUT]
with contextlib.redirect_stdout(sys.stderr):
    pytest.main(["-p", "no:cacheprovider", "-q", "-s", "--timeout=120", TESTS, *ignored], plugins=[Cases(wanted)])
