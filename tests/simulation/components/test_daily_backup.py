"""A node on SQLite backs itself up. The simulated node backs up a real file beside its database."""

import sqlite3
from asyncio import sleep
from contextlib import closing

import pytest

from tests.support.store.damage import zero_first_page
from tests.support.stories.installation import MINUTE, simulate
from tocsin.node import databases
from tocsin.node.settings import Settings

DAY = 24 * 60 * MINUTE
JOB = {"schedule": {"cron": "0 0 29 2 *"}, "target": {"url": "https://example.com/job"}}
OLD = [f"tocsin-2001010{day}T000000Z.db" for day in range(1, 8)]
FOREIGN = ["other-20010101T000000Z.db", "tocsin-manual.db"]


@pytest.fixture
def folder(tmp_path):
    databases.migrate(f"sqlite:///{tmp_path}/tocsin.db")
    return tmp_path / "backups"


def back_up_to(folder, story, database=None):
    database = database or folder.parent / "tocsin.db"
    simulate(story, database=f"sqlite:///{database}", backup_dir=str(folder))


def fill(folder, names):
    folder.mkdir()
    for name in names:
        (folder / name).touch()


def names(folder):
    return {file.name for file in folder.iterdir()}


def test_one_backup_a_day_replaces_the_oldest_of_seven_but_not_while_the_database_is_empty(folder):
    fill(folder, [*OLD, *FOREIGN, f"{OLD[-1]}.x1.partial"])

    async def story(site):
        assert {*OLD} < names(folder)
        await site.api("PUT", "/jobs/a", JOB)
        await sleep(MINUTE)
        (first,) = names(folder) - {*OLD, *FOREIGN}
        assert names(folder) == {*OLD[1:], *FOREIGN, first}
        with closing(sqlite3.connect(folder / first)) as copy:
            assert copy.execute("SELECT count(*) FROM tocsin_version").fetchall() == [(1,)]
        await site.kill("node-1")
        await site.deployment.skip(DAY - MINUTE)
        await site.start("node-1")
        await sleep(1)
        assert OLD[1] in names(folder)
        await sleep(MINUTE)
        (second,) = names(folder) - {*OLD, *FOREIGN, first}
        assert names(folder) == {*OLD[2:], *FOREIGN, first, second}
        assert site.events() == []

    back_up_to(folder, story)


@pytest.mark.slow
def test_a_failed_backup_alerts_until_a_later_try_works(folder):
    mount = folder.parent / "mount"

    async def story(site):
        await sleep(MINUTE)
        assert await site.problems() == [], "an empty installation needs no backup"
        await site.api("PUT", "/jobs/a", JOB)
        await sleep(2 * MINUTE)
        (problem,) = await site.problems()
        assert problem["cause"] == f"The backup to {mount}/daily failed: No such file or directory"
        mount.mkdir()
        await sleep(10.5 * MINUTE)
        assert (len(names(mount / "daily")), site.events()) == (1, ["opened", "closed"])

    back_up_to(mount / "daily", story, folder.parent / "tocsin.db")


def test_a_damaged_database_alerts_and_costs_no_earlier_backup(folder):
    fill(folder, OLD)
    zero_first_page(folder.parent / "tocsin.db", "executions")

    async def story(site):
        await site.api("PUT", "/jobs/a", JOB)
        await sleep(2 * MINUTE)
        assert [problem["kind"] for problem in await site.problems()] == ["backup_failing"]
        assert names(folder) == {*OLD}

    back_up_to(folder, story)


def test_the_setting_is_refused_for_postgresql():
    with pytest.raises(ValueError, match="back up PostgreSQL with pg_dump"):
        Settings(database="postgresql://db/tocsin", backup_dir="backups")
