"""The only place that reads Tocsin's own sentences.

Stored errors and the reports of hosts have a sentence where a typed value would serve better. These
patterns describe what has been stored, so they must not change with today's wording.
"""

import re
from collections.abc import Callable

from tocsin.domain.alerts.incident import Awaited, SubjectKind

_PARENT = r"(the monitor )?([a-z0-9][a-z0-9._-]{0,100})"
_PARENTS = rf"(?!its (?:parents|turn)\b){_PARENT}(?:(?:, | and ){_PARENT})*"
_NAMED_PARENT = re.compile(rf"(?:^|(?<=, )|(?<= and )){_PARENT}")
_NEEDED = re.compile(rf"(?<=[Ii]t needs ){_PARENTS}(?= first\.| to do that period first|$)")
_AWAITED = re.compile(rf"(?:(?<=[Ww]aiting for )|(?<=waits for )){_PARENTS}")

_STATUS = re.compile(
    r"(exit status -?\d+|killed by (?:signal )?\w+|the service failed with the result [\w-]+)"
    r"(?: \(\w+\))?(?:: |$)"
)


def is_about_estimate(error: str | None) -> bool:
    """Whether the error of an overrun says that its time limit was learned from earlier runs."""
    return (error or "").startswith("The run is taking longer than usual")


def read_parents(text: str, *, is_wait: bool) -> list[Awaited]:
    """Return the parents that a text names, without their ids.

    ``is_wait`` says that the text is about a wait for parents, and not for a pool or a worker.
    """
    lists = [*_NEEDED.finditer(text), *(_AWAITED.finditer(text) if is_wait else ())]
    return [
        Awaited(SubjectKind.MONITOR if named[1] else SubjectKind.JOB, "", name)
        for names in lists
        for named in _NAMED_PARENT.finditer(names[0])
        if (name := named[2].rstrip("."))
    ]


def replace_in_lists(text: str, replace_names: Callable[[str], str]) -> str:
    """Change only the lists of parents in a text, and not an ordinary word that equals a name."""
    for lists in (_NEEDED, _AWAITED):
        text = lists.sub(lambda names: replace_names(names[0]), text)
    return text


def split_status(error: str) -> tuple[str, str]:
    """Split a reported error into how its program ended, if it begins with that, and the rest."""
    status = _STATUS.match(error)
    return (status[1], error[status.end() :]) if status else ("", error)


def split_no_result(text: str) -> tuple[str, str]:
    """Split a monitor's ``no_result`` into how its run ended, and what the report said of that."""
    outcome, _, detail = text.partition(": ")
    return outcome, detail
