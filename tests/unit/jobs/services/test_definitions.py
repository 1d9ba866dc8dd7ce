"""The limits of a definition, alone and in a batch, and the order of related ones."""

import json
from base64 import b64encode

import pytest

from tests.api.harness import JOB
from tests.support import build
from tests.support.build import NOW
from tests.support.tables import table
from tocsin.domain.errors import InvalidInput
from tocsin.services.common.ids import Uuid7
from tocsin.services.jobs.batches import BulkJobParser
from tocsin.services.jobs.definitions import JobDefaults, read_definition
from tocsin.services.jobs.dependencies import parents_first
from tocsin.services.jobs.runner_managed import may_maintain

BEARER = {"type": "bearer", "token": "{{ secret.A }}"}
BROKER = {
    "amqp": "amqp://example.com",
    "auth": {"type": "basic", "username": "a", "password": "{{ secret.A }}"},
}
SHELL = {"command": "backup", "shell": "/bin/sh", "runner": ["db"]}


def read_alone(fields):
    return read_definition(JOB | fields, defaults=JobDefaults(), now=NOW).spec


def read_in_batch(fields):
    parser = BulkJobParser(
        defaults=JobDefaults(), now=NOW, namespace="default", new_id=Uuid7(lambda: NOW)
    )
    return parser.read(JOB | fields).job.spec


def call(**fields):
    return {"target": JOB["target"] | fields}


def function(**fields):
    return {"target": {"function": "shop/tidy", **fields}}


def link(url):
    return {"links": [{"title": "Runbook", "url": url}]}


def nested(depth):
    return json.loads('{"a":' * depth + "1" + "}" * depth)


@table(
    ("field", "define", "valid", "invalid"),
    {
        "a description is text": ("description", lambda text: {"description": text}, "a", ["a"]),
        "successes are kept no longer than other runs": (
            "success_retention",
            lambda time: {"retention": "2d", "success_retention": time},
            "48h",
            "49h",
        ),
        "metadata cannot be deep": ("metadata", lambda depth: {"metadata": nested(depth)}, 16, 17),
        "metadata has a greatest size": (
            "metadata",
            lambda size: {"metadata": {"a": "x" * (size - 8)}},
            16_384,
            16_385,
        ),
        "a link needs a host": ("links.0.url", link, "https://a.test", "https:///a"),
        "a link has no line break": ("links.0.url", link, "https://a.test/b", "https://a.test/\nb"),
        "a parent's name is text": (
            "after.0.job",
            lambda name: {"after": [{"job": name, "monitor": None}]},
            "a",
            1,
        ),
        "a body's depth is capped": ("target.body", lambda depth: call(body=nested(depth)), 64, 65),
        "a body has a greatest size": (
            "target.body",
            lambda size: call(body="x" * (size - 2)),
            262_144,
            262_145,
        ),
        "a binary body is measured when decoded": (
            "target.body_base64",
            lambda size: call(body_base64=b64encode(bytes(size)).decode()),
            262_144,
            262_145,
        ),
        "a call cannot open a tunnel": (
            "target.method",
            lambda method: call(method=method),
            "HEAD",
            "CONNECT",
        ),
        "a header must not compete with the authentication": (
            "target.auth",
            lambda name: call(auth=BEARER, headers={"A": "b", name: "c"}),
            "B",
            "Authorization",
        ),
        "a token has no line break": (
            "target.auth.token",
            lambda end: call(auth=BEARER | {"token": "{{ secret.A }}" + end}),
            "",
            "\n",
        ),
        "a port needs its colon": (
            "target.url",
            lambda port: call(url=f"http://[2001:db8::1]{port}/"),
            ":80",
            "80",
        ),
        "a port has only ASCII digits": (
            "target.url",
            lambda port: call(url=f"http://a.test:{port}/"),
            "8",
            "\N{FULLWIDTH DIGIT EIGHT}",
        ),
        "a host name has a greatest length": (
            "target.url",
            lambda first: call(url=f"http://{first}{'a.' * 127}/"),
            "",
            "a",
        ),
        "a method needs a route": (
            "target.method",
            lambda path: function(method="GET", path=path),
            "/a",
            None,
        ),
        "a route takes no arguments": (
            "target.arguments",
            lambda path: function(arguments={"a": 1}, path=path),
            None,
            "/a",
        ),
        "a user cannot be an option": (
            "target.user",
            lambda user: {"target": SHELL | {"user": user}},
            "backup",
            "-u root",
        ),
        "a routing key has a greatest length": (
            "target.routing_key",
            lambda size: {"target": BROKER | {"routing_key": "k" * size}},
            255,
            256,
        ),
    },
)
def test_a_field_has_the_same_limit_alone_and_in_a_batch(field, define, valid, invalid):
    assert read_alone(define(valid)) == read_in_batch(define(valid))
    for read in (read_alone, read_in_batch):
        with pytest.raises(InvalidInput) as raised:
            read(define(invalid))
        assert [problem.field for problem in raised.value.problems] == [field]


def test_a_parameter_keeps_its_description():
    spec = read_alone({"params": {"who": {"default": "all", "description": "A customer"}}})
    assert spec.params["who"].description == "A customer"


def test_only_the_members_of_a_cycle_get_its_error_and_no_other_job_is_lost():
    items = [
        {"name": "a", "after": ["root", "b"]},
        {"name": "b", "after": ["a"]},
        {"after": ["b"]},
        {"name": "root"},
        None,
    ]
    groups, errors = parents_first(items)
    assert (groups, errors.keys()) == ([[3, 4], [2]], {0, 1})


@pytest.mark.parametrize(
    ("name", "shell", "allowed"),
    [("db.backup", None, True), ("db.other", None, False), ("db.backup", "/bin/sh", False)],
)
def test_a_runner_maintains_only_a_job_that_is_named_after_its_command(name, shell, allowed):
    target = read_alone({"target": SHELL | {"shell": shell}}).target
    assert may_maintain("db", build.job(name, target=target)) is allowed
