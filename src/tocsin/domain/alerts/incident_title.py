"""Which subjects an incident's title names. All views use this, so that they count alike."""

from collections.abc import Sequence

from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.kinds import kind_of

MAX_NAMES = 3


def split_waiting(subjects: Sequence[Subject]) -> tuple[list[Subject], list[Subject]]:
    """Separate the subjects that have failed themselves from the jobs that wait for one of them.

    The first subject is never among the waiting ones.
    """
    ids = {subject.id for subject in subjects}
    failed, waiting = list(subjects[:1]), list[Subject]()
    for subject in subjects[1:]:
        (waiting if ids & find_awaited(subject) else failed).append(subject)
    return failed, waiting


def find_awaited(subject: Subject) -> set[str]:
    """Return the ids of the parents that a job's run waits for, or has waited for in vain."""
    return set(subject.caused_by) if subject.kind is SubjectKind.JOB else set()


def find_shared_host(subjects: Sequence[Subject]) -> str | None:
    """Return the host on which several jobs have failed, if nothing else has failed itself."""
    failed, _ = split_waiting(subjects)
    hosts = {
        subject.host if subject.kind is SubjectKind.JOB and kind_of(subject).is_failure else None
        for subject in failed
    }
    return hosts.pop() if len(failed) > 1 and len(hosts) == 1 else None
