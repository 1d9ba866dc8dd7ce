"""The names and tags of jobs and monitors in reliability reports, kept even after deletion."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any

import msgspec
from sqlalchemy import BindParameter, Connection, bindparam, select

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.reliability.subjects import (
    GROUP_PREFIX,
    ONE_OFF_KIND,
    LabelKind,
    RowLabel,
    group_label,
)
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.jobs.columns import READ_JOB_COLUMNS
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.reliability.tables import reliability_labels

_IDS: BindParameter[Sequence[str]] = bindparam("ids", expanding=True)
_RECURRING_JOBS = select(*(jobs.c[name] for name in READ_JOB_COLUMNS)).where(
    jobs.c.id.in_(_IDS), jobs.c.kind != ONE_OFF_KIND
)
_MONITORS = select(monitors.c.id, monitors.c.namespace, monitors.c.name, monitors.c.spec).where(
    monitors.c.id.in_(_IDS)
)
_DELETED = select(reliability_labels.c.id, reliability_labels.c.data).where(
    reliability_labels.c.id.in_(_IDS)
)

_LABEL = StructCodec(RowLabel)


class _SpecTags(msgspec.Struct, gc=False):
    tags: tuple[str, ...] = ()


_decode_tags = msgspec.json.Decoder(_SpecTags).decode


def _parse_tags(spec: str) -> tuple[str, ...]:
    """Read only the tags of a stored definition; a corrupt one has none."""
    try:
        return _decode_tags(spec).tags
    except ValueError:
        try:  # msgspec rejects lone surrogates.
            return tuple(map(str, load_json(spec)["tags"]))
        except ValueError, KeyError, TypeError:
            return ()


def find_one_off_tags(
    conn: Connection, statements: Statements, job_ids: Iterable[str]
) -> dict[str, tuple[str, ...]]:
    """Return the tags of each given job that fires only once, by job id."""
    return {
        job_id: _parse_tags(spec)
        for part in sorted_chunks(job_ids, 1_000)
        for job_id, spec in statements.one_off_jobs(conn, part)
    }


def load_labels(
    conn: Connection, statements: Statements, namespace: str, keys: Collection[str]
) -> dict[str, RowLabel]:
    """Return a label for each job, monitor or tag group; an unknown job is named by its id."""
    found = {key: group_label(key) for key in keys if key.startswith(GROUP_PREFIX)}
    found.update(find_labels(conn, statements, [key for key in keys if key not in found]))
    for key in keys:
        if key not in found:
            found[key] = RowLabel(
                kind=LabelKind.JOB, name=key, namespace=namespace, id=key, deleted=True
            )
    return found


def find_labels(
    conn: Connection, statements: Statements, ids: Collection[str]
) -> dict[str, RowLabel]:
    """Return the labels of jobs and monitors, including those saved for deleted ones."""
    found: dict[str, RowLabel] = {}
    for part in sorted_chunks(ids):
        rows = statements.load_jobs(conn, part)
        found.update((key, label) for key, label, _ in _job_labels(rows))
        if rest := [subject_id for subject_id in part if subject_id not in found]:
            found.update(_monitor_labels(conn, rest, deleted=False))
        if rest := [subject_id for subject_id in rest if subject_id not in found]:
            for key, data in conn.execute(_DELETED, {"ids": rest}):
                if (label := _LABEL.try_load(data)) is not None:
                    found[key] = label
    return found


def archive_job_labels(conn: Connection, job_ids: Sequence[str]) -> None:
    """Keep the labels of deleted recurring jobs that are about to be purged."""
    _archive_labels(conn, _job_labels(conn.execute(_RECURRING_JOBS, {"ids": job_ids})))


def archive_monitor_label(conn: Connection, monitor_id: str, now: Millis) -> None:
    """Keep the label of a monitor that is about to be deleted."""
    found = _monitor_labels(conn, [monitor_id], deleted=True)
    _archive_labels(conn, ((key, label, now) for key, label in found))


def _archive_labels(conn: Connection, labels: Iterable[tuple[str, RowLabel, Millis]]) -> None:
    rows = [{"id": key, "deleted_at": at, "data": _LABEL.dump(label)} for key, label, at in labels]
    upsert_rows(conn, reliability_labels, rows)


def _job_labels(rows: Iterable[Sequence[Any]]) -> Iterator[tuple[str, RowLabel, Millis]]:
    for key, namespace, name, status, _, _, updated_at, spec, *_ in rows:
        label = RowLabel(
            kind=LabelKind.JOB,
            name=name,
            namespace=namespace,
            id=key,
            tags=_parse_tags(spec),
            deleted=status == JobStatus.DELETED,
        )
        yield key, label, updated_at


def _monitor_labels(
    conn: Connection, ids: Sequence[str], *, deleted: bool
) -> Iterator[tuple[str, RowLabel]]:
    for key, namespace, name, spec in conn.execute(_MONITORS, {"ids": ids}).all():
        label = RowLabel(
            kind=LabelKind.MONITOR,
            name=name,
            namespace=namespace,
            id=key,
            tags=_parse_tags(spec),
            deleted=deleted,
        )
        yield key, label
