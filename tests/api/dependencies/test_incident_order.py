"""An incident leads with the job or monitor that caused it."""

import pytest

from tests.api.dependencies.driver import site
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS

__all__ = ["site"]

ONCE = {"retry": {"max_attempts": 1}}


async def listed(site):
    for _ in range(2):  # Each sweep adds one generation.
        await site.incidents()
    (incident,) = (await site.api.get("/api/v1/incidents"))["items"]
    return incident["subjects"]


@pytest.mark.parametrize("wait", ["1h", "9h"], ids=["children first", "parent first"])
async def test_a_failed_parent_leads_and_its_descendants_follow_in_order(site, wait):
    for name in ("mail", "billing", "orders"):  # So that the ids are in the opposite order.
        await site.job(name, "0 1 * * *", **ONCE)
        site.api.clock.now += 1
    await site.patch("billing", after=["orders"], wait=wait)
    await site.patch("mail", after=["billing"], wait=wait)
    for hour in "123":
        await site.go(f"12T0{hour}:00")
    await site.end("orders", ok=False)
    orders, billing, mail = await listed(site)
    assert [orders["name"], billing["name"], mail["name"]] == ["orders", "billing", "mail"]
    assert (orders["trouble"], orders["caused_by"]) == ("failed", [])
    assert orders["id"] in billing["caused_by"]


@pytest.mark.slow
async def test_a_parent_is_listed_however_many_children_join_after_it(site):
    children = [f"child-{number}" for number in range(MAX_LISTED_SUBJECTS + 1)]
    for name in (*children, "orders"):
        await site.job(name, "0 1 * * *", **ONCE)
        site.api.clock.now += 1
    for name in children:
        await site.patch(name, after=["orders"])
    await site.go("12T01:00")
    await site.end("orders", ok=False)
    subjects = await listed(site)
    assert (subjects[0]["name"], len(subjects)) == ("orders", MAX_LISTED_SUBJECTS)
