"""Move what format 5 has stored in ``facts``, ``documents`` and the output to its own tables."""

import json
from collections.abc import Iterator
from contextlib import suppress
from itertools import groupby
from typing import Any

import sqlalchemy as sa
from alembic import op

revision = "0049"
down_revision = "0048"
branch_labels = None
depends_on = None

_OPERATIONS = {
    "staged_batch/": "job_batch",
    "revision/": "job_change",
    "edited_calendar/": "calendar_edit",
    "dependency_work/edit/": "parent_edit",
    "dependency_work/start/": "follower_start",
    "dependency_work/wakeup/": "wakeup",
    "audit_page/": "audit",
}
_OF_NAMESPACES = {"staged_batch/", "edited_calendar/"}
_OLD_BODIES = "FROM output_chunks WHERE start_offset < 0"


def upgrade() -> None:
    for prefix, kind in _OPERATIONS.items():
        for name, state in _take_facts(prefix):
            subject, _, position = name.partition("/")
            key = {"subject": subject, "namespace": "", "position": position}
            if prefix in _OF_NAMESPACES:
                key = {"subject": name, "namespace": subject, "position": ""}
            _insert("unfinished_operations", kind=kind, state=state, **key)
    _move_past_schedules()
    _move_refusals()
    _move_texts()
    for prefix in ("cycle_search/", "deleted_calendar/"):  # The tokens of searches.
        _take_facts(prefix)
    op.execute(
        f"INSERT INTO trigger_bodies (execution_id, data) SELECT execution_id, data {_OLD_BODIES} "
        "ON CONFLICT DO NOTHING"
    )
    op.execute(f"DELETE {_OLD_BODIES}")


def _move_past_schedules() -> None:
    for job_id, lines in _take_facts("past_schedules/"):
        for line in lines.splitlines():
            with suppress(ValueError, TypeError):  # No node could read it either.
                at, schedule = json.loads(line)
                _insert("past_schedules", job_id=job_id, replaced_at=at, schedule=_dump(schedule))


def _move_refusals() -> None:
    for _, stored in _take_facts("hook_refusals"):
        for refusal in json.loads(stored):
            if refusal.get("failures"):  # Format 5 lacks this reason.
                refusal["reason"] = "failed"
            key = {name: refusal[name] for name in ("job_id", "reason")}
            _insert("hook_refusals", data=_dump(refusal), **key)


def _move_texts() -> None:
    """Move the batches and the records of owners that are stored in parts, and delete the rest."""
    owners = """SELECT namespace, name, data FROM documents
        WHERE kind = 'owner' AND data LIKE '{"text_key"%'"""
    for namespace, name, data in _run(owners).all():
        text = "".join(section for section, _ in _read_sections(json.loads(data)["text_key"]))
        changed = _run(
            "UPDATE documents SET data = :new "
            "WHERE kind = 'owner' AND namespace = :space AND name = :name AND data = :old",
            new=_dump({"length": len(text)}),
            space=namespace,
            name=name,
            old=data,
        )
        if changed.rowcount:  # Otherwise a running node has moved it meanwhile.
            _insert("owner_records", namespace=namespace, owner=name, data=text)
    batches = "SELECT state FROM unfinished_operations WHERE kind = 'job_batch'"
    for key in _run(batches).scalars().all():
        for number, (jobs, at) in enumerate(_read_sections(key)):
            _insert("job_batch_sections", batch=key, number=number, created_at=at, jobs=jobs)
    op.execute("DELETE FROM documents WHERE kind = 'text_part'")


def _read_sections(key: str) -> Iterator[tuple[str, int]]:
    """Yield each section of a text with its time. The name of a part is ``SECTION.PART``."""
    query = """SELECT name, data, created_at FROM documents
        WHERE kind = 'text_part' AND namespace = :key ORDER BY name"""
    for _, group in groupby(_run(query, key=key).all(), lambda row: row.name.partition(".")[0]):
        parts = list(group)
        yield "".join(part.data for part in parts), parts[0].created_at


def _take_facts(prefix: str) -> list[tuple[str, str]]:
    """Delete the keys with a prefix, and return the rest of each with its value."""
    delete = "DELETE FROM facts WHERE substr(name, 1, :length) = :prefix RETURNING name, value"
    rows = _run(delete, length=len(prefix), prefix=prefix)
    return sorted((name.removeprefix(prefix), value) for name, value in rows)


def _insert(table: str, **row: object) -> None:
    values = ", ".join(f":{column}" for column in row)
    statement = f"INSERT INTO {table} ({', '.join(row)}) VALUES ({values}) ON CONFLICT DO NOTHING"  # noqa: S608
    _run(statement, **row)


def _run(statement: str, **values: object) -> sa.CursorResult[*tuple[Any, ...]]:
    return op.get_bind().execute(sa.text(statement), values)


def _dump(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))
