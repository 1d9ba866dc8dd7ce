"""The body template of a webhook channel, whose values are escaped for its content type."""

import html
import json
import re
from collections.abc import Callable, Mapping
from urllib.parse import quote_plus

from tocsin.channels import texts
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.calls.placeholders import SECRET, SECRET_REFERENCE
from tocsin.domain.instant import format_instant

_PLACEHOLDER = re.compile(r"\{\{([^{}]{0,200})\}\}")


def event_type(notice: Notification) -> str:
    """Return the ``type`` of a webhook's event."""
    if notice.summary is not None:
        return "reliability.digest"
    if notice.output is not None:
        return "execution.output"
    event = notice.notification_type
    if event is NotificationType.GREW:  # Receivers get every change, so growth needs no type.
        event = NotificationType.CHANGED
    return "test" if event is NotificationType.TEST else f"incident.{event}"


def _status(notice: Notification) -> str:
    if notice.is_test_or_report:
        return "info"
    return "open" if notice.incident.open else "closed"


_VALUES: Mapping[str, Callable[[Notification], object]] = {
    "title": texts.format_headline,
    "text": texts.body_text,
    "url": lambda notice: notice.url or "",
    "type": event_type,
    "status": _status,
    "severity": lambda notice: notice.incident.severity,
    "name": lambda notice: "".join(first.name for first in texts.subjects_to_list(notice, 1)[0]),
    "namespace": lambda notice: notice.incident.namespace,
    "incident_id": lambda notice: notice.incident.id,
    "number": lambda notice: notice.incident.number,
    "timestamp": lambda notice: format_instant(notice.at),
}


def _escape_json(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)[1:-1]


def _find_escape(content_type: str) -> Callable[[str], str] | None:
    """Return the function that escapes values for a content type, if there is one."""
    media_type = content_type.partition(";")[0].strip().lower()
    if media_type.endswith(("/json", "+json")):
        return _escape_json
    if media_type.endswith(("/xml", "+xml", "/html")):
        return html.escape
    if media_type == "application/x-www-form-urlencoded":
        return quote_plus
    return str if media_type == "text/plain" else None


def find_template_error(template: str, content_type: str) -> str | None:
    """Return why a template cannot be sent with a content type, if it cannot."""
    escape = _find_escape(content_type)
    if escape is None:
        return "needs a content type that is JSON, XML, HTML, a URL-encoded form or text/plain"
    for name in map(str.strip, _PLACEHOLDER.findall(SECRET_REFERENCE.sub("x", template))):
        if name not in _VALUES:
            known = ", ".join(_VALUES)
            return f"has the unknown placeholder {name[:50]!r}; use {known} or secret.NAME"
    # Outside a JSON string, "x" is invalid, and there a value could add fields.
    sample = _fill(template, lambda name: "1" if name == "number" else "x")
    if "{{" in sample:
        return "has a {{ without its }}"
    if escape is _escape_json:
        try:
            json.loads(sample)
        except (ValueError, RecursionError):
            return 'must be JSON, with quotes around placeholders: {"text": "{{ title }}"}'
    return None


def render_template(
    template: str, content_type: str, secrets: Mapping[str, str], notice: Notification
) -> bytes:
    """Fill in a valid template. Values are never searched for further placeholders."""
    escape = _find_escape(content_type) or str

    def value_of(name: str) -> str:
        if name.startswith(SECRET):
            return escape(secrets[name.removeprefix(SECRET)])
        return escape(texts.clean_lines(str(_VALUES[name](notice))))

    return _fill(template, value_of).encode("utf-8", "replace")


def _fill(template: str, value_of: Callable[[str], str]) -> str:
    return _PLACEHOLDER.sub(lambda found: value_of(found[1].strip()), template)
