"""The steps of a ``tocsin apply`` plan, and the field changes that each step shows."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from enum import StrEnum
from typing import Any

from tocsin.cli.apply.results import ApplyResult, Definition
from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.display.yaml_text import yaml_inline

MAX_VALUE_LENGTH = 80
"""A plan shows at most this many characters of a field's value."""

_CREDENTIAL = re.compile(r"(?i)authorization|cookie|key(?!word)|password|ping_id|secret|token")
_IN_QUERY = re.compile(r"(?i)((?:key|password|secret|token)=)[^&\s\"]+")
_MISSING = object()


class PlanAction(StrEnum):
    """What ``tocsin apply`` plans to do with one resource."""

    CREATE = "create"
    UPDATE = "update"
    DELETE = "delete"
    KEEP = "keep"
    REFUSE = "refuse"


@dataclass(frozen=True, kw_only=True, slots=True)
class Difference:
    """A changed field with its old and new value as text. Credentials are shown as ``***``."""

    field: str
    before: str
    after: str


@dataclass(frozen=True, kw_only=True, slots=True)
class PlanStep:
    """One step of a ``tocsin apply`` plan: a resource, and what will be done with it."""

    kind: str
    name: str
    action: PlanAction
    definition: Definition = field(default_factory=dict)
    """The resource as the file defines it; empty for a deletion."""
    differences: tuple[Difference, ...] = ()
    failure: CommandFailed | None = None
    """The reason why the step cannot run, if it is rejected."""
    id: str | None = None
    """The existing resource's id."""
    warning: str | None = None

    def rejected(self, message: str, exit_code: ExitCode = ExitCode.USAGE) -> "PlanStep":
        """Return a copy of this step that will not run, with ``message`` as the reason."""
        failure = CommandFailed(message, exit_code=exit_code)
        return replace(
            self, action=PlanAction.REFUSE, differences=(), warning=None, failure=failure
        )

    @property
    def creates_or_updates(self) -> bool:
        """Whether the step creates or updates its resource."""
        return self.action in {PlanAction.CREATE, PlanAction.UPDATE}

    @property
    def singular_kind(self) -> str:
        """The resource kind in the singular, such as ``job`` for ``jobs``."""
        return self.kind.removesuffix("s")

    def to_json(self, done: ApplyResult | None) -> dict[str, Any]:
        """Render the step and its result for ``--json``."""
        fields = {
            "kind": self.singular_kind,
            "name": self.name,
            "action": self.action.value,
            "warning": self.warning,
            "differences": [asdict(one) for one in self.differences] or None,
            "result": done and done.outcome.value,
            "error": failure.problem if (failure := (done or self).failure) else None,
        }
        return {name: value for name, value in fields.items() if value is not None}


def diff_fields(
    fields: Sequence[str], before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[Difference, ...]:
    """Return the old and new values of fields given by dotted path, formatted for display."""
    return tuple(
        one
        for name in fields
        for one in _diff_values(
            name, _get_nested_value(before, name), _get_nested_value(after, name)
        )
    )


def _get_nested_value(value: Any, name: str) -> Any:
    for part in name.split("."):
        if not isinstance(value, Mapping) or part not in value:
            return _MISSING
        value = value[part]
    return value


def _diff_values(name: str, before: Any, after: Any) -> Iterator[Difference]:
    if isinstance(before, dict) and isinstance(after, dict):
        for key in sorted(before.keys() | after.keys(), key=str):
            old, new = before.get(key, _MISSING), after.get(key, _MISSING)
            if old != new:
                yield from _diff_values(f"{name}.{key}", old, new)
        return
    yield Difference(
        field=name, before=_format_value(name, before), after=_format_value(name, after)
    )


def _format_value(name: str, value: Any) -> str:

    if value is _MISSING or value is None:
        return "(default)"
    if _CREDENTIAL.search(name.rpartition(".")[2]):
        return "***"
    text = _IN_QUERY.sub(r"\1***", yaml_inline(value))
    return text if len(text) <= MAX_VALUE_LENGTH else f"{text[: MAX_VALUE_LENGTH - 1]}…"
