"""A bulk resume ends only what a bulk pause began, and a bulk pause lets nothing wake early."""

import pytest

from tests.api.resources.plans import API, job, send
from tests.support.tables import table
from tocsin.domain.instant import HOUR, MINUTE, SECOND, format_instant

pytestmark = pytest.mark.parametrize("section", ["jobs", "monitors"])


async def play(api, section, *steps):
    """Create ``a``, and send requests for it: ``pause`` names it, and ``:pause`` is a list."""
    await send(api.client, "apply", **{section: [job("a") if section == "jobs" else {"name": "a"}]})
    for action, fields in steps:
        api.clock.now += SECOND
        if action.startswith(":"):
            await change(api, section, action, **fields)
        else:
            await api.ask("POST", f"{API}/{section}/a/{action}", json=fields or None)


async def change(api, section, action, **fields):
    response = await api.ask("POST", f"{API}/{section}{action}", json={section: ["a"], **fields})
    return response.json()["items"][0]


BY_NAME, IN_BULK = ("pause", {}), (":pause", {})


@table(
    ("steps", "is_resumed"),
    {
        "the maintenance ends its own pause": ([IN_BULK], True),
        "also one that it forced": ([(":pause", {"force": True})], True),
        "and one that has got another end": ([IN_BULK, ("pause", {"until": "2h"})], True),
        "a colleague's pause stays": ([BY_NAME], False),
        "also if the names came as a list": ([(":pause", {"bulk": False})], False),
        "a maintenance does not take it over": ([BY_NAME, (":pause", {"force": True})], False),
        "nor does an extension": ([("pause", {"until": "1m"}), (":pause", {"until": "1h"})], False),
        "an earlier bulk pause says nothing": ([IN_BULK, ("resume", {}), BY_NAME], False),
    },
)
async def test_which_pause_a_bulk_resume_ends(api, section, steps, is_resumed):
    await play(api, section, *steps)
    item = await change(api, section, ":resume")
    assert item.get("changed", False) is is_resumed
    if not is_resumed:
        problem = item["problem"]
        assert (problem["code"], problem["detail"]) == (
            "needs_force",
            "was not paused by a bulk pause",
        )
        assert (await change(api, section, ":resume", force=True))["changed"]
    assert (await api.get(f"{API}/{section}/a"))["status"] == "active"


@table(
    ("own", "bulk", "expected"),
    {
        "it would wake during the maintenance": (MINUTE, HOUR, HOUR),
        "a later end stays": (2 * HOUR, HOUR, 2 * HOUR),
        "a pause without an end gets none": (None, HOUR, None),
        "a bulk pause without an end takes none away": (MINUTE, None, MINUTE),
    },
)
async def test_a_bulk_pause_extends_a_pause_that_ends_sooner(api, section, own, bulk, expected):
    own, bulk, expected = (
        span and format_instant(api.clock.now + span) for span in (own, bulk, expected)
    )
    await play(api, section, ("pause", {"until": own, "note": "Bank holiday"}))
    item = await change(api, section, ":pause", until=bulk, note="Maintenance")
    assert item["changed"] is (expected != own)
    assert (await api.get(f"{API}/{section}/a")).get("paused_until") == expected
    assert (await api.get(f"{API}/{section}/a/pause"))["pause"]["note"] == "Bank holiday"


@pytest.mark.parametrize("action", ["pause", ":pause"])
async def test_the_preview_of_a_resume_has_each_pause(api, section, action):
    await play(api, section, (action, {"note": "New disks"}))
    since = format_instant(api.clock.now)
    api.clock.now += HOUR
    item = await change(api, section, ":resume?dry_run=true")
    assert item["pause"] == {"since": since, "note": "New disks"}
