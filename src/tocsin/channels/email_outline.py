"""What the text and the HTML of an email say about an incident with several subjects."""

from typing import Final, NamedTuple

from tocsin.channels import alert_body, texts
from tocsin.channels.subject_groups import SubjectGroup, group_subjects
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.wording.phrases import format_namespace_option

MAX_SUBJECTS: Final = 50
MAX_ERROR: Final = 500
MAX_OUTPUT: Final = 2_000


class EmailOutline(NamedTuple):
    """The parts of the email in their order. The links follow ``causes``."""

    causes: list[tuple[str, str]]
    """The worst subject's error and an excerpt of output, each after its label."""
    actions: list[str]
    """Who has taken care of the incident, and how to make up for its runs."""
    groups: list[SubjectGroup]
    notes: list[str]


def outline_email(notice: Notification) -> EmailOutline:
    """Put the cause first, so that it is on a phone's first screen however many jobs fail."""
    down = texts.list_failing_subjects(notice)
    errors = [texts.error_text(subject, notice) for subject in down]
    is_shared = len(set(errors)) == 1
    causes = []
    if errors and errors[0]:
        label = "Error" if is_shared else f"Error{texts.format_of_subject(down[0], notice)}"
        causes.append((label, texts.truncate(errors[0], MAX_ERROR)))
    shown = alert_body.list_subjects_with_output(notice)
    causes += (
        alert_body.format_output_excerpt(own, notice, MAX_OUTPUT // len(shown)) for own in shown
    )
    subjects, omitted = texts.subjects_to_list(notice, MAX_SUBJECTS)
    error = 0 if is_shared else MAX_ERROR
    return EmailOutline(
        causes=causes,
        actions=[*alert_body.format_user_action(notice), *_advise_retry(notice)],
        groups=group_subjects(subjects, notice, error=error, size=MAX_SUBJECTS),
        notes=[
            *([f"and {omitted:,} more"] if omitted else []),
            *alert_body.format_context(notice),
            *alert_body.format_channel_errors(notice),
        ],
    )


def _advise_retry(notice: Notification) -> list[str]:
    incident = notice.incident
    has_lost_runs = any(
        subject.kind is SubjectKind.JOB and subject.trouble in {AlertType.FAILED, AlertType.MISSED}
        for subject in texts.list_failing_subjects(notice)
    )
    # A combined message is about several incidents, and has no number to retry.
    if not has_lost_runs or notice.combined:
        return []
    scope = format_namespace_option(incident.namespace)
    # A retry also repeats the failed runs of jobs that have recovered since, so those count too.
    if any(subject.needs_check for subject in incident.subjects):
        return [f"Some calls may have worked. Check `tocsin undone{scope}` before you repeat any."]
    command = f"tocsin incidents retry {incident.number}{scope}"
    return [f"When the cause is fixed, retry the runs with `{command}`."]
