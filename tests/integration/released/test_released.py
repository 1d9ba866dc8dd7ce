"""Data that a release stored opens with this version, and the API returns it unchanged."""

import base64
import time
from collections.abc import Iterator, Mapping
from contextlib import closing
from datetime import datetime
from itertools import product
from pathlib import Path
from typing import Any

import httpx
import pytest
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from tests.integration.released.databases import restored
from tests.integration.released.releases import (
    ENVIRONMENT,
    KEY,
    LATEST,
    OLDEST_RUNNER,
    RELEASES,
    read,
    read_json,
    releases_with,
)
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import Rows, Tocsin, now_ms, rfc3339, wait_until
from tests.support.standalone.runner_host import AWAIT_GATE, Host
from tests.support.standalone.single_file import single_file
from tocsin.cli.main import run
from tocsin.domain.periods.tracking import ENTRY_RETENTION
from tocsin.node import databases

SIGN_IN = "/api/v1/session/password"
ACCOUNT = {"email": "colleague@example.com", "password": "a released password, long enough"}

MOVES = {
    "next_fire_at",
    "last_execution",
    "last_used_at",
    "last_used",
    "updated_at",
    "next_at",
    "last_delivery",
    "signed_in_at",
}
"""What changes with time, or with being looked at."""

UNPAGED_LISTS = ("channels", "rules", "silences", "pools", "credentials", "digests", "runners")


def listed(client: httpx.Client, path: str, **headers: str) -> list[Any]:
    """All pages of a list."""
    found: list[Any] = []
    cursor: str | None = ""
    while cursor is not None:
        given = {"cursor": cursor} if cursor else {}
        answer = client.get(path, params={"limit": 200, **given}, headers=headers)
        page = answer.raise_for_status().json()
        found += page["items"]
        cursor = page.get("next_cursor")
    return found


def changed(old: Any, new: Any, where: str) -> Iterator[str]:
    """What an old answer has and the new one has not; that one may have more."""
    if isinstance(old, Mapping) and isinstance(new, Mapping):
        for name, value in old.items():
            if name not in new:
                yield f"{where}.{name} is gone"
            elif name not in MOVES:
                yield from changed(value, new[name], f"{where}.{name}")
    elif isinstance(old, list) and old and isinstance(old[0], Mapping) and "id" in old[0]:
        found = {one["id"]: one for one in new}
        for one in old:
            yield from changed(one, found.get(one["id"]), f"{where}[{one['id']}]")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, pair in enumerate(zip(old, new, strict=True)):
            yield from changed(*pair, f"{where}[{index}]")
    elif old != new:
        yield f"{where}: {old!r} became {new!r}"


def drop_new_outcomes(responses):
    """Active jobs have fallen due since. Their calls fail, and so do the alerts about that."""
    for job in responses["jobs"]:
        if job["status"] == "active":
            job.pop("failing_since", None)
            job.pop("failures_in_a_row", None)
    for channel in responses.get("channels", ()):
        del channel["error"]
    for digest in responses.get("digests", ()):
        del digest["error"]
    for person in responses.get("people", ()):
        if person["status"] == "invited":  # The invitation expires.
            del person["status"], person["link_expires_at"]
    oldest = rfc3339(now_ms() - ENTRY_RETENTION)
    if any(entry["period"]["fire_time"] < oldest for entry in responses.get("undone", ())):
        del responses["undone"]


def undone_at_recording(client, responses):
    """The undone work, without the fire times that jobs have missed since the recording."""
    recorded_at = max(datetime.fromisoformat(entry["at"]) for entry in responses["audit"])
    return [
        entry
        for entry in listed(client, "/api/v1/undone")
        if datetime.fromisoformat(entry["period"]["fire_time"]) <= recorded_at
    ]


def needs_its_code(url, secret):
    """Whether the password alone is refused, and accepted with the authenticator's code."""
    account = {"email": "guarded@example.com", "password": "another released password, with a code"}
    if httpx.post(url, json=account).is_success:
        return False
    code = TOTP(base64.b32decode(secret), 6, SHA1(), 30).generate(time.time()).decode()
    return httpx.post(url, json=account | {"code": code}).is_success


def moved(url: str, home: Path) -> str:
    """The URL of a copy in the other kind of database."""
    other = shared_server().create() if url.startswith("sqlite") else f"sqlite:///{home}/moved.db"
    databases.migrate(url)
    assert run(["database", "copy", url, other]) == 0
    return other


def cases():
    """Every release opens on SQLite; the latest also opens on PostgreSQL and moves between them."""
    for kind, release, moves in product(("sqlite", "postgres"), RELEASES, (False, True)):
        marks = []
        if kind == "postgres" or moves:
            marks.append(pytest.mark.needs("postgres"))
            if release != LATEST:
                marks.append(pytest.mark.exhaustive)
        name = f"{kind}-{release}-{'moved' if moves else 'in place'}"
        yield pytest.param(kind, release, moves, marks=marks, id=name)


@pytest.mark.slow(except_for=["sqlite-0005-in place", f"sqlite-{LATEST}-in place"])
@pytest.mark.parametrize(("kind", "release", "moves"), list(cases()))
def test_stored_data_is_returned_unchanged(
    kind: str, release: str, moves: bool, tmp_path: Path
) -> None:
    before = read_json(release, kind)
    drop_new_outcomes(before)
    url = restored(kind, release, tmp_path)
    if moves:
        url = moved(url, tmp_path)
    node = Tocsin(tmp_path, env=ENVIRONMENT, options=("--database", url))  # the last one counts
    try:
        node.start()
        client = node.client
        client.headers["Authorization"] = f"Bearer {KEY}"
        sent = {one["name"]: one["value"] for one in before["request"]["request"]["headers"]}
        after = {
            "request": client.get(f"/api/v1/executions/{sent['webhook-id']}/request").json(),
            "jobs": [client.get(f"/api/v1/jobs/{one['id']}").json() for one in before["jobs"]],
            "jobs of team-b": listed(client, "/api/v1/jobs", **{"Tocsin-Namespace": "team-b"}),
            "executions": [
                client.get(f"/api/v1/executions/{one['id']}").json() for one in before["executions"]
            ],
            "keys": listed(client, "/api/v1/keys"),
            "secrets": client.get("/api/v1/secrets").json()["items"],
            "audit": listed(client, "/api/v1/audit"),
            "monitors": listed(client, "/api/v1/monitors"),
            "reports": {
                name: listed(client, f"/api/v1/monitors/{name}/reports")
                for name in before.get("reports", ())
            },
            "incidents": listed(client, "/api/v1/incidents"),
            **{name: node.get(f"/{name}")["items"] for name in UNPAGED_LISTS},
            "calendars": node.get("/calendars")["items"],
            "sources": node.get("/sources")["items"],
            "long requests": [
                node.get(f"/executions/{execution['id']}/request")
                for execution in before["executions"]
                if execution["job_name"] == "far" and "long requests" in before
            ],
            "backfills": {
                job: node.get(f"/jobs/{job}/backfills") for job in before.get("backfills", ())
            },
            "people": node.get("/people")["items"],
            "undone": undone_at_recording(client, before),
            "marked": {
                job: listed(client, f"/api/v1/jobs/{job}/periods")
                for job in before.get("marked", ())
            },
            "password works": {
                job: httpx.post(client.base_url.join(SIGN_IN), json=ACCOUNT).is_success
                for job in before.get("password works", ())
            },
            "second factor works": [
                needs_its_code(client.base_url.join(SIGN_IN), monitor["description"])
                for monitor in before.get("monitors", ())
                if monitor["name"] == "authenticator"
            ],
            "confirmed pauses are listed": [
                "retired" in {pause["name"] for pause in node.get("/pauses")["items"]}
                for job in before["jobs"]
                if job["name"] == "refund"
            ],
            "numbers": {
                name: node.get(f"/monitors/{name}/numbers") for name in before.get("numbers", ())
            },
            "hooks": {job: node.get(f"/jobs/{job}/hook") for job in before.get("hooks", ())},
            "output": {
                execution: node.get(f"/executions/{execution}/output")
                for execution in before.get("output", ())
            },
        }
        assert list(changed(before, after, "responses")) == []
        assert node.terminate() == 0
    finally:
        node.close()


CONVERTED = {
    "incidents": "id, namespace, number, cause, closed_at, "
    "json_remove(data, '$.route', '$.escalate_from', '$.escalated_at', '$.pending')",
    "transitions": "monitor_id, id, json_remove(data, '$.by')",
}
"""What stays of the rows to which a migration adds values."""


@pytest.mark.parametrize("release", RELEASES)
def test_migrations_keep_every_row(release: str, tmp_path: Path) -> None:
    """Also the rows that the API does not return, such as those of the outbox."""
    url, rows = restored("sqlite", release, tmp_path), Rows(tmp_path / "tocsin.db")
    queries = [
        f"SELECT {CONVERTED.get(table, columns)} FROM {table}"
        + " WHERE start_offset >= 0"
        * (table == "output_chunks")  # The others are bodies, which move.
        for table, columns in rows.query(
            """SELECT t.name, group_concat('"' || c.name || '"')
            FROM sqlite_master t, pragma_table_info(t.name) c
            WHERE t.type = 'table' AND t.name NOT IN ('alembic_version', 'tocsin_version')
            GROUP BY t.name"""
        )
    ]
    before = {query: set(rows.query(query)) for query in queries}
    assert sum(map(len, before.values())) > 50
    databases.migrate(url)
    assert [query for query in queries if not before[query] <= set(rows.query(query))] == []


@pytest.mark.slow
@pytest.mark.needs("python39", "linux")
def test_an_older_runner_prints_how_to_upgrade(tmp_path: Path) -> None:
    with closing(Tocsin(tmp_path)) as node:
        node.start()
        with_runner = releases_with("tocsin.pyz")
        for release in with_runner[: with_runner.index(OLDEST_RUNNER)]:
            with closing(Host(tmp_path / release, download=read(release, "tocsin.pyz"))) as host:
                host.define(hello="echo hello")
                key = node.post("/runners", {"name": release})["key"]
                host.start([f"http://127.0.0.1:{node.port}"], key)
                host.wait_for_log("sudo python3 tocsin.pyz runner setup")
                assert "runner.connected" not in host.log()


@pytest.mark.slow
@pytest.mark.needs("python39", "linux")
def test_the_oldest_accepted_runner_runs_a_command(tmp_path: Path) -> None:
    with (
        closing(Tocsin(tmp_path)) as node,
        closing(Host(tmp_path / "host", download=read(OLDEST_RUNNER, "tocsin.pyz"))) as host,
    ):
        node.start()
        host.define(hello="echo hello")
        key = node.post("/runners", {"name": "old"})["key"]
        host.start([f"http://127.0.0.1:{node.port}"], key).wait_for_log("runner.connected")
        target = {"command": "hello", "runner": ["old"]}
        node.post(
            "/jobs", {"name": "hello", "schedule": {"at": "2099-01-01T00:00:00Z"}, "target": target}
        )
        path = f"/executions/{node.post('/jobs/hello/trigger', expect=202)['id']}"
        wait_until(lambda: node.get(path)["finished_at"], "the command has ended")
        assert node.get(path)["state"] == "succeeded"
        assert [chunk["text"] for chunk in node.get(f"{path}/output")["items"]] == ["hello\n"]

        # An upgrade during a run: the run continues, and the new runner is admitted at once.
        host.define(hello=AWAIT_GATE)
        path = f"/executions/{node.post('/jobs/hello/trigger', expect=202)['id']}"
        host.wait_for_log("run.started", 2)
        host.kill()
        single_file(host.folder)
        host.restart().wait_for_log("runner.connected", 2)
        assert "runner.disconnected" not in host.log()
        host.open_gate()
        wait_until(lambda: node.get(path)["state"] == "succeeded", "the old supervisor reports")


@pytest.mark.exhaustive
@pytest.mark.needs("python39", "linux")
def test_the_oldest_accepted_runner_retires_a_job_and_gets_it_back(tmp_path: Path) -> None:
    def wait_for_status(status: str) -> None:
        wait_until(lambda: node.get("/jobs", status=status)["items"], f"the job is {status}")

    host = Host(tmp_path / "host", download=read(OLDEST_RUNNER, "tocsin.pyz"))
    with closing(Tocsin(tmp_path)) as node, closing(host):
        node.start()
        hello = {"script": "true", "schedule": "@daily"}
        host.define(hello=hello)
        key = node.post("/runners", {"name": "old", "allow_schedules": True})["key"]
        host.start([f"http://127.0.0.1:{node.port}"], key)
        wait_for_status("active")
        node.post("/jobs/old.hello/pause", expect=200)
        host.config.write_text("")
        wait_for_status("retired")
        host.define(hello=hello)
        wait_for_status("paused")
