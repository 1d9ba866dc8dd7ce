"""What a person at a terminal sees of health, and what a script or a limited key does not."""

import asyncio
import json

import pytest

from tests.simulation.attention.stories import MONTHLY, report, run_chain, run_job
from tests.simulation.attention.terminal import run_command
from tests.simulation.components.office import run, run_with_keys


@pytest.mark.slow
def test_unhealthy_rows_come_first_at_a_terminal_and_scripts_get_the_plain_table():
    async def story(site):
        for name in ("a", "b", "c"):
            await site.add_job(name, "0 2 13 * *")
            await site.api("PUT", f"/monitors/{name}", {})
        await run_job(site, "z")
        await site.fail("z")

        for collection, second in (("jobs", "STATUS"), ("monitors", "HEALTH")):
            shown = (await run_command(site, collection, "list", "-n", "3")).splitlines()
            rows = [line.split()[:2] for line in shown if not line.startswith(" ")][:4]
            assert rows == [["HEALTH", "NAME"], ["Down", "z"], ["New", "a"], ["New", "b"]]
            assert max(map(len, shown)) <= 80

            piped = (await run_command(site, collection, "list", terminal=False)).splitlines()
            assert [line.split()[0] for line in piped] == ["NAME", "a", "b", "c", "z"]
            assert piped[0].split()[1] == second
            first = json.loads(
                (await run_command(site, collection, "list", "--json")).split("\n")[0]
            )
            assert "condition" not in first
            assert not isinstance(first.get("health"), dict)
        assert (await run_command(site, "jobs", "show", "z", terminal=False)).startswith(
            "z  active"
        )

    run(story)


def test_details_begin_with_health_cause_and_who_was_notified():
    async def head(site, collection, name):
        shown = await run_command(site, collection, "show", name)
        return " ".join(shown.partition("Schedule")[0].split())

    async def story(site):
        await site.api("PUT", "/silences/move", {"when": {"names": ["quiet"]}})
        await run_job(site)
        await site.fail("quiet")
        await asyncio.sleep(60)

        job = await head(site, "jobs", "bill")
        assert job.startswith("bill Down since Tue 2027-01-12 02:00")
        assert "Cause The last run failed: HTTP 500" in job
        assert job.endswith("ago (incident 1)")
        assert "Notified chat 1m" in job
        assert (await head(site, "monitors", "quiet")).endswith(
            "Cause The last run failed: disk full Notified nobody: it is silenced (incident 2)"
        )

    run(story)


def test_the_headline_counts_what_is_down_or_unknown_beside_the_list():
    async def story(site):
        for name in ("closed", "open"):
            await site.fail(name, f"{name} broke")
        await site.api("POST", "/incidents/1/close")
        await site.api("PUT", "/monitors/vague", {"schedule": {"cron": MONTHLY}})
        await report(site, "ended", "vague")

        headline = (await site.api("GET", "/attention:summary"))["headline"]
        assert headline["title"] == "open is failing"
        assert headline["detail"].endswith("Not listed: 1 down, 1 unknown.")

    run(story)


@pytest.mark.slow
def test_the_plain_list_keeps_an_item_for_each_incident_and_each_jobs_undone_work():
    async def story(site):
        await run_chain(site)
        plain = (await site.api("GET", "/attention"))["items"]
        assert [(item["kind"], item["names"]) for item in plain][:2] == [
            ("incident", ["extract", "load"]),
            ("undone", ["extract"]),
        ]
        (trouble,) = (await site.api("GET", "/attention:summary"))["items"]
        assert (trouble["names"], trouble["waiting"]) == (["extract"], ["load"])
        assert trouble["undone"] == (await site.api("GET", "/undone"))["total"]
        assert trouble["details"]["number"] == 1

    run(story)


@pytest.mark.slow
def test_a_reason_does_not_name_a_parent_that_the_key_cannot_see():
    async def story(site):
        await run_chain(site)
        await site.api("PATCH", "/jobs/load", {"tags": ["team"]})
        await asyncio.sleep(5)
        body = {"name": "team", "role": "viewer", "tags": ["team"]}
        key = (await site.api("POST", "/keys", body))["key"]

        job = await site.api("GET", "/jobs/load?include=health", key=key)
        assert job["health"]["label"] == "Waiting for a hidden parent"
        shown = await site.api("GET", "/attention:summary", key=key)
        assert shown["headline"]["title"] == "load is late"
        status = await run_command(site, "status", key=key)
        assert status.splitlines()[1].split(maxsplit=1) == ["State", "load is late"]
        assert "extract" not in json.dumps([job, shown, status])

    run_with_keys(story)
