"""What a request's target means by text that Tocsin would otherwise misread.

``***`` stands for a stored credential, as a plan or a viewer's export shows it. And a one-off
job's body often holds a customer's note, in which ``{{`` is text. Refusing it would lose the call.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from tocsin.domain.calls.placeholders import escape_unknown
from tocsin.domain.json_text import json_text
from tocsin.domain.secrets.credential_patterns import MASK
from tocsin.domain.secrets.typed_credentials import restore_credentials
from tocsin.domain.targets.base import Target
from tocsin.services.common.nesting import MAX_DEPTH, nesting_depth
from tocsin.services.common.validation import add_problem
from tocsin.services.jobs.targets.base import Problems

SAVED_AS_TEXT: Final = (
    "the body has a {{ that begins no known placeholder, so it is sent as text; if you meant a "
    "placeholder, correct its name"
)

_BODIES = ("body", "body_text")


def resolve_typed_text(
    target: Mapping[str, Any], previous: Target | None, problems: Problems, *, is_once: bool
) -> Mapping[str, Any]:
    """Return a target with its stored credentials, and a one-off body's stray ``{{`` escaped."""
    if nesting_depth(dict(target), MAX_DEPTH + 1) > MAX_DEPTH + 1:
        return target  # Reading the target refuses it.
    text = json_text(target)
    if is_once and "{{" in text:
        target = {**target, **_escape_bodies(target)}
    if MASK in text:
        target, lost = restore_credentials(target, previous)
        message = f"has {MASK} for a credential, but no stored value fits it; enter the value"
        for field in lost:
            add_problem(problems, f"target.{field}", message, "required")
    return target


def has_text_for_placeholder(saved: Iterable[object]) -> bool:
    """Whether any of the definitions that were saved had a ``{{`` in its body escaped."""
    targets = (fields.get("target") for fields in saved if isinstance(fields, dict))
    bodies = [
        target[name]
        for target in targets
        if isinstance(target, dict)
        for name in _BODIES
        if name in target
    ]
    return "{{" in json_text(bodies) and escape_unknown(bodies) != bodies


def _escape_bodies(target: Mapping[str, Any]) -> dict[str, Any]:
    return {name: escape_unknown(target[name]) for name in _BODIES if name in target}
