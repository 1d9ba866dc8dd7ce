"""The wording of alerts, as plain text shared by all channels.

Each channel escapes the text for its own format. Control characters and bidirectional marks are
removed from user text.
"""

import re
import unicodedata
from collections.abc import Sequence
from datetime import datetime
from functools import lru_cache
from typing import Final

from tocsin.domain.alerts.incident import (
    Closing,
    Subject,
    SubjectKind,
    measure_downtime,
)
from tocsin.domain.alerts.incident_title import find_shared_host
from tocsin.domain.alerts.notification import Notification, NotificationType
from tocsin.domain.alerts.subject_order import worst_first
from tocsin.domain.components.problem import format_title
from tocsin.domain.executions.error_line import summary_line
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.sentences import capitalize
from tocsin.domain.sources.names import source_of, source_tag
from tocsin.domain.wording.alert_types import CLOSING_WORDS, NO_LONGER_CHECKED, get_alert_words
from tocsin.domain.wording.phrases import (
    Phrase,
    choose_timezone,
    format_phrase,
    join_names,
    localize_times,
)
from tocsin.domain.wording.subjects import (
    add_host,
    describe_subject,
    get_subject_words,
    is_undone_work,
)

MAX_NAME: Final = 80
"""Maximum length of a job's or monitor's name within a line."""

TRACEBACK = "Traceback (most recent call last)"

_DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_UNITS = (("d", DAY), ("h", HOUR), ("min", MINUTE), ("s", SECOND))

_INVISIBLE = re.compile(
    r"[\x00-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ud800-\udfff\ufeff]+"
)
"""Control characters, line breaks, bidirectional and zero-width marks, and lone surrogates."""


def one_line(text: str) -> str:
    """Collapse user text to one line and remove invisible characters."""
    return " ".join(_INVISIBLE.sub(" ", text).split())


def clean_lines(text: str) -> str:
    """Remove invisible characters from user text, keeping its line breaks."""
    lines = (_INVISIBLE.sub(" ", line.expandtabs(4)).rstrip() for line in text.splitlines())
    return "\n".join(lines).strip("\n")


def disable_mentions(text: str) -> str:
    """Insert an invisible character into ``@name`` so that chat services notify nobody."""
    return re.sub(r"(?<!\w)@(?=\w)", "@\u2060", text)


def truncate(text: str, length: int) -> str:
    """Truncate a text with an ellipsis, without splitting a character from its accents.

    ``length`` is in UTF-16 code units, because some services count that way.
    """
    if len(text) * 2 <= length or utf16_length(text) <= length:
        return text
    if length <= 0:
        return ""
    budget = length - 1
    end = 0
    for end, character in enumerate(text):  # noqa: B007  # used after the loop
        budget -= 2 if character > "\uffff" else 1
        if budget < 0:
            break
    while end and (_is_combining(text[end]) or text[end - 1] == "\u200d"):
        end -= 1
    return f"{text[:end].rstrip()}…"


def truncate_bytes(text: str, size: int) -> str:
    """Truncate a text like ``truncate``, to ``size`` bytes of UTF-8."""
    encoded = text.encode()
    if len(encoded) <= size:
        return text
    fitting = encoded[: size - len("…".encode())].decode(errors="ignore")
    return truncate(text, min(utf16_length(fitting) + 1, utf16_length(text) - 1))


def truncate_start(text: str, length: int) -> str:
    """Cut off the start of a text to fit ``length`` UTF-16 units, preferably at a line break."""
    if utf16_length(text) <= length:
        return text
    end = text.encode("utf-16-le")[-2 * (length - 2) :].decode("utf-16-le", "ignore")
    _, _, whole_lines = end.partition("\n")
    return f"…\n{whole_lines}" if 2 * len(whole_lines) > len(end) else f"…{end}"


def utf16_length(text: str) -> int:
    """Count UTF-16 code units; most emoji take two."""
    return len(text) + sum(character > "\uffff" for character in text)


def _is_combining(character: str) -> bool:
    """Whether a character modifies the previous one: an accent, a joiner or a skin tone."""
    return (
        character == "\u200d"
        or "\U0001f3fb" <= character <= "\U0001f3ff"
        or unicodedata.category(character) in {"Mn", "Me"}
    )


def format_elapsed(duration: Millis) -> str:
    """Format a duration with its two largest units: ``1 h 40 min``."""
    rest = max(duration, 0) // SECOND * SECOND
    for number, (unit, size) in enumerate(_UNITS):
        if rest >= size:
            words = f"{rest // size} {unit}"
            if number + 1 < len(_UNITS):
                smaller, small = _UNITS[number + 1]
                if count := rest % size // small:
                    words += f" {count} {smaller}"
            return words
    return "0 s"


def get_timezone(notice: Notification) -> str:
    """Return the subjects' time zone, or else the server's; UTC if this machine lacks it."""
    own = choose_timezone(subject.timezone for subject in notice.incident.subjects)
    zone = own or notice.timezone
    try:
        to_local_datetime(notice.at, zone)
    except ValueError:  # An unknown zone must not prevent the alert.
        return "UTC"
    return zone


def format_time(instant: Millis, notice: Notification) -> str:
    """Format a time in the notification's zone: ``Thu 01:30`` if near, else ``3 Dec 01:30``."""
    where = get_timezone(notice)
    then, now = to_local_datetime(instant, where), to_local_datetime(notice.at, where)
    return f"{_format_day(then, now)} {then.hour:02}:{then.minute:02}"


def _format_day(then: datetime, now: datetime) -> str:
    if abs((now.date() - then.date()).days) < 7:
        return _DAYS[then.weekday()]
    day = f"{then.day} {_MONTHS[then.month - 1]}"
    return day if then.year == now.year else f"{day} {then.year}"


def format_subject_name(subject: Subject) -> str:
    """Return the display name of a job or monitor, and its source, truncated to fit a line."""
    if subject.kind is SubjectKind.COMPONENT and (title := one_line(format_title(subject))):
        return truncate(title, 2 * MAX_NAME)
    name = one_line(subject.display_name) or one_line(subject.name) or one_line(subject.id)
    suffix = f" ({source_of(subject.name)})" if subject.title and has_source(subject) else ""
    return truncate(name, MAX_NAME - len(suffix)) + suffix


def has_source(subject: Subject) -> bool:
    """Whether a subject is the monitor of another scheduler's entry, such as a crontab line."""
    return source_tag(source_of(subject.name)) in subject.tags


@lru_cache(maxsize=256)
def mask_credentials_cached(text: str | None) -> str:
    """Mask credentials in an error or output text; cached, as many jobs may share one error."""
    return mask_credentials(text or "")


def error_text(subject: Subject, notice: Notification) -> str:
    """Return a job's or monitor's last error, with credentials masked.

    A Python traceback is reduced to its exception line.
    """
    error = clean_lines(mask_credentials_cached(subject.error))
    if subject.kind is SubjectKind.COMPONENT:
        error = localize_times(error, lambda instant: format_time(instant, notice))
    return summary_line(error) if TRACEBACK in error else error


def format_of_subject(subject: Subject, notice: Notification) -> str:
    """Return `` of NAME`` for a label, or nothing if the incident has no other job or monitor."""
    return f" of {format_subject_name(subject)}" if notice.incident.subject_count > 1 else ""


def list_failing_subjects(notice: Notification) -> list[Subject]:
    """Return the listed subjects whose failures a message explains, the worst first."""
    if not notice.incident.open or notice.is_recovery:
        return []
    subjects, _ = subjects_to_list(notice, len(notice.incident.subjects))
    return [subject for subject in subjects if subject.is_down]


def describe_subject_status(subject: Subject, notice: Notification) -> str:
    """Return a job's or monitor's status as text: ``failing since Thu 01:30, 2 in a row``."""
    if subject.paused_by_rule:
        return f"{one_line(subject.changed or '')}; it does not run until it is resumed"
    host_stopped = notice.incident.host_stopped
    phrase = describe_subject(subject, host_stopped=host_stopped, clean_name=_clean_name)
    has_recovered = not (subject.is_down or subject.set_aside)
    left = _describe_open_periods(subject.open_periods) if has_recovered else ""
    return render_phrase(phrase, notice) + left


def render_phrase(phrase: Phrase, notice: Notification) -> str:
    """Return a phrase as text, with its times in the notification's zone."""
    return format_phrase(phrase, lambda instant: format_time(instant, notice), format_elapsed)


def _describe_open_periods(count: int) -> str:
    runs = "1 earlier run is" if count == 1 else f"{count} earlier runs are"
    return f"; {runs} still listed as undone work" if count else ""


def subjects_to_list(notice: Notification, limit: int) -> tuple[Sequence[Subject], int]:
    """Return up to ``limit`` of an incident's jobs and monitors, and the number omitted.

    They are in the order of ``worst_first``. If the notification reports added failures, the newest
    come first among equals.
    """
    incident, grew = notice.incident, notice.notification_type is NotificationType.GREW
    ordered = worst_first(sorted(incident.subjects, key=lambda own: -own.since if grew else 0))
    return ordered[:limit], max(0, len(ordered) - limit) + incident.more


def is_reminder(notice: Notification) -> bool:
    """Whether the notification is a reminder or escalation of a problem that has not worsened."""
    return (
        notice.notification_type in {NotificationType.REMINDER, NotificationType.ESCALATED}
        and not notice.worsened
    )


def get_status_label(notice: Notification) -> str:
    """Return the status label: ``Failed``, ``Still down``, ``Recovered``.

    A component's new problem has none, because its title says what has happened.
    """
    incident = notice.incident
    if notice.notification_type is NotificationType.TEST:
        return "Test"
    if notice.superseded:
        return CLOSING_WORDS[Closing.SUPERSEDED].title
    if incident.host_stopped:
        return "Closed, a host stopped reporting"
    if incident.closing is Closing.PAUSED and any(map(is_undone_work, incident.subjects)):
        return "Warning ended"
    if incident.closing is Closing.PAUSED and any(
        subject.kind is SubjectKind.COMPONENT for subject in incident.subjects
    ):
        return NO_LONGER_CHECKED.title
    if incident.closing is Closing.RECOVERED and _is_about_components(notice):
        return "Resolved"
    if notice.replaces_alert:
        return f"{_name_trouble(incident.subjects)} and recovered"
    if not incident.open:
        title = CLOSING_WORDS[incident.closing or Closing.RECOVERED].title
        return add_person(title, incident.closed_by)
    if notice.notification_type is NotificationType.ACKNOWLEDGED:
        return add_person("Acknowledged", incident.acknowledged_by)
    if _count_paused(notice) == incident.down_count > 0:
        return "Failed and paused"
    if _is_about_components(notice):
        is_back = notice.notification_type is NotificationType.REOPENED
        return "Unresolved" if is_reminder(notice) else "Again" if is_back else ""
    if is_reminder(notice):
        return "Still down"
    if notice.notification_type is NotificationType.REOPENED:
        return "Down again"
    return _name_trouble(incident.down or incident.subjects)


def _name_trouble(subjects: Sequence[Subject]) -> str:
    labels = {get_subject_words(subject).label for subject in subjects}
    if len(labels) > 1:  # Overruns of set and of learned limits have the plain label in common.
        labels = {get_alert_words(subject.trouble).label for subject in subjects}
    return capitalize(labels.pop() if len(labels) == 1 else "down")


def _is_about_components(notice: Notification) -> bool:
    subjects = notice.incident.down or notice.incident.subjects
    return {subject.kind for subject in subjects} == {SubjectKind.COMPONENT}


def add_person(action: str, by: str | None) -> str:
    """Return an action with who did it, if known: ``Acknowledged by Ada``."""
    name = _clean_name(by or "")
    return f"{action} by {name}" if name else action


def _clean_name(name: str) -> str:
    return truncate(one_line(name), MAX_NAME)


def _count_paused(notice: Notification) -> int:
    return sum(subject.paused_by_rule for subject in notice.incident.down)


def format_headline(notice: Notification) -> str:
    """Return a notification's headline, such as ``Failed: nightly-import, 2 in a row``.

    A namespace other than the default follows in brackets.
    """
    namespace = notice.incident.namespace
    return _summarize_incident(notice) + ("" if namespace == "default" else f" [{namespace}]")


def _summarize_incident(notice: Notification) -> str:
    incident = notice.incident
    if notice.summary is not None:
        return truncate(one_line(notice.summary.title), 200)
    if (run := notice.output) is not None:
        where = f" on {truncate(one_line(run.host), MAX_NAME)}" if run.host else ""
        state = "" if run.state == "succeeded" else f" ({run.state})"
        return f"Output of {truncate(one_line(run.job_name), MAX_NAME)}{where}{state}"
    if notice.notification_type is NotificationType.TEST:
        return "Test: alerts from Tocsin arrive here"
    if notice.recovered is not None:
        return _summarize_recovered(notice, notice.recovered)
    down = list_failing_subjects(notice) or incident.down or incident.subjects
    count = incident.down_count or incident.subject_count
    if not incident.down_count:
        # Count only the subjects that ended as the label says: no paused or marked job recovered.
        closing = incident.closing or Closing.RECOVERED
        ending = closing.sets_aside, closing is Closing.MARKED
        alike = [
            subject for subject in down if (subject.set_aside, bool(subject.marked_by)) == ending
        ] or down
        down, count = alike, count - len(down) + len(alike)
    text = get_status_label(notice)
    if down:
        text = ": ".join(filter(None, (text, format_subject_name(down[0]))))
        if count > 1:
            comma = "," if _is_about_components(notice) else ""
            text += f"{comma} and {count - 1:,} more"
    if incident.open and (host := find_shared_host(down)) and not notice.combined:
        text = add_host(text, _clean_name(host))
    if incident.open and 0 < (paused := _count_paused(notice)) < count:
        text += f", {paused:,} paused by a rule"
    if notice.combined or notice.superseded:
        return text
    if not incident.open:
        period = incident.opened_at, incident.closed_at or notice.at, incident.relapse_offset
        downtime = measure_downtime(incident.subjects, *period, all_listed=not incident.more)
        left = sum(subject.open_periods for subject in incident.subjects)
        return f"{text}, after {format_elapsed(downtime)}{_describe_open_periods(left)}"
    if is_reminder(notice):
        since = min((subject.since for subject in down), default=incident.opened_at)
        return f"{text}, since {format_time(since, notice)}"
    if len(down) == 1 and down[0].count > 1 and get_subject_words(down[0]).streak:
        return f"{text}, {down[0].count:,} in a row"
    return text


def _summarize_recovered(notice: Notification, subjects: Sequence[Subject]) -> str:
    """Return the headline about the recovered subjects of an incident that is still open."""
    text = "Partly recovered"
    # A large incident lists what is down first, and so may lack some that have recovered.
    if subjects and notice.incident.more == notice.incident.more_down:
        first = worst_first(subjects)[0]
        text = "Resolved" if first.kind is SubjectKind.COMPONENT else "Recovered"
        if not notice.is_recovery:
            text = f"{capitalize(get_subject_words(first).label)} and {text.lower()}"
        text += f": {join_names([format_subject_name(first)], len(subjects) - 1)}"
    elif not notice.is_recovery:
        text = "More failed and recovered"
    down = notice.incident.down_count
    left = sum(subject.open_periods for subject in subjects) if notice.is_recovery else 0
    return (f"{text}; {down:,} still down" if down else text) + _describe_open_periods(left)


def format_incident_label(notice: Notification) -> str:
    """Return a label such as ``Incident 7, namespace default`` for a notification."""
    incident = notice.incident
    if count := len(notice.combined):
        what = f"{count:,} incident{'s' if count > 1 else ''} combined"
    else:
        what = f"Incident {incident.number}" if incident.number else "Tocsin"
    return f"{what}, namespace {incident.namespace}"


def format_footer(notice: Notification) -> str:
    """Return a message's footer, with the incident number, namespace and time zone."""
    if notice.notification_type is NotificationType.TEST:
        return "Tocsin"
    return f"{format_incident_label(notice)}, times in {get_timezone(notice)}"
