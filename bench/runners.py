"""What idle runners cost a node. They are simulated: one connection and one poll each."""

import asyncio
import dataclasses
import json
import resource
import time

from bench.context import Bench
from bench.nodes import Cluster
from bench.report import Figure, Figures

COUNT = 1_000
WAIT = 45
"""Seconds of a real runner's poll."""


def idle(bench: Bench) -> list[Figure]:
    """Measure a node on SQLite."""
    return _measure(bench, postgres=False)


def idle_on_postgres(bench: Bench) -> list[Figure]:
    """Measure a node on PostgreSQL."""
    return _measure(bench, postgres=True)


def _measure(bench: Bench, *, postgres: bool) -> list[Figure]:
    # A fifth of the runners that poll five times as often make as many requests.
    count, wait = (COUNT // 5, WAIT / 5) if bench.quick else (COUNT, WAIT)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    env = {"TOCSIN_RATE_LIMIT": "off", "TOCSIN_MAX_CONNECTIONS": "4000", **bench.env}
    figures = Figures(f"{count:,} idle runners{', PostgreSQL' * postgres}")
    with dataclasses.replace(bench, env=env).cluster(postgres=postgres) as cluster:
        node = cluster.first
        keys = [node.post("/runners", {"name": f"host-{n}"})["key"] for n in range(count)]
        before = asyncio.run(_usage(cluster, wait / 5))
        bench.say(f"runners: {count:,} connect within {wait:g} s")
        during = asyncio.run(_while_polling(cluster, keys, wait))
    for measure, value in during.items():
        unit = "%" if measure.startswith("CPU") else "MB"
        figures.add(measure, unit, value, baseline_name="none connected", baseline=before[measure])
    return figures.all()


async def _while_polling(cluster: Cluster, keys: list[str], wait: float) -> dict[str, float]:
    async with asyncio.TaskGroup() as group:
        polls = [
            group.create_task(_poll(cluster.port, key, wait, delay=wait * n / len(keys)))
            for n, key in enumerate(keys)
        ]
        await asyncio.sleep(wait + 1)
        usage = await _usage(cluster, wait)
        online = sum(one["status"] == "online" for one in cluster.first.get("/runners")["items"])
        for poll in polls:
            poll.cancel()
    if online != len(keys):
        raise RuntimeError(f"only {online} of {len(keys)} runners are online")
    return usage


async def _usage(cluster: Cluster, seconds: float) -> dict[str, float]:
    node, database, began = cluster.cpu_seconds(), cluster.database_cpu_seconds(), time.monotonic()
    await asyncio.sleep(seconds)
    took = time.monotonic() - began
    usage = {
        "CPU, node": 100 * (cluster.cpu_seconds() - node) / took,
        "resident memory, node": cluster.first.memory_bytes() / 1e6,
    }
    if cluster.server is not None:
        usage["CPU, PostgreSQL"] = 100 * (cluster.database_cpu_seconds() - database) / took
    return usage


async def _poll(port: int, key: str, wait: float, *, delay: float) -> None:
    commands = [f"command-{n}" for n in range(10)]
    body = json.dumps(
        {"hostname": "h", "commands": commands, "capacity": 8, "max_upcoming": 4, "wait": wait}
    )
    request = (
        f"POST /api/v1/runner/poll HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {key}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    )
    await asyncio.sleep(delay)
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        while True:
            writer.write(request.encode())
            response = await reader.readuntil(b"}")
            if not response.startswith(b"HTTP/1.1 200"):
                raise RuntimeError(f"a poll failed: {response!r}")
    finally:
        writer.close()
