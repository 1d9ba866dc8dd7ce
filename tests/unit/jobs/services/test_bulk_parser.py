"""The jobs of a batch share validated parts, and are the same as if each came alone."""

import pytest

from tests.support.build import NOW, URL
from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.lifecycle import plan_create
from tocsin.services.jobs.batches import BulkJobParser
from tocsin.services.jobs.definitions import JobDefaults, read_definition

ID = "019b76da-a800-7000-8000-000000000001"
SOON = "2026-01-01T06:00:00Z"
JOB = {"name": "load", "schedule": {"every": "1h"}, "target": {"url": URL, "body": {"day": 1}}}


@pytest.fixture
def parser():
    return BulkJobParser(defaults=JobDefaults(), now=NOW, namespace="team", new_id=lambda: ID)


@pytest.mark.parametrize(
    "fields",
    [
        {"description": "Nightly", "metadata": {"team": "ops"}},
        {"schedule": {"every": "1h", "jitter": "10m"}},
        {"schedule": {"at": "2026-02-01T00:00:00Z", "jitter": "10m"}},
        {"schedule": {"every": "1h", "anchor": "2025-06-01T00:07:00+02:00"}},
        {"schedule": {"every": "1h", "anchor": "2026-06-01T00:07:00Z", "jitter": "10m"}},
        # It has no run if it counts from now.
        {"schedule": {"every": "1d", "anchor": SOON, "ends_at": SOON}},
        {"overlap": "skip"},
        {"target": {"url": URL + "?from={{ since }}"}},
        {"target": {"url": URL, "body": {"from": ["{{ since }}"]}}},
        {"target": {"url": URL, "headers": {"X-From": "{{ since }}"}}},
        {"target": {"url": URL, "body_text": "{{ since }}"}},
        {"target": {"url": "https://example.org/other", "body": {"day": 2}}},
        {"target": {"url": URL, "body": {}}},
        {"target": {"url": URL}},
        {"target": {"url": URL, "credential": "api"}},
    ],
)
def test_a_job_takes_nothing_from_the_one_before(parser, fields):
    for data in (JOB, JOB | fields, JOB):
        definition = read_definition(data, defaults=JobDefaults(), now=NOW)
        alone = plan_create(definition, job_id=ID, namespace="team", now=NOW)
        new = parser.read(data)
        assert (new.job, new.timer, new.text) == (alone.job, alone.timer, alone.text)


@pytest.mark.parametrize(
    "fields",
    [
        {"schedule": {"every": "1h", "anchor": "soon"}},
        {"schedule": {"every": "1h", "anchor": "2026-02-01T00:00:00Z", "ends_at": SOON}},
        {"schedule": {"cron": "0 * * * *", "anchor": SOON}},
        {"target": {"url": URL, "headers": {"X-Day": "{{ param.day }}"}}},
        {"target": {"url": URL, "body": ["{{ attempt }}"] * 2_001}},
    ],
)
def test_a_job_is_rejected_as_it_is_alone(parser, fields):
    parser.read(JOB)
    with pytest.raises(InvalidInput) as alone:
        read_definition(JOB | fields, defaults=JobDefaults(), now=NOW)
    with pytest.raises(InvalidInput) as in_batch:
        parser.read(JOB | fields)
    assert in_batch.value.problems == alone.value.problems


@pytest.mark.parametrize("zone", [{}, {"timezone": "UTC"}])
def test_a_past_time_is_judged_by_the_grace_of_each_job(parser, zone):
    past = {"schedule": {"at": "2025-12-31T23:00:00Z", **zone}}
    strict = JOB | {"misfire": {"grace": "59m"}}
    parser.read(strict)
    parser.read(JOB | past | {"misfire": {"grace": "1h"}})
    with pytest.raises(InvalidInput, match="schedule"):
        parser.read(strict | past)
