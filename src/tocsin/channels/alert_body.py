"""The body of an alert, as plain text: a line for each subject, then the context and the output."""

from collections.abc import Sequence
from contextlib import suppress

from tocsin.channels.texts import (
    MAX_NAME,
    TRACEBACK,
    add_person,
    clean_lines,
    describe_subject_status,
    error_text,
    format_of_subject,
    format_subject_name,
    format_time,
    has_source,
    is_reminder,
    list_failing_subjects,
    mask_credentials_cached,
    one_line,
    render_phrase,
    subjects_to_list,
    truncate,
    truncate_start,
)
from tocsin.domain.alerts.incident import AlertType, Closing, Subject, SubjectKind
from tocsin.domain.alerts.incident_title import MAX_NAMES
from tocsin.domain.alerts.notification import Notification, NotificationType, RunOutput
from tocsin.domain.instant import parse_instant
from tocsin.domain.sentences import capitalize
from tocsin.domain.targets.description import fingerprint
from tocsin.domain.wording.phrases import format_namespace_option
from tocsin.domain.wording.subjects import describe_failure, get_subject_words

_MAX_NOTE = 500
_MAX_DESCRIPTIONS = 5
_OUTPUT_LINES = 20
_CHAT_OUTPUT, _CHAT_OUTPUT_LINES = 1_400, 40
"""How much of a run's output fits in a message of every chat service."""

_UNDONE_HINT = (
    "Hint: `tocsin undone` lists that work, and says whether it may have been done. Check that "
    "before you run it again with `tocsin jobs repair`."
)

_ONE_OFF_HINT = (
    "Hint: If you can afford to lose such calls, create them with `track: latest`. They are then "
    "not listed as undone, and a rare failure among many successes sends no alert."
)

_TOLERANCES = {
    (SubjectKind.JOB, AlertType.FAILED): "--track latest",
    (SubjectKind.JOB, AlertType.MISSED): "--track latest",
    (SubjectKind.MONITOR, AlertType.FAILED): "--failures 2",
    (SubjectKind.MONITOR, AlertType.MISSED): "--misses 2",
}

_RUN_ENDS = {"succeeded": "succeeded", "failed": "failed", "cancelled": "was cancelled"}


def get_output_excerpt(notice: Notification, length: int) -> tuple[str, str] | None:
    """Return a label and an output excerpt for the first failing job or monitor that has output."""
    subjects = list_subjects_with_output(notice)
    return format_output_excerpt(subjects[0], notice, length) if subjects else None


def list_subjects_with_output(notice: Notification) -> list[Subject]:
    """Return the first failing subjects whose output differs, and says more than their error."""
    found: dict[str, Subject] = {}
    for subject in list_failing_subjects(notice):
        text = one_line(mask_credentials_cached(subject.output))
        if text not in truncate(one_line(error_text(subject, notice)), 100):
            found.setdefault(fingerprint(text), subject)
        if len(found) == MAX_NAMES:
            break
    return [*found.values()]


def format_output_excerpt(subject: Subject, notice: Notification, length: int) -> tuple[str, str]:
    """Return a label, and the start of a response or the end of a program's output.

    That is where the cause of a failure usually appears.
    """
    text = clean_lines(mask_credentials_cached(subject.output))
    lines, of = [line for line in text.splitlines() if line], format_of_subject(subject, notice)
    if subject.kind is SubjectKind.JOB and not subject.from_worker and TRACEBACK not in text:
        return f"Response{of}", truncate("\n".join(lines[:_OUTPUT_LINES]), length)
    return f"Output{of}", truncate_start("\n".join(lines[-_OUTPUT_LINES:]), length)


def run_output_end(notice: Notification) -> str:
    """Return as much of a run's output as a chat message holds; empty for other messages."""
    lines = clean_lines("" if notice.output is None else notice.output.text).split("\n")
    if len(lines) > _CHAT_OUTPUT_LINES:
        lines = ["…", *lines[-_CHAT_OUTPUT_LINES:]]
    return truncate_start("\n".join(lines), _CHAT_OUTPUT)


def _describe_run(run: RunOutput, notice: Notification) -> list[str]:
    lines = [
        f"The run of {format_time(run.fire_time, notice)} {_RUN_ENDS.get(run.state, 'ended')}."
    ]
    if run.cause:
        lines[0] += f" {truncate(one_line(run.cause), 200)}"
    if run.host:
        lines.append(f"Host: {truncate(one_line(run.host), 200)}")
    if run.dropped:
        runs = f"{run.dropped:,} earlier run{'s' if run.dropped > 1 else ''}"
        lines.append(f"Too many messages were waiting, so the output of {runs} was not sent.")
    return lines


def format_context(notice: Notification) -> list[str]:
    """Return lines on what fails: last successes, a description, targets, hosts, owners, a hint."""
    down = list_failing_subjects(notice)
    lines = [
        f"Last success{format_of_subject(subject, notice)}: {format_time(at, notice)}"
        for subject in down
        if (at := subject.last_success_at) is not None
    ]
    for described in _choose_described(down):
        label = f"Description{format_of_subject(described, notice)}"
        lines.append(f"{label}: {truncate(one_line(described.description), 300)}")
    for label, values in (
        ("Target", [subject.target for subject in down]),
        ("Host", [subject.host for subject in down]),
        ("Owner", [subject.owner for subject in down]),
    ):
        if texts := [*dict.fromkeys(filter(None, (one_line(text or "") for text in values)))]:
            listed = ", ".join(truncate(text, MAX_NAME if texts[1:] else 200) for text in texts[:3])
            plural, more = "s" if texts[1:] else "", " and others" if texts[3:] else ""
            lines.append(f"{label}{plural}: {listed}{more}")
    if hinted := next(filter(_find_hint, down), None):
        label = "Remedy" if hinted.kind is SubjectKind.COMPONENT else "Hint"
        if notice.incident.subject_count > 1:
            name = format_subject_name(hinted)  # That of a component is a whole sentence.
            label += f' for "{name}"' if hinted.kind is SubjectKind.COMPONENT else f" for {name}"
        lines.append(f"{label}: {truncate(one_line(_find_hint(hinted) or ''), 400)}")
    if not down and any(subject.open_periods for subject in notice.incident.subjects):
        lines.append(_UNDONE_HINT)
    return [*lines, *format_tolerance_hint(notice)]


def format_tolerance_hint(notice: Notification) -> list[str]:
    """Return a line on the setting that would have spared the alert about a single bad run.

    Of recurring work, only what is frequent gets it, because nobody should tolerate the loss of a
    nightly backup.
    """
    incident = notice.incident
    if incident.more or [subject.is_tolerable for subject in incident.subjects] != [True]:
        return []
    (subject,) = incident.subjects
    if incident.open:
        return [_ONE_OFF_HINT]
    option = _TOLERANCES.get((subject.kind, subject.trouble))
    if incident.closing is not Closing.RECOVERED or not subject.is_single_run or option is None:
        return []
    command = f"tocsin {subject.kind}s update {one_line(subject.name)} {option}"
    command += format_namespace_option(incident.namespace)
    what = get_subject_words(subject).label
    return [f"Hint: To tolerate a single {what} run, use `{command}`."]


def _find_hint(subject: Subject) -> str | None:
    return subject.hint or get_subject_words(subject).hint


def _choose_described(down: Sequence[Subject]) -> list[Subject]:
    """Choose the first subject with a description, and a few entries of sources that have others.

    Only its description says in which file and line a host's job is.
    """
    chosen: dict[str, Subject] = {}
    for subject in down:
        if (text := one_line(subject.description)) and (not chosen or has_source(subject)):
            chosen.setdefault(text, subject)
    return [*chosen.values()][:_MAX_DESCRIPTIONS]


def body_text(
    notice: Notification, *, limit: int = 10, error: int = 300, excerpt: int = 500
) -> str:
    """Build the message body: a line per affected job or monitor, then context and output.

    ``error`` and ``excerpt`` limit the length of each error and of the output; 0 omits them.
    """
    if notice.summary is not None:
        return "\n".join(map(one_line, notice.summary.lines))
    if notice.output is not None:
        output = ["", run_output_end(notice)] if excerpt else []
        return "\n".join([*_describe_run(notice.output, notice), *output])
    if notice.notification_type is NotificationType.TEST:
        return "This is a test message. Nothing is wrong."
    subjects, omitted = subjects_to_list(notice, limit)
    if len(notice.incident.subjects) == 1:
        lines = _single_subject_lines(subjects[0], notice, error)
    else:
        lines = [
            _append_error(
                f"{format_subject_name(subject)}: {describe_subject_status(subject, notice)}",
                subject,
                notice,
                error,
            )
            for subject in subjects
        ]
    if omitted:
        lines.append(f"and {omitted:,} more")
    lines += format_user_action(notice)
    lines += [*format_context(notice), *format_channel_errors(notice)]
    if excerpt and (labelled := get_output_excerpt(notice, excerpt)):
        lines.append(":\n".join(labelled))
    return "\n".join(lines)


def format_channel_errors(notice: Notification) -> list[str]:
    """Return an error line for each of up to three channels that an open incident did not reach."""
    failures = notice.incident.unreached[:3] if notice.incident.open else ()
    return [
        truncate(one_line(f"Could not notify {channel}: {error}"), 200)
        for channel, error in failures
    ]


def describe_last_edit(subject: Subject, notice: Notification) -> str:
    """Return text saying when and by whom a job or monitor was edited; empty if not recently."""
    text = "" if subject.paused_by_rule else one_line(subject.changed or "")
    first, space, rest = text.partition(" ")
    with suppress(ValueError):
        text = format_time(parse_instant(first), notice) + space + rest
    return truncate(text, 200)


def _single_subject_lines(subject: Subject, notice: Notification, error: int) -> list[str]:
    description = describe_subject_status(subject, notice)
    lines = [_append_error(capitalize(description), subject, notice, error)]
    if subject.recovered_at is not None and subject.kind is not SubjectKind.COMPONENT:
        lines.append(f"Before: {render_phrase(describe_failure(subject), notice)}")
    failed_once = subject.trouble is AlertType.FAILED and subject.count == 1
    if is_reminder(notice) and failed_once and not (subject.missed_since or subject.paused_by_rule):
        lines.append("This is a reminder of the same failure. No later run has had a result.")
    if changed := describe_last_edit(subject, notice):
        lines.append(f"Changed last: {changed}")
    return lines


def _append_error(description: str, subject: Subject, notice: Notification, error: int) -> str:
    reason = truncate(one_line(error_text(subject, notice)), error)
    return f"{description}. {reason}" if reason and subject.recovered_at is None else description


def format_user_action(notice: Notification) -> list[str]:
    """Return lines on who acknowledged an open incident, and that or the closing person's note."""
    incident, note = notice.incident, format_note(notice)
    lines = [f"Note: {note}"] if note else []
    if not incident.open or incident.acknowledged_at is None:
        return lines
    by, at = incident.acknowledged_by, format_time(incident.acknowledged_at, notice)
    return [f"{add_person('Acknowledged', by)}{',' if by else ''} {at}", *lines]


def format_note(notice: Notification) -> str:
    """Return the note of the person who acknowledged an open incident, or closed a closed one."""
    incident = notice.incident
    note = incident.acknowledged_note if incident.open else incident.closed_note
    return truncate(one_line(mask_credentials_cached(note)), _MAX_NOTE)
