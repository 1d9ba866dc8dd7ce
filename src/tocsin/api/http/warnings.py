"""The ``Tocsin-Warning`` response header, for effects of a request that its sender may not expect.

Routes reject unknown input, unless released clients rely on it being accepted. Those warn instead.
"""

import json
from collections.abc import Iterable, Sequence

from starlette.requests import Request
from starlette.responses import Response

HEADER = "Tocsin-Warning"
MAX_NAMED = 10
MAX_NAME_LENGTH = 60

_FIELDS = "tocsin.ignored_fields"
_WARNINGS = "tocsin.warnings"


def warn(request: Request, *texts: str) -> None:
    """Add warnings to the response. Client input must go through ``quote_names``."""
    request.scope.setdefault(_WARNINGS, []).extend(texts)


def quote_names(names: Sequence[str]) -> str:
    """List the first few names, in a form that is safe in a header."""
    # JSON escapes whatever a header cannot hold.
    listed = ", ".join(json.dumps(name[:MAX_NAME_LENGTH]) for name in names[:MAX_NAMED])
    more = f" and {len(names) - MAX_NAMED} more" if len(names) > MAX_NAMED else ""
    return listed + more


def ignore_fields(request: Request, names: Iterable[str]) -> set[str]:
    """Have the response name body fields as ignored; return the set of all that it will name."""
    ignored: set[str] = request.scope.setdefault(_FIELDS, set())
    ignored.update(names)
    return ignored


def add_warning_header(request: Request, response: Response) -> None:
    """Put the request's warnings, if it has any, into the response."""
    warnings: list[str] = request.scope.get(_WARNINGS, [])
    if names := sorted(request.scope.get(_FIELDS, ())):
        warnings = [f"ignored in the body: {quote_names(names)}", *warnings]
    if warnings:
        response.headers[HEADER] = "; ".join(warnings)
