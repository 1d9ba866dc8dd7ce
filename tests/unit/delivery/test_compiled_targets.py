"""The cache of compiled targets counts the memory that a decoded body takes."""

import pytest

from tests.support.build import DAY, NOW, SECOND, every, job, triggered
from tocsin.delivery.compose import RequestComposer
from tocsin.delivery.request import CompiledTarget, standard_headers
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.instant import parse_instant
from tocsin.domain.targets.http import BodyKind, HttpTarget


@pytest.mark.parametrize(("items", "is_cached"), [(10, True), (85_000, False)])
def test_a_body_of_many_values_is_not_kept_after_its_call(items, is_cached):
    frequent = job("frequent", every(SECOND))
    target = HttpTarget(url="https://example.com/", body_kind=BodyKind.JSON, body=[[]] * items)
    composer = RequestComposer(None)
    assert (composer.compile(frequent, target) is composer.compile(frequent, target)) == is_cached


def compiled(**fields):
    return CompiledTarget(HttpTarget(**{"url": "https://example.com/", **fields}))


@pytest.mark.parametrize(
    ("content_type", "escaped"),
    [
        ("application/ld+JSON", r"<\"/"),
        ("application/x-www-form-urlencoded", "%3C%22%2F"),
        ("text/xml", "&lt;&quot;/"),
        ("text/html", "&lt;&quot;/"),
        ("text/plain", '<"/'),
    ],
)
def test_only_parameters_are_escaped_for_the_type_of_a_text_body(content_type, escaped):
    target = compiled(
        headers=(("Accept", "application/json"), ("Content-Type", content_type)),
        body_kind=BodyKind.TEXT,
        body="{{ param.name }} {{ fire_time }}",
    )
    assert target.body({"param.name": '<"/', "fire_time": "09:00"}) == f"{escaped} 09:00".encode()


@pytest.mark.parametrize(
    ("kind", "default"),
    [
        (BodyKind.JSON, "application/json"),
        (BodyKind.TEXT, "text/plain; charset=utf-8"),
        (BodyKind.BASE64, "application/octet-stream"),
    ],
)
def test_a_content_type_among_the_headers_replaces_the_default(kind, default):
    own = ("content-TYPE", "text/csv"), ("X-Team", "data")
    assert compiled().headers({}, kind) == [("Content-Type", default)]
    assert compiled(headers=own).headers({}, kind) == [*own]


@pytest.mark.parametrize(
    "fields",
    [
        {"headers": (("X-A", "{{ secret.a }}"), ("X-B", "{{ secret.b }}"))},
        {
            "url": "https://example.com/{{ secret.a }}/{{ secret.b }}",
            "body_kind": BodyKind.JSON,
            "body": {"at": "{{ fire_time }}"},
        },
        {"body_kind": BodyKind.TEXT, "body": "{{ secret.a }} {{ secret.b }}"},
    ],
)
def test_every_secret_of_a_target_is_found(fields):
    assert set(compiled(**fields).credentials.names) == {"a", "b"}


def test_the_headers_of_a_repeat_name_its_original_time_and_period():
    context = RunContext(nominal_time=NOW - DAY, period_key="first")
    run = triggered(job(), NOW + DAY, original_fire_time=NOW, context=context)
    headers = dict(line.split(": ") for line in standard_headers(run, 1, NOW).splitlines())
    assert parse_instant(headers["Tocsin-Fire-Time"]) == NOW
    assert parse_instant(headers["Tocsin-Period"]) == NOW - DAY
    assert (headers["Tocsin-Period-Key"], headers["Idempotency-Key"]) == ("first", run.id)
