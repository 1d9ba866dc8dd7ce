"""Which frequent jobs are tracked, and so lose the defaults of a poll, however they are saved."""

import pytest

from tests.api.harness import JOBS
from tests.api.resources.plans import send
from tests.support.tables import table

URL = "https://app.example.com/export"
EVERY_MINUTE = {"schedule": {"cron": "* * * * *"}}
POLL, TRACKED = ("latest", "skip", "48s"), ("every", "queue", "5m")


async def describe(api, name):
    job, work = await api.get(f"{JOBS}/{name}"), await api.get(f"{JOBS}/{name}/periods:summary")
    return work["track"], job["overlap"], job["target"]["timeout"]


async def save(api, way, name, definition):
    named, path = {"name": name, **definition}, f"{JOBS}/{name}"
    if way == "batch":  # After a job that differs only in its call, which leaves a template.
        plain = named | {"name": "plain", "target": {"url": URL}}
        await api.ask("POST", f"{JOBS}:batch", json={"jobs": [plain, named]}, status=201)
    elif way == "patch":
        await api.ask("PUT", path, json=EVERY_MINUTE | {"target": {"url": URL}}, status=201)
        await api.ask("PATCH", path, json=definition)
    elif way == "apply":
        await send(api.client, "apply", jobs=[named])
    else:
        await api.ask("PUT", path, json=definition, status=201)


@pytest.mark.parametrize("way", ["put", "batch", "patch", "apply"])
@table(
    ("target", "fields", "expected"),
    {
        "a time in the URL": ({"url": URL + "?at={{ fire_time }}"}, {}, TRACKED),
        "seconds in the body": ({"body": {"at": "{{fire_time_s}}"}}, {}, TRACKED),
        "milliseconds in a header": ({"headers": {"X-At": "{{ fire_time_ms }}"}}, {}, TRACKED),
        "a date is the same all day": ({"url": URL + "?day={{ fire_date }}"}, {}, POLL),
        "an escaped placeholder is text": ({"body": {"at": "{{{{ fire_time }}"}}, {}, POLL),
        "so is the name of a field": ({"body": {"fire_time": "{{ attempt }}"}}, {}, POLL),
        "a stated track decides": ({"body": "{{ fire_time }}"}, {"track": "latest"}, POLL),
    },
)
async def test_a_job_that_sends_its_time_is_tracked(api, way, target, fields, expected):
    await save(api, way, "export", EVERY_MINUTE | {"target": {"url": URL, **target}, **fields})
    assert await describe(api, "export") == expected


@table(
    ("offered", "inherit", "expected"),
    {
        "each output is other work": ({"outputs": ["file"]}, True, TRACKED),
        "unless the child does not take it": ({"outputs": ["file"]}, False, POLL),
        "a parameter's default never changes": ({"params": {"file": {"default": "a"}}}, True, POLL),
    },
)
async def test_a_child_that_inherits_an_output_is_tracked(api, offered, inherit, expected):
    call = {"target": {"url": URL}}
    params = {"file": {"default": "", "inherit": inherit}}
    await save(api, "put", "scan", EVERY_MINUTE | call | offered)
    await save(api, "put", "load", {"after": ["scan"], "params": params, **call})
    await save(api, "put", "report", {"after": ["load"], **call})
    found = [await describe(api, name) for name in ("scan", "load", "report")]
    assert found == [POLL, expected, expected]
