"""The webhook channel: a request per notification, signed according to Standard Webhooks."""

from collections.abc import Iterator, Mapping
from typing import Final

from tocsin.channels.json_client import JsonClient, encode_json
from tocsin.channels.links import execution_url
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues, daily_summary_setting
from tocsin.channels.texts import format_headline, mask_credentials_cached
from tocsin.channels.webhook_template import (
    LineTemplate,
    event_type,
    find_template_error,
    render_template,
)
from tocsin.delivery.signing import HEADER
from tocsin.domain.alerts.incident import Incident, Subject
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.calls.placeholders import SECRET_REFERENCE, find_origin_error
from tocsin.domain.errors import FieldProblem
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.model import Json
from tocsin.services.alerts.channel_secrets import as_written, without_references

MAX_SUBJECTS: Final = 100

_RESERVED_HEADERS = ("webhook-id", "webhook-timestamp", HEADER)
_FIXED_HEADERS = ("host", "content-type")
"""They take no placeholders, because they choose the receiver and the escaping of the body."""
_PUNCTUATION = " ,.:;-/()[]"
_CUSTOM = "Custom request"


class WebhookChannel:
    """Posts notifications to one URL."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._url = LineTemplate(*values.template("url"))
        self._headers = [
            (name, _parse_header(name, value)) for name, value in values.headers("headers")
        ]
        self._method = values.text("method")
        self._content_type = _content_type(values)
        self._template, self._secrets = values.template("body")
        self._is_custom = bool(self._template or any(_list_placeholders(values)))
        self._sign = transport.sign
        self._client = JsonClient(
            "the webhook",
            transport,
            secrets=[*_list_header_texts(values), *values.url_secrets()],
            advice={
                401: "set the headers that it requires",
                403: "set the headers that it requires",
                410: "the endpoint is gone; set another URL",
            },
            # The receiver may be fixed at any time, so only 410 is permanent.
            permanent_statuses={410},
        )

    async def notify(self, notice: Notification) -> None:
        """Send a notification. Only the default request is sent for minor updates too."""
        is_minor = notice.quiet and notice.notification_type is NotificationType.CHANGED
        if is_minor and self._is_custom:
            return
        if self._template:
            body = render_template(self._template, self._content_type, self._secrets, notice)
        else:
            body = b"" if self._method == "GET" else encode_json(build_payload(notice))
        headers = [
            ("Content-Type", self._content_type),
            *(
                (name, value.render_header(notice))
                for name, value in self._headers
                if name.lower() != "content-type"
            ),
            ("webhook-id", notice.key),
            ("webhook-timestamp", str(notice.at // 1_000)),
        ]
        signature = self._sign(notice.key, notice.at, body)
        if signature is not None:
            headers.append((HEADER, signature))
        url = self._url.render_url(notice)
        await self._client.send(self._method, url, body, now=notice.at, headers=headers)


class Webhook(ChannelKind):
    """The generic webhook channel kind, which validates its settings and creates channels."""

    name = "webhook"
    title = "Webhook"
    channel_class = WebhookChannel
    settings = (
        Setting(
            name="url",
            description="The URL that receives notifications. Its path and query may have "
            "placeholders, such as {{ title }}.",
            form=SettingType.URL,
            required=True,
            example="https://hooks.example.com/tocsin",
        ),
        Setting(
            name="headers",
            description="Additional headers, such as Authorization. Values may have placeholders.",
            form=SettingType.HEADERS,
            secret=True,
            example='{"Authorization": "Bearer …"}',
        ),
        Setting(
            name="method",
            description="The HTTP method. GET sends no body.",
            form=SettingType.CHOICE,
            choices=("POST", "PUT", "PATCH", "GET"),
            default="POST",
            section=_CUSTOM,
        ),
        Setting(
            name="content_type",
            description="The type of the body: JSON, XML, HTML, a URL-encoded form or text/plain.",
            default="application/json",
            section=_CUSTOM,
        ),
        Setting(
            name="body",
            description="Replaces Tocsin's JSON. Values such as {{ title }}, {{ text }}, "
            "{{ url }}, {{ status }} and {{ secret.NAME }} are escaped for the content type.",
            form=SettingType.TEMPLATE,
            example='{"text": "{{ title }} {{ url }}"}',
            section=_CUSTOM,
        ),
        daily_summary_setting(name),
    )

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Validate the settings, and reject the headers that Tocsin sets itself."""
        found = super().validate(settings)
        values = settings.get("headers")
        names = values if isinstance(values, dict) else ()
        if taken := [name for name in names if name.lower() in _RESERVED_HEADERS]:
            message = f"{taken[0]} is set by Tocsin; leave it out"
            found.append(FieldProblem(field="headers", message=message))
        if not found and (error := _find_body_error(SettingValues(self.settings, settings))):
            found.append(FieldProblem(field="body", message=error))
        return found

    def validate_change(
        self, settings: Mapping[str, Json], stored: Mapping[str, Json]
    ) -> list[FieldProblem]:
        """Reject placeholders that would not be filled in, except in a text that is stored."""
        values, before = (SettingValues(self.settings, given) for given in (settings, stored))
        errors = [
            ("headers", _find_header_error(name, value))
            for name, value in values.headers("headers")
            if (name, value) not in before.headers("headers")
        ]
        if values.text("url") != before.text("url"):
            errors.append(("url", _find_url_error(values.text("url"))))
        return [FieldProblem(field=field, message=error) for field, error in errors if error]

    def credential_names(self, settings: Mapping[str, Json]) -> frozenset[str]:
        """Leave out the headers if they hold nothing but placeholders and references to secrets."""
        names, values = super().credential_names(settings), SettingValues(self.settings, settings)
        if any(field == "headers" for field, _ in _list_placeholders(values)) and not any(
            without_references(["headers"], {"headers": text})
            for text in _list_header_texts(values)
        ):
            return names - {"headers"}
        return names


def _parse_header(name: str, value: str) -> LineTemplate:
    return LineTemplate(*as_written(value), is_fixed=name.lower() in _FIXED_HEADERS)


def _list_placeholders(values: SettingValues) -> Iterator[tuple[str, str]]:
    """Yield the setting and the name of each placeholder in the URL and the headers."""
    yield from (("url", name) for name in LineTemplate(*values.template("url")).names)
    for header in values.headers("headers"):
        yield from (("headers", name) for name in _parse_header(*header).names)


def _list_header_texts(values: SettingValues) -> list[str]:
    """Return the parts of the headers' values that may be credentials: all but placeholders."""
    parts = (text for header in values.headers("headers") for text in _parse_header(*header).texts)
    # Masking the punctuation between placeholders would garble the receiver's error messages.
    return [text.strip() for text in parts if text.strip(_PUNCTUATION)]


def _find_url_error(url: str) -> str | None:
    template = LineTemplate(url, {})
    if "#" in "".join(template.texts[:-1]):
        return "has a placeholder after #, and nothing after # is sent; write %23"
    # If a secret holds the origin, `validate` finds a placeholder in it: no host has braces.
    if template.names and not SECRET_REFERENCE.match(url):
        return find_origin_error(template.texts[0], template.names[0]) or template.find_typo()
    return template.find_typo()


def _find_header_error(name: str, value: str) -> str | None:
    template = LineTemplate(value, {})
    if template.names and name.lower() in _FIXED_HEADERS:
        return f"{name} cannot have a placeholder"
    return template.find_typo()


def _content_type(values: SettingValues) -> str:
    given = (value for name, value in values.headers("headers") if name.lower() == "content-type")
    return next(given, values.text("content_type"))


def _find_body_error(values: SettingValues) -> str | None:
    template, _ = values.template("body")
    if not template:
        return (
            None
            if "json" in values.text("content_type")
            else "is required unless the content type is JSON"
        )
    if values.text("method") == "GET":
        return "cannot be sent with GET; leave it out, or choose another method"
    return find_template_error(template, _content_type(values))


def build_payload(notice: Notification) -> dict[str, Json]:
    """Build the JSON body of the webhook request for a notification."""
    if notice.summary is not None:
        about = {"text": format_headline(notice), "namespace": notice.incident.namespace}
        return {
            "type": event_type(notice),
            "timestamp": format_instant(notice.at),
            "data": {**about, "url": notice.url, **notice.summary.data},
        }
    if (run := notice.output) is not None:
        return {
            "type": event_type(notice),
            "timestamp": format_instant(notice.at),
            "data": {
                "text": format_headline(notice),
                "namespace": notice.incident.namespace,
                "url": notice.url,
                "job_id": run.job_id,
                "job_name": run.job_name,
                "execution_id": run.execution_id,
                "fire_time": format_instant(run.fire_time),
                "state": run.state,
                "host": run.host,
                "error": run.cause,
                "output": run.text,
                "dropped": run.dropped,
            },
        }
    data: dict[str, Json] = {
        "text": format_headline(notice),
        "incident": _render_incident(notice, notice.incident, notice.url),
    }
    if notice.combined:
        # The URL of a combined message is that of the incident list.
        data["digest"] = [
            _render_incident(notice, grouped, notice.url and f"{notice.url}/{grouped.number}")
            for grouped in notice.combined
        ]
    return {
        "type": event_type(notice),
        "timestamp": format_instant(notice.at),
        "data": data,
    }


def _render_incident(notice: Notification, incident: Incident, url: str | None) -> Json:
    with_output = incident is notice.incident  # Not for each incident of a combined message.
    subjects = sorted(incident.subjects, key=lambda subject: subject.recovered_at is not None)
    return {
        "id": incident.id,
        "number": incident.number,
        "namespace": incident.namespace,
        "url": url,
        "severity": incident.severity,
        "cause": incident.cause,
        "opened_at": format_instant(incident.opened_at),
        "updated_at": format_instant(incident.updated_at),
        "acknowledged_at": format_optional(incident.acknowledged_at),
        "acknowledged_by": incident.acknowledged_by,
        "acknowledged_note": mask_credentials_cached(incident.acknowledged_note) or None,
        "closed_at": format_optional(incident.closed_at),
        "closed_by": incident.closed_by,
        "closed_note": mask_credentials_cached(incident.closed_note) or None,
        "closing": incident.closing,
        "subject_count": incident.subject_count,
        "down_count": incident.down_count,
        "subjects": [
            _render_subject(subject, notice, with_output=with_output)
            for subject in subjects[:MAX_SUBJECTS]
        ],
    }


def _render_subject(subject: Subject, notice: Notification, *, with_output: bool) -> Json:
    return {
        "kind": subject.kind,
        "id": subject.id,
        "name": subject.name,
        "title": subject.title,
        "description": subject.description,
        "trouble": subject.trouble,
        "since": format_instant(subject.since),
        "last_at": format_instant(subject.last_at),
        "count": subject.count,
        "error": subject.error and mask_credentials_cached(subject.error),
        "host": subject.host,
        "target": subject.target,
        "output": mask_credentials_cached(subject.output)
        if with_output and subject.output
        else None,
        "hint": subject.hint,
        "execution_id": subject.execution_id,
        "execution_url": execution_url(subject, notice),
        "owner": subject.owner,
        "changed": subject.changed,
        "links": [{"title": link.title, "url": link.url} for link in subject.links],
        "recovered_at": format_optional(subject.recovered_at),
        "marked_by": subject.marked_by,
        "open_periods": subject.open_periods,
    }
