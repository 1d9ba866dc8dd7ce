"""A credential that is typed into a job is hidden from readers, and `***` keeps it in an edit."""

import pytest

from tests.api.access.callers import guarded
from tests.api.harness import JOBS
from tests.api.resources.plans import API, errors, job, send
from tests.api.runners.commands import quick
from tests.support import build
from tocsin.domain.executions.model import ResponseExcerpt
from tocsin.domain.executions.typed_masks import mask_attempt

__all__ = ["quick"]

TOKEN = "hunter2hunter2"
URL = "https://example.com/orders/ord8f3k2m9x1q7w5"
SCRIPT = {"runner": ["db"], "shell": "/bin/sh"}
HIDING = [
    pytest.param({"url": URL, "headers": {"Authorization": f"Bearer {TOKEN}"}}, id="a header"),
    pytest.param({"url": f"{URL}?page=1&key={TOKEN}"}, id="a parameter"),
    pytest.param({"url": f"https://hooks.slack.com/services/{TOKEN}"}, id="a known webhook"),
    pytest.param({"url": URL, "body": {"logins": [{"password": TOKEN}]}}, id="a body"),
    pytest.param({"url": URL, "body_text": f"user=ana&password={TOKEN}"}, id="a form"),
    pytest.param({"command": "dump", "env": {"PGPASSWORD": TOKEN}, **SCRIPT}, id="a variable"),
    pytest.param({"command": "dump", "args": ["--token", TOKEN], **SCRIPT}, id="an argument"),
    pytest.param({"command": f"PGPASSWORD={TOKEN} pg_dump", **SCRIPT}, id="a script"),
    pytest.param({"function": "shop/sync", "arguments": {"api_key": TOKEN}}, id="a function"),
]


@pytest.fixture
async def server(store):
    async with guarded(store) as made:
        yield made


async def read_target(client):
    return (await client.get(f"{JOBS}/pay")).json()["target"]


@pytest.mark.parametrize("target", HIDING)
async def test_a_viewers_export_has_no_credential_and_keeps_it_when_applied(server, target):
    admin, viewer = server.api.client, await server.of(role="viewer")
    await server.api.create(**job("pay", target=target))
    before = await read_target(admin)
    exported = (await viewer.get(f"{API}/export")).json()["resources"]
    assert (TOKEN in str(before), TOKEN in str(exported)) == (True, False)
    assert [step["action"] for step in (await send(admin, "plan", **exported))["steps"]] == ["keep"]
    exported["jobs"][0]["description"] = "edited"
    assert errors(await send(admin, "apply", **exported)) == {}
    assert await read_target(admin) == before
    assert (await viewer.get(JOBS, params={"text": TOKEN[:8]})).json()["items"] == []


@pytest.mark.parametrize("role", ["viewer", "operator"])
async def test_no_response_shows_a_credential_to_a_key_without_define(server, role):
    target = {"url": f"{URL}?token={TOKEN}", "headers": {"X-Key": TOKEN}, "body": {"secret": TOKEN}}
    dialects = ["job-scheduler", "distributed-scheduler", "scheduled-db", "task-scheduler"]
    made = await server.api.create(**job("pay", target=target, tags=dialects))
    run = (await server.api.ask("POST", f"{JOBS}/pay/trigger", status=202)).json()
    await server.api.run(ok=False)
    client, shown = await server.of(role=role), []
    for path, methods in (await server.api.get("/api/openapi.json"))["paths"].items():
        if "events" in path or "stream" in path:
            continue
        ref = run["id"] if "/executions/" in path else made["id"]
        url = "/".join(ref if part.startswith("{") else part for part in path.split("/"))
        for method in methods.keys() & {"get", "post"} if "/auth" not in path else ():
            response = await client.request(method, url)
            assert TOKEN not in response.text, (method, path)
            shown.append("token=***" in response.text)
    assert sum(shown) >= 3


async def test_what_an_operator_needs_stays_readable(server):
    body = {"key": "reports/2027.csv", "max_tokens": 100, "pin_password": 1234}
    headers = {"X-Key": "{{ secret.PAY }}", "Accept": "text/csv"}
    await server.api.ask("PUT", f"{API}/secrets/PAY", status=201, json={"value": "text"})
    await server.api.create(**job("pay", target={"url": URL, "body": body, "headers": headers}))
    seen = await read_target(await server.of(role="viewer"))
    assert (seen["url"], seen["headers"]) == (URL, headers)
    assert seen["body"] == body | {"pin_password": "***"}


STORED = {"url": f"{URL}?token={TOKEN}", "headers": {"X-Key": TOKEN}, "body_text": f"token={TOKEN}"}


@pytest.mark.parametrize(
    ("change", "result"),
    [
        pytest.param({"headers": {"X-Key": "***"}}, {}, id="a header is kept"),
        pytest.param(
            {"url": "https://example.com/new?page=2&token=***"},
            {"url": f"https://example.com/new?page=2&token={TOKEN}"},
            id="a parameter is kept by its name",
        ),
        pytest.param({"url": "https://example.com/orders/***?token=***"}, {}, id="as a plan shows"),
        pytest.param({"headers": {"X-Note": "***"}}, {"X-Note": "***"}, id="elsewhere it is text"),
        pytest.param(
            {"headers": {"X-Token": "***"}}, "target.headers.X-Token", id="none is stored"
        ),
        pytest.param({"url": f"{URL}?secret=***"}, "target.url", id="not under this name"),
        pytest.param({"body_text": "token=***&a=1"}, "target.body_text", id="it would be lost"),
    ],
)
async def test_three_stars_keep_a_stored_credential_or_are_refused(api, change, result):
    before = (await api.create(**job("pay", target=STORED)))["target"]
    response = await api.client.patch(f"{JOBS}/pay", json={"target": change})
    if isinstance(result, str):
        assert [problem["field"] for problem in response.json()["errors"]] == [result]
    elif "X-Note" in result:
        assert response.json()["target"]["headers"] == before["headers"] | result
    else:
        assert response.json()["target"] == before | result


@pytest.mark.parametrize("path", [JOBS, f"{JOBS}:batch"])
@pytest.mark.parametrize(
    ("target", "status"),
    [
        pytest.param({"url": URL, "headers": {"X-Key": "***"}}, 422, id="a header"),
        pytest.param({"url": URL, "body": {"token": "***"}}, 422, id="a member of the body"),
        pytest.param({"url": URL, "body": {"note": "***Hi***", "stars": "***"}}, 201, id="text"),
        pytest.param({"url": URL, "body": ["Your password: ***"]}, 201, id="a customer's note"),
        pytest.param({"command": "echo 'password: ***'", **SCRIPT}, 201, id="a script's message"),
    ],
)
async def test_a_new_job_has_no_stored_credential(api, path, target, status):
    definition = job("pay", target=target)
    body = definition if path == JOBS else {"jobs": [definition]}
    await api.ask("POST", path, status=status, json=body)


ANA, BEN = {"user": "ana", "password": "***"}, {"user": "ben", "password": "***"}


@pytest.mark.parametrize(
    ("logins", "status"),
    [
        pytest.param([ANA], 200, id="the last is removed"),
        pytest.param([BEN], 422, id="the first is removed"),
        pytest.param([BEN, ANA], 422, id="they change places"),
    ],
)
async def test_an_entry_of_a_list_never_gets_the_credential_of_another(api, logins, status):
    stored = [ANA | {"password": TOKEN}, BEN | {"password": TOKEN.upper()}]
    await api.create(**job("pay", target={"url": URL, "body": stored}))
    await api.ask("PATCH", f"{JOBS}/pay", status=status, json={"target": {"body": logins}})
    assert (await read_target(api.client))["body"] == stored[: 1 if status == 200 else 2]


@pytest.mark.parametrize(
    ("body", "status"),
    [
        pytest.param({"password": "***", "n": 2}, 422, id="a copy of the masked body"),
        pytest.param({"password": "typed", "token": "***"}, 202, id="stars that hide nothing"),
    ],
)
async def test_a_trigger_does_not_send_stars_for_a_credential(api, body, status):
    await api.create(**job("pay", target={"url": URL, "body": {"password": TOKEN, "n": 1}}))
    await api.ask("POST", f"{JOBS}/pay/trigger", status=status, json={"body": body})


@pytest.mark.parametrize("target", HIDING)
async def test_a_run_that_repeats_a_credential_shows_it_nowhere(api, target):
    await api.create(**job("pay", target=target, retry={"max_attempts": 1}))
    text = f"no such user: {TOKEN}."
    stored = (await api.store.get_job("default", "pay", now=0)).job.spec.target
    failed = build.failed_attempt(
        error=text, response=ResponseExcerpt(excerpt=text, truncated=False)
    )
    masked = mask_attempt(failed, stored, None)
    assert {masked.error, masked.response.excerpt} == {"no such user: [secret]."}


@pytest.mark.parametrize(
    ("target", "sent", "shown"),
    [
        pytest.param({"url": f"{URL}?token={TOKEN}"}, TOKEN, "[secret]", id="a token"),
        pytest.param({"url": f"{URL}?token=ab%2Fcd%2Bef1"}, "ab/cd+ef1", "[secret]", id="decoded"),
        pytest.param({"url": f"{URL}?session=monthly"}, "monthly", "monthly", id="a short word"),
        *(
            pytest.param(
                {"url": URL, "headers": {"X-Token": value}}, value, shown or value, id=name
            )
            for name, value, shown in [
                ("a path", "/run/secrets/db_password", None),
                ("an address", "https://auth.example.com/token", None),
                ("a date", "2027-01-10", None),
                ("a key with slashes", "/K7MDENG/bPxRfiCY", "[secret]"),
            ]
        ),
        pytest.param({"url": URL}, "ord8f3k2m9x1q7w5", "ord8f3k2m9x1q7w5", id="an id"),
    ],
)
async def test_a_response_and_its_incident_are_masked_like_the_job(api, target, sent, shown):
    await api.create(**job("pay", target=target, retry={"max_attempts": 1}))
    run = (await api.ask("POST", f"{JOBS}/pay/trigger", status=202)).json()
    (claim,) = await api.claim()
    response = ResponseExcerpt(excerpt=f"moved to {sent} now", truncated=False)
    await api.record(build.fail(claim, api.clock.now, response=response))
    (attempt,) = (await api.get(f"{API}/executions/{run['id']}"))["attempts"]
    assert attempt["response"]["excerpt"] == f"moved to {shown} now"
    assert f"moved to {shown} now" in str(await api.get(f"{API}/incidents/1"))


@pytest.mark.parametrize("cut", [0, 12], ids=["in one piece", "split between two"])
async def test_a_commands_output_is_masked_after_its_results_are_read(quick, cut):
    runner = await quick.runner("db-1")
    target = {"env": {"DB_PASSWORD": TOKEN}, "success_keywords": [TOKEN]}
    await quick.job(target, outputs=["login"])
    execution, text = await quick.trigger(), f"login={TOKEN}\n".encode()
    run = await runner.start()
    await runner.output(run, 0, text[:cut])
    edit = {"target": {"env": {"DB_PASSWORD": "another-one"}}}
    await quick.api.ask("PATCH", f"{JOBS}/export", status=200, json=edit)
    await runner.output(run, cut, text[cut:])
    await runner.send(run, "result", exit_code=0, outputs={"login": {"text": TOKEN}})
    path = f"{API}/executions/{run.partition('.')[0]}"
    assert (await quick.outcome(execution))[0] == "succeeded"
    assert (await quick.api.get(path))["outputs"] == {"login": TOKEN}
    output = (await quick.api.ask("GET", f"{path}/output", status=200)).text
    assert ("login=[secret]" in output, TOKEN[:6] in output) == (True, False)
