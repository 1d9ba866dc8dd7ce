"""The target kinds that the API accepts."""

from collections.abc import Mapping
from typing import Any

from tocsin.domain.json_text import json_text
from tocsin.domain.targets.base import Target
from tocsin.services.common.validation import add_problem
from tocsin.services.jobs.targets import amqp, command, function, http, log, sqs
from tocsin.services.jobs.targets.base import Problems, TargetDefaults, target_problem

SCHEMAS = [http.SCHEMA, log.SCHEMA, function.SCHEMA, sqs.SCHEMA, amqp.SCHEMA, command.SCHEMA]

MAX_PLACEHOLDERS = 2_000
"""Including escaped braces. The node fills them in for each call, while other calls wait."""


def read_target(
    data: Mapping[str, Any], problems: Problems, defaults: TargetDefaults
) -> Target | None:
    """Build a target from request data; if invalid, append to ``problems`` and return ``None``."""
    found = [schema for schema in SCHEMAS if data.get(schema.kind) is not None]
    if len(found) != 1:
        *others, last = (schema.kind for schema in SCHEMAS)
        present = " and ".join(schema.kind for schema in found) or "none"
        message = f"needs exactly one of {', '.join(others)} and {last}; found {present}"
        add_problem(problems, "target", message, "one_of")
        return None
    schema, before = found[0], len(problems)
    for name, value in data.items():
        if value is not None and name not in schema.request.__annotations__:
            problems.append(target_problem(name, f"conflicts with {schema.kind}", "conflict"))
    target = schema.read(data, problems, defaults)
    return target if len(problems) == before else None


def check_placeholder_count(target: Target, previous: Target | None, problems: Problems) -> bool:
    """Return whether a target is within ``MAX_PLACEHOLDERS``, or has no more than it had."""
    count = _count_placeholders(target)
    if count <= MAX_PLACEHOLDERS or (previous and count <= _count_placeholders(previous)):
        return True
    message = f"has {count:,} placeholders; a job can have {MAX_PLACEHOLDERS:,}"
    add_problem(problems, "target", message, "too_long")
    return False


def _count_placeholders(target: Target) -> int:
    if not target.may_mention("{{"):
        return 0
    data = target.to_json()
    text = json_text([data.get(field) for field in target.template_fields])
    return text.count("{{") - text.count("{{{{")


def drop_replaced_fields(merged: dict[str, Any], patch: Mapping[str, Any]) -> None:
    """After a target is patched, remove its old fields that conflict with the new ones."""
    present = {name for name, value in patch.items() if value is not None}
    switched = sum(schema.kind in merged for schema in SCHEMAS) > 1
    for schema in SCHEMAS:
        inherited = schema.request.__annotations__.keys() - (
            schema.not_inherited if switched else ()
        )
        for name in merged.keys() - present:
            other_kind = schema.kind in present and name not in inherited
            if other_kind or (name in schema.exclusive and present.intersection(schema.exclusive)):
                del merged[name]
