"""Queries of the audit log."""

from dataclasses import replace

import pytest

from tests.support.access.access import build_audit
from tests.support.build import (
    NOW,
)
from tocsin.domain.access.audit import Actor, AuditSubject
from tocsin.services.common.ids import Uuid7
from tocsin.store.port.access import ActionQuery, AuditQuery
from tocsin.store.sql.common.ids import CHUNK


def entry(offset, action="job.pause", subject="a", **fields):
    about = AuditSubject(type=action.split(".")[0], id=f"id-{subject}", name=subject)
    return build_audit(
        action, id=Uuid7(lambda: NOW + offset)(), at=NOW + offset, subject=about, **fields
    )


def offsets(entries):
    return [found.at - NOW for found in entries]


@pytest.mark.parametrize(
    ("filters", "expected"),
    [
        ({"action": "job"}, [5, 4, 2, 1, 0]),
        ({"action": "job", "since": NOW + 1, "until": NOW + 5}, [4, 2, 1]),
        ({"action": "job.pause", "namespace": "default", "subject": "a"}, [5, 0]),
        ({"subject": "id-b"}, [1]),
        ({"actor": "ann"}, [0]),
        ({"actor": "id-ann"}, [0]),
    ],
)
async def test_filters_hold_across_scans(store, monkeypatch, filters, expected):
    monkeypatch.setattr("tocsin.store.sql.common.scans.SCAN_LIMIT", 2)
    ann = Actor(type="key", id="id-ann", name="ann")
    await store.add_audit(
        [
            entry(0, actor=ann),
            entry(1, subject="b"),
            entry(2, namespace="ops"),
            entry(3, "jobs.apply"),
            entry(4, "job.resume"),
            entry(5),
        ]
    )

    pages = [await store.list_audit(AuditQuery(**filters))]
    while pages[-1].next and len(pages) < 9:
        pages.append(await store.list_audit(AuditQuery(**filters, before=pages[-1].next[0])))

    assert offsets(found for page in pages for found in page.items) == expected


@pytest.mark.parametrize(
    ("kind", "verbs", "subject"),
    [
        ("job", "pause resume", "id-a"),
        ("job", "pause update", "id-a"),
        ("monitor", "pause resume", "id-a"),
        ("monitor", "resume update", "id-a"),
        ("incident", "acknowledge resolve", "id-a"),
        ("pool", "pause resume", "a"),
        ("pool", "pause purge", "a"),
        ("silence", "create update", "a"),
        ("execution", "cancel retry", "a"),
    ],
)
async def test_actions_are_found_for_each_type_of_subject(store, kind, verbs, subject):
    first, second = actions = [f"{kind}.{verb}" for verb in verbs.split()]
    others = entry(2, first, "b"), entry(3, first, namespace="ops"), entry(4, f"{kind}.delete")
    await store.add_audit([entry(0, first), entry(1, second), *others])
    query = ActionQuery(
        namespace="default", subject_type=kind, subjects=[subject], actions=actions, limit=9
    )

    assert offsets(await store.list_actions(query)) == [1, 0]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"since": NOW + 1, "until": NOW + 2}, [2, 1]),
        ({"limit": 1}, [3]),
        ({"subjects": []}, []),
        (
            {"subjects": ["id-a", *(f"id-m{n}" for n in range(CHUNK)), "id-z"], "limit": 3},
            [3, 2, 1],
        ),
    ],
)
async def test_the_newest_actions_within_the_bounds_are_listed(store, fields, expected):
    await store.add_audit([entry(n, subject=name) for n, name in enumerate("azaz")])
    query = ActionQuery(
        namespace="default", subject_type="job", subjects=None, actions=["job.pause"], limit=9
    )

    assert offsets(await store.list_actions(replace(query, **fields))) == expected
