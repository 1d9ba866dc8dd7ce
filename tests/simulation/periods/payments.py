"""Requests that could make the job ``pay`` do its work twice."""

import asyncio

from tests.simulation.periods.world import STEP, at, rfc3339

TRIGGER = "POST", "/jobs/pay/trigger", {}


def once_at(time):
    return {"at": rfc3339(at(time))}


def move(schedule):
    return "PATCH", "/jobs/pay", {"schedule": schedule}


async def ask(site, method, path, body, headers=None):
    """Send a request with ``refuse_repeat``, and return the reason if it is refused."""
    status, response = await site.send(method, f"{path}?refuse_repeat=true", body, headers)
    assert status < 300 or response["code"] == "repeats_work", response
    await asyncio.sleep(STEP)
    return response["detail"] if status == 409 else None
