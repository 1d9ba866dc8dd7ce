"""Direct routes for fixed paths apply the same checks and errors as the router."""

import pytest
from fastapi import FastAPI

from tests.api.access.callers import guarded
from tests.api.harness import JOB, JOBS, make_api, serving
from tests.support.store.stores import InMemory
from tocsin.api.app import create_api
from tocsin.api.http.direct_routes import DirectRouteMiddleware, direct_routes


def application() -> FastAPI:
    return create_api(make_api(InMemory()).context)


def test_only_fixed_paths_have_direct_routes() -> None:
    routes = direct_routes(application())
    assert ("POST", JOBS) in routes
    assert ("POST", f"{JOBS}:batch") in routes
    assert ("GET", f"{JOBS}/{{ref}}") not in routes
    # It takes query parameters, which FastAPI reads.
    assert ("GET", JOBS) not in routes


async def test_a_direct_route_bypasses_the_router(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    passed: list[str] = []
    original = DirectRouteMiddleware.__init__

    def watched(self: DirectRouteMiddleware, app, *, routes) -> None:  # type: ignore[no-untyped-def]
        async def noting(scope, receive, send) -> None:  # type: ignore[no-untyped-def]
            passed.append(scope["path"])
            await app(scope, receive, send)

        original(self, noting, routes=routes)

    monkeypatch.setattr(DirectRouteMiddleware, "__init__", watched)
    monkeypatch.setattr("tests.api.harness.shared_api", create_api)
    async with serving(InMemory()) as api:
        job = await api.create()
        await api.get(f"{JOBS}/{job['id']}")
        await api.get(JOBS)
    assert passed == [f"{JOBS}/{job['id']}", JOBS]


async def test_a_direct_route_returns_the_same_errors_as_the_router() -> None:
    async with guarded(InMemory()) as api:
        refused = await api.anonymous.post(JOBS, json=JOB)
        assert refused.status_code == 401
        assert refused.json()["code"] == "unauthorized"
        assert refused.headers["www-authenticate"].startswith("Bearer")
        unknown = await api.api.client.post(f"{JOBS}?colour=red", json=JOB)
        assert unknown.status_code == 422
        assert unknown.json()["errors"][0]["code"] == "unknown_parameter"
        broken = await api.api.client.post(JOBS, content=b"{")
        assert (broken.status_code, broken.json()["code"]) == (400, "invalid_json")
        elsewhere = await api.api.client.post(f"{JOBS}/", json=JOB)
        assert elsewhere.status_code in {404, 405}


async def test_an_unexpected_error_is_logged_and_not_disclosed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with guarded(InMemory()) as api:

        async def broken(*_: object, **__: object) -> None:
            raise RuntimeError("the password is swordfish")

        monkeypatch.setattr(type(api.api.store), "create_job_batches", broken)
        answer = await api.api.client.post(JOBS, json=JOB)
    assert answer.status_code == 500
    assert answer.json()["code"] == "internal_error"
    assert "swordfish" not in answer.text
