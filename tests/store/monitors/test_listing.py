"""The pages of the list of monitors."""

from tests.api.harness import serving

MONITORS = "/api/v1/monitors"


async def test_pages_by_health_include_the_older_monitors_of_later_groups(desk):
    await desk.succeed("a", "b")
    await desk.fail("c", "d")
    await desk.succeed("e")
    names, query = [], {"sort": "health", "limit": 1}
    async with serving(desk.store) as api:
        while query.get("cursor", "") is not None:
            page = await api.get(MONITORS, **query)
            names += [monitor["name"] for monitor in page["items"]]
            query["cursor"] = page["next_cursor"]
    assert (sorted(names[:2]), sorted(names[2:])) == (["c", "d"], ["a", "b", "e"])
