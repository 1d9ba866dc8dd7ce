"""Requests that put or compare a batch of jobs."""

from collections.abc import Sequence
from typing import Any

from tests.api.harness import JOB, JOBS, Api

BATCH, COMPARE = f"{JOBS}:batch", f"{JOBS}:compare"


def named(name: str, **fields: Any) -> dict[str, Any]:
    return {**JOB, "name": name, **fields}


async def put(api: Api, *jobs: Any) -> list[dict[str, Any]]:
    items: list[dict[str, Any]] = (await api.ask("PUT", BATCH, json={"jobs": jobs})).json()["items"]
    return items


async def compare(api: Api, *jobs: Any) -> list[dict[str, Any]]:
    answer = await api.ask("POST", COMPARE, json={"jobs": jobs})
    items: list[dict[str, Any]] = answer.json()["items"]
    return items


def results(items: Sequence[dict[str, Any]]) -> list[tuple[int, str]]:
    return [(one["status"], one.get("result") or one["problem"]["code"]) for one in items]
