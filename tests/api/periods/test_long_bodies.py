"""A trigger's long body is stored apart, and every way to show or repeat the run still has it."""

import json

import pytest
from sqlalchemy import text

from tests.api.dependencies.driver import site
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.periods.chain import ONCE, finish_runs
from tests.support import build
from tocsin.delivery.request import CompiledTarget
from tocsin.domain.calls.placeholder_values import CannotRender

__all__ = ["site"]

BODY = {"rows": ["é" * 10] * 500}


@pytest.fixture
async def failed(site):
    """The id of a failed run with the body."""
    await site.api.store.register(build.current_node(now=site.api.clock.now))
    await site.job("load", **ONCE)
    run = await site.api.ask("POST", f"{JOBS}/load/trigger", status=202, json={"body": BODY})
    await site.go()
    assert sent(site) == BODY
    await site.end("load", ok=False)
    return run.json()["id"]


def sent(site):
    (claim,) = site.running["load"]
    return json.loads(CompiledTarget(claim.job.spec.target).execution_body(claim.execution, {})[1])


async def shown(site, run_id):
    return (await site.api.get(f"{EXECUTIONS}/{run_id}/request"))["request"]["body"]


async def test_the_request_shows_it_and_the_output_does_not(site, failed):
    assert json.loads(await shown(site, failed)) == BODY
    assert "rows" not in (await site.api.ask("GET", f"{EXECUTIONS}/{failed}/output")).text


async def test_a_retry_sends_it(site, failed):
    await site.api.ask("POST", f"{EXECUTIONS}/{failed}/retry", status=202)
    await site.go()
    assert sent(site) == BODY


async def test_a_repair_sends_it(site, failed):
    await site.go(site.api.clock.now + 1_000)
    await site.api.ask("POST", f"{JOBS}/load/repairs", status=202)
    await finish_runs(site)
    repaired = (await site.runs("load"))[-1]
    assert repaired["trigger"] == "backfill"
    assert json.loads(await shown(site, repaired["id"])) == BODY


async def test_a_lost_body_fails_the_call_instead_of_sending_another(site, failed):
    await site.api.store._db.write(lambda conn: conn.execute(text("DELETE FROM trigger_bodies")))
    assert "lost or damaged" in await shown(site, failed)
    await site.api.ask("POST", f"{EXECUTIONS}/{failed}/retry", status=202)
    await site.go()
    with pytest.raises(CannotRender, match="trigger the job again"):
        sent(site)
