"""The webhook channel: a request per notification, signed according to Standard Webhooks."""

from collections.abc import Mapping
from typing import Final

from tocsin.channels.json_client import JsonClient, encode_json
from tocsin.channels.links import execution_url
from tocsin.channels.port import ChannelKind, Transport
from tocsin.channels.settings import Setting, SettingType, SettingValues
from tocsin.channels.texts import format_headline, mask_credentials_cached
from tocsin.channels.webhook_template import event_type, find_template_error, render_template
from tocsin.delivery.signing import HEADER
from tocsin.domain.alerts.incident import Incident, Subject
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.errors import FieldProblem
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.jobs.model import Json

MAX_SUBJECTS: Final = 100

_RESERVED_HEADERS = ("webhook-id", "webhook-timestamp", HEADER)
_CUSTOM = "Custom request"


class WebhookChannel:
    """Posts notifications to one URL."""

    def __init__(self, values: SettingValues, transport: Transport) -> None:
        self._url = values.text("url")
        self._headers = values.headers("headers")
        self._method = values.text("method")
        self._content_type = _content_type(values)
        self._template, self._secrets = values.template("body")
        self._sign = transport.sign
        self._client = JsonClient(
            "the webhook",
            transport,
            secrets=[*(value for _, value in self._headers), *values.url_secrets()],
            advice={
                401: "set the headers that it requires",
                403: "set the headers that it requires",
                410: "the endpoint is gone; set another URL",
            },
            # The receiver may be fixed at any time, so only 410 is permanent.
            permanent_statuses={410},
        )

    async def notify(self, notice: Notification) -> None:
        """Send a notification. Without a template, that includes the updates that others skip."""
        if self._template:
            if notice.quiet and notice.notification_type is NotificationType.CHANGED:
                return
            body = render_template(self._template, self._content_type, self._secrets, notice)
        else:
            body = b"" if self._method == "GET" else encode_json(build_payload(notice))
        headers = [
            ("Content-Type", self._content_type),
            *(header for header in self._headers if header[0].lower() != "content-type"),
            ("webhook-id", notice.key),
            ("webhook-timestamp", str(notice.at // 1_000)),
        ]
        signature = self._sign(notice.key, notice.at, body)
        if signature is not None:
            headers.append((HEADER, signature))
        await self._client.send(self._method, self._url, body, now=notice.at, headers=headers)


class Webhook(ChannelKind):
    """The generic webhook channel kind, which validates its settings and creates channels."""

    name = "webhook"
    title = "Webhook"
    channel_class = WebhookChannel
    settings = (
        Setting(
            name="url",
            description="The URL that receives notifications.",
            form=SettingType.URL,
            required=True,
            example="https://hooks.example.com/tocsin",
        ),
        Setting(
            name="headers",
            description="Additional headers, such as Authorization.",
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
    if notice.digest:
        # The URL of a digest is that of the incident list.
        data["digest"] = [
            _render_incident(notice, one, notice.url and f"{notice.url}/{one.number}")
            for one in notice.digest
        ]
    return {
        "type": event_type(notice),
        "timestamp": format_instant(notice.at),
        "data": data,
    }


def _render_incident(notice: Notification, incident: Incident, url: str | None) -> Json:
    with_output = incident is notice.incident  # Not for each incident of a digest.
    subjects = sorted(incident.subjects, key=lambda one: one.recovered_at is not None)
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
        "closed_at": format_optional(incident.closed_at),
        "closing": incident.closing,
        "subject_count": incident.subject_count,
        "down_count": incident.down_count,
        "subjects": [
            _render_subject(one, notice, with_output=with_output) for one in subjects[:MAX_SUBJECTS]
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
        "open_periods": subject.open_periods,
    }
