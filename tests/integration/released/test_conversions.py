"""Migrations convert the rows of old shapes that the recorded databases happen to lack."""

import json
from contextlib import closing

import pytest

from tests.integration.released.databases import execute, rerun_conversions, restored
from tests.integration.released.releases import ENVIRONMENT, KEY, LATEST
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import Tocsin, wait_until
from tocsin.domain.jobs.codec import spec_from_json
from tocsin.node import databases

ID = "01a30768-b680-744d-bade-1a934fa89690"
PAUSED = {"health": "paused", "detail": "paused by ann"}
ESTIMATE = "The run is taking longer than usual: 5m"


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.slow)])
def url(request, tmp_path):
    databases.migrate(url := restored(request.param, LATEST, tmp_path))
    return url


def test_json_rows_get_the_values_that_only_their_sentences_held(url):
    cases = {
        "paused by a rule": (
            "incident_subjects",
            {"changed": "paused by the rule r, after 3"},
            {"is_paused": True},
        ),
        "only quoted": ("incident_subjects", {"error": "paused by the rule"}, {}),
        "learned limit": (
            "incident_subjects",
            {"trouble": "overrun", "error": ESTIMATE},
            {"is_estimate": True},
        ),
        "a failure's text": ("incident_subjects", {"trouble": "failed", "error": ESTIMATE}, {}),
        "pauser": ("transitions", PAUSED, {"by": "ann"}),
        "known pauser": ("transitions", PAUSED | {"by": "bob"}, {}),
    }
    ids = {name: f"{ID[:-1]}{number}" for number, name in enumerate(cases)}
    keys = {"transitions": ("monitor_id", "id"), "incident_subjects": ("incident_id", "subject_id")}
    for name, (table, old, _) in cases.items():
        values = f"'{ID}', '{ids[name]}', '{json.dumps(old)}'"
        execute(url, f"INSERT INTO {table} ({', '.join(keys[table])}, data) VALUES ({values})")
    rerun_conversions(url)
    for name, (table, old, added) in cases.items():
        ((new,),) = execute(url, f"SELECT data FROM {table} WHERE {keys[table][1]} = '{ids[name]}'")
        assert json.loads(new) == old | added, name


def test_a_long_body_moves_out_of_the_output(url):
    body = "x'6869'" if url.startswith("sqlite") else "'hi'"
    columns = "execution_id, start_offset, end_offset, attempt, data"
    execute(url, f"INSERT INTO output_chunks ({columns}) VALUES ('{ID}', -2, 0, 0, {body})")
    rerun_conversions(url)
    of_run = f"WHERE execution_id = '{ID}'"
    assert execute(url, f"SELECT data FROM trigger_bodies {of_run}") == [(b"hi",)]
    assert execute(url, f"SELECT data FROM output_chunks {of_run}") == []


@pytest.mark.parametrize(
    ("old", "escalate_from", "escalated_at"),
    [
        pytest.param({"escalate_from": 5}, None, None, id="nothing sent yet"),
        pytest.param({"loud_at": 7}, 1, None, id="sent"),
        pytest.param(
            {"loud_at": 7, "escalate_to": ["a"], "escalate_from": 5}, 5, 0, id="escalated"
        ),
        pytest.param({"loud_at": 7, "escalate_to": ["a"], "escalate_at": 9}, 1, None, id="due"),
    ],
)
def test_an_incident_of_0_1_0_keeps_its_escalation(url, old, escalate_from, escalated_at):
    data = json.dumps({"opened_at": 1, "channels": ["ops"]} | old)
    execute(url, f"UPDATE incidents SET closed_at = NULL, data = '{data}' WHERE number = 1")
    rerun_conversions(url)
    ((review_at, text),) = execute(url, "SELECT look_at, data FROM incidents WHERE number = 1")
    found = map(json.loads(text).get, ("route", "escalate_from", "escalated_at"))
    assert (review_at, *found) == (0, ["ops"], escalate_from, escalated_at)


@pytest.mark.parametrize(
    ("old", "function", "path"),
    [
        pytest.param("http://shop.invalid/functions/bill", "shop/bill", "", id="function"),
        pytest.param("http://shop.invalid/routes/a/b?c=d", "shop/old", "/a/b?c=d", id="route"),
        pytest.param("http://shop.invalid/other", None, None, id="another URL"),
    ],
)
def test_a_made_up_url_becomes_a_function_target(url, old, function, path):
    query = "SELECT id, spec FROM jobs WHERE namespace = 'default' AND status = 'active'"
    specs = ((job_id, json.loads(text)) for job_id, text in execute(url, query))
    job_id, spec = next(job for job in specs if job[1]["target"].keys() >= {"url", "method"})
    spec["target"]["url"] = old
    text = json.dumps(spec).replace("'", "''")
    execute(url, f"UPDATE jobs SET name = 'old', spec = '{text}' WHERE id = '{job_id}'")
    rerun_conversions(url)
    ((text,),) = execute(url, f"SELECT spec FROM jobs WHERE id = '{job_id}'")
    target = spec_from_json(json.loads(text)).target
    assert (getattr(target, "function", None), getattr(target, "path", None)) == (function, path)
    needs = execute(url, f"SELECT capability FROM job_capabilities WHERE job_id = '{job_id}'")
    assert ((f"function:{function}",) in needs) == bool(function)


@pytest.mark.slow
def test_an_alert_that_0_1_0_had_not_yet_queued_is_sent_and_a_gone_host_is_closed(tmp_path):
    url = restored("sqlite", "0007", tmp_path)
    edit = "UPDATE incidents SET cause = {}, data = json_set(data, {}) WHERE number = {}"
    execute(url, edit.format("cause", "'$.pending', 'reminder'", 1))
    execute(url, edit.format("'component:twin_host_gone'", "'$.expires_at', 9e12 | 0", 2))
    with answering(lambda _: Answer(200)) as hook:
        env = ENVIRONMENT | {"TOCSIN_EGRESS_ALLOW": f"127.0.0.1:{hook.port}"}
        with closing(Tocsin(tmp_path, env=env)) as node:
            node.start().client.headers["Authorization"] = f"Bearer {KEY}"
            settings = {"kind": "webhook", "settings": {"url": hook.url}}
            node.client.put("/api/v1/channels/hook", json=settings).raise_for_status()
            wait_until(lambda: node.get("/incidents/2")["closing"] == "expired", "it is closed")
            wait_until(
                lambda: any(
                    sent["telling"] == "reminder" and not sent["error"]
                    for sent in node.get("/incidents/1/deliveries")["items"]
                ),
                "the reminder is sent",
            )
