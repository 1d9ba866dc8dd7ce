"""Rendering of an incident for Slack: the parent message, thread updates and details."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from tocsin.channels import alert_body, texts
from tocsin.channels.links import collect_links
from tocsin.channels.slack.text import (
    BulletList,
    Hyperlink,
    Line,
    Mention,
    Message,
    Paragraph,
    Part,
    Quote,
    Text,
    Timestamp,
    build_message,
    parse_member,
    render_mrkdwn,
)
from tocsin.channels.style import EMOJI, MessageStyle, choose_style, get_status_emoji
from tocsin.channels.subject_groups import SubjectGroup, group_subjects
from tocsin.domain.alerts.incident import Severity, Subject
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.instant import Millis

MAX_SUBJECTS: Final = 10
"""Maximum number of jobs and monitors listed in a message."""
MAX_ERROR: Final = 300
"""Maximum length of a job's or monitor's error in a message."""
_MAX_OUTPUT: Final = 500
_ERROR_LINES: Final = 6
_MAX_LISTED_ERROR: Final = 100
_MAX_DETAILS: Final = 2_500
"""Maximum total length of the errors in the details reply."""
_MAX_MENTIONS: Final = 10


def incident_message(notice: Notification, default_mention: Mention | None) -> Message:
    """Render an incident's current state as a Slack message; briefly if the incident is closed.

    ``default_mention`` is used for a critical incident if no affected job or monitor has a mention.
    """
    if notice.is_test_or_report:
        text = alert_body.body_text(notice, excerpt=0)
        lines: list[Line] = [[Text(line)] for line in text.splitlines()]
        links = _render_links(notice, first=" · ") if notice.is_report else []
        headline = [*_render_headline(notice), *links]
        return build_message(
            [Paragraph([headline, *lines]), Quote(alert_body.run_output_end(notice))]
        )
    if not notice.incident.open:
        return brief_message(notice)
    return _render_open_incident(notice, notice.as_card(NotificationType.OPENED), default_mention)


def brief_message(notice: Notification) -> Message:
    """Render the headline of a recovery, closing or acknowledgement, and the person's note.

    A recovery in a shared incident lists the subjects, because no alert may have named some.
    """
    headline = [*_render_headline(notice), *_render_links(notice, first=" · ", limit=1)]
    parts: list[Part] = [Paragraph([headline, *_render_note(notice)])]
    is_shared = choose_style(notice) is MessageStyle.RECOVERED and len(notice.incident.subjects) > 1
    if is_shared or notice.replaces_alert:
        parts.append(_render_subjects(notice))
    return build_message(parts)


def _render_subjects(notice: Notification) -> BulletList:
    subjects, omitted = texts.subjects_to_list(notice, MAX_SUBJECTS)
    groups = group_subjects(subjects, notice, error=_MAX_LISTED_ERROR, size=MAX_SUBJECTS)
    listed = [_render_status_line(group, notice) for group in groups]
    return BulletList([*listed, [Text(f"and {omitted:,} more")]] if omitted else listed)


def _render_note(notice: Notification) -> list[Line]:
    lines = [f"Note: {note}"] if (note := alert_body.format_note(notice)) else []
    if not notice.incident.open:  # The message about an open one has the hint in its context.
        lines += alert_body.format_tolerance_hint(notice)
    return [[Text(line)] for line in lines]


def _render_acknowledgement(notice: Notification) -> list[Line]:
    if (at := notice.incident.acknowledged_at) is None:
        return []
    who = alert_body.format_user_action(notice)[0]
    return [[Text("👀 "), *_localize_times(who, [at], notice)], *_render_note(notice)]


def follow_up_message(notice: Notification, default_mention: Mention | None) -> Message:
    """Render the Slack message for an urgent update, such as a reminder or a reopened incident."""
    return _render_open_incident(notice, notice, default_mention)


def _render_open_incident(
    notice: Notification, headline_notice: Notification, default_mention: Mention | None
) -> Message:
    mentioned = _collect_mentions(notice.incident.down)
    if (
        not mentioned
        and default_mention is not None
        and notice.incident.severity is Severity.CRITICAL
    ):
        mentioned = [default_mention]
    head: list[Line] = [[*_render_headline(headline_notice), *_mention_line(mentioned)]]
    parts: list[Part] = [Paragraph(head)]
    down = notice.incident.down
    if len(down) == 1 == len(notice.incident.subjects):
        if not texts.is_reminder(headline_notice):
            head.append(_render_failing_since(down[0], notice))
        parts.append(Quote(_error_preview(texts.error_text(down[0], notice))))
    else:
        parts.append(_render_subjects(notice))
    if labelled := alert_body.get_output_excerpt(notice, _MAX_OUTPUT):
        label, output = labelled
        parts += [Paragraph([[Text(f"{label}:")]]), Quote(output)]
    tail: list[Line] = [[Text(line)] for line in alert_body.format_context(notice)]
    if changed := _describe_common_job_edit(notice):
        tail.append([Text(f"Changed last: {changed}")])
    tail += _render_acknowledgement(notice)
    tail += [[Text(failure)] for failure in alert_body.format_channel_errors(notice)]
    tail.append([Text(texts.format_incident_label(notice)), *_render_links(notice, first=" · ")])
    return build_message([*parts, Paragraph(tail)])


def error_details_reply(notice: Notification) -> Message | None:
    """Render a thread reply with errors that did not fit in the incident's message, or ``None``."""
    subjects = notice.incident.subjects
    if not notice.incident.open or notice.notification_type is NotificationType.TEST:
        return None
    if len(subjects) == 1:
        error = texts.clean_lines(texts.mask_credentials_cached(subjects[0].error))
        if _error_preview(texts.error_text(subjects[0], notice)) == error:
            return None
        return build_message(
            [Paragraph([[Text("Full error:")]]), Quote(texts.truncate(error, _MAX_DETAILS))]
        )
    max_length = max(len(texts.one_line(texts.error_text(subject, notice))) for subject in subjects)
    if len(subjects) <= MAX_SUBJECTS and max_length <= _MAX_LISTED_ERROR:
        return None
    lines: list[Line] = []
    budget, covered = _MAX_DETAILS, 0
    for group in group_subjects(subjects, notice, error=MAX_ERROR, size=MAX_SUBJECTS):
        line = _render_status_line(group, notice)
        budget -= len(render_mrkdwn([Paragraph([line])]))
        if budget < 0:
            break
        lines.append(line)
        covered += len(group.subjects)
    if omitted := notice.incident.subject_count - covered:
        lines.append([Text(f"and {omitted:,} more")])
    return build_message([Paragraph([[Text("Full list:")]]), BulletList(lines)])


def thread_update_reply(
    notice: Notification,
    changed: Sequence[Subject],
    joined: Sequence[Subject],
    *,
    acknowledged: bool,
) -> Message | None:
    """Render a thread reply with an incident's latest changes, or ``None`` if there are none.

    The contacts of newly affected jobs and monitors are mentioned, unless they already were.
    """
    incident = notice.incident
    if not incident.open:
        return (
            build_message([Paragraph([_render_headline(notice), *_render_note(notice)])])
            if incident.announces_closing
            else None
        )
    lines = _render_acknowledgement(notice) if acknowledged else []
    covered = _collect_mentions([subject for subject in incident.subjects if subject not in joined])
    error = MAX_ERROR if len(joined) + len(changed) < 4 else _MAX_LISTED_ERROR
    listed = (*joined, *changed)[:MAX_SUBJECTS]
    for group in group_subjects(listed, notice, error=error, size=MAX_SUBJECTS):
        is_down = group.subjects[0].is_down
        mark = get_status_emoji(notice) if is_down else EMOJI[MessageStyle.RECOVERED]
        mentioned = _collect_mentions([subject for subject in group.subjects if subject in joined])
        mention_line = _mention_line([mention for mention in mentioned if mention not in covered])
        lines.append([Text(f"{mark} "), *_render_status_line(group, notice), *mention_line])
    if (omitted := len(joined) + len(changed) - MAX_SUBJECTS) > 0:
        lines.append([Text(f"and {omitted:,} more")])
    return build_message([Paragraph(lines)]) if lines else None


def _collect_mentions(subjects: Iterable[Subject]) -> Sequence[Mention]:
    """Return the distinct Slack users and groups to mention for the given jobs and monitors."""
    return [
        *dict.fromkeys(found for subject in subjects if (found := parse_member(subject.mention)))
    ]


def _mention_line(mentions: Sequence[Mention]) -> Line:
    return [element for mention in mentions[:_MAX_MENTIONS] for element in (Text(" "), mention)]


def _render_headline(notice: Notification) -> Line:
    note = _localize_times(texts.format_headline(notice), [notice.incident.opened_at], notice)
    return [
        Text(f"{get_status_emoji(notice)} "),
        *(replace(element, bold=True) for element in note),
    ]


def _render_failing_since(subject: Subject, notice: Notification) -> Line:
    line: list[Text | Timestamp] = [Text("Since "), _build_timestamp(subject.since, notice)]
    if subject.count > 1 and subject.last_at != subject.since:
        line += [Text(", last "), _build_timestamp(subject.last_at, notice)]
    return line


def _render_status_line(group: SubjectGroup, notice: Notification) -> Line:
    """Render one line with the names, shared status and error of a group of jobs or monitors."""
    status = _localize_times(group.status, group.times, notice)
    end = [Text(f". {group.error}")] if group.error else []
    return [Text(group.names, bold=True), Text(": "), *status, *end]


def _error_preview(error: str) -> str:
    lines = error.split("\n")
    if len(lines) > _ERROR_LINES:
        error = "\n".join([*lines[:_ERROR_LINES], "…"])
    return texts.truncate(error, MAX_ERROR)


def _describe_common_job_edit(notice: Notification) -> str:
    found = {alert_body.describe_last_edit(subject, notice) for subject in notice.incident.down} - {
        ""
    }
    return found.pop() if len(found) == 1 else ""


def _render_links(notice: Notification, first: str = "", limit: int = 5) -> Line:
    line: list[Text | Hyperlink] = []
    for link in collect_links(notice, limit):
        line += [Text(" · " if line else first), Hyperlink(link.title, link.url)]
    return line


def _build_timestamp(at: Millis, notice: Notification) -> Timestamp:
    return Timestamp(at, f"{texts.format_time(at, notice)} ({texts.get_timezone(notice)})")


def _localize_times(
    text: str, times: Sequence[Millis], notice: Notification
) -> Sequence[Text | Timestamp]:
    """Replace these times in a text, in order, with Slack timestamps in the reader's time zone."""
    if not times:
        return [Text(text)]
    at, *later = times
    before, found, after = text.partition(texts.format_time(at, notice))
    if not found:
        return [Text(text)]
    return [Text(before), _build_timestamp(at, notice), *_localize_times(after, later, notice)]
