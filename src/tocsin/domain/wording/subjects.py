"""The words for a job, monitor or component within an incident, and for those that wait."""

from collections.abc import Callable, Sequence

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_title import MAX_NAMES, find_shared_host, split_waiting
from tocsin.domain.components.problem import WORK_DROPPED, find_problem_kind, format_title
from tocsin.domain.wording.alert_types import AlertWords, describe_problem, get_alert_words
from tocsin.domain.wording.phrases import At, Elapsed, Phrase, join_names, list_names

_MAX_WAITING = 3


def get_subject_words(subject: Subject) -> AlertWords:
    """Return the words for a subject's alert."""
    return get_alert_words(subject.trouble, is_longer_than_usual=subject.is_longer_than_usual)


def describe_failure(subject: Subject) -> Phrase:
    """Say how a subject failed, even if it has recovered since."""
    if subject.kind is SubjectKind.COMPONENT:
        return ("since ", At(subject.since))
    if subject.outage_end is not None:
        label = get_alert_words(AlertType.SILENT).label
        return (f"{label}, from ", At(subject.since), " to ", At(subject.outage_end))
    words = get_subject_words(subject)
    return describe_problem(words, subject.since, subject.count, subject.missed_since)


def describe_subject(
    subject: Subject, *, host_stopped: bool = False, clean_name: Callable[[str], str] = str
) -> Phrase:
    """Say since when a subject is down, or how its alert ended. No parent is named."""
    if (at := subject.recovered_at) is None:
        return describe_failure(subject)
    if subject.set_aside:
        is_warning = (
            subject.trouble is AlertType.UNPROVEN or is_undone_work(subject) or host_stopped
        )
        end = "has another problem" if subject.is_superseded else "no longer expected"
        return ("this warning ended " if is_warning else f"{end} since ", At(at))
    what = "resolved" if subject.kind is SubjectKind.COMPONENT else "recovered"
    if subject.marked_by:
        what = f"marked as done by {clean_name(subject.marked_by)},"
    return (f"{what} ", At(at), ", after ", Elapsed(at - subject.since))


def is_undone_work(subject: Subject) -> bool:
    """Whether a subject is the warning about undone work, which ends whether or not it is done."""
    return find_problem_kind(subject) is WORK_DROPPED


def describe_waiting(names: Sequence[str], more: int = 0) -> str:
    """Say which jobs wait for a trouble; empty if none does."""
    verb = "wait" if more or len(names) > 1 else "waits"
    shown = join_names(names[:_MAX_WAITING], more + len(names[_MAX_WAITING:]))
    return f"{shown} {verb} for it" if names else ""


def format_incident_title(subjects: Sequence[Subject], total: int) -> str:
    """Name the first of ``total`` subjects, without the jobs that only wait for them."""
    failed, waiting = split_waiting(subjects)
    named = failed[:1] if failed[0].kind is SubjectKind.COMPONENT else failed[:MAX_NAMES]
    names = [format_title(subject) or subject.name for subject in named]
    more = max(0, total - len(waiting) - len(named))
    return add_host(list_names(names, more), find_shared_host(subjects))


def add_host(title: str, host: str | None) -> str:
    """Add the host of a shared outage to its title."""
    return f"{title} on {host}" if host else title
