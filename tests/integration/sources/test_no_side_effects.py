"""An application does the same with `watch` as without it. Each runs in a process of its own."""

import json
import subprocess
import sys
from contextlib import closing

import pytest

from tests.integration.sources.site import APPLICATIONS, SCHEDULERS
from tests.support.processes.installing import UV, run
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment
from tests.support.queues.redis import RedisServer

pytestmark = pytest.mark.needs("linux")
slow, exhaustive = pytest.mark.slow, pytest.mark.exhaustive


def python(folder, *words, **env):
    """Return the JSON that a program prints."""
    folder.mkdir(exist_ok=True)
    env = clean_environment({"PYTHONPATH": str(APPLICATIONS), **env})
    options = {"cwd": folder, "env": env, "timeout": WAIT_TIMEOUT}
    return json.loads(subprocess.check_output([sys.executable, *words], **options) or "null")


def compare_stored_shop(folder, **env):
    """Return the effects of the script, which must not depend on `watch`."""
    results = []
    for watched in ("", "yes"):
        restored = python(folder, "-m", "stored_shop", "fill", **env)
        results.append(python(folder, "-m", "stored_shop", WATCHED=watched, **env))
    plain, watched = results
    assert watched["effects"] == plain["effects"]
    first = watched["inventories"][0]
    assert (first["entries"], first["error"]) == (restored, None)
    assert len(restored) == 8
    return watched["effects"]


def assert_untouched(effects):
    assert effects["stored"].count("remind") == 3
    assert (effects["imported"], effects["runs"]) == (False, ["work"])


@pytest.fixture
def redis():
    with closing(RedisServer().start()) as server:
        yield server


@slow
def test_jobs_in_sqlalchemy_are_listed_but_neither_imported_nor_deleted(tmp_path):
    assert_untouched(compare_stored_shop(tmp_path, STORE="sqlalchemy"))


@exhaustive
@pytest.mark.needs("redis")
def test_jobs_in_redis_are_listed_but_neither_imported_nor_deleted(tmp_path, redis):
    assert_untouched(compare_stored_shop(tmp_path, STORE="redis", PORT=str(redis.port)))


@exhaustive
def test_jobs_in_django_are_listed_but_neither_imported_nor_deleted(tmp_path):
    install = (UV, "pip", "install", "--python", sys.executable, "--no-deps", "--target", ".")
    run(*install, "django-apscheduler", cwd=tmp_path)
    assert_untouched(compare_stored_shop(tmp_path, STORE="django"))


@slow
def test_a_module_that_starts_its_scheduler_can_be_imported_again(tmp_path):
    for _ in range(2):
        python(tmp_path, "-c", "import imported_shop")


def compare_beat(folder, scheduler, **env):
    """Return beat's effects, which must not depend on `watch`, and its last inventory."""
    env = {
        "KIND": scheduler,
        "SCHEDULER": SCHEDULERS.get(scheduler, f"__main__:{scheduler}"),
        **env,
    }
    plain = python(folder / "plain", "-m", "beat_shop", **env)
    if "REDIS" in env:
        env["REDIS"] = env["REDIS"].removesuffix("0") + "1"
    watched = python(folder / "watched", "-m", "beat_shop", WATCHED="yes", **env)
    assert watched["effects"] == plain["effects"]
    return watched["effects"], watched["inventories"][-1]


@pytest.mark.parametrize(
    "kind",
    [
        pytest.param("beat", marks=exhaustive),
        pytest.param("django", marks=exhaustive),
        pytest.param("redbeat", marks=[exhaustive, pytest.mark.needs("redis")]),
    ],
)
def test_beat_neither_ticks_nor_queries_more_often(tmp_path, kind, request):
    env = {"REDIS": request.getfixturevalue("redis").url} if kind == "redbeat" else {}
    _, inventory = compare_beat(tmp_path, kind, **env)
    (entry,) = inventory["entries"]
    assert entry["schedule"]["oncalendar"] == "*-02-29 03:00:00"
    assert inventory["error"] is None


@pytest.mark.parametrize(
    "scheduler", [pytest.param("OwnStore", marks=slow), pytest.param("OwnLoop", marks=exhaustive)]
)
def test_the_schedule_of_an_unknown_scheduler_is_not_read(tmp_path, scheduler):
    _, inventory = compare_beat(tmp_path, scheduler)
    assert [entry["key"] for entry in inventory["entries"]] == ["nightly", "stored"]
    assert inventory["entries"][0]["schedule"]["timezone"] == "Europe/Berlin"
    assert ("OwnLoop cannot be listed" in str(inventory["error"])) == (scheduler == "OwnLoop")


@exhaustive
def test_an_entry_that_cannot_be_monitored_is_still_sent(tmp_path):
    effects, inventory = compare_beat(tmp_path, "NumberedEntry")
    assert effects["sent"] == ["numbered"]
    assert "cannot be listed" in inventory["error"]
