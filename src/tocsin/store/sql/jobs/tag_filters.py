"""The tag filters of job and execution lists."""

from collections.abc import Iterator, Sequence
from typing import Any

from sqlalchemy import ColumnElement, Select, select

from tocsin.store.port import ExecutionQuery, JobQuery
from tocsin.store.sql.common.rows import sanitize_text
from tocsin.store.sql.jobs.tables import job_tags

_of_job = job_tags.alias("of_job")


def required_tag_sets(query: ExecutionQuery | JobQuery) -> list[list[str]]:
    """Return the query's tag sets; a job needs one tag from each."""
    tag_sets = [[sanitize_text(tag)] for tag in query.tags]
    if query.any_tags is not None:
        tag_sets.append([sanitize_text(tag) for tag in query.any_tags])
    return tag_sets


def tag_conditions(
    tag_sets: Sequence[list[str]], job_id: ColumnElement[str]
) -> list[ColumnElement[bool]]:
    """Build the conditions that a job has a tag from each set."""
    # Not EXISTS, for which PostgreSQL may start from the tags and sort all matches.
    tag = select(_of_job.c.tag).where(_of_job.c.job_id == job_id).limit(1)
    return [tag.where(_of_job.c.tag.in_(tags)).scalar_subquery().is_not(None) for tags in tag_sets]


def select_by_each_tag_set(
    query: ExecutionQuery | JobQuery,
) -> Iterator[tuple[Select[Any], list[ColumnElement[bool]]]]:
    """For each tag set, yield a query for its job ids, and the conditions of the other sets."""
    tag_sets, job_id = required_tag_sets(query), job_tags.c.job_id
    for tags in tag_sets:
        others = tag_conditions([other for other in tag_sets if other is not tags], job_id)
        yield select(job_id.label("id")).where(job_tags.c.tag.in_(tags)), others
