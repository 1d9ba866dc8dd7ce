"""What is switched off is mentioned on Mondays, to those whom it concerns, until it is intended."""

import asyncio
import json

import pytest

from tests.simulation.attention.stories import MONDAY, MONTHLY, report, run_job, run_monitor
from tests.simulation.attention.terminal import run_command
from tests.simulation.components.office import run, run_with_keys
from tests.support.stories.clock import DAY, to_rfc3339
from tests.support.stories.installation import STORES


async def listed(site):
    return [pause["name"] for pause in (await site.api("GET", "/pauses"))["items"]]


async def add_paused_monitor(site, name, **fields):
    await site.api("PUT", f"/monitors/{name}", fields)
    await report(site, "succeeded", name)
    await site.api("POST", f"/monitors/{name}/pause")


@pytest.mark.slow
def test_a_pause_is_mentioned_after_a_week_and_only_on_mondays():
    async def story(site):
        await site.add_channel("pager")
        await run_job(site, status=200)
        await site.api("POST", "/jobs/bill/pause")
        await site.mornings(*range(1, 7))
        assert await listed(site) == []
        await site.mornings(*range(7, 22))

        assert list(site.summaries()) == [MONDAY, MONDAY + 7]
        assert (site.alerts(), site.events("pager"), await site.incidents()) == ([], [], [])

    run(story)


@pytest.mark.parametrize("store", STORES)
def test_an_intended_pause_is_listed_again_after_its_next_pause(store):
    async def story(site):
        await run_job(site, status=200)
        await site.api("POST", "/jobs/bill/pause")
        await add_paused_monitor(site, "backup")
        await site.api("PUT", "/silences/move", {"when": {"names": ["bill"]}})
        await site.go(8, 12)
        table = await run_command(site, "paused")
        assert [line.split()[:2] for line in table.splitlines()[1:4]] == [
            ["bill", "job"],
            ["backup", "monitor"],
            ["move", "silence"],
        ]
        await run_command(site, "paused", "--intended", code=2)
        await run_command(site, "paused", "--intended", "bill", "typo", code=4)
        assert await run_command(site, "paused", "--intended", "Bill") == "intended: job bill\n"
        assert await listed(site) == ["backup", "move"]
        await run_command(site, "paused", "--intended", "--all")
        await site.api("PATCH", "/jobs/bill", {"description": "An edit is no new pause."})
        await site.go(MONDAY + 7, 8)
        assert (await listed(site), list(site.summaries())) == ([], [8])

        for path in ("/jobs/bill", "/monitors/backup"):
            await site.api("POST", f"{path}/resume")
            await asyncio.sleep(1)
            await site.api("POST", f"{path}/pause")
        await site.go(MONDAY + 15, 8)
        assert await listed(site) == ["bill", "backup"]
        audit = (await site.api("GET", "/audit"))["items"]
        assert sum(entry["action"].endswith(".confirm_pause") for entry in audit) == 3

    run(story, store)


def test_only_silences_that_neither_recur_nor_end_soon_count():
    async def story(site):
        silences = {
            "open": {},
            "distant": {"ends_at": to_rfc3339(90 * DAY)},
            "ending": {"ends_at": to_rfc3339(20 * DAY)},
            "planned": {"starts_at": to_rfc3339(5 * DAY)},
            "off": {"enabled": False},
            "nights": {"recurring": {"cron": "0 22 * * *"}, "duration": "23h"},
        }
        for name, fields in silences.items():
            await site.api("PUT", f"/silences/{name}", fields)
        await site.go(8, 12)
        assert sorted(await listed(site)) == ["distant", "open"]

    run(story)


def test_a_suspended_task_counts_but_a_removed_task_and_a_retired_host_do_not():
    async def send(site, source, *entries, **fields):
        body = {"kind": "test", "instance": "a", "interval": "10m", **fields}
        await site.api(
            "PUT", f"/sources/{source}", body | {"entries": entries} if entries else body
        )

    async def story(site):
        entries = [{"key": key, "schedule": {"cron": MONTHLY}} for key in ("suspended", "removed")]
        for source in ("shop", "web"):
            await send(site, source, *entries)
            for entry in entries:
                await report(site, "succeeded", f"{source}.{entry['key']}")
            await send(site, source, entries[0] | {"enabled": False})
        await send(site, "web", retired=True)
        await site.go(8, 12)
        assert await listed(site) == ["shop.suspended"]

    run(story)


def test_each_key_and_channel_sees_only_its_own_names():
    async def story(site):
        await site.add_chat("finance", default=False)
        await site.api("PUT", "/rules/pay", {"when": {"tags": ["pay"]}, "channels": ["finance"]})
        await run_job(site, "payroll", status=200, tags=["pay"])
        await site.api("POST", "/jobs/payroll/pause")
        await add_paused_monitor(site, "ledger", channels=["finance"])
        await add_paused_monitor(site, "backup")
        await add_paused_monitor(site, "muted", channels=[])
        await site.api("PUT", "/silences/audit", {"when": {"names": ["payroll"]}})
        await site.go(MONDAY, 8)

        assert (
            "3 paused for over a week: payroll, ledger, the silence audit"
            in (site.summaries("finance")[MONDAY])
        )
        assert "1 paused for over a week: backup\n" in site.summaries()[MONDAY]

        body = {"name": "pay", "role": "operator", "tags": ["pay"]}
        key = (await site.api("POST", "/keys", body))["key"]
        shown = await site.api("GET", "/attention:summary", key=key)
        assert [item["title"] for item in shown["items"]] == ["1 paused for over a week: payroll"]
        assert shown["monitors"]["paused"] == 0
        others = [pause["id"] for pause in (await site.api("GET", "/pauses"))["items"]]
        await site.api("POST", "/pauses:confirm", {"ids": others}, key=key)
        assert sorted(await listed(site)) == ["audit", "backup", "ledger", "muted"]

    run_with_keys(story)


@pytest.mark.slow(except_for=["body2"])
@pytest.mark.parametrize("body", [{}, {"ids": []}, {"all": False}, {"all": True, "ids": ["a"]}])
def test_confirming_needs_either_ids_or_all(body):
    async def story(site):
        refusal = await site.api("POST", "/pauses:confirm", body, status=422)
        assert "either the ids" in json.dumps(refusal)

    run(story)


@pytest.mark.parametrize("path", ["jobs/bill", "monitors/backup"])
def test_a_second_pause_says_if_it_removes_the_end_of_the_first(path):
    async def story(site):
        await site.add_job("bill", "0 2 25 * *")
        await run_monitor(site, "succeeded")
        collection, name = path.split("/")
        for end in (5, 6):
            await site.api("POST", f"/{path}/pause", {"until": to_rfc3339(end * DAY)})
            assert site.deployment.warning == ""
        shown = await run_command(site, collection, "pause", name, terminal=False)
        assert f"{name} was to resume at 2027-01-18 00:00 UTC, and now stays paused" in shown
        assert "was to resume" not in await run_command(
            site, collection, "pause", name, terminal=False
        )

    run(story)
