"""Every route times every role: the matrix is made from the application, so none is forgotten."""

from collections.abc import AsyncIterator
from itertools import pairwise
from typing import Any

import httpx
import pytest
from fastapi import FastAPI, Response

from tests.api.access.callers import Guarded, guarded
from tests.api.harness import JOB, JOBS
from tests.api.routes import GUARDED, ROUTES, fill_path
from tests.support.scale import sampled
from tests.support.store.stores import InMemory
from tocsin.api.auth.route_requirements import public_route
from tocsin.api.http.routing import Route
from tocsin.domain.access.permissions import ROLE_ACTIONS, Action, Role

PUBLIC = {
    ("GET", "/healthz"),
    ("GET", "/readyz"),
    ("POST", "/api/v1/session"),
    ("POST", "/api/v1/session/oidc"),
    ("POST", "/api/v1/session/oidc/callback"),
    *(("POST", f"/api/v1/session/password{end}") for end in ("", "/link", "/set")),
    ("POST", "/api/v1/session/memberships/link"),
    *(("POST", f"/api/v1/runs/{{token}}/{what}") for what in ("heartbeat", "output", "result")),
    ("POST", "/hooks/{token}"),
    ("GET", "/api/v1/demo/echo"),
    ("POST", "/api/v1/demo/echo"),
    ("GET", "/api/openapi.json"),
    ("GET", "/api/docs"),
    ("GET", "/api/docs/{name}"),
    ("GET", "/tocsin.pyz"),
    # These need a runner's key; see test_command_permission.py.
    ("POST", "/api/v1/runner/poll"),
    ("POST", "/api/v1/runner/check"),
    ("POST", "/api/v1/runner/crontab"),
    ("POST", "/api/v1/runner/enrol"),  # an enrolment token
    *(
        ("POST", f"/api/v1/runner/runs/{{ref}}/{name}")
        for name in ("take", "heartbeat", "output", "result")
    ),
}
"""All that is answered without a key; whoever adds to this has to say why in security.md."""


NEEDS = {
    ("POST", "/api/v1/jobs"): "define",
    ("POST", "/api/v1/jobs:batch"): "define",
    ("PUT", "/api/v1/jobs:batch"): "define",
    ("POST", "/api/v1/jobs:try"): "define",
    ("POST", "/api/v1/jobs:convert"): "define",
    ("PUT", "/api/v1/jobs/{ref}"): "define",
    ("PATCH", "/api/v1/jobs/{ref}"): "define",
    ("DELETE", "/api/v1/jobs/{ref}"): "define",
    ("POST", "/api/v1/jobs/{ref}/pause"): "pause",
    **{
        ("POST", f"/api/v1/{section}:{action}"): needed
        for section in ("jobs", "monitors")
        for action, needed in {"pause": "pause", "resume": "resume", "delete": "define"}.items()
    },
    ("POST", "/api/v1/jobs:update"): "define",
    ("POST", "/api/v1/jobs/{ref}/resume"): "resume",
    ("POST", "/api/v1/jobs/{ref}/skip"): "pause",
    ("POST", "/api/v1/jobs/{ref}/unskip"): "resume",
    ("POST", "/api/v1/jobs/{ref}/cancel"): "cancel",
    ("POST", "/api/v1/jobs/{ref}/stop"): "cancel",
    ("POST", "/api/v1/jobs/{ref}/trigger"): "trigger",
    ("POST", "/api/v1/jobs/{ref}/chain/trigger"): "trigger",
    ("GET", "/api/v1/jobs/{ref}/hook"): "read",
    ("POST", "/api/v1/jobs/{ref}/hook"): "define",
    ("DELETE", "/api/v1/jobs/{ref}/hook"): "define",
    ("POST", "/api/v1/jobs/{ref}/backfills"): "retry",
    ("POST", "/api/v1/jobs/{ref}/backfills:preview"): "read",
    ("POST", "/api/v1/jobs/{ref}/backfills:cancel"): "cancel",
    ("POST", "/api/v1/jobs/{ref}/backfills:resume"): "retry",
    ("GET", "/api/v1/jobs/{ref}/periods:summary"): "read",
    ("GET", "/api/v1/attention"): "read",
    ("GET", "/api/v1/demo"): "read",
    ("POST", "/api/v1/demo:fail"): "define",
    ("DELETE", "/api/v1/demo"): "define",
    ("GET", "/api/v1/undone"): "read",
    ("POST", "/api/v1/undone:dismiss"): "trigger",
    ("POST", "/api/v1/undone/marks"): "trigger",
    ("POST", "/api/v1/undone/marks:preview"): "read",
    ("POST", "/api/v1/undone/repairs"): "retry",
    ("POST", "/api/v1/undone/repairs:preview"): "read",
    ("POST", "/api/v1/jobs/{ref}/edits:preview"): "define",
    ("POST", "/api/v1/jobs/{ref}/marks"): "trigger",
    ("POST", "/api/v1/jobs/{ref}/marks:preview"): "read",
    ("POST", "/api/v1/monitors/{ref}/marks"): "trigger",
    ("POST", "/api/v1/monitors/{ref}/marks:preview"): "read",
    ("POST", "/api/v1/jobs/{ref}/repairs"): "retry",
    ("POST", "/api/v1/jobs/{ref}/repairs:preview"): "read",
    ("POST", "/api/v1/executions/{ref}/cancel"): "cancel",
    ("POST", "/api/v1/executions/{ref}/retry"): "retry",
    ("POST", "/api/v1/executions:retry"): "retry",
    ("POST", "/api/v1/apply"): "define",
    ("POST", "/api/v1/import:preview"): "define",
    # These decide nothing and keep nothing.
    ("POST", "/api/v1/plan"): "read",
    ("POST", "/api/v1/jobs:compare"): "read",
    ("POST", "/api/v1/jobs:rehearse"): "read",
    ("POST", "/api/v1/schedules:preview"): "read",
    ("GET", "/api/v1/jobs/{ref}/dependencies"): "read",
    ("GET", "/api/v1/jobs/{ref}/numbers"): "read",
    ("GET", "/api/v1/monitors/{ref}/numbers"): "read",
    **{(method, "/api/v1/people"): "admin" for method in ("GET", "POST")},
    **{(method, "/api/v1/people/{ref}"): "admin" for method in ("GET", "PATCH", "DELETE")},
    ("POST", "/api/v1/people/{ref}/reset"): "admin",
    ("POST", "/api/v1/people/{ref}/memberships"): "admin",
    ("POST", "/api/v1/session/memberships"): None,
    ("POST", "/api/v1/people/{ref}/reset-second-factor"): "admin",
    ("GET", "/api/v1/session/second-factor"): None,
    ("POST", "/api/v1/session/second-factor/start"): None,
    ("POST", "/api/v1/session/second-factor/confirm"): None,
    ("POST", "/api/v1/session/second-factor/remove"): None,
    ("POST", "/api/v1/session/password/change"): None,
    ("POST", "/api/v1/keys"): "admin",
    ("GET", "/api/v1/keys"): "admin",
    ("GET", "/api/v1/sessions"): "admin",
    ("POST", "/api/v1/sessions:end"): "admin",
    ("GET", "/api/v1/keys/{ref}"): "admin",
    ("POST", "/api/v1/keys/{ref}/rotate"): "admin",
    ("DELETE", "/api/v1/keys/{ref}"): "admin",
    ("POST", "/api/v1/cluster/members"): "admin",
    ("DELETE", "/api/v1/cluster/members/{name}"): "admin",
    ("GET", "/api/v1/enrolment-tokens"): "admin",
    ("POST", "/api/v1/enrolment-tokens"): "admin",
    ("DELETE", "/api/v1/enrolment-tokens/{id}"): "admin",
    ("POST", "/api/v1/runners"): "admin",
    ("PATCH", "/api/v1/runners/{name}"): "admin",
    ("POST", "/api/v1/runners/{name}/rotate"): "admin",
    ("DELETE", "/api/v1/runners/{name}"): "admin",
    ("POST", "/api/v1/runners/{name}/drain"): "pause",
    ("POST", "/api/v1/runners/{name}/resume"): "resume",
    ("GET", "/api/v1/audit"): "admin",
    ("POST", "/api/v1/limits"): "admin",
    ("PUT", "/api/v1/limits/{name}"): "admin",
    ("DELETE", "/api/v1/limits/{name}"): "admin",
    ("POST", "/api/v1/doctor"): "admin",
    ("GET", "/api/v1/restore"): None,
    ("GET", "/api/v1/restore/release"): "admin",
    ("POST", "/api/v1/restore/release"): "admin",
    ("PUT", "/api/v1/secrets/{name}"): "define",
    ("DELETE", "/api/v1/secrets/{name}"): "define",
    ("POST", "/api/v1/secrets:rekey"): "admin",
    ("POST", "/api/v1/signing:reveal"): "admin",
    ("POST", "/api/v1/signing:rotate"): "admin",
    ("POST", "/api/v1/monitors"): "define",
    ("PUT", "/api/v1/monitors/{ref}"): "define",
    ("PATCH", "/api/v1/monitors/{ref}"): "define",
    ("DELETE", "/api/v1/monitors/{ref}"): "define",
    ("POST", "/api/v1/monitors/{ref}/pause"): "pause",
    ("POST", "/api/v1/monitors/{ref}/resume"): "resume",
    ("POST", "/api/v1/monitors/{ref}/cancel"): "cancel",
    ("POST", "/api/v1/monitors/{ref}/reports"): "ping",
    ("PUT", "/api/v1/sources/{name}"): "ping",
    ("DELETE", "/api/v1/sources/{name}"): "define",
    **{
        (method, f"{prefix}/schedulers/{path}"): "ping"
        for prefix in ("", "/api/v1")
        for method, path in (
            ("POST", "register"),
            ("PUT", "{scheduler_id:path}/status"),
            ("POST", "{scheduler_id:path}/heartbeat"),
        )
    },
    **{
        (method, f"/api/v{{version}}/checks{path}{end}"): action
        for end in ("", "/")
        for method, path, action in (
            ("POST", "", "define"),
            ("POST", "/{check}", "define"),
            ("DELETE", "/{check}", "define"),
            ("POST", "/{check}/pause", "pause"),
            ("POST", "/{check}/resume", "resume"),
        )
    },
    ("POST", "/api/v1/incidents/{ref}/acknowledge"): "acknowledge",
    ("POST", "/api/v1/pauses:confirm"): "acknowledge",
    ("POST", "/api/v1/incidents/{ref}/close"): "acknowledge",
    ("POST", "/api/v1/incidents/{ref}/accept"): "define",
    ("POST", "/api/v1/incidents/{ref}/retry"): "retry",
    **{
        ("POST", f"/api/v1/{kind}/{{ref}}/silence"): "acknowledge"
        for kind in ("incidents", "jobs", "monitors")
    },
    ("POST", "/api/v1/calendars/{name}/rehearse"): "read",
    ("POST", "/api/v1/calendars/{name}/refresh"): "define",
    ("POST", "/api/v1/pools/{name}/pause"): "pause",
    ("POST", "/api/v1/pools/{name}/resume"): "resume",
    ("POST", "/api/v1/pools/{name}/purge"): "cancel",
    ("POST", "/api/v1/silences/{name}/end"): "acknowledge",
    ("POST", "/api/v1/channels/{name}/test"): "define",
    **{
        ("POST", f"/api/v1/{kind}"): "define"
        for kind in (
            "channels",
            "rules",
            "silences",
            "boards",
            "digests",
            "credentials",
            "pools",
            "calendars",
        )
    },
    **{
        (method, f"/api/v1/{kind}/{{name}}"): "define"
        for kind in (
            "channels",
            "rules",
            "silences",
            "boards",
            "calendars",
            "digests",
            "owners",
            "credentials",
            "pools",
        )
        for method in ("PUT", "DELETE")
    },
    ("GET", "/api/v1/session"): None,
    ("DELETE", "/api/v1/session"): None,
}
"""What is more than reading; every other route that is not public must be a GET that reads."""


@pytest.fixture
async def api() -> AsyncIterator[Guarded]:
    async with guarded(InMemory(), demo=True) as made:
        yield made


async def call(client: httpx.AsyncClient, method: str, path: str, ref: str) -> httpx.Response:
    where = fill_path(path, ref)
    if path == "/api/v1/events":
        # It does not end; whether it may begin is known from its response to a bad parameter.
        where += "?types=nonsense"
    return await client.request(method, where)


def test_only_the_listed_routes_are_public() -> None:
    assert {one[:2] for one in ROUTES if one[2].public} == PUBLIC


def test_every_route_requires_its_listed_permission() -> None:
    found = {one[:2]: one[2].action for one in GUARDED}
    assert {place: action for place, action in found.items() if action != "read"} == {
        place: None if word is None else Action(word)
        for place, word in NEEDS.items()
        if word != "read"
    }
    reading = {place for place, action in found.items() if action == "read"}
    assert all(method == "GET" or NEEDS.get((method, path)) == "read" for method, path in reading)
    assert len(GUARDED) >= 30


def test_a_route_without_a_declared_permission_fails_at_startup() -> None:
    app = FastAPI()
    app.router.route_class = Route

    async def forgotten() -> Response:
        return Response()

    with pytest.raises(TypeError, match=r"forgotten does not declare what it needs"):
        app.get("/forgotten")(forgotten)
    app.get("/remembered")(public_route()(forgotten))


ONE_PER_PERMISSION = [*{need: (method, path, need) for method, path, need in GUARDED}.values()]


@pytest.mark.parametrize(
    ("headers", "tried"),
    [
        ({}, GUARDED),
        ({"Authorization": "Bearer tcs_adminkey_" + "b" * 43}, GUARDED),
        ({"Cookie": "tocsin_session=nonsense"}, GUARDED),
        ({"X-API-Key": ""}, ONE_PER_PERMISSION),
        ({"Authorization": "Basic YTpi"}, ONE_PER_PERMISSION),
        ({"Authorization": "Bearer"}, ONE_PER_PERMISSION),
        ({"Cookie": "tocsin_session=nonsense; a=\x7f; =;"}, ONE_PER_PERMISSION),
    ],
)
async def test_a_missing_or_wrong_key_discloses_nothing(api, headers, tried):
    for method, path, _ in tried:
        api.watch.now += 60  # or it would be taken for guessing
        answer = await call(api.client(**headers), method, path, "anything")
        assert answer.status_code == 401, f"{method} {path}: {answer.status_code} {answer.text}"
        assert answer.json()["code"] == "unauthorized"
        assert answer.headers["www-authenticate"].startswith("Bearer")


@pytest.mark.slow(except_for=["editor"])
@pytest.mark.parametrize("role", sampled(Role, Role.VIEWER, Role.EDITOR))
async def test_each_role_may_do_what_it_is_for_and_no_more(api: Guarded, role: Role) -> None:
    for method, path, need in GUARDED:
        client = await api.of(role=role.value, namespace="*")
        job = (await api.api.create())["id"]
        store: Any = api.api.store
        before = store.rows
        answer = await call(client, method, path, job)
        told = f"{method} {path}: {answer.status_code} {answer.text}"
        if need.action is None or need.action in ROLE_ACTIONS[role]:
            assert answer.status_code not in {401, 403}, told
        else:
            assert answer.status_code == 403, told
            assert answer.json()["code"] == "forbidden", told
            assert f"{need.action.value} permission" in answer.json()["detail"], told
            after = store.rows
            assert after == before, told


def test_each_role_may_do_more_than_the_one_before() -> None:
    for lower, higher in pairwise(Role):
        assert ROLE_ACTIONS[lower] < ROLE_ACTIONS[higher]
    assert ROLE_ACTIONS[Role.ADMIN] == set(Action)


@pytest.mark.slow(except_for=["read", "trigger", "ping", "define"])
@pytest.mark.parametrize("action", list(Action))
async def test_a_key_that_is_limited_to_an_action_does_nothing_else(
    api: Guarded, action: Action
) -> None:
    client = await api.of(role="admin", namespace="*", actions=[action.value])
    job = (await api.api.create(name="job"))["id"]
    for method, path, need in GUARDED:
        answer = await call(client, method, path, job)
        refused = need.action is not None and need.action is not action
        refused |= need.also is not None
        refused |= path.endswith("/chain/trigger")  # For a scheduled job, it also needs `retry`.
        assert (answer.status_code == 403) is refused, f"{method} {path}: {answer.text}"


async def test_a_public_route_ignores_a_wrong_key(api: Guarded) -> None:
    for client in (api.anonymous, api.client("wrong")):
        for path in ("/healthz", "/readyz", "/api/openapi.json", "/api/docs"):
            assert (await client.get(path)).status_code == 200


async def test_public_routes_disclose_no_statistics(api: Guarded) -> None:
    api.api.checks[0] = type(api.api.checks[0])(name="store", ok=False, detail="host pg1 is down")
    limited = await api.of(role="viewer")
    for client in (api.anonymous, limited):
        health = (await client.get("/healthz")).json()
        assert (health["succeeded"], health["failed"], health["failed_ratio"]) == (None,) * 3
        ready = await client.get("/readyz")
        assert (ready.status_code, ready.json()["ready"]) == (503, False)
        assert "pg1" not in ready.text
    assert (await api.api.client.get("/healthz")).json()["succeeded"] == 0
    assert "pg1" in (await api.api.client.get("/readyz")).text


async def test_the_echo_omits_credentials(api: Guarded) -> None:
    client = api.client("secret-1", Cookie="tocsin_session=secret-2", X_API_Key="secret-1")
    answer = await client.get("/api/v1/demo/echo", headers={"X-Other": "shown"})
    assert "secret" not in answer.text
    assert "shown" in answer.text


async def test_metrics_can_be_made_public() -> None:
    async with guarded(InMemory(), public_metrics=True) as api:
        assert (await api.anonymous.get("/metrics")).status_code == 200
    async with guarded(InMemory()) as api:
        assert (await api.anonymous.get("/metrics")).status_code == 401
        # They are of all namespaces.
        assert (await (await api.of(role="admin")).get("/metrics")).status_code == 403
        assert (await (await api.of(role="viewer", namespace="*")).get("/metrics")).is_success


async def test_both_headers_carry_a_key(api: Guarded) -> None:
    key = (await api.make())["key"]
    for headers in (
        {"X-API-Key": key},
        {"Authorization": f"Bearer {key}"},
        {"Authorization": f"bearer  {key} "},
        {"Authorization": f"Bearer {key}", "X-API-Key": key},
    ):
        assert (await api.anonymous.get(JOBS, headers=headers)).status_code == 200
    both = {"Authorization": f"Bearer {key}", "X-API-Key": "other"}
    assert (await api.anonymous.get(JOBS, headers=both)).status_code == 401


async def test_a_refused_request_changes_nothing(api: Guarded) -> None:
    viewer: Any = await api.of(role="viewer")
    answer = await viewer.post(JOBS, json=JOB)
    assert answer.status_code == 403
    assert (await api.api.get(JOBS))["items"] == []
