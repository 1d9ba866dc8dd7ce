"""The folding of jobs and monitors that have the same problem into one line of a message."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from tocsin.channels import texts
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.instant import Millis


class SubjectGroup(NamedTuple):
    """Jobs and monitors that share a line, with the parts of that line as plain text."""

    subjects: Sequence[Subject]
    names: str
    status: str
    error: str
    times: tuple[Millis, ...]
    """When the first and the last of them failed or recovered, as far as ``status`` says it."""


def group_subjects(
    subjects: Iterable[Subject], notice: Notification, *, error: int, size: int
) -> list[SubjectGroup]:
    """Group up to ``size`` subjects whose lines differ only in when they failed or recovered.

    ``error`` limits the length of each error; 0 omits them.
    """
    found: dict[tuple[str, str], list[Subject]] = {}
    for subject in subjects:
        timeless = replace(subject, since=0, recovered_at=None if subject.is_down else 0)
        reason = texts.one_line(texts.error_text(subject, notice)) if subject.is_down else ""
        line = texts.describe_subject_status(timeless, notice), texts.truncate(reason, error)
        found.setdefault(line, []).append(subject)
    return [
        _describe_group(similar[start : start + size], reason, notice)
        for (_, reason), similar in found.items()
        for start in range(0, len(similar), size)
    ]


def _describe_group(similar: Sequence[Subject], error: str, notice: Notification) -> SubjectGroup:
    first, last = min(similar, key=_changed_at), max(map(_changed_at, similar))
    status, times = texts.describe_subject_status(first, notice), [_changed_at(first)]
    if any(texts.describe_subject_status(subject, notice) != status for subject in similar):
        status += f" (first of {len(similar)}; last {texts.format_time(last, notice)})"
        times.append(last)
    names = ", ".join(map(texts.format_subject_name, similar))
    return SubjectGroup(similar, names, status, error, tuple(times))


def _changed_at(subject: Subject) -> Millis:
    return subject.recovered_at or subject.since
