"""What a job gets for the fields that it leaves unsaid."""

import json

import pytest

from tocsin.domain.alerts.detection.job_deadlines import TimeBudget
from tocsin.domain.calls.egress import EgressRules
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import parse_instant
from tocsin.domain.jobs.codec import spec_from_json, spec_text
from tocsin.node.options import job_defaults
from tocsin.node.settings import Settings
from tocsin.services.jobs.definitions import JobDefaults, read_definition

NOW = parse_instant("2027-01-01T00:00:00Z")
URL = {"url": "https://shop.example.com/work"}
COMMAND = {"command": "deploy", "runner": ["web"]}
FUNCTION = {"function": "shop/mail"}
QUEUE = {
    "sqs": "https://sqs.eu-west-1.amazonaws.com/123456789012/work",
    "credential": "aws",
    "body": {},
}
NIGHTLY, MINUTELY, ONCE = {"cron": "0 2 * * *"}, {"every": "1m"}, {"at": "2027-02-01T00:00:00Z"}
SINCE = {"url": "https://shop.example.com/sync?from={{ since }}"}


def read(schedule=None, target=URL, server=None, **fields):
    job = {"schedule": schedule, "target": target, **fields}
    return read_definition(job, defaults=server or JobDefaults(), now=NOW).spec


def rows(cases):
    return pytest.mark.parametrize(("job", "expected"), cases.values(), ids=list(cases))


def delays(spec):
    retry = spec.retry
    return [retry.initial * retry.factor**power / 1_000 for power in range(retry.max_attempts - 1)]


@rows(
    {
        "59 minutes": (({"every": "59m"}, {}), True),
        "an hour is not less than an hour": (({"every": "1h"}, {}), False),
        "twice in each hour": (({"cron": "5,10 * * * *"}, {}), True),
        "hourly by cron": (({"cron": "@hourly"}, {}), False),
        "a short gap once a month": (({"cron": "0,5 8 1 * *"}, {}), False),
        "not at night": (({"cron": "*/5 9-17 * * *"}, {}), False),
        "not on weekends": (({"cron": "*/5 * * * MON-FRI"}, {}), False),
        "not in August": (({"cron": "*/5 * * 1-7,9-12 *"}, {}), False),
        "every seventh day is named": (({"cron": "*/5 * * * 0-6"}, {}), True),
        "every other day": (
            ({"cron": "*/5 * * * *", "repeat": {"days": 2, "from": "2027-01-01"}}, {}),
            False,
        ),
        "two calendar lines together": (({"oncalendar": "*:00\n*:30"}, {}), True),
        "once": ((ONCE, {}), False),
        "on demand": ((None, {}), False),
        "tracked": ((MINUTELY, {"track": "every"}), False),
        "it makes up for missed times": ((MINUTELY, {"misfire": {"policy": "all"}}), False),
        "it has windows": ((MINUTELY, {"target": SINCE}), False),
        "latest overrides the windows": ((MINUTELY, {"target": SINCE, "track": "latest"}), True),
        "never twice": ((MINUTELY, {"delivery": "at_most_once", "track": "latest"}), False),
        "latest does not make a nightly job one": ((NIGHTLY, {"track": "latest"}), False),
    }
)
def test_what_is_a_poll(job, expected):
    schedule, fields = job
    assert read(schedule, **fields).is_poll is expected


@rows(
    {
        "nightly": ((NIGHTLY, URL), "5m"),
        "once": ((ONCE, URL), "5m"),
        "a function": ((NIGHTLY, FUNCTION), "5m"),
        "a poll ends before its next run": ((MINUTELY, URL), "48s"),
        "so does a function's": ((MINUTELY, FUNCTION), "48s"),
        "at least 30 seconds": (({"every": "10s"}, URL), "30s"),
        "at most five minutes": (({"every": "30m"}, URL), "5m"),
        "by the shortest gap": (({"cron": "0,2,30 * * * *"}, URL), "1m36s"),
        "stated": ((MINUTELY, URL | {"timeout": "70s"}), "1m10s"),
        "a broker only has to take the message": ((NIGHTLY, QUEUE), "30s"),
        "a command has none": ((NIGHTLY, COMMAND), None),
    }
)
def test_the_timeout(job, expected):
    timeout = read(*job).target.to_json().get("timeout")
    assert timeout == expected


@rows(
    {
        "nightly": ((NIGHTLY, {}), [10, 50, 250]),
        "on demand": ((None, {}), [10, 50, 250]),
        "a poll": ((MINUTELY, {}), [1.6, 8, 40]),
        "a tracked job too ends before its next run": (
            (MINUTELY, {"track": "every"}),
            [1.6, 8, 40],
        ),
        "fewer attempts in little time": (({"every": "10s"}, {}), [1.4, 7]),
        "at least one retry": (({"every": "1s"}, {}), [0.8]),
        "stated attempts keep their delays": ((NIGHTLY, {"retry": {"max_attempts": 3}}), [1, 2]),
        "a stated delay keeps its attempts": ((NIGHTLY, {"retry": {"initial": "5s"}}), [5, 10]),
        "stated conditions": ((NIGHTLY, {"retry": {"on": ["503"]}}), [10, 50, 250]),
        "a stated factor": ((NIGHTLY, {"retry": {"factor": 1}}), [103.3] * 3),
        "a command": ((NIGHTLY, {"target": COMMAND}), [1, 2]),
        "a queue": ((NIGHTLY, {"target": QUEUE}), [1, 2]),
    }
)
def test_the_delays(job, expected):
    schedule, fields = job
    assert delays(read(schedule, **fields)) == expected


def test_the_retries_take_five_minutes_or_most_of_a_shorter_interval():
    for seconds in (*range(1, 420), 86_400):
        total = sum(delays(read({"every": f"{seconds}s"})))
        assert min(0.7 * seconds, 300) <= total <= min(seconds / 1.1, 320), seconds


def test_a_url_is_retried_after_all_but_a_timeout():
    retry = read(NIGHTLY).retry
    statuses = {status for status in range(100, 600) if retry.retries("http_status", status)}
    assert statuses == {408, 425, 429, *range(500, 600)} - {504, 524}
    kinds = ("connection", "dns", "timeout", "tls")
    assert [kind for kind in kinds if retry.retries(kind, None)] == ["connection", "dns"]


@rows(
    {
        "by default": ({}, False),
        "it states its attempts": ({"retry": {"max_attempts": 3}}, True),
        "it states a delay": ({"retry": {"initial": "1m"}}, True),
        "a preset states no retry": ({"preset": "every"}, False),
    }
)
def test_whether_a_function_that_has_raised_is_called_again(job, expected):
    assert read(NIGHTLY, FUNCTION, **job).retry.retries("http_status", 500) is expected


@rows(
    {
        "a poll": ((MINUTELY, {}), "skip"),
        "a polling command": ((MINUTELY, {"target": COMMAND}), "skip"),
        "nightly": ((NIGHTLY, {}), "queue"),
        "frequent but tracked": ((MINUTELY, {"track": "every"}), "queue"),
        "no missed time is dropped": (
            (MINUTELY, {"track": "latest", "misfire": {"policy": "all"}}),
            "queue",
        ),
        "once": ((ONCE, {}), "allow"),
        "a one-off command": ((ONCE, {"target": COMMAND}), "allow"),
        "requests are independent": ((None, {}), "allow"),
        "a deploy is not": ((None, {"target": COMMAND}), "queue"),
        "a child": ((None, {"after": ["load"]}), "queue"),
        "stated": ((MINUTELY, {"overlap": "allow"}), "allow"),
        "the preset every": ((None, {"preset": "every"}), "queue"),
        "the preset never-twice": ((ONCE, {"preset": "never-twice"}), "queue"),
        "the preset latest": ((NIGHTLY, {"preset": "latest"}), "queue"),
    }
)
def test_the_overlap(job, expected):
    schedule, fields = job
    assert read(schedule, **fields).overlap == expected


@rows(
    {
        "none": ({}, ("48s", [1.6, 8, 40])),
        "the old timeout": ({"default_timeout": "30s"}, ("30s", [1.6, 8, 40])),
        "the old attempts": ({"default_max_attempts": 3}, ("48s", [1, 2])),
        "a delay": ({"default_retry_initial": "2s"}, ("48s", [2, 4])),
    }
)
def test_a_setting_wins_but_is_not_stated(job, expected):
    settings = Settings(**job)
    spec = read(MINUTELY, server=job_defaults(settings, EgressRules()))
    assert (format_duration(spec.target.timeout), delays(spec)) == expected
    assert spec.defaults == read(MINUTELY).defaults


def test_the_stored_text_keeps_what_was_a_default():
    settings = Settings(default_timeout="7s")
    spec = read(MINUTELY, server=job_defaults(settings, EgressRules()), overlap="queue")
    assert spec.defaults == ("misfire.policy", "retry", "target.timeout")
    assert spec_from_json(json.loads(spec_text(spec))) == spec


@rows(
    {
        "a nightly call times out once": ((NIGHTLY, {}), 300_000 + 341_000),
        "a poll twice": ((MINUTELY, {}), 2 * 48_000 + 54_560),
        "as often as stated": ((NIGHTLY, {"retry": {"on": ["timeout"]}}), 4 * 300_000 + 341_000),
    }
)
def test_a_deadline_counts_a_timeout_as_often_as_it_is_retried(job, expected):
    schedule, fields = job
    assert TimeBudget(spec=read(schedule, **fields)).run_time(running=False) == expected
