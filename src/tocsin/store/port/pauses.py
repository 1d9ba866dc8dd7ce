"""Pauses in long computations on the event loop.

A store's thread needs the interpreter again after each statement. Beside a loop that is never
idle, it waits a millisecond each time, and a ping takes ten times as long.
"""

import asyncio

PAUSE = 0.004
"""Seconds after a turn of about 2 ms."""

_paused: set[object] = set()


async def pause_for_store() -> None:
    """Sleep, the longer the more tasks do so, so that together they leave the loop half idle."""
    _paused.add(token := object())
    try:
        await asyncio.sleep(PAUSE * len(_paused))
    finally:
        _paused.remove(token)
