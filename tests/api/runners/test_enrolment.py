"""Enrolment tokens, and the hosts that register with them."""

import asyncio
import secrets

import pytest

from tests.api.runners.commands import RUNNERS, FakeRunner, lab, quick
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.errors import Forbidden
from tocsin.domain.instant import HOUR
from tocsin.services.common.scope import CallerScope

__all__ = ["lab", "quick"]

TOKENS = "/api/v1/enrolment-tokens"


async def create(lab, namespace="default", **body):
    where = {"namespace": namespace}
    return (await lab.api.ask("POST", TOKENS, status=201, json=body, params=where)).json()


def new_key():
    return f"tcs_runner_{secrets.token_hex(32)}"


async def enrol(lab, token, name, key=None, status=200, **fields):
    body = {"name": name, "key": key or new_key(), **fields}
    return await FakeRunner(lab.api, token["token"]).post("enrol", status, json=body)


@pytest.mark.slow
async def test_thirty_hosts_get_the_labels_and_the_namespace_of_one_token(lab):
    token = await create(lab, "shop", labels=["db"], allow_schedules=True)
    keys = {f"db-{number:02}": new_key() for number in range(30)}
    await asyncio.gather(*(enrol(lab, token, *one, labels=["prod"]) for one in keys.items()))
    found = (await lab.api.get(RUNNERS, namespace="shop"))["items"]
    assert [(one["name"], one["labels"], one["allow_schedules"]) for one in found] == [
        (name, ["db"], True) for name in keys
    ]
    assert await FakeRunner(lab.api, keys["db-07"]).poll() == []
    assert (await enrol(lab, token, "db-07", keys["db-07"]))["name"] == "db-07"
    audit = await lab.api.ask("GET", "/api/v1/audit", params={"namespace": "shop"})
    assert audit.json()["items"][0]["actor"]["id"] == token["id"]
    listed = await lab.api.ask("GET", TOKENS, params={"namespace": "shop"})
    assert token["token"] not in audit.text + listed.text
    assert token["id"] in listed.text


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("db-1", "tocsin runners rotate db-1"),
        ("db", "as a label"),
        ("prod", "as a label"),
        ("A", "a-z"),
    ],
)
async def test_a_token_gives_no_existing_name_and_no_other_label(quick, name, reason):
    existing = await quick.runner("db-1")
    await create(quick, labels=["prod"])
    problem = await enrol(quick, await create(quick, labels=["web"]), name, status=None)
    assert reason in problem["errors"][0]["message"]
    assert await existing.poll() == []
    assert len((await quick.api.get(RUNNERS))["items"]) == 1


async def test_a_token_gives_no_name_that_a_job_selects(lab):
    await lab.job({"runner": ["db", "payroll"], "args": ["web-1"]})
    await lab.api.ask("POST", "/api/v1/jobs/export/pause")
    token = await create(lab, labels=["db"])
    problem = await enrol(lab, token, "payroll", status=409)
    assert "tocsin runners add payroll" in problem["errors"][0]["message"]
    await enrol(lab, token, "web-1")
    await enrol(lab, await create(lab, "shop"), "payroll")


async def test_a_token_ends_when_it_expires_or_is_revoked_and_is_no_key(quick):
    short, revoked = await create(quick), await create(quick, expires_in="2h")
    await FakeRunner(quick.api, short["token"]).post("check", 401, json={})
    quick.api.clock.now += HOUR
    await enrol(quick, short, "a", status=401)
    await enrol(quick, revoked, "b")
    await quick.api.ask(
        "DELETE", f"{TOKENS}/{revoked['id']}", status=404, params={"namespace": "x"}
    )
    await quick.api.ask("DELETE", f"{TOKENS}/{revoked['id']}", status=204)
    await enrol(quick, revoked, "c", status=401)
    assert (await quick.api.get(TOKENS))["items"] == []
    too_long = await quick.api.problems("POST", TOKENS, json={"expires_in": "8d"})
    assert too_long == [("expires_in", "out_of_range")]


async def test_allowing_schedules_needs_the_permission_for_commands(quick):
    await quick.runner("db-1")
    scope = CallerScope(grant=Grant(role=Role.ADMIN, actions=frozenset({Action.ADMIN})))
    services, body = quick.api.context.services, {"allow_schedules": True}
    for attempt in (
        services.enrolment.with_scope(scope).create(body),
        services.runners.with_scope(scope).add({"name": "new", **body}),
        services.runners.with_scope(scope).change("db-1", body),
    ):
        with pytest.raises(Forbidden, match="the permission command"):
            await attempt


async def test_a_name_is_checked_against_every_runner_and_job(quick):
    for name in ("db-1", "db-2"):
        await quick.runner(name)
    await quick.job({"runner": ["payroll"]})
    await quick.job({"args": ["payroll"]}, name="other")
    token = await create(quick)
    for name, reason in (("db-2", "runners rotate db-2"), ("payroll", "already selects")):
        assert reason in (await enrol(quick, token, name, status=409))["detail"]


async def test_expired_tokens_leave_room_for_new_ones(quick, monkeypatch):
    monkeypatch.setattr("tocsin.services.runners.enrolment.MAX_TOKENS", 2)
    await create(quick)
    lasting = await create(quick, expires_in="2h")
    await quick.api.ask("POST", TOKENS, status=507, json={})
    quick.api.clock.now += HOUR
    await create(quick)
    await enrol(quick, lasting, "db-1")


async def test_each_namespace_has_its_own_limit_of_runners(quick, monkeypatch):
    monkeypatch.setattr("tocsin.services.runners.registry.MAX_RUNNERS", 1)
    for namespace, name, status in (("shop", "a", 200), ("default", "a", 200), ("shop", "b", 507)):
        await enrol(quick, await create(quick, namespace), name, status=status)
