"""The placeholders of a webhook channel, whose values are escaped for the URL, header or body."""

import html
import json
import re
from base64 import b64encode
from collections.abc import Callable, Mapping
from typing import Final
from urllib.parse import quote_plus

from tocsin.channels import alert_body, texts
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.calls.placeholders import SECRET, SECRET_REFERENCE, percent_encode
from tocsin.domain.instant import format_instant
from tocsin.services.alerts.channel_secrets import fill_secrets

MAX_VALUE_BYTES: Final = 1_000
"""The size of a value in a URL or header. Escaping may triple it; servers allow 8 kB a line."""

MAX_BODY_VALUE_BYTES: Final = 4_000
"""The size of a value in a body. ntfy takes a body above 4 KiB for a file, and may refuse it."""

_DOT_SEGMENT = re.compile(r"(?<![^/\\])\.\.?(?![^/\\])")
_PLACEHOLDER = re.compile(r"\{\{([^{}]{0,200})\}\}")
_TEMPLATE_NAME = re.compile(r"[.$]?[A-Za-z_][A-Za-z_.]*\s*(\|.*)?")
"""A placeholder in other products' templates. Other braces may be part of a token, or of JSON."""


def event_type(notice: Notification) -> str:
    """Return the ``type`` of a webhook's event."""
    if notice.summary is not None:
        return notice.summary.event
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
    "text": alert_body.body_text,
    "url": lambda notice: notice.url or "",
    "type": event_type,
    "status": _status,
    "severity": lambda notice: notice.incident.severity,
    "name": lambda notice: "".join(first.name for first in texts.subjects_to_list(notice, 1)[0]),
    "namespace": lambda notice: notice.incident.namespace,
    "incident_id": lambda notice: notice.incident.id,
    "number": lambda notice: notice.incident.number,
    "timestamp": lambda notice: format_instant(notice.at),
    "notification_id": lambda notice: notice.key,
}


def _value(name: str, notice: Notification) -> str:
    return texts.clean_lines(str(_VALUES[name](notice)))


def _describe_unknown(name: str) -> str:
    return f"has the unknown placeholder {name[:50]!r}; use {', '.join(_VALUES)} or secret.NAME"


class LineTemplate:
    """A URL or a header's value. Braces that are no known placeholder are plain text."""

    def __init__(self, written: str, secrets: Mapping[str, str], *, is_fixed: bool = False) -> None:
        """Split a text at its placeholders, unless it is fixed. No secret's value is searched."""
        in_braces = () if is_fixed else _PLACEHOLDER.finditer(written)
        known = [found for found in in_braces if found[1].strip() in _VALUES]
        starts = [0, *(found.end() for found in known)]
        ends = [*(found.start() for found in known), len(written)]
        self.names = [found[1].strip() for found in known]
        self.texts = [
            fill_secrets(written[start:end], secrets)
            for start, end in zip(starts, ends, strict=True)
        ]
        """The texts before, between and after the placeholders."""

    def find_typo(self) -> str | None:
        """Return an error if the text has something that is meant as a placeholder, but is none."""
        rest = SECRET_REFERENCE.sub("x", "x".join(self.texts))
        unknown = filter(_TEMPLATE_NAME.fullmatch, map(str.strip, _PLACEHOLDER.findall(rest)))
        return next(map(_describe_unknown, unknown), None)

    def render_url(self, notice: Notification) -> str:
        """Fill in a URL whose placeholders all follow its host and port."""
        url = self.texts[0]
        for name, text in zip(self.names, self.texts[1:], strict=True):
            value = texts.truncate_bytes(_value(name, notice), MAX_VALUE_BYTES)
            if "?" not in url:
                # Servers resolve dot segments and drop empty ones, many after decoding the path.
                value = _DOT_SEGMENT.sub("_", value) or "_"
            url += percent_encode(value) + text
        return url

    def render_header(self, notice: Notification) -> str:
        """Fill in a header's value, on one line. Values beyond ASCII make it an encoded word."""
        values = [
            texts.truncate_bytes(texts.one_line(_value(name, notice)), MAX_VALUE_BYTES)
            for name in self.names
        ]
        line = "".join(text + value for text, value in zip(self.texts, [*values, ""], strict=True))
        # A receiver would decode a value that only looks like an encoded word (RFC 2047) too.
        if all(value.isascii() and "=?" not in value for value in values):
            return line
        return f"=?UTF-8?B?{b64encode(line.encode()).decode()}?="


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
            return _describe_unknown(name)
    # Outside a JSON string, "x" is invalid, and there a value could add fields.
    sample = _fill(template, lambda name: "1" if name == "number" else "x")
    if "{{" in sample:
        return "has a {{ without its }}"
    if escape is _escape_json:
        try:
            json.loads(sample)
        except ValueError, RecursionError:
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
        return escape(texts.truncate_bytes(_value(name, notice), MAX_BODY_VALUE_BYTES))

    return _fill(template, value_of).encode("utf-8", "replace")


def _fill(template: str, value_of: Callable[[str], str]) -> str:
    return _PLACEHOLDER.sub(lambda found: value_of(found[1].strip()), template)
