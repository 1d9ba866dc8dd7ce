"""Credentials that were typed into a target: hiding them from readers, and keeping them in edits.

A caller who may not define jobs sees ``***`` in their place. Unlike the audit log's mask, this one
leaves what an operator needs: ids in paths, a body's ``key`` and numbers such as ``max_tokens``.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote

from tocsin.domain.secrets import redaction
from tocsin.domain.secrets.credential_names import UNAMBIGUOUS, is_credential_name
from tocsin.domain.secrets.credential_patterns import MASK, mask_credentials

if TYPE_CHECKING:
    from tocsin.domain.targets.base import Target

_ENDS_AS_CREDENTIAL = re.compile(rf"{UNAMBIGUOUS}$", re.IGNORECASE)
_PARAMETER = re.compile(r"(?<=[?&])([^=&?]+)=([^&]*)")
_SCHEME = re.compile(r"^(?:Bearer|Basic|Token) ", re.IGNORECASE)
_PATH_OR_DATE = re.compile(r"\A(?:[~.]?/(?:[a-z/]++|[A-Za-z0-9/]*+[._-][\w./-]*+)|\d{4}-\d\d-\d\d)")
"""A key in base64 can begin with a slash too, but has capitals and no punctuation."""
_PROBE = "Pr0be4Cred3ntialValue"
"""Looks like a credential, to find out whether a place is masked."""

_PROSE = frozenset({"body", "arguments", "command", "stdin", "log"})
"""The fields whose longer texts may say "password: ***" and mean just that."""


def mask_target(target: Mapping[str, Any]) -> dict[str, Any]:
    """Return a target's JSON with ``***`` for the credentials in it."""
    return {
        name: _MASKS[name](value) if value is not None and name in _MASKS else value
        for name, value in target.items()
    }


def list_typed_credentials(target: Mapping[str, Any]) -> set[str]:
    """Return the values that ``mask_target`` hides, also without a scheme or URL encoding."""
    found = set(_list_hidden(target, mask_target(target)))
    found.update(_SCHEME.sub("", value) for value in tuple(found))
    found.update(map(unquote, tuple(found)))
    return {value for value in found if "{{" not in value and not _is_reference(value)}


def _is_reference(value: str) -> bool:
    """Whether a value is a path, date or plain address, as in ``TOKEN_FILE`` or ``TOKEN_URL``."""
    if value.startswith(("http://", "https://")):
        return _mask_url(redaction.masked_url(value)) == value
    return _PATH_OR_DATE.fullmatch(value) is not None


def _list_hidden(value: Any, masked: Any) -> Iterator[str]:
    if value == masked:
        return
    pairs: Iterable[tuple[Any, Any]]
    if isinstance(value, Mapping):
        pairs = ((item, masked[key]) for key, item in value.items())
    elif isinstance(value, list | tuple):
        pairs = zip(value, masked, strict=True)
    else:
        yield from _list_gaps(str(value), masked.split(MASK))
        return
    for pair in pairs:
        yield from _list_hidden(*pair)


def _list_gaps(text: str, kept: Sequence[str]) -> Iterator[str]:
    """Yield what lies between the parts of a text that masking has ``kept``."""
    start, end = len(kept[0]), len(text) - len(kept[-1])
    for part in filter(None, kept[1:-1]):
        if (at := text.find(part, start + 1, end)) >= 0:
            yield text[start:at]
            start = at + len(part)
    yield text[start:end]


def restore_credentials(
    given: Mapping[str, Any], previous: Target | None
) -> tuple[dict[str, Any], list[str]]:
    """Replace each ``***`` that stands for a credential by the value in the ``previous`` target.

    Also returns the fields in which there is no value for one.
    """
    stored = {} if previous is None else previous.to_json()
    views = [mask_target(stored), _as_in_plan(previous.redact(stored)) if previous else {}]
    probed = mask_target(_replace(given, MASK, _PROBE))
    lost: list[str] = []

    def restore(path: tuple[Any, ...], value: Any, *, is_in_place: bool = True) -> Any:
        is_shown = any(value == _get(view, path) for view in views)
        if isinstance(value, dict):
            # A changed entry of a list may be another one that has moved here.
            is_in_place &= is_shown or not (path and isinstance(path[-1], int))
            return {
                key: restore((*path, key), item, is_in_place=is_in_place)
                for key, item in value.items()
            }
        if isinstance(value, list):
            return [
                restore((*path, index), item, is_in_place=is_in_place)
                for index, item in enumerate(value)
            ]
        if not isinstance(value, str) or MASK not in value or value == (old := _get(stored, path)):
            return value
        if old is not None and is_shown and is_in_place:
            return old
        if path[0] in {"url", "path"} and isinstance(old, str):
            value = _restore_parameters(value, old)
            is_masked = _hides(_mask_url(value.replace(MASK, _PROBE)), value)
        else:
            is_masked = _hides(_get(probed, path), value)
        is_prose = path[0] in _PROSE and value != MASK and _get(views[0], path) == old
        if is_masked and not is_prose:
            lost.append(".".join(str(part)[:100] for part in path))
        return value

    return restore((), dict(given)), lost


def _hides(probed: str, text: str) -> bool:
    """Whether masking has hidden one of the probes that took the place of a text's ``***``."""
    return probed.count(_PROBE) < text.count(MASK)


def _restore_parameters(url: str, stored: str) -> str:
    """Restore a URL's parameters by their names, so that the rest of it can change."""
    values = dict(_PARAMETER.findall(stored))
    return _PARAMETER.sub(
        lambda found: f"{found[1]}={values.get(found[1], MASK)}" if found[2] == MASK else found[0],
        url,
    )


def _get(value: Any, path: tuple[Any, ...]) -> Any:
    try:
        for part in path:
            value = value[part] if isinstance(value, dict | list) else None
    except LookupError, TypeError:
        return None
    return value


def _replace(value: Any, old: str, new: str) -> Any:
    if isinstance(value, Mapping):
        return {key: _replace(item, old, new) for key, item in value.items()}
    if isinstance(value, list):
        return [_replace(item, old, new) for item in value]
    return value.replace(old, new) if isinstance(value, str) else value


def _as_in_plan(masked: Any) -> Any:
    return _replace(masked, redaction.MASK, MASK)


def _mask_url(url: str) -> str:
    return mask_credentials(_as_in_plan(redaction.mask_parameters(url)))


def _mask_body(value: Any, name: str = "") -> Any:
    if isinstance(value, dict):
        return {key: _mask_body(item, key) for key, item in value.items()}
    if isinstance(value, list):
        return [_mask_body(item, name) for item in value]
    if isinstance(value, str):
        is_named = is_credential_name(name) and name.lower() != "key"
    else:
        is_named = _ENDS_AS_CREDENTIAL.search(name) is not None
    return _as_in_plan(redaction.mask_sensitive(value, name if is_named else ""))


_MASKS: dict[str, Callable[[Any], Any]] = {
    **dict.fromkeys(("url", "path", "sqs", "amqp"), _mask_url),
    **dict.fromkeys(("body", "arguments"), _mask_body),
    **dict.fromkeys(("body_text", "command", "stdin", "log"), mask_credentials),
    "headers": lambda headers: _as_in_plan(redaction.mask_sensitive(headers)),
    "args": lambda arguments: _as_in_plan(redaction.mask_arguments(arguments)),
    "env": lambda variables: _as_in_plan(redaction.mask_variables(variables)),
}
