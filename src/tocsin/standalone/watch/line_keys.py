"""The keys of crontab lines, which name their monitors."""

from __future__ import annotations

import re
from collections.abc import Container, Sequence
from itertools import count
from typing import NamedTuple

from tocsin.standalone.cron.commands import find_program
from tocsin.standalone.cron.launchers import Job, find_job
from tocsin.standalone.cron.lines import CronLine
from tocsin.standalone.cron.refusals import find_uid

_UNKNOWN = "unknown.command"

_SAME_LINE = (
    ("command", "when", "label"),
    ("command", "when"),
    ("command", "label"),
    ("command",),
    ("job", "label", "when"),
    ("job", "label"),
    ("job", "when"),
    ("job",),
)
"""What a line can have in common with an earlier line of its user, from the best evidence down."""


class _Record(NamedTuple):
    """The line that a key had last, as the state has it. Version 0.5.0 saved the first three."""

    stem: str
    """The user and the program, by which that version finds the line after a rollback."""
    command: str
    when: str
    label: str = ""
    job: str = ""


def assign_keys(lines: Sequence[CronLine], known: dict[str, list[str]]) -> list[str]:
    """Return each line's key. ``known`` has the line that each key had last, and is updated.

    A deployment may change a line's arguments, schedule or position, and must not change its key.
    Another job must never inherit a key, because its successes would hide that the first is gone.
    So a line gets a new key if its user, program, subcommand or image changes, or if its arguments
    change and its comment is replaced at the same time.
    """
    jobs = list(map(find_line_job, lines))
    wanted = [
        _Record(_find_stem(line), line.command, line.when, line.label, " ".join(job))
        for line, job in zip(lines, jobs)
    ]
    keys, free = [""] * len(lines), {key: _read_record(saved) for key, saved in known.items()}
    for compared in _SAME_LINE:
        candidates: dict[object, list[str]] = {}
        for key, old in free.items():
            candidates.setdefault(_select(old, compared), []).append(key)
        for index, new in enumerate(wanted):
            for key in () if keys[index] else candidates.get(_select(new, compared), ()):
                if key in free and ("command" in compared or not _has_other_label(free[key], new)):
                    keys[index] = key
                    del free[key]
                    break
    for index, new in enumerate(wanted):
        name = ".".join(
            filter(None, [new.stem.partition(".")[0], name_job(jobs[index], new.label)])
        )
        keys[index] = keys[index] or find_free_name(name, known)
        known[keys[index]] = list(new)
    return keys


def find_line_job(line: CronLine) -> Job:
    """Return what a line runs. If its user is missing, any of its words may be a password."""
    return Job("command") if find_uid(line.user) is None else find_job(line.command, line.settings)


def name_job(job: Job, label: str) -> str:
    """Return what a line is called, without its host and user. ``runner adopt`` uses it too."""
    words = [_to_name(job.program, 28), _to_name(job.subcommand, 40)]
    return _to_name(label, 48) or ".".join(filter(None, words))


def find_free_name(name: str, taken: Container[str]) -> str:
    """Return a name, with a number if it is taken."""
    names = (f"{name}-{number}" if number > 1 else name for number in count(1))
    return next(name for name in names if name not in taken)


def _read_record(saved: list[str]) -> _Record:
    record = _Record(*saved)
    return record if record.job else record._replace(job=" ".join(find_job(record.command, {})))


def _select(record: _Record, fields: Sequence[str]) -> tuple[str, ...]:
    return record.stem.partition(".")[0], *(getattr(record, name) for name in fields)


def _has_other_label(old: _Record, new: _Record) -> bool:
    return bool(old.label and new.label) and old.label != new.label


def _find_stem(line: CronLine) -> str:
    if find_uid(line.user) is None:
        return _UNKNOWN
    return f"{_to_name(line.user, 28)}.{_to_name(find_program(line.command), 28)}"


def _to_name(text: str, length: int) -> str:
    return re.sub(r"[^a-z0-9_]+", "-", text.lower())[:length].strip("-_")
