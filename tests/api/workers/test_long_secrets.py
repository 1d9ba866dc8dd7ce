"""Long secrets are masked with bounded memory and work."""

import threading

import pytest

from tests.api.operations import API
from tests.api.runners.commands import lab
from tocsin.domain.secrets import value_masking

__all__ = ["lab"]

SECRET = "s3cret & ü/" * 1_000


@pytest.fixture
def threads(monkeypatch):
    """Gets the thread of each use of a secret's forms."""
    get, names = value_masking._cache.get, []

    def note(value):
        names.append(threading.current_thread().name.partition("_")[0])
        return get(value)

    monkeypatch.setattr(value_masking._cache, "get", note)
    return names


async def test_the_output_and_the_result_of_a_command(lab):
    await lab.api.ask("PUT", f"{API}/secrets/KEY", status=201, json={"value": SECRET})
    runner = await lab.runner("db-1", free_form=True)
    await lab.job({"env": {"KEY": "{{ secret.KEY }}"}}, retry={"max_attempts": 1})
    execution = await lab.trigger()
    run = await runner.start()
    data = f"before {SECRET} after {SECRET[:99]}".encode()
    await runner.output(run, 0, data[:5_000])
    await runner.output(run, 5_000, data[5_000:])
    await runner.send(run, "result", exit_code=0)
    assert await lab.output(execution) == "before [secret] after [secret]"


@pytest.mark.slow
def test_the_cache_of_forms_is_bounded(monkeypatch):
    monkeypatch.setattr(value_masking, "_MAX_CACHED", 1 << 20)
    for number in range(20):
        value = f"{number}{SECRET}"
        assert value_masking.Mask([value])(f"a {value}") == "a [secret]"
    kept = value_masking._cache._forms.values()
    assert sum(len(form) for forms in kept for form in forms.exact) <= 1 << 20


def test_a_json_value_derives_forms_once_even_if_the_cache_keeps_none(monkeypatch, threads):
    monkeypatch.setattr(value_masking, "_MAX_CACHED", 0)
    mask = value_masking.Mask(["first-uncached", "second-uncached"])
    assert mask.mask_json([{"a": "first-uncached"}] * 50) == [{"a": "[secret]"}] * 50
    assert len(threads) == 2
