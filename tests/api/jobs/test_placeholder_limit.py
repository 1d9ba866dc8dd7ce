"""The limit on the placeholders of a job."""

import pytest

from tests.api.harness import JOB, JOBS
from tocsin.services.jobs.targets import registry

URL = "https://example.com/hook"

TARGETS = {
    "body": lambda count: {"url": URL, "body": ["{{ attempt }}"] * count},
    "body_text": lambda count: {"url": URL, "body_text": "{{ attempt }}" * count},
    "escapes": lambda count: {"url": URL + "/{{ attempt }}", "body": ["{{{{"] * (count - 1)},
}


@pytest.mark.parametrize("kind", TARGETS)
async def test_a_job_can_have_2000_placeholders(api, kind):
    await api.create(target=TARGETS[kind](2_000))
    job = JOB | {"target": TARGETS[kind](2_001)}
    assert await api.problems("POST", JOBS, json=job) == [("target", "too_long")]
    batch = await api.problems("POST", f"{JOBS}:batch", json={"jobs": [job]})
    assert batch == [("jobs.0.target", "too_long")]


async def test_a_job_with_more_can_be_edited_but_gains_none(api, monkeypatch):
    path = f"{JOBS}/{(await api.create(target=TARGETS['body'](5)))['id']}"
    monkeypatch.setattr(registry, "MAX_PLACEHOLDERS", 2)
    await api.ask("PATCH", path, json={"description": "changed"})
    await api.ask("PATCH", path, json={"target": TARGETS["body"](4)})
    await api.ask("PUT", path, json=JOB | {"target": TARGETS["body"](4)})
    more = {"target": TARGETS["body"](5)}
    assert await api.problems("PATCH", path, json=more) == [("target", "too_long")]
