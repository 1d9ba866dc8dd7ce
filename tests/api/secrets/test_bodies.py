"""A secret is sent in a body only if it allows that, and a one-off body's other `{{` are text."""

import json

import pytest

from tests.api.harness import JOBS
from tests.api.resources.plans import API
from tocsin.domain.calls.placeholders import JsonTemplate

SECRET = f"{API}/secrets/PAY_KEY"
NOTE = "{{ secret.PAY_KEY }}"
URL = {"url": "https://example.com/remind"}
LOGIN = {"type": "basic", "username": "tocsin", "password": NOTE}
QUEUE = {"amqp": "amqps://example.com", "routing_key": "jobs", "auth": LOGIN}
ONCE, DAILY = {"at": "2030-01-01T00:00:00Z"}, {"cron": "0 9 * * *"}
PATHS = ["post", "batch", "put", "patch", "put many", "file"]


@pytest.fixture(autouse=True)
async def secret(api):
    await api.ask("PUT", SECRET, status=201, json={"value": "sk-1234"})


async def save(api, path, target, schedule=ONCE):
    """Save the job ``remind``, and return everything that the server has said about it."""
    job = {"name": "remind", "schedule": schedule, "target": target}
    if path in {"put", "patch", "put many"}:
        await api.client.put(f"{JOBS}/remind", json=job | {"target": {"log": "x"}})
    method, url, body = {
        "post": ("POST", JOBS, job),
        "batch": ("POST", f"{JOBS}:batch", {"jobs": [job]}),
        "put": ("PUT", f"{JOBS}/remind", job),
        "patch": ("PATCH", f"{JOBS}/remind", job),
        "put many": ("PUT", f"{JOBS}:batch", {"jobs": [job]}),
        "file": ("POST", f"{API}/apply", {"resources": {"jobs": [job]}}),
        "test call": ("POST", f"{JOBS}:try", job),
    }[path]
    response = await api.client.request(method, url, json=body)
    return response.text + response.headers.get("tocsin-warning", "")


async def stored_target(api):
    response = await api.client.get(f"{JOBS}/remind")
    return response.json().get("target", {})


@pytest.mark.parametrize("path", [*PATHS, "test call"])
async def test_a_note_cannot_send_a_secret_until_that_allows_it(api, path):
    cure = "`tocsin secrets set PAY_KEY --in-body`"
    assert cure in await save(api, path, URL | {"body": {"note": NOTE}})
    assert "body" not in await stored_target(api)
    await api.ask("PUT", SECRET, json={"in_body": True})
    assert cure not in await save(api, path, URL | {"body": {"note": NOTE}})
    assert path == "test call" or (await stored_target(api))["body"] == {"note": NOTE}


@pytest.mark.parametrize(
    ("target", "is_refused"),
    [
        pytest.param(URL | {"body_text": f"key={NOTE}"}, True, id="a text is a body too"),
        pytest.param({"function": "shop/remind", "body": [NOTE]}, True, id="so is a function's"),
        pytest.param(QUEUE | {"body": [NOTE]}, True, id="and a message"),
        pytest.param(QUEUE, False, id="but not the broker's password"),
        pytest.param(URL | {"headers": {"X-Key": NOTE}}, False, id="a header needs no permission"),
        pytest.param(URL | {"body": ["{{" + NOTE]}, False, id="nor does escaped text"),
    ],
)
async def test_only_bodies_need_the_permission(api, target, is_refused):
    assert ("secret_in_body" in await save(api, "post", target)) == is_refused


async def test_the_permission_outlasts_new_values_until_it_is_taken_back(api):
    changes = [{"in_body": True}, {"value": "sk-5678"}, {"in_body": False}, {"value": "sk-9012"}]
    allowed = [(await api.ask("PUT", SECRET, json=body)).json()["in_body"] for body in changes]
    assert allowed == [True, True, False, False]
    await api.ask("PUT", f"{API}/secrets/NEW", status=422, json={"in_body": True})


@pytest.mark.parametrize("path", PATHS)
async def test_a_customers_braces_do_not_lose_a_reminder(api, path):
    body = {"note": "Dear {{name}}, {{{ and {{ }} or {{", "day": "{{ fire_date }}"}
    assert "so it is sent as text" in await save(api, path, URL | {"body": body})
    sent = JsonTemplate.parse((await stored_target(api))["body"]).render({"fire_date": "today"})
    assert json.loads(sent) == body | {"day": "today"}


@pytest.mark.parametrize(
    ("target", "schedule", "said"),
    [
        pytest.param({"body": ["{{name}}"]}, DAILY, "unknown placeholder", id="a typo in a job"),
        pytest.param({"headers": {"A": "{{name}}"}}, ONCE, "unknown placeholder", id="or a header"),
        pytest.param({"body": ["{{{{name}}", "{{ job_name }}"]}, ONCE, None, id="valid braces"),
    ],
)
async def test_other_braces_are_judged_as_before(api, target, schedule, said):
    response = await save(api, "post", URL | target, schedule)
    assert "sent as text" not in response
    assert said in response if said else await stored_target(api)
