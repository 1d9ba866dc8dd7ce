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
_SUCCESSFUL_NUMBERS = frozenset({0, *range(200, 209), 226})
"""The exit status 0, and the HTTP statuses of success. Others, such as 255, are exit statuses."""
_RESULT_PARAMETERS = frozenset({"status", "state", "status_code", "exit_code"})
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
    """The worst result that a parameter states. An unknown word gives ``ENDED``."""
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
        elif name.lower() in _RESULT_PARAMETERS and (word := value.strip()):
            stated.setdefault(_read_status(name.lower(), word), f"{name}={word[:_MAX_QUOTED]}")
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


def _read_status(parameter: str, word: str) -> ReportStatus:
    """Read a word, an exit status or an HTTP status. In ``exit_code``, only 0 is a success."""
    is_exit_code = parameter == "exit_code"
    if _NUMBER.fullmatch(word):
        is_success = float(word) in ({0} if is_exit_code else _SUCCESSFUL_NUMBERS)
        is_success &= word != "000"  # The HTTP status that curl prints if it gets no response.
        return ReportStatus.SUCCEEDED if is_success else ReportStatus.FAILED
    status = _STATUS_OF_WORD.get(word.lower(), ReportStatus.ENDED)
    return ReportStatus.ENDED if is_exit_code and status is not ReportStatus.FAILED else status
