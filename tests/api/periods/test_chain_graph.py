"""The graph of a job's or monitor's chain."""

from tests.api.harness import JOBS
from tests.api.periods.chain import NIGHTLY, ONCE, local, site

__all__ = ["local", "site"]


def describe(chain):
    """Each member's parents, its health, and the reason of its latest period."""
    names = {member["id"]: member["name"] for member in chain["members"]}
    return {
        member["name"]: (
            [names[parent] for parent in member["parent_ids"]],
            member["health"],
            member["latest"] and member["latest"]["reason"],
        )
        for member in chain["members"]
    }


async def test_each_member_has_its_parents_and_its_own_state(site):
    await site.monitor("feed", schedule={"cron": NIGHTLY})
    await site.job("load", after=[{"monitor": "feed"}], **ONCE)
    await site.job("report", after=["load"])
    await site.job("unrelated", "0 9 * * *")
    await site.go("12T01:00")
    await site.report("feed")
    await site.end("load", ok=False)
    await site.go("12T01:01")
    expected = {
        "feed": ([], "up", None),
        "load": (["feed"], "down", "failed"),
        "report": (["load"], "late", "blocked"),
    }
    for path in (f"{JOBS}/report", "/api/v1/monitors/feed"):
        chain = await site.api.get(f"{path}/chain")
        assert list(describe(chain).items()) == list(expected.items())
        assert chain["omitted"] == 0
        labels = [member["condition"]["label"] for member in chain["members"]]
        assert labels == ["Up", "Down", "Waiting for load"]


async def test_the_nearest_fifty_are_listed_and_the_rest_is_counted(local, monkeypatch):
    await local.job("root", NIGHTLY)
    children = [
        {"name": f"child-{n}", "after": ["root"], "target": {"log": "x"}} for n in range(59)
    ]
    (await local.api.client.post(f"{JOBS}:batch", json={"jobs": children})).raise_for_status()
    await local.job("last", after=["child-58"])
    chain = await local.api.get(f"{JOBS}/last/chain")
    assert chain["members"][0]["name"] == "root"
    assert {"child-58", "last"} < {member["name"] for member in chain["members"]}
    assert (len(chain["members"]), chain["omitted"], chain["more_omitted"]) == (50, 11, False)
    monkeypatch.setattr("tocsin.domain.periods.chain_graph.MAX_COUNTED", 5)
    chain = await local.api.get(f"{JOBS}/last/chain")
    assert (len(chain["members"]), chain["omitted"], chain["more_omitted"]) == (50, 5, True)
