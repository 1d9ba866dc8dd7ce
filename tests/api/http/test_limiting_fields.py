"""An action never does more than was asked: a field that would limit it is applied or refused."""

import pytest

from tests.api.access.callers import AUDIT
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.operations import API, operations
from tests.support.build import HOUR, NOW
from tests.support.tables import table
from tocsin.domain.instant import format_instant

__all__ = ["operations"]

LIMITS = {
    "dry_run": True,
    "run": "other",
    "execution": "other",
    "fire_time": "2027-03-05T02:00:00Z",
    "job": "other",
    "until": "2h",
    "for": "2h",
}

PAYLOADS = (
    f"{API}/demo/echo",
    f"{API}/runs/{{token}}/heartbeat",
    f"{API}/runs/{{token}}/output",
    f"{API}/schedulers/",
    "/hooks/",
)
"""The beginnings of paths whose body describes the sender's own work, and asks for no action."""

BEGINS_SIGN_IN = f"{API}/session/oidc"
"""It changes nothing."""


def list_refused(response):
    errors = response.json()["errors"] if response.status_code == 422 else ()
    return {error["field"]: error["message"] for error in errors}


@pytest.mark.slow
async def test_every_action_refuses_the_limits_that_it_does_not_declare(operations):
    api, document, faults = operations.api, operations.document, []
    for path, item in document["paths"].items():
        if path.startswith(PAYLOADS) or path == BEGINS_SIGN_IN:
            continue
        for method in sorted(item.keys() - {"get"}):
            url, body = await operations.prepare(method, path)
            schema = operations.content(method, path).get("schema", {}).get("$ref", "")
            declared = document["components"]["schemas"].get(schema.rpartition("/")[2], {})
            parameters = item[method].get("parameters", ())
            limits = LIMITS | {
                given["name"]: True for given in parameters if given["in"] == "query"
            }
            if any(given["name"] == "Tocsin-Namespace" for given in parameters):
                limits["namespace"] = "other"
            audit = await api.get(AUDIT, limit=1)
            for name in sorted(limits.keys() - declared.get("properties", {}).keys()):
                response = await api.client.request(method, url, json=body | {name: limits[name]})
                if name not in list_refused(response):
                    faults.append(f"{method} {path}: {name}: {response.status_code}")
            if await api.get(AUDIT, limit=1) != audit:
                faults.append(f"{method} {path}: something has changed")
    assert not faults, "\n".join(faults)


@pytest.mark.slow(except_for=["a drain has no end"])
@table(
    ("method", "path", "body", "remedy"),
    {
        "the run belongs in the query": ("post", "/monitors/{ref}/cancel", {"run": "a"}, "?run="),
        "one run is cancelled at its own URL": (
            "post",
            "/jobs/{ref}/cancel",
            {"execution": "a"},
            "POST /api/v1/executions/ID/cancel",
        ),
        "a certain time is skipped with a mark": (
            "post",
            "/jobs/{ref}/skip",
            {"fire_time": LIMITS["fire_time"]},
            "/jobs/JOB/marks",
        ),
        "the length is called until": ("post", "/jobs/{ref}/pause", {"for": "2h"}, '"until": "2h"'),
        "a unit is no field": ("post", "/jobs/{ref}/pause", {"hours": 2}, '"until": "2h"'),
        "a response's field does not end a pause": (
            "post",
            "/jobs/{ref}/pause",
            {"paused_until": LIMITS["fire_time"]},
            '"until": "2h"',
        ),
        "a later resume is the end of a pause": (
            "post",
            "/jobs/{ref}/resume",
            {"at": LIMITS["fire_time"]},
            '"until": "2h"',
        ),
        "keeping the schedule is a stop": (
            "post",
            "/jobs/{ref}/cancel",
            {"keep_schedule": True},
            "POST /api/v1/jobs/JOB/stop",
        ),
        "a stop selects by no state": ("post", "/jobs/{ref}/stop", {"state": "pending"}, "note"),
        "a pool's pause has no end": ("post", "/pools/{name}/pause", {"until": "2h"}, "resume"),
        "a drain has no end": ("post", "/runners/{name}/drain", {"until": "2h"}, "resume"),
        "one job's runs are stopped, not purged": (
            "post",
            "/pools/{name}/purge",
            {"job": "x"},
            "POST /api/v1/jobs/JOB/stop",
        ),
        "an empty list is no limit": ("post", "/pools/{name}/purge", {"runs": []}, "leave it out"),
        "tags limit no purge": ("post", "/pools/{name}/purge", {"tags": ["a"]}, "leave it out"),
        "only a bulk retry has a dry run": (
            "post",
            "/executions/{ref}/retry",
            {"dry_run": True},
            "POST /api/v1/executions:retry",
        ),
        "force goes in the query": ("post", "/executions/{ref}/cancel", {"force": True}, "?force="),
        "a deletion has no dry run": ("delete", "/jobs/{ref}", {"dry_run": True}, "leave it out"),
        "a dry run in any spelling": ("delete", "/jobs/{ref}", {"dryRun": "yes"}, "leave it out"),
        "the namespace belongs in the query": (
            "delete",
            "/jobs/{ref}",
            {"namespace": "staging"},
            "?namespace=",
        ),
        "a source has no dry run": ("put", "/sources/{name}", {"dry_run": True}, "leave it out"),
    },
)
async def test_a_refusal_names_the_field_and_a_remedy_and_changes_nothing(
    operations, method, path, body, remedy
):
    api = operations.api
    url, example = await operations.prepare(method, API + path)
    audit = await api.get(AUDIT)
    response = await api.ask(method, url, status=422, json=example | body)
    ((field, message),) = list_refused(response).items()
    assert field in body
    assert remedy in message
    assert await api.get(AUDIT) == audit


@pytest.mark.parametrize(
    "content",
    ["dry_run=true", "a=1&dry-run=1", "{dry_run: true}", '{"dry_run": true,}', "'{dry_run:true}'"],
)
async def test_a_limit_in_a_form_or_in_broken_json_is_refused(api, content):
    await api.create(name="job")
    await api.ask("DELETE", f"{JOBS}/job", status=422, content=content)
    switched_off = content.replace("true", "false").replace("run=1", "run=0")
    await api.ask("DELETE", f"{JOBS}/job", status=204, content=switched_off)


async def test_a_limit_in_a_body_that_is_too_large_to_parse_is_refused(api):
    await api.create(name="job")
    await api.ask("POST", f"{JOBS}/job/cancel", status=422, json={"runs": ["a" * 36] * 2_000})


async def test_a_pause_does_not_take_its_end_from_a_form(api):
    await api.create(name="job")
    response = await api.ask("POST", f"{JOBS}/job/pause", status=422, content="until=2h")
    assert "JSON" in list_refused(response)["until"]


@pytest.mark.parametrize(
    ("body", "ignored"),
    [
        ({"dry_run": False}, "dry_run"),
        ({"dry_run": "false"}, "dry_run"),
        ({"dry_run": 0}, "dry_run"),
        ({"dry_run": None, "execution": None}, None),
        ({"job": "job"}, "job"),
        ({"tags": ["a"]}, "tags"),
        ({"namespace": "default"}, "namespace"),
        ({"priority": 1}, "priority"),
    ],
)
async def test_a_field_that_limits_nothing_is_ignored_with_a_warning(api, body, ignored):
    await api.create(name="job")
    for method, path, status in (("POST", "/cancel", 200), ("DELETE", "", 204)):
        response = await api.ask(method, f"{JOBS}/job{path}", status=status, json=body)
        warning = response.headers.get("tocsin-warning")
        assert warning == (ignored and f'ignored in the body: "{ignored}"')


async def test_a_body_may_repeat_what_the_url_says(api):
    job = await api.create(name="job")
    run = (await api.ask("POST", f"{JOBS}/job/trigger", status=202)).json()["id"]
    body = {"execution": run, "force": True}
    await api.ask("POST", f"{EXECUTIONS}/{run}/cancel?force=true", json=body)
    await api.ask("DELETE", f"{JOBS}/job", status=204, json=job)


async def test_a_paused_job_may_be_sent_back_to_resume_it(api):
    await api.create(name="job")
    job = (await api.ask("POST", f"{JOBS}/job/pause", json={"until": "2h"})).json()
    assert (await api.ask("POST", f"{JOBS}/job/resume", json=job)).json()["status"] == "active"


async def test_a_run_with_the_name_of_its_monitor_or_an_odd_id_is_a_limit(api):
    await api.ask("PUT", f"{API}/monitors/a", status=201, json={})
    for run in ("a", 0, "null", ""):
        await api.ask("POST", f"{API}/monitors/a/cancel", status=422, json={"run": run})


@pytest.mark.slow
async def test_a_payload_may_have_any_field(operations):
    api = operations.api
    trigger_url, _ = await operations.prepare("post", "/hooks/{token}")
    await api.ask("POST", trigger_url, status=202, json=LIMITS)
    heartbeat_url, _ = await operations.prepare("post", f"{API}/runs/{{token}}/heartbeat")
    await api.ask("POST", heartbeat_url, json=LIMITS)
    monitor = await api.ask("PUT", f"{API}/monitors/sync", status=201, json={})
    await api.ask("POST", monitor.json()["ping_url"], json=LIMITS)


@pytest.mark.slow(except_for=["monitors-PT2H"])
@pytest.mark.parametrize("until", ["2h", "PT2H", format_instant(NOW + 2 * HOUR)])
@pytest.mark.parametrize("collection", ["jobs", "monitors"])
async def test_a_pause_ends_after_a_duration_or_at_an_instant(operations, collection, until):
    url, _ = await operations.prepare("post", f"{API}/{collection}/{{ref}}/pause")
    response = await operations.api.ask("POST", url, json={"until": until})
    assert response.json()["paused_until"] == format_instant(NOW + 2 * HOUR)
    assert "tocsin-warning" not in response.headers


@pytest.mark.slow
@pytest.mark.parametrize("collection", ["jobs", "monitors"])
async def test_a_pause_with_an_unreadable_or_past_end_is_refused(operations, collection):
    api = operations.api
    url, _ = await operations.prepare("post", f"{API}/{collection}/{{ref}}/pause")
    audit, unix_time = await api.get(AUDIT), NOW // 1_000 + 60
    for until in ("soon \N{SNOWMAN}", "", "0s", format_instant(NOW), unix_time, str(unix_time), []):
        response = await api.ask("POST", url, status=422, json={"until": until})
        assert "2h" in list_refused(response)["until"]
    assert await api.get(AUDIT) == audit
