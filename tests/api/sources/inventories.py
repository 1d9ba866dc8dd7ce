"""Requests of a source named ``shop``."""

SHOP = "/api/v1/sources/shop"
MONITORS = "/api/v1/monitors"
LOAD = f"{MONITORS}/shop.load"


def entry(key="load", every="1h", **fields):
    return {"key": key, "schedule": {"every": every}, **fields}


def inventory(*entries, instance="v1", **fields):
    return {"kind": "celery", "instance": instance, "entries": list(entries), **fields}


async def send(api, *entries, **fields):
    return (await api.ask("PUT", SHOP, json=inventory(*entries, **fields))).json()


async def send_digest(api, digest, **fields):
    return await send(api, **{"digest": digest, **fields, "entries": None})


async def healths(api):
    return {monitor["name"]: monitor["health"] for monitor in (await api.get(MONITORS))["items"]}
