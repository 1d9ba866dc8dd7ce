"""JSON serialisation of incidents and alert configuration."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from tocsin.api.resources.documents import document_json
from tocsin.domain.alerts.announcements.status import SubjectAlert
from tocsin.domain.alerts.incident import (
    Closing,
    Subject,
    SubjectKind,
    awaited_json,
    measure_downtime,
)
from tocsin.domain.alerts.incident_review import find_acknowledgement_end
from tocsin.domain.alerts.policy.codec import silence_definition, silence_from_json
from tocsin.domain.components.problem import format_title
from tocsin.domain.components.tracking import OpenProblem
from tocsin.domain.instant import FOREVER, Millis, format_instant, format_optional
from tocsin.domain.monitors.proof import find_offer
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.stored_sentences import read_parents
from tocsin.domain.targets.description import find_last_line
from tocsin.domain.wording.alert_types import CLOSING_WORDS, NO_LONGER_CHECKED
from tocsin.domain.wording.announcements import describe_alert
from tocsin.domain.wording.phrases import phrase_json
from tocsin.domain.wording.subjects import (
    describe_subject,
    format_incident_title,
    get_subject_words,
)
from tocsin.services.alerts.active_silences import ActiveSilence
from tocsin.services.alerts.channels import ChannelState
from tocsin.services.alerts.incident_timeline import IncidentTimeline
from tocsin.services.alerts.incidents import AlertingStatus, SubjectHistory
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS, Delivery, IncidentView
from tocsin.store.port.documents import Document


def incident_json(
    view: IncidentView,
    silences: Sequence[ActiveSilence],
    now: Millis,
    histories: Mapping[str, SubjectHistory] | None = None,
    alerts: Mapping[str, SubjectAlert] | None = None,
) -> dict[str, Any]:
    """Render an incident as JSON; ``histories`` and ``alerts`` add details on its subjects."""
    state = view.state
    return {
        "id": state.id,
        "number": state.number,
        "title": _format_incident_title(view),
        "severity": state.severity,
        "opened_at": format_instant(state.opened_at),
        "updated_at": format_instant(state.updated_at),
        "closed_at": format_optional(state.closed_at),
        "closing": state.closing_reason,
        "closing_label": _label_closing(view),
        "downtime_ms": _downtime(view),
        "acknowledged_at": format_optional(state.acknowledged_at),
        "acknowledged_by": state.acknowledged_by,
        "acknowledged_until": format_optional(find_acknowledgement_end(state, now)),
        "channels": list(state.channels),
        "undeliverable": state.undeliverable,
        "muted": state.muted,
        "suppressed": state.silenced,
        "silences": [active_silence_json(silence) for silence in silences],
        "accept_sets": find_offer(state.cause),
        "told_at": format_optional(state.notified_at),
        "subject_count": state.subjects,
        "down_count": state.down,
        "subjects": [
            _subject_json(subject, histories, (alerts or {}).get(subject.id))
            for subject in view.subjects
        ],
    }


def _format_incident_title(view: IncidentView) -> str:
    state, down = view.state, [subject for subject in view.subjects if subject.is_down]
    if not view.subjects:
        return f"Incident {state.number}"
    return format_incident_title(down or view.subjects, state.down if down else state.subjects)


def _label_closing(view: IncidentView) -> str | None:
    closing = view.state.closing_reason
    is_component = any(subject.kind is SubjectKind.COMPONENT for subject in view.subjects[:1])
    if closing is Closing.PAUSED and is_component:
        return NO_LONGER_CHECKED.label
    return None if closing is None else CLOSING_WORDS[closing].label


def _downtime(view: IncidentView) -> Millis | None:
    state = view.state
    if state.closed_at is None:
        return None
    period = state.opened_at, state.closed_at, state.relapse_offset
    return measure_downtime(view.subjects, *period, all_listed=len(view.subjects) >= state.subjects)


def _subject_json(
    subject: Subject, histories: Mapping[str, SubjectHistory] | None, alert: SubjectAlert | None
) -> dict[str, Any]:
    with_output, history = histories is not None, (histories or {}).get(subject.id)
    return {
        "kind": subject.kind,
        "id": subject.id,
        "name": subject.name,
        "title": format_title(subject),
        "trouble": subject.trouble,
        "label": get_subject_words(subject).label,
        "phrase": phrase_json(describe_subject(subject)),
        "waits_for_parent": _waits_for_parent(subject),
        "alert": alert and _alert_json(alert, subject, history),
        "since": format_instant(subject.since),
        "last_at": format_instant(subject.last_at),
        "missed_since": format_optional(subject.missed_since),
        "count": subject.count,
        "error": subject.error and mask_credentials(subject.error),
        "host": subject.host,
        "target": subject.target,
        "description": subject.description,
        "output": mask_credentials(subject.output) if with_output and subject.output else None,
        "last_line": find_last_line(subject.output if subject.from_worker else None, subject.error),
        "hint": subject.hint,
        "execution_id": subject.execution_id,
        "owner": subject.owner,
        "links": [{"title": link.title, "url": link.url} for link in subject.links],
        "tags": list(subject.tags),
        "changed": subject.changed,
        "paused_by_rule": subject.paused_by_rule,
        "last_success_at": history and format_optional(history.last_success_at),
        "definition_updated_at": history and format_instant(history.updated_at),
        "recovered_at": format_optional(subject.recovered_at),
        "set_aside": subject.set_aside,
        "marked_by": subject.marked_by,
        "caused_by": list(subject.caused_by),
        **awaited_json(subject.awaited),
    }


def _alert_json(
    alert: SubjectAlert, subject: Subject, history: SubjectHistory | None
) -> dict[str, Any]:
    phrase = describe_alert(alert, subject, None if history is None else history.next_run_at)
    return {"status": alert.status, "at": format_optional(alert.at), "phrase": phrase_json(phrase)}


def _waits_for_parent(subject: Subject) -> bool:
    """A job that has waited keeps its ``caused_by``, even if it then fails by itself."""
    has_parent = subject.kind is SubjectKind.JOB and bool(subject.caused_by)
    return has_parent and bool(subject.awaited or read_parents(subject.error or "", is_wait=True))


def timeline_json(timeline: IncidentTimeline) -> dict[str, Any]:
    """Render the timeline of an incident as JSON in the ``IncidentTimelineOut`` schema."""
    items = [
        {
            "at": format_instant(event.at),
            "kind": event.kind,
            "summary": event.summary,
            "names": event.names[:MAX_LISTED_SUBJECTS],
            "count": event.count,
            "by": event.by,
            "note": event.note,
            "detail": event.detail,
            "label": event.label,
            "until": format_optional(event.until),
        }
        for event in timeline.events
    ]
    return {"items": items, "truncated": timeline.truncated}


def active_silence_json(active: ActiveSilence) -> dict[str, Any]:
    """Render a silence that is in effect as JSON in the ``ActiveSilenceOut`` schema."""
    silence = active.silence
    return {
        "name": silence.name,
        "until": None if active.active_until == FOREVER else format_instant(active.active_until),
        "reason": silence.reason,
        "passes": silence.passes,
        "quick": silence.is_quick_silence,
        "subject_ids": active.subject_ids,
    }


def alerting_json(
    status: AlertingStatus, active_silences: int, problems: Sequence[OpenProblem], *, sees_all: bool
) -> dict[str, Any]:
    """Render a namespace's alert delivery status as JSON in the ``AlertingOut`` schema."""
    return {
        "undeliverable_count": len(status.undeliverable),
        "undeliverable_incidents": status.undeliverable[:10],
        "enabled_channels": status.enabled_channels,
        "active_silences": active_silences,
        "failing_channels": [
            {"name": name, "error": error} for name, error in status.failing_channels.items()
        ],
        "problem_count": len(problems),
        "problems": [
            _problem_json(problem, sees_all=sees_all) for problem in problems[:MAX_LISTED_SUBJECTS]
        ],
    }


def _problem_json(stored: OpenProblem, *, sees_all: bool) -> dict[str, Any]:
    shown = stored if sees_all else stored.for_its_namespace()
    problem = shown.problem
    return {
        "id": stored.problem.id,
        "kind": problem.kind,
        "component": problem.component,
        "name": problem.name,
        "critical": problem.critical,
        "cause": mask_credentials(problem.cause),
        **awaited_json(problem.awaited),
        "remedy": problem.remedy,
        "host": shown.host,
        "since": format_instant(stored.since),
        "namespace": stored.namespace,
    }


def silence_json(document: Document, now: Millis) -> dict[str, Any]:
    """Render a silence as JSON, including whether it is active and when it next starts."""
    silence = silence_from_json(document.name, document.data)
    until = silence.active_until(now) if document.enabled else None
    rendered = document_json(replace(document, data=silence_definition(silence)))
    if silence.recurring is not None:
        rendered["recurring"] = {
            **rendered["recurring"],
            "description": silence.recurring.describe(),
        }
    return {
        **rendered,
        "active": until is not None,
        "quick": silence.is_quick_silence,
        "until": None if until == FOREVER else format_optional(until),
        "next_at": format_optional(silence.next_start(now)) if document.enabled else None,
    }


def channel_json(document: Document, state: ChannelState) -> dict[str, Any]:
    """Render a channel as JSON, including its current error and last delivery."""
    last = None if state.last is None else delivery_json(state.last)
    status = {"error": state.error, "last_delivery": last, "unselected": state.unselected}
    return {**document_json(document), **status}


def delivery_json(delivery: Delivery) -> dict[str, Any]:
    """Render the record of a message sent to a channel as JSON."""
    return {
        "id": delivery.id,
        "channel": delivery.channel,
        "at": format_instant(delivery.at),
        "telling": delivery.notification_type,
        "incident": delivery.incident_number,
        "duration_ms": delivery.duration,
        "error": delivery.error,
        "partial": delivery.partial,
    }
