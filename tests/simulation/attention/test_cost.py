"""A long list costs little, because only the items that are shown are read in full."""

import asyncio
from unittest.mock import patch

import pytest

from tests.simulation.attention.stories import MONTHLY
from tests.simulation.components.office import run
from tests.support.store.statement_counts import count_statements
from tests.support.stories.installation import STORES
from tocsin.store.sql.alerts.rows import SUBJECT

NAMES = ("ash", "beech", "cedar", "elm", "fir", "oak", "pine", "yew")


async def give_up_on_parents(site):
    """Leave the work of some parents and of their children undone, without an incident."""
    for name in NAMES:
        await site.add_job(name, MONTHLY, track="every")
        await site.add_job(f"after-{name}", MONTHLY, after=[name], wait="1m", track="every")
    site.status = 500
    await site.go(0, 2)
    await site.go(0, 3)
    for incident in (await site.api("GET", "/incidents?open=true"))["items"]:
        await site.api("POST", f"/incidents/{incident['number']}/close")
    await site.go(0, 5)  # Until the warnings about that work have closed.


@pytest.mark.parametrize("store", STORES)
def test_an_item_that_is_not_shown_costs_no_statement_and_no_subject(store):
    async def story(site):
        await give_up_on_parents(site)
        for name in NAMES:
            await site.fail(f"watch-{name}", f"{name} broke")
        await asyncio.sleep(5)

        whole = await site.api("GET", "/attention:summary")
        assert [item["names"] for item in whole["items"] if item["kind"] == "incident"] == [
            [f"watch-{name}"] for name in reversed(NAMES)
        ]
        assert sorted(
            (item["names"], item["waiting"], item["undone"])
            for item in whole["items"]
            if item["kind"] != "incident"
        ) == [([name], [f"after-{name}"], 2) for name in NAMES]

        with (
            count_statements() as statements,
            patch.object(SUBJECT, "load", wraps=SUBJECT.load) as decode,
        ):
            first = await site.api("GET", "/attention:summary?limit=1")
        assert first == whole | {"items": whole["items"][:1]}
        assert max(statements.values()) < len(NAMES) / 2
        assert decode.call_count < len(NAMES) / 2

    run(story, store)
