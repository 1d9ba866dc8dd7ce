"""Batches, presets, delays and literal text, against a real server."""

import json
import pickle
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.delivery.listener import listening
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import wait_until
from tocsin import AsyncClient, Conflict, Invalid, JobsRefused, TryLater, literal
from tocsin.domain.calls.placeholders import Template
from tocsin.testing import temporary_server

pytestmark = pytest.mark.slow


URL = f"http://127.0.0.1:{REFUSED}/"
IDLE = {"on_demand": True, "log": "-"}
LATER = {"starts_at": "2099-01-01T00:00:00Z", "url": URL}


@pytest.fixture(scope="module")
def client():
    with temporary_server(max_batch=300, max_batch_body=100_000) as client:
        yield client


def test_more_jobs_than_fit_into_a_batch_are_put(client):
    jobs = {f"many-{number}": IDLE | {"tags": ["many"]} for number in range(620)}
    assert client.jobs.put_many(jobs) == dict.fromkeys(jobs, "created")
    assert {job.name for job in client.jobs.list(tag="many")} == jobs.keys()
    again = client.jobs.put_many({"many-0": jobs["many-0"], "many-1": IDLE})
    assert again == {"many-0": "unchanged", "many-1": "updated"}
    assert client.jobs.put_many({}) == {}


def test_refused_jobs_raise_after_the_others_are_saved(client):
    huge = {"on_demand": True, "url": URL, "body": "x" * 100_001}
    jobs = {"cus_A1": IDLE, "huge": huge, "hour": {"cron": "0 25 * * *", **LATER}, "good": IDLE}
    jobs["hour"]["preset"] = "every"
    with pytest.raises(JobsRefused, match=r"3 of 4 jobs were refused: cus_A1: name") as raised:
        client.jobs.put_many(jobs)
    error = pickle.loads(pickle.dumps(raised.value))  # as a task queue does
    assert list(error.refused) == ["cus_A1", "huge", "hour"]
    assert isinstance(error.refused["hour"], Invalid)
    assert error.refused["hour"].errors[0].field == "schedule.cron"
    assert error.saved == {"good": "created"}
    assert client.jobs.find("good")


def test_a_batch_can_refuse_to_repeat_work(client):
    with listening() as receiver:
        refund = {"url": receiver.url(), "preset": "never-twice"}
        client.jobs.put("refund", delay=0, **refund)
        wait_until(lambda: list(client.executions.list("refund", state="succeeded")), "the refund")
    with pytest.raises(JobsRefused) as raised:
        client.jobs.put_many({"refund": refund | {"delay": 60}}, refuse_repeat=True)
    assert isinstance(raised.value.refused["refund"], Conflict)


async def test_the_rate_limit_names_the_method_that_avoids_it():
    with temporary_server(rate_limit="3/day"):
        async with AsyncClient() as client:
            assert len(await client.jobs.put_many({f"a{n}": IDLE for n in range(200)})) == 200
            await client.jobs.put("b", **IDLE)
            for save in (client.jobs.put, client.jobs.create, client.jobs.update):
                with pytest.raises(TryLater, match=r"more than 3 writes.*jobs\.put_many"):
                    await save("b", **IDLE)


def test_a_preset_works_on_creation_and_in_an_update(client):
    created = client.jobs.create("new", every="1d", preset="never-twice", **LATER)
    client.jobs.put("old", every="1d", retry={"max": "2s"}, overlap="allow", **LATER)
    fields = {"track": "every", "overlap": "queue", "delivery": "at_most_once"}
    for job in (created, client.jobs.update("old", preset="never-twice")):
        assert fields.items() <= job.data.items()
        assert job.data["retry"]["max"] == "5m"


def test_an_explicit_field_overrides_the_preset(client):
    own = {"overlap": "allow", "retry": {"max_attempts": 2}}
    job = client.jobs.put("own", every=timedelta(days=1), preset="every", **own, **LATER).data
    assert (job["overlap"], job["retry"]["max_attempts"], job["track"]) == ("allow", 2, "every")
    with pytest.raises(Invalid, match="never-twice"):
        client.jobs.put("own", preset="once", **IDLE)


def test_a_delay_counts_from_now(client):
    for save, delay in ((client.jobs.put, timedelta(hours=1)), (client.jobs.update, 3_600)):
        earliest = datetime.now(UTC) + timedelta(seconds=3_599)
        job = save("delayed", delay=delay, log="-")
        assert earliest < job.next_fire_at <= datetime.now(UTC) + timedelta(seconds=3_601)
    for wrong in ({"delay": "1h"}, {"delay": 5, "at": earliest}, {"delay": 5, "every": "1h"}):
        with pytest.raises(TypeError, match="delay"):
            client.jobs.put("delayed", log="-", **wrong)


def test_a_customers_text_arrives_as_typed(client):
    client.request("PUT", "/secrets/X", {"value": "the shop's own"})
    typed = {"note": "{{ secret.X }}", "{{key}}": ["Dear {{name}}", "{{", "{{{{{", 1, None]}
    with listening() as receiver:
        body = {"typed": literal(typed), "job": "{{ job_name }}"}
        headers = {"X-Note": literal(typed["note"])}
        client.jobs.put("note", delay=0, url=receiver.url(), body=body, headers=headers)
        (call,) = wait_until(lambda: receiver.seen, "the call")
    assert json.loads(call.body) == {"typed": typed, "job": "note"}
    assert call.headers["x-note"] == typed["note"]


@given(st.lists(st.sampled_from(["{", "}", "{{", "}}", " ", "secret.X", "attempt"])).map("".join))
def test_the_server_renders_any_literal_text_unchanged(text):
    assert Template.parse(literal((text,))[0]).render({}) == text
