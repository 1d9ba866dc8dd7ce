"""Who sees which namespaces saturate a node."""

from tests.api.access.callers import guarded
from tests.support.build import NOW, SECOND
from tocsin.domain.components.saturation import Usage, describe_saturation
from tocsin.domain.components.tracking import Observation, ProblemTracker


async def test_only_a_key_for_all_namespaces_sees_the_names_of_others(store):
    found = describe_saturation("a", 7 * SECOND, ["bank", "shop"], Usage(1, 0, 0), scales_out=True)
    seen = [(problem, "a") for problem in found]
    found = Observation(seen=seen, stored=[], incident_ends={}, node_starts={}, home="default")
    async with guarded(store) as api:
        await store.change_problems(ProblemTracker().compare(found, NOW), now=NOW)
        problems = (await api.api.get("/api/v1/alerting"))["problems"]
        assert sorted(problem["name"] for problem in problems) == ["a", "a/bank", "a/shop"]
        assert all("over 5 seconds" in problem["cause"] for problem in problems)
        for namespace, others in (("default", ["bank", "shop"]), ("shop", ["bank"])):
            client = await api.of(role="admin", namespace=namespace)
            for path in ("alerting", "incidents"):
                text = (await client.get(f"/api/v1/{path}")).text
                assert "than the node can start" in text
                assert not [name for name in others if name in text]
