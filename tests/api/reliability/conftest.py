"""Reliability reports on each SQL store."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.support.store.stores import make_store
from tocsin.engine.maintenance import reliability_counts, retention
from tocsin.store.port import Store


@pytest.fixture(params=["sqlite", "postgres", "replicated"])
async def store(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Store]:
    made = make_store(request.param, tmp_path, inline=True)
    await made.open()
    yield made
    await made.close()


@pytest.fixture(autouse=True)
def _without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reliability_counts, "PAUSE", 0)
    monkeypatch.setattr(retention, "PAUSE", 0)
    monkeypatch.setattr(reliability_counts, "BACKFILL_DELAY", 0)
    monkeypatch.setattr(reliability_counts, "BACKFILL_BATCH", 17)
