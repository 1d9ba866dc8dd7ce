"""Pauses in long loops."""

from unittest.mock import AsyncMock

import pytest

from tocsin import pacing


@pytest.mark.parametrize(("seconds", "turns"), [(0, 1), (0.003, 1), (0.009, 4), (5, 11)])
async def test_a_slow_item_is_followed_by_more_turns_of_the_loop(monkeypatch, seconds, turns):
    times, sleep = iter([0, seconds, seconds]), AsyncMock()
    monkeypatch.setattr(pacing, "perf_counter", lambda: next(times))
    monkeypatch.setattr("asyncio.sleep", sleep)
    await pacing.Pacer().pause()
    assert sleep.await_count == turns
