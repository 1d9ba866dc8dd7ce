"""The pytest side of the suite: markers, missing programs, and the files of `make test`."""

import json
import os
import subprocess
import time
import traceback
from collections import Counter
from pathlib import Path

import httpx
import pytest

from tests.support import scale
from tests.support.processes.process import WaitTimeout
from tests.support.suite import needs, tiers
from tests.support.suite.cpu import CpuMeter
from tests.support.suite.parallel import ParallelRun

TIMEOUTS = (WaitTimeout, TimeoutError, subprocess.TimeoutExpired, httpx.TimeoutException)

MAX_WORKERS = 8
"""Each worker starts a PostgreSQL of its own."""

TESTS_PER_WORKER = 10

_LEFT_OUT = pytest.StashKey[Counter[str]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("tocsin")
    group.addoption("--exhaustive", action="store_true", help="include the exhaustive matrices")
    group.addoption("--tier", choices=list(tiers.BUDGETS), help="run only this tier, not both")
    group.addoption("--parallel", action="store_true", help="run the tests on all cores")
    group.addoption("--install", action="store_true", help="install what the tests need")
    group.addoption("--plan", type=Path, help="write the selected tests here")
    group.addoption("--only", type=Path, help="run only the tests in this JSON list")
    group.addoption("--results", type=Path, help="append the outcome of each test phase here")


def pytest_configure(config: pytest.Config) -> None:
    needs.extend_path()
    scale.exhaustive = config.getoption("exhaustive")
    if only := config.getoption("only"):
        config.pluginmanager.register(Only(config.rootpath, json.loads(only.read_text())))
    if results := config.getoption("results"):
        config.pluginmanager.register(CpuTimes())
        config.pluginmanager.register(Results(results))


def needs_of(item: pytest.Item) -> set[str]:
    """The names in its ``needs`` markers, and PostgreSQL if a fixture or parameter names that."""
    names = {name for marker in item.iter_markers("needs") for name in marker.args}
    if unknown := names - set(needs.NEEDS):
        raise pytest.UsageError(
            f"{item.nodeid} needs {unknown}: add it to tests/support/suite/needs.py"
        )
    if "postgres" in [*item.fixturenames, *_string_parameters(item)]:
        names.add("postgres")
    return names | {"linux"} if names & {"root", "user-namespaces"} else names


def _string_parameters(item: pytest.Item) -> set[str]:
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return {value for value in values if isinstance(value, str)}


def _case_id(item: pytest.Item) -> str | None:
    return item.callspec.id if hasattr(item, "callspec") else None


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem():
    """Refuse an outdated id in ``except_for``, with which a test would leave its tier unnoticed."""
    cases = yield
    has_other_seeds = {"TOCSIN_TEST_SEED", "TOCSIN_TEST_SCALE"} & os.environ.keys()
    if isinstance(cases, list) and cases and not has_other_seeds:
        markers = cases[0].own_markers
        named = {case for marker in markers for case in marker.kwargs.get("except_for", ())}
        if unknown := named.difference(map(_case_id, cases)):
            pytest.fail(f"{cases[0].originalname} has no case {sorted(unknown)}", pytrace=False)
    return cases


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    left_out = {item: group for item in items if (group := _left_out_as(config, item))}
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]
    config.stash[_LEFT_OUT] = Counter(left_out.values())


def pytest_collection_finish(session: pytest.Session) -> None:
    """Write the plan, unless the collection has failed."""
    config = session.config
    if (plan := config.getoption("plan")) and _LEFT_OUT in config.stash and not session.testsfailed:
        planned = {
            "tests": [item.nodeid for item in session.items],
            "left_out": config.stash[_LEFT_OUT],
            "tier": config.getoption("tier"),
            "cpu_seconds": time.process_time(),
        }
        plan.write_text(json.dumps(planned))


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    option = session.config.option
    if session.testsfailed or option.collectonly:
        return None
    if option.install:
        wanted = {frozenset(needs_of(item)) for item in session.items}
        needs.install({name for names in wanted for name in needs.installable(names)})
    workers = _count_workers(len(session.items), option.tier)
    if not option.parallel or workers < 2 or option.usepdb or option.capture != "fd":
        return None
    ParallelRun(session).run(workers)
    return True


def _count_workers(tests: int, tier: str | None) -> int:
    """More than cores, because tests wait, slow ones often."""
    cores = os.cpu_count() or 1
    return min(cores + 1 if tier == "fast" else 2 * cores, MAX_WORKERS, tests // TESTS_PER_WORKER)


def _is_named(config: pytest.Config, item: pytest.Item) -> bool:
    """Whether an argument of the form ``FILE::TEST`` names the test, or this case of it."""
    own_name = item.nodeid.partition("::")[2]
    return any(
        f"{own_name}[".startswith((f"{name}[", f"{name}::"))
        and (config.invocation_params.dir / path).resolve() == item.path.resolve()
        for path, _, name in (argument.partition("::") for argument in config.args)
        if name
    )


def _left_out_as(config: pytest.Config, item: pytest.Item) -> str | None:
    """Return ``exhaustive`` or the test's tier, if this run does not include that."""
    if _is_named(config, item):
        return None
    markers = {
        marker.name
        for marker in item.iter_markers()
        if _case_id(item) not in marker.kwargs.get("except_for", ())
    }
    is_redundant = "common_sql" in markers and "postgres" in _string_parameters(item)
    if (is_redundant or "exhaustive" in markers) and not config.getoption("exhaustive"):
        return "exhaustive"
    tier = tiers.tier_of(
        item.nodeid,
        markers=markers,
        needs=needs_of(item),
        parameters=_string_parameters(item),
    )
    return None if config.getoption("tier") in {None, tier} else tier


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    needs.declared = needs_of(item)
    if absent := needs.missing(needs.declared):
        reason = "; ".join(f"needs {one.name}: {one.remedy()}" for one in absent)
        if os.environ.get("CI") == "true" and not isinstance(absent[0], needs.Feature):
            pytest.fail(reason, pytrace=False)
        pytest.skip(reason)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call: pytest.CallInfo):
    report = yield
    report.timed_out = report.failed and bool(call.excinfo) and is_timeout(call.excinfo.value)
    return report


def is_timeout(error: BaseException) -> bool:
    """Whether a wait ran out, and no check failed before it."""
    return all(map(_is_wait, _leaves(error))) and not _follows_failure(error)


def _leaves(error: BaseException) -> list[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        return [leaf for one in error.exceptions for leaf in _leaves(one)]
    return [error]


def _follows_failure(error: BaseException) -> bool:
    """Whether it was raised while a failure propagated. A wait names its own cause with `from`."""
    if (earlier := error.__context__) is None:
        return False
    if earlier is error.__cause__ or error.__suppress_context__:
        is_check = isinstance(earlier, AssertionError | pytest.fail.Exception)
        return (is_check and not _is_wait(earlier)) or _follows_failure(earlier)
    return not is_timeout(earlier)


def _is_wait(error: BaseException) -> bool:
    if isinstance(error, TIMEOUTS):
        return True
    # Playwright has a TimeoutError of its own, and `expect` waits and raises AssertionError.
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    in_playwright = bool(frames) and frames[-1].f_globals["__name__"].startswith("playwright.")
    return in_playwright and type(error).__name__ in {"TimeoutError", "AssertionError"}


class Only:
    """Restricts a run to some tests, without collecting the files and functions of the others."""

    def __init__(self, root: Path, ids: list[str]) -> None:
        self._ids = set(ids)
        self._files = {root / one.partition("::")[0] for one in ids}
        self._functions = {test_id.partition("[")[0] for test_id in ids}

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        return (collection_path.suffix == ".py" and collection_path not in self._files) or None

    @pytest.hookimpl(tryfirst=True)
    def pytest_pycollect_makeitem(self, collector: pytest.Collector, name: str) -> list | None:
        is_other = name.startswith("test_") and f"{collector.nodeid}::{name}" not in self._functions
        return [] if is_other else None

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid in self._ids]


class CpuTimes:
    """Adds a test's CPU time, with that of its fixtures, to the report of its teardown."""

    _meter: CpuMeter | None = None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self):
        self._meter = self._meter or CpuMeter()  # In the process that runs the tests.
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo):
        report = yield
        if call.when == "teardown":
            report.cpu_seconds = self._meter.lap()
        return report


class Results:
    """Writes one JSON line for the setup, call and teardown of each test."""

    def __init__(self, path: Path) -> None:
        self._file = path.open("a", buffering=1)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        phase = {
            "id": report.nodeid,
            "when": report.when,
            "outcome": "timed out" if getattr(report, "timed_out", False) else report.outcome,
            "seconds": report.duration,
            "cpu_seconds": getattr(report, "cpu_seconds", 0),
            "reason": report.longrepr[2] if isinstance(report.longrepr, tuple) else "",
        }
        print(json.dumps(phase), file=self._file)

    def pytest_unconfigure(self) -> None:
        self._file.close()
