"""Why a server that responds is not ready, from its ``/readyz``."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from tocsin.domain.doctor_findings import Finding
from tocsin.domain.errors import NO_LEADER

if TYPE_CHECKING:
    import httpx

_MEANINGS = {
    "cluster": (
        "cannot work with its cluster",
        "start the other nodes, and check the network and the log of each",
    ),
    "store": (
        "cannot reach its database, or cannot write to it",
        "check the database; `tocsin doctor --local` on the server's machine examines it",
    ),
}
"""What a failed check means, and its remedy. Each makes the checks after it fail too."""


def read_readiness(response: httpx.Response) -> dict[str, Any]:
    """Return the body of ``/readyz``; empty if a proxy or another program has responded."""
    try:
        body = response.json()
    except ValueError:
        return {}
    return body if isinstance(body, dict) and "checks" in body else {}


def explain_unready(readiness: Mapping[str, Any]) -> Finding | None:
    """Name the first cause for which the server is not ready, if there is one."""
    checks = readiness.get("checks", ())
    failed = {check["name"]: check["detail"] for check in checks if not check["ok"]}
    if not failed:
        return None
    name = next(name for name in (*_MEANINGS, *failed) if name in failed)
    meaning, remedy = _MEANINGS.get(name, ("is not ready", "look at the server's log"))
    detail = failed[name]
    if NO_LEADER in detail:
        meaning = "its cluster has no majority"
        detail = detail.partition(NO_LEADER)[2].lstrip("; ")
    problem = ": ".join(filter(None, (f"The server runs, but {meaning}", detail)))
    return Finding(code=name, problem=problem, remedy=remedy)
