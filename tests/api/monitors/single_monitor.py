"""The monitor that a test reports to."""

from tocsin.domain.monitors.deadlines import check_deadlines

SYNC = "/api/v1/monitors/sync"


async def ping_url(api, **fields):
    return (await api.ask("PUT", SYNC, status=201, json=fields)).json()["ping_url"]


async def send(api, status, **fields):
    """Report to the monitor, and return it."""
    report = {"status": status, **fields}
    return (await api.ask("POST", f"{SYNC}/reports", status=202, json=report)).json()


async def wait_until(api, now):
    """Move the clock, check the deadlines as a node does, and return the monitor."""
    api.clock.now = now
    await api.store.check_monitors(check_deadlines, now=now)
    return await api.get(SYNC)
