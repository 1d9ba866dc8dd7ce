"""Create the monitor that a test reports to."""

SYNC = "/api/v1/monitors/sync"


async def ping_url(api, **fields):
    return (await api.ask("PUT", SYNC, status=201, json=fields)).json()["ping_url"]
