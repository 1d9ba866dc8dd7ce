"""The label of the server's own runner, beside a host that has that label as its name."""

import asyncio

import pytest
from structlog.testing import capture_logs

from tests.api.runners.commands import RUNNERS, lab, quick
from tests.support.stories.manual_clock import until

__all__ = ["lab", "quick"]

SCRIPT = {"command": "pg_dump shop", "shell": "/bin/sh", "runner": ["server"]}


async def add_own_runner(lab):
    return await lab.runner("server-node", labels=["server"], free_form=True)


async def add_host(lab, namespace="default"):
    return await lab.runner("server", labels=[], namespace=namespace, free_form=True)


@pytest.mark.parametrize("all_runners", [False, True])
async def test_only_the_host_gets_the_scripts(lab, all_runners):
    host, own = await add_host(lab), await add_own_runner(lab)
    await lab.job(SCRIPT | {"all_runners": all_runners})
    execution = await lab.trigger()
    assert await own.poll() == []
    await own.send(f"{execution}.1", "take", 409)
    await host.send(await host.start(), "result", exit_code=0)
    assert (await lab.api.get(f"/api/v1/executions/{execution}"))["state"] == "succeeded"


@pytest.mark.parametrize("target", [{"runner": ["server"]}, SCRIPT | {"runner": ["server-node"]}])
async def test_the_server_keeps_its_named_commands_and_the_scripts_that_name_it(quick, target):
    await add_host(quick)
    own = await add_own_runner(quick)
    await quick.job(target)
    await quick.trigger()
    await own.start()


async def test_the_server_gives_way_for_as_long_as_the_host_is_registered(quick):
    own = await add_own_runner(quick)
    await quick.job(SCRIPT)
    await quick.trigger()
    (run,) = await own.poll()
    with capture_logs() as logged:
        await add_host(quick)
        await own.send(run, "take", 409)
        waiting = asyncio.create_task(own.poll(wait=50))
        await until(
            lambda: "server-node" in quick.api.context.services.runner_polls._polls["default"]
        )
        await quick.api.ask("DELETE", f"{RUNNERS}/server", status=204)
        assert await waiting == []
    [warning] = [line for line in logged if line["event"] == "runner.label_taken"]
    assert "server-node" in warning["remedy"]
    await own.send(run, "take")


async def test_other_runners_and_namespaces_are_not_affected(quick):
    await add_host(quick, namespace="shop")
    own = await add_own_runner(quick)
    await quick.job(SCRIPT)
    await quick.trigger()
    await own.start()
    await add_host(quick)
    other = await quick.runner("spare", labels=["server"], free_form=True)
    await quick.trigger()
    await other.start()
