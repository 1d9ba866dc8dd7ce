"""What limited keys may see of periods, and repair."""

import pytest

from tests.api.access.callers import guarded
from tests.api.dependencies.driver import Site, instant
from tests.api.harness import JOBS
from tests.api.periods.chain import NIGHTLY, create_chain, run_night, steps

ROUTES = [
    ("GET", "periods"),
    ("GET", "periods:grid"),
    ("POST", "repairs:preview"),
    ("POST", "repairs"),
]
TAGS = {"dump": ["all", "upper"], "purge": ["all", "upper", "lower"], "mail": ["all", "lower"]}


@pytest.fixture
async def gate(store):
    """``dump`` has failed."""
    async with guarded(store) as gate:
        gate.api.clock.now = instant("11T12:00")
        site = Site(gate.api)
        await create_chain(site, TAGS)
        await run_night(site, 12, failing="dump")
        yield gate


async def request_all(client, job):
    return [await client.request(method, f"{JOBS}/{job}/{route}") for method, route in ROUTES]


@pytest.mark.slow(except_for=["grant5-statuses5"])
@pytest.mark.parametrize(
    ("grant", "statuses"),
    [
        ({"role": "viewer"}, [200, 200, 200, 403]),
        ({"actions": ["read", "trigger"]}, [200, 200, 200, 403]),
        ({"actions": ["read", "retry"]}, [200, 200, 200, 202]),
        ({"tags": ["all"]}, [200, 200, 200, 202]),
        ({"tags": ["lower"]}, [404] * 4),
        ({"namespace": "other"}, [404] * 4),
    ],
)
async def test_a_repair_needs_the_permissions_of_a_backfill(gate, grant, statuses):
    client = await gate.of(**{"role": "operator"} | grant)
    assert [response.status_code for response in await request_all(client, "dump")] == statuses
    await gate.api.ask(
        "POST", f"{JOBS}/dump/backfills:cancel", status=200 if 202 in statuses else 409
    )
    backfill = await client.post(f"{JOBS}/dump/backfills", json={"from": "2027-01-12"})
    assert backfill.status_code == statuses[-1]


@pytest.mark.slow
@pytest.mark.parametrize(("tag", "hidden"), [("upper", "mail"), ("lower", "dump")])
async def test_a_hidden_job_is_neither_in_the_grid_nor_repaired(gate, tag, hidden):
    client = await gate.of(role="operator", tags=[tag])
    _, grid, *repairs = await request_all(client, "purge")
    assert {row["name"] for row in grid.json()["rows"]} == TAGS.keys() - {hidden}
    assert (await gate.api.get(f"{JOBS}/{hidden}"))["id"] not in grid.text
    assert hidden not in grid.text
    assert [(response.status_code, hidden in response.text) for response in repairs] == [
        (403, False)
    ] * 2
    assert (await gate.api.get(f"{JOBS}/purge/backfills"))["items"] == []


async def test_a_hidden_child_is_not_in_a_backfill_or_a_replayed_repair(gate):
    once = {"headers": {"Idempotency-Key": "monday"}}
    await gate.api.ask("POST", f"{JOBS}/dump/repairs", status=202, **once)
    client = await gate.of(role="operator", tags=["upper"])
    replayed = await client.post(f"{JOBS}/dump/repairs", **once)
    assert steps(replayed.json()) == [("dump", 1), ("purge", 1)]
    listed = await client.get(f"{JOBS}/dump/backfills")
    cancelled = await client.post(f"{JOBS}/dump/backfills:cancel")
    assert "mail" not in replayed.text
    (backfill,) = listed.json()["items"]
    assert [child["job_name"] for child in backfill["children"]] == ["purge"]
    assert (cancelled.status_code, "mail" in cancelled.text) == (403, False)


async def test_a_job_of_the_same_name_in_another_namespace_has_its_own_periods(gate):
    client = await gate.of(role="editor", namespace="other")
    job = {"name": "dump", "schedule": {"cron": NIGHTLY}, "target": {"log": "x"}}
    assert (await client.post(JOBS, json=job)).status_code == 201
    periods, grid, *repairs = (response.json() for response in await request_all(client, "dump"))
    assert (periods["items"], len(grid["rows"]), [*map(steps, repairs)]) == ([], 1, [[], []])
    foreign = (await gate.api.get(f"{JOBS}/dump"))["id"]
    assert [response.status_code for response in await request_all(client, foreign)] == [404] * 4
