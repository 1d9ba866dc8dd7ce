"""Requests to the API that is compatible with healthchecks.io."""

from typing import Any

import httpx

from tests.api.harness import Api

ALL = "/api/v3/checks/"


async def ask(api: Api, method: str, path: str, status: int = 200, **options: Any) -> Any:
    """The JSON of an answer, which on errors is that of their server too."""
    answer = await api.client.request(method, path, **options)
    assert answer.status_code == status, answer.text
    assert answer.headers["content-type"] == "application/json"
    found = answer.json()
    assert status < 400 or list(found) == ["error"]
    return found


async def make(api: Api, status: int = 201, version: int = 3, **fields: Any) -> dict[str, Any]:
    made: dict[str, Any] = await ask(api, "POST", f"/api/v{version}/checks/", status, json=fields)
    return made


def where(check: dict[str, Any]) -> str:
    return str(httpx.URL(check["update_url"]).path)


async def ping(api: Api, check: dict[str, Any], end: str = "", **options: Any) -> None:
    path = httpx.URL(check["ping_url"]).path
    answer = await api.client.post(path + end, headers={"user-agent": "curl/7.68.0"}, **options)
    assert answer.status_code == 200
