"""The query of a ping URL, in which the clients of other products state a run's result."""

import re
from typing import NamedTuple
from urllib.parse import unquote_plus

from tocsin.domain.monitors.state import ReportStatus

_FAILURES = (
    "down error errors errored err fail fails failed failing failure fatal critical crash crashed "
    "aborted killed timeout timed_out false ko nok unhealthy unsuccessful"
)
_SUCCESSES = (
    "up ok okay complete completed success successful succeed succeeded done pass passed true "
    "healthy"
)
_STATUS_OF_WORD = {
    **dict.fromkeys(_FAILURES.split(), ReportStatus.FAILED),
    **dict.fromkeys(_SUCCESSES.split(), ReportStatus.SUCCEEDED),
    **dict.fromkeys(("in_progress", "run"), ReportStatus.STARTED),
}
_NUMBER = re.compile(r"[-+]?[0-9]+(?:\.[0-9]+)?")
_WORST_FIRST = (
    ReportStatus.FAILED,
    ReportStatus.ENDED,
    ReportStatus.STARTED,
    ReportStatus.SUCCEEDED,
)
_MAX_QUOTED = 40


class PingQuery(NamedTuple):
    """What a query says."""

    run: str = ""
    create: str | None = None
    status: ReportStatus | None = None
    """The worst result in ``status`` and ``state``. An unknown word gives ``ENDED``."""
    unknown_word: str = ""
    """The parameter that gives the status ``ENDED``, such as ``status=partial``."""
    message: str = ""
    has_other_parameters: bool = False


NO_QUERY = PingQuery()


def parse_query(query: bytes) -> PingQuery:
    """Parse a query string of any length."""
    first: dict[str, str] = {}
    stated: dict[ReportStatus, str] = {}
    messages = []
    for pair in query.decode("latin-1").split("&"):
        name, value = map(unquote_plus, pair.partition("=")[::2])
        if name in {"msg", "message"}:
            messages.append(value)
        elif name.lower() in {"status", "state"} and (word := value.strip()):
            stated.setdefault(_read_status(word), f"{name}={word[:_MAX_QUOTED]}")
        else:
            first.setdefault(name, value)
    status = min(stated, key=_WORST_FIRST.index, default=None)
    return PingQuery(
        run=first.pop("rid", ""),
        create=first.pop("create", None),
        status=status,
        unknown_word=stated[status] if status is ReportStatus.ENDED else "",
        message="\n".join(filter(None, messages)),
        has_other_parameters=bool(first),
    )


def _read_status(word: str) -> ReportStatus:
    """Read a word, an exit status or an HTTP status."""
    if _NUMBER.fullmatch(word):
        number = float(word)
        is_success = number == 0 or 200 <= number < 300
        return ReportStatus.SUCCEEDED if is_success else ReportStatus.FAILED
    return _STATUS_OF_WORD.get(word.lower(), ReportStatus.ENDED)
