"""Parameters, ``{{ fire_date }}``, and triggers for a past time."""

import json
from urllib.parse import parse_qs, unquote, urlsplit
from xml.etree import ElementTree as ET

import pytest
from structlog.testing import capture_logs

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import quick
from tests.api.single_job import JOB, api, outcomes
from tests.integration.released.examples import AWS_KEY, EXAMPLES, MINIMAL
from tests.support import build
from tests.support.build import DAY, HOUR, NOW
from tocsin.delivery.compose import RequestComposer
from tocsin.delivery.executors.log import LogExecutor
from tocsin.delivery.queues.message import Message
from tocsin.domain.targets.registry import TARGETS

__all__ = ["api", "quick"]

URL = "https://example.com/"
WHO = {"who": {"default": "all", "pattern": r"\w+"}}
AWKWARD = "a b&c=d/e?f#g\"h'\\<i> %41 $(j) {{ job_id }} é"
ALL = "{{ param.who }}|{{ fire_date-1 }}|{{ since_s }}"


async def trigger(api, status=202, **options):
    api.clock.now += 1
    return (await api.ask("POST", f"{JOB}/trigger", status=status, json=options)).json()


async def sent(api, *, ok=True):
    """Run the one execution that is due, and return its URL, headers and body."""
    (claim,), composer = await api.claim(), RequestComposer(None)
    await api.record((build.succeed if ok else build.fail)(claim, api.clock.now))
    compiled = composer.compile(claim.job, claim.job.spec.target)
    return composer.render(compiled, claim.job, claim.execution)[:3]


async def test_fire_date_is_the_local_date_of_the_period(api):
    schedule = {"cron": "30 0 * * *", "timezone": "Europe/Berlin"}
    url = URL + "{{ fire_date }}/{{fire_date-2}}/{{ fire_date + 30 }}"
    await api.create(name="job", schedule=schedule, target={"url": url}, retry={"max_attempts": 1})
    api.clock.now = NOW + 23 * HOUR + HOUR // 2  # Still 1 January in UTC.
    expected = URL + "2026-01-02/2025-12-31/2026-02-01"
    assert (await sent(api, ok=False))[0] == expected
    await api.ask("POST", f"{JOB}/pause")
    api.clock.now += 3 * DAY
    (failed,) = (await api.get(EXECUTIONS))["items"]
    await api.ask("POST", f"{EXECUTIONS}/{failed['id']}/retry", status=202)
    assert (await sent(api))[0] == expected


@pytest.mark.common_sql
@pytest.mark.parametrize(
    ("cron", "text", "expected"),
    [
        ("30 0 * * *", "2025-12-03", "2025-12-02T23:30:00Z"),
        ("30 2 * * *", "2025-03-30", "2025-03-30T01:00:00Z"),  # The clocks skip 02:30.
        ("0 9 * * MON", "2025-12-03", "2025-12-02T23:00:00Z"),
        (None, " 2025-07-03 ", "2025-07-02T22:00:00Z"),
        ("0 * * * *", "2025-12-03 08:30", "2025-12-03T07:30:00Z"),
        ("0 * * * *", "2025-12-03T08:30:00-05:00", "2025-12-03T13:30:00Z"),
    ],
)
async def test_a_trigger_for_a_past_time_and_its_retry(api, cron, text, expected):
    schedule = ({"cron": cron} if cron else {"on_demand": True}) | {"timezone": "Europe/Berlin"}
    await api.create(name="job", schedule=schedule, target={"url": URL + "{{ fire_time }}"})
    run = await trigger(api, fire_time=text)
    assert unquote((await sent(api))[0]) == URL + expected
    await api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=202)
    assert unquote((await sent(api))[0]) == URL + expected


@pytest.mark.parametrize(
    ("options", "field", "words"),
    [
        ({"fire_time": "2025-12-03"}, "fire_time", "several scheduled times"),
        ({"fire_time": "2026-01-01T00:01"}, "fire_time", "in the future"),
        ({"fire_time": "03/12/2025"}, "fire_time", "expected a date"),
        ({"fire_time": "2025-02-30"}, "fire_time", "expected a date"),
        ({"fire_time": "0001-01-01"}, "fire_time", "expected a date"),
        ({"params": {"whom": "x"}}, "params.whom", "did you mean who?"),
        ({"params": {"who": "a b"}}, "params.who", "must match"),
        ({"params": {"who": "٣"}}, "params.who", "must match"),
        ({"params": {"any": "a\r\nHost: b"}}, "params.any", "line break"),
        ({"params": {"any": ".."}}, "params.any", "path"),
        ({"params": {"any": "x" * 1_001}}, "params.any", "at most 1,000"),
        ({"params": {"any": ["x"]}}, "params.any", "must be text"),
    ],
)
async def test_an_invalid_trigger_starts_nothing(api, options, field, words):
    await api.create(
        name="job", schedule={"cron": "@hourly"}, params=WHO | {"any": {"default": ""}}
    )
    (error,) = (await trigger(api, 422, **options))["errors"]
    assert (error["field"], words in error["message"], await outcomes(api)) == (field, True, [])


def pattern(text):
    return {"params": {"who": {"default": "a", "pattern": text}}}


def command(**fields):
    return {"target": {"command": "true", "shell": "/bin/sh", "runner": ["db"], **fields}}


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"params": {"who": {}}}, "params.who.default"),
        ({"params": {"a-b": {"default": ""}}}, "params.a-b"),
        (pattern("b"), "params.who.default"),
        *(
            (pattern(text), "params.who.pattern")
            for text in ("(", "a)|(b", "(?=a)a", r"(a)\1", "(.{0,99}){99}", r"\pL{99}", "(?x)a")
        ),
        ({"target": {"url": "https://{{ param.who }}.example.com/"}}, "target.url"),
        ({"target": {"url": "https://example.com{{ param.who }}"}}, "target.url"),
        ({"target": {"url": URL + "{{ fire_date-1d }}"}}, "target.url"),
        ({"target": {"url": URL + "{{ param.other }}"}}, "target.url"),
        ({"target": {"url": URL, "body": ["{{ param.other }}"]}}, "target.body"),
        (command(command="echo {{ param.who }}"), "target.command"),
        (command(command="echo {{ fire_date-1 }}"), "target.command"),
        (command(stdin="{{ param.who }}"), "target.stdin"),
    ],
)
async def test_an_invalid_definition_is_refused_also_in_a_batch(api, fields, field):
    valid = {"schedule": {"every": "1h"}, "target": {"url": URL}}
    job = valid | {"params": WHO} | fields
    assert [name for name, _ in await api.problems("POST", JOBS, json=job)] == [field]
    found = await api.problems("POST", f"{JOBS}:batch", json={"jobs": [valid, job]})
    assert [name for name, _ in found] == [f"jobs.1.{field}"]


async def test_a_batch_cannot_use_a_parameter_without_declaring_any(api):
    job = {"schedule": {"every": "1h"}, "target": {"url": URL + "{{ param.who }}"}}
    assert await api.problems("POST", JOBS, json=job) == [("target.url", "placeholder")]


async def test_a_pattern_on_which_backtracking_explodes_is_matched(api):
    await api.create(name="job", **pattern("(a+)+"))
    await trigger(api, 422, params={"who": "a" * 999 + "!"})
    await trigger(api, params={"who": "a" * 1_000})


async def test_values_are_stored_and_outlast_an_edit_and_a_retry(api):
    target = {"url": URL + "{{ param.who }}/{{ param.n }}"}
    params = WHO | {"n": {"default": 1}}
    await api.create(name="job", schedule={"every": "1h"}, target=target, params=params)
    run = await trigger(api, params={"n": True})
    assert run["params"] == {"who": "all", "n": "true"}
    assert (await sent(api, ok=False))[0] == URL + "all/true"
    await api.ask("PATCH", JOB, json={"params": {"who": {"default": "new"}}})
    api.clock.now += 11_000
    assert (await sent(api))[0] == URL + "all/true"
    await api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=202)
    assert (await sent(api))[0] == URL + "all/true"
    api.clock.now = NOW + HOUR
    assert (await sent(api))[0] == URL + "new/1"
    assert (await api.get(EXECUTIONS))["items"][0]["params"] == {"who": "new", "n": "1"}
    await api.ask("PATCH", JOB, json={"params": {"n": {"pattern": r"\d"}}})
    refused = await api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=409)
    assert "params.n" in refused.json()["detail"]


async def test_a_run_with_other_values_leaves_its_period_to_a_backfill(api):
    await api.create(name="job", schedule={"cron": "@daily"}, params=WHO)
    for day, who in ((29, "all"), (30, "one")):
        await trigger(api, fire_time=f"2025-12-{day}", params={"who": who})
        await sent(api)
    days = {"from": "2025-12-29", "to": "2025-12-30"}
    preview = await api.ask("POST", f"{JOB}/backfills:preview", json=days)
    assert preview.json()["total"] == 1


async def test_no_run_starts_without_a_required_parameter(api):
    await api.create(name="job", schedule=None)
    await trigger(api)
    await api.ask("PATCH", JOB, json={"params": {"who": {}}})
    assert await outcomes(api) == [("cancelled", "changed")]
    unsaved = {"target": {"log": "-"}, "params": {"who": {}}}
    await api.ask("POST", f"{JOBS}:try", status=409, json=unsaved)
    assert await api.problems("POST", f"{JOB}/trigger") == [("params.who", "required")]
    assert (await trigger(api, params={"who": ""}))["params"] == {"who": ""}


@pytest.mark.parametrize(
    ("content_type", "text", "read"),
    [
        ("application/json", '["{{ param.who }}"]', lambda body: json.loads(body)[0]),
        (
            "application/x-www-form-urlencoded",
            "a={{ param.who }}",
            lambda body: parse_qs(body.decode())["a"][0],
        ),
        ("text/xml", '<a b="{{ param.who }}"/>', lambda body: ET.fromstring(body).get("b")),
        ("text/plain", "{{ param.who }}", bytes.decode),
        (None, None, lambda body: json.loads(body)["a"]),
    ],
)
async def test_a_value_arrives_as_it_was_given(api, content_type, text, read):
    target = {"url": URL + "{{ param.who }}?q={{ param.who }}", "headers": {"X": "{{ param.who }}"}}
    if text is None:
        target["body"] = {"a": "{{ param.who }}"}
    else:
        target["body_text"], target["headers"]["Content-Type"] = text, content_type
    await api.create(name="job", schedule=None, target=target, params={"who": {}})
    await trigger(api, params={"who": AWKWARD})
    url, headers, body = await sent(api)
    _, segment = urlsplit(url).path.split("/")
    assert unquote(segment) == dict(headers)["X"] == read(body) == AWKWARD
    assert parse_qs(urlsplit(url).query) == {"q": [AWKWARD]}


@pytest.mark.parametrize("kind", [cls.kind for cls in TARGETS])
async def test_every_kind_of_target_gets_the_values(quick, kind):
    api, own = quick.api, {"url": {"url": URL}, "log": {"log": ALL}}
    target = own.get(kind) or EXAMPLES["job", f"target.{kind}"]["target"]
    target = target | {"log": {}, "command": {"args": [ALL]}}.get(kind, {"body": {"a": ALL}})
    await api.ask("PUT", "/api/v1/secrets/TOKEN", status=201, json=MINIMAL["secret"])
    await api.ask("PUT", "/api/v1/credentials/aws", status=201, json=AWS_KEY)
    undeclared = await api.problems("POST", JOBS, json={"target": target})
    assert [code for _, code in undeclared] == ["placeholder"]
    await api.create(name="job", schedule=None, target=target, params=WHO)
    api.clock.now += HOUR
    await trigger(api, params={"who": 42})
    (claim,) = await quick.claim_due()
    stored = claim.job.spec.target
    if kind == "command":
        runner = await quick.runner("host", target["runner"], commands=[target["command"]])
        await quick.hand_over(claim)
        (offer,) = await runner.poll()
        received = json.dumps(await runner.send(offer, "take"))
    elif kind == "log":
        with capture_logs() as lines:
            await LogExecutor().execute(claim, {})
        received = lines[0]["text"]
    elif kind in {"sqs", "amqp"}:
        received = Message(stored, claim, {}).body.decode()
    else:
        composer = RequestComposer(None)
        compiled = composer.compile(claim.job, getattr(stored, "request", stored))
        received = composer.render(compiled, claim.job, claim.execution)[2].decode()
    assert f"42|2025-12-31|{NOW // 1_000}" in received


@pytest.mark.common_sql
@pytest.mark.parametrize(
    ("route", "body"), [("trigger", {}), ("backfills", {"from": "2025-12-29", "to": "2025-12-30"})]
)
async def test_the_audit_log_hides_a_sensitive_parameter(api, route, body):
    declared = WHO | {"password": {"default": "none"}}
    await api.create(name="job", schedule={"cron": "0 3 * * *"}, params=declared)
    params = {"who": "one", "password": "hunter2"}
    await api.ask("POST", f"{JOB}/{route}", status=202, json=body | {"params": params})
    audit = (await api.ask("GET", "/api/v1/audit")).text
    assert ('"who":"one"' in audit, "hunter2" in audit) == (True, False)
