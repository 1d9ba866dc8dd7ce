"""Following the cursors of bounded scans yields every match once, in order."""

from itertools import product

import pytest

from tests.api.harness import EXECUTIONS
from tests.growth.store.history import QUIET, Installation
from tests.growth.store.pages import ids, read_pages
from tocsin.domain.executions.model import ErrorKind
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.common import scans
from tocsin.store.sql.executions import listing

pytestmark = pytest.mark.smoke


@pytest.fixture
async def installation(api):
    made = await Installation(api).open()
    await made.age_to(4)
    return made


@pytest.mark.slow
@pytest.mark.parametrize("merged_jobs", [0, 100], ids=["scans", "job by job"])
async def test_executions(installation, monkeypatch, merged_jobs):
    api = installation.api
    (everything,) = await read_pages(api, EXECUTIONS)
    (quiet,) = await read_pages(api, EXECUTIONS, QUIET)
    monkeypatch.setattr(scans, "SCAN_LIMIT", 4)
    monkeypatch.setattr(listing, "MAX_MERGED_JOBS", merged_jobs)
    states = [None, ["succeeded"], ["failed", "pending", "succeeded", "skipped"]]
    for sort, state, (name, value) in product(
        ("fire_time", "-fire_time"), states, [("tag", "busy"), ("tag", "idle"), ("job", "kept")]
    ):
        expected = [
            one
            for one in everything[:: 1 if sort == "-fire_time" else -1]
            if one["job_name"] == value and one["state"] in (state or [one["state"]])
        ]
        pages = await read_pages(api, EXECUTIONS, limit=5, sort=sort, state=state, **{name: value})
        assert ids(*pages) == ids(expected), (sort, state, value)
        assert max(map(len, pages)) <= 5
    failed = [one for one in everything if one["state"] == "failed"]
    for kind, expected in (("http_status", failed), ("dns", [])):
        assert ids(*await read_pages(api, EXECUTIONS, error_kind=kind)) == ids(expected)
    pages = await read_pages(api, EXECUTIONS, QUIET)
    assert ids(*pages) == ids(quiet) != []
    assert (len(pages) == 1) == bool(merged_jobs)
    # The services get full pages.
    page = await api.store.list_executions(ExecutionQuery(error_kind=ErrorKind.HTTP_STATUS))
    assert ([one.id for one in page.items], page.next) == (ids(failed), None)


async def test_audit_entries_and_incidents(installation, monkeypatch):
    api, watched = installation.api, installation.desk.known["watched"]
    (audit,) = await read_pages(api, "/api/v1/audit")
    (incidents,) = await read_pages(api, "/api/v1/incidents")
    monkeypatch.setattr(scans, "SCAN_LIMIT", 2)
    pages = await read_pages(api, "/api/v1/audit", subject="kept")
    assert [] in pages[:-1]
    assert ids(*pages) == ids([one for one in audit if one["subject"]["name"] == "kept"]) != []
    stream = {"Accept": "application/x-ndjson"}
    lines = await api.ask("GET", "/api/v1/audit", params={"subject": "kept"}, headers=stream)
    assert len(lines.text.splitlines()) == len(ids(*pages))
    closed = [one for one in incidents if one["closed_at"]]
    assert 0 < len(closed) < len(incidents)
    for params in ({"open": "false"}, {"subject": "watched"}, {"subject": watched.id}):
        for limit in (1, 9):
            pages = await read_pages(api, "/api/v1/incidents", limit=limit, **params)
            assert ids(*pages) == ids(closed), params
    # Released clients read only the first page of open incidents.
    monkeypatch.setattr(scans, "SCAN_LIMIT", 1)
    (still_open,) = await read_pages(api, "/api/v1/incidents", open="true")
    assert ids(still_open) == ids([one for one in incidents if one not in closed])
