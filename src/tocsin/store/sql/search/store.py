"""The SQL implementation of ``SearchStore``."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, override

from sqlalchemy import Column, ColumnElement, Connection, Table, and_, func, or_, select, text, true

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.search.terms import Pattern, SearchHit, SearchTerm
from tocsin.store.port.search import SearchQuery, SearchStore
from tocsin.store.sql.common.base import StoreBase, read_transaction
from tocsin.store.sql.common.rows import load_json, sanitize_text
from tocsin.store.sql.common.scans import has_at_most
from tocsin.store.sql.jobs.tables import NOT_DELETED, job_tags, jobs
from tocsin.store.sql.monitors.tables import monitor_tags, monitors
from tocsin.store.sql.stats.counters import load_storage_usage

TAGS_PER_JOB = 10
"""Tags that a scan reads in the time that it takes to look up those of one job."""


class _SearchedTable(NamedTuple):
    table: Table
    tag: Column[str]
    tagged_id: Column[str]
    exists: Any
    looks_up_tags: bool = False
    """Whether to look up each row's tags instead of scanning all tags."""

    def has_tag(self, condition: ColumnElement[bool]) -> ColumnElement[bool]:
        if not self.looks_up_tags:
            return self.table.c.id.in_(select(self.tagged_id).where(condition).correlate(None))
        tag = select(self.tag).where(self.tagged_id == self.table.c.id, condition).limit(1)
        return tag.correlate(self.table).scalar_subquery().is_not(None)

    def is_visible(self, any_tags: tuple[str, ...] | None) -> ColumnElement[bool]:
        if any_tags is None:
            return and_(true(), self.exists)
        return and_(self.exists, self.has_tag(self.tag.in_(map(sanitize_text, any_tags))))

    def has_in_name(self, term: SearchTerm) -> ColumnElement[bool]:
        return _matches_any_pattern(self.table.c.name, [(term.word,), *term.typo_patterns])

    def matches(self, term: SearchTerm) -> ColumnElement[bool]:
        exact = [(term.word,)]
        return or_(
            _matches_any_pattern(self.table.c.search, exact),
            *([self.has_in_name(term)] if term.typo_patterns else []),
            self.has_tag(_matches_any_pattern(func.lower(self.tag), [*exact, *term.typo_patterns])),
        )


_SOURCES = {
    SubjectKind.JOB: _SearchedTable(jobs, job_tags.c.tag, job_tags.c.job_id, text(NOT_DELETED)),
    SubjectKind.MONITOR: _SearchedTable(
        monitors, monitor_tags.c.tag, monitor_tags.c.monitor_id, true()
    ),
}


class SqlSearch(StoreBase, SearchStore):
    """The SQL implementation of ``SearchStore``; it scans, so that writes update no text index."""

    @override
    @read_transaction
    def search(self, conn: Connection, query: SearchQuery) -> Sequence[SearchHit]:
        source = _SOURCES[query.kind]
        if source.table is jobs:
            source = source._replace(looks_up_tags=_has_mostly_other_tags(conn, query.namespaces))
        row = source.table.c
        best = select(row.id, row.namespace, row.name, row.spec).where(
            source.is_visible(query.any_tags), *map(source.matches, query.terms)
        )
        if query.namespaces is not None:
            best = best.where(row.namespace.in_(query.namespaces))
        words = [sanitize_text(term.word) for term in query.terms]
        order: list[ColumnElement[Any]] = [row.namespace != query.preferred]
        if len(words) == 1:
            order.insert(0, row.name != words[0])
        if words:
            order.append(~and_(*map(source.has_in_name, query.terms)))
        order += [func.length(row.name), row.name, row.namespace]
        found = conn.execute(best.order_by(*order).limit(query.limit)).all()
        return [_build_hit(query.kind, row) for row in found]

    @override
    @read_transaction
    def count_tags(
        self,
        conn: Connection,
        namespace: str,
        kind: SubjectKind,
        *,
        any_tags: tuple[str, ...] | None,
        limit: int,
    ) -> Mapping[str, int]:
        source = _SOURCES[kind]._replace(looks_up_tags=True)
        row = source.table.c
        visible = select(row.id).where(row.namespace == namespace, source.is_visible(any_tags))
        counted = (
            select(source.tag, func.count())
            .where(source.tagged_id.in_(visible.with_hint(jobs, "INDEXED BY jobs_name", "sqlite")))
            .group_by(source.tag)
            .order_by(func.count().desc(), source.tag)
        )
        return {row[0]: row[1] for row in conn.execute(counted.limit(limit))}


def _has_mostly_other_tags(conn: Connection, namespaces: Sequence[str] | None) -> bool:
    """Whether most job tags belong to deleted jobs or other namespaces."""
    counts = load_storage_usage(conn).by_namespace
    searched = sum(
        counts.get(namespace, 0) for namespace in (counts if namespaces is None else namespaces)
    )
    return not has_at_most(conn, select(job_tags.c.tag), TAGS_PER_JOB * searched)


def _matches_any_pattern(
    column: ColumnElement[str], patterns: Sequence[Pattern]
) -> ColumnElement[bool]:
    escaped = (
        "_".join(re.sub(r"([/%_])", r"/\1", sanitize_text(part)) for part in parts)
        for parts in patterns
    )
    return or_(*(column.like(f"%{word}%", escape="/") for word in escaped))


def _build_hit(kind: SubjectKind, row: Any) -> SearchHit:
    # Not decoded, so that a definition that this node cannot run is still found.
    spec = load_json(row.spec)
    return SearchHit(
        kind=kind,
        namespace=row.namespace,
        name=row.name,
        tags=tuple(spec.get("tags", ())),
        detail=spec.get("title") or spec.get("description", ""),
    )
