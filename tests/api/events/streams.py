"""Open and parse streams of server-sent events."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import httpx

from tests.api.harness import Api

EVENTS = "/api/v1/events"
Event = dict[str, str]


def parse(text: bytes) -> list[Event]:
    """The events in a piece of stream, as dicts of their fields; comments are left out."""
    found = []
    for block in text.decode().split("\n\n"):
        fields = [line.partition(": ")[::2] for line in block.split("\n") if line[:1] != ":"]
        event = {name: value for name, value in fields if name in {"id", "event", "data"}}
        if event:
            found.append(event)
    return found


async def pass_turns() -> None:
    """Let everything that can go on go on."""
    for _ in range(100):
        await asyncio.sleep(0)


@asynccontextmanager
async def streaming(
    api: Api, path: str, client: httpx.AsyncClient | None = None, **headers: str
) -> AsyncIterator[asyncio.Task[Any]]:
    """A request for events that is under way; ends with the log."""
    request = asyncio.create_task((client or api.client).get(path, headers=headers))
    await pass_turns()
    yield request
    if not request.done():
        api.context.events.close()
        await request
