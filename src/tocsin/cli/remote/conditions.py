"""Fetches jobs and monitors with the reason for their health, for a person at a terminal."""

import sys
from collections.abc import Callable, Iterator, Mapping
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, TypeAlias

from rich.text import Text

from tocsin.cli.common.times import now_ms
from tocsin.cli.display.condition import read_condition
from tocsin.cli.display.empty_lists import describe_empty_list
from tocsin.cli.display.output import Item, ListTable, print_note
from tocsin.cli.remote.api import connect
from tocsin.domain.jobs.health import UNHEALTHY

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

FIRST_NOTE = "the first {}; --all shows all"

CellFormatter: TypeAlias = Callable[[Item, int], str | Text]

_INCLUDE = {"jobs": "health", "monitors": "condition"}


def list_by_health(
    server: str,
    collection: str,
    params: Mapping[str, Any],
    columns: Mapping[str, CellFormatter],
    *,
    limit: int | None,
) -> bool:
    """Print jobs or monitors with their health first, and the unhealthy ones at the top.

    ``columns`` are the schedule, the next run and the last one, in this order.
    Returns ``False``, and prints nothing, for a script.
    """
    if not sys.stdout.isatty():
        return False
    with connect(server) as client:
        found = list(islice(_fetch(client, collection, params, limit), limit))
    rows = [(item, condition) for item in found if (condition := read_condition(item))]
    if not params.get("sort"):
        rows.sort(key=lambda row: not row[1].is_troubled)
    schedule, upcoming, last = columns
    table = ListTable(
        "HEALTH", "NAME", *columns, "CAUSE",
        flexible=("SCHEDULE", "HEALTH", "NAME"), spare=(last, schedule, upcoming), below="CAUSE",
    )  # fmt: skip
    now = now_ms()
    for item, condition in rows:
        cells = [format_cell(item, now) for format_cell in columns.values()]
        table.add(condition.format_label(), item["name"], *cells, condition.format_cause())
    table.print(describe_empty_list(collection, params))
    if len(rows) == limit:
        print_note(FIRST_NOTE.format(limit))
    return True


def _fetch(
    client: Client, collection: str, params: Mapping[str, Any], limit: int | None
) -> Iterator[Item]:
    def pages(**changes: Any) -> Iterator[Item]:
        query = {**params, "include": _INCLUDE[collection], **changes}
        return client.pages(f"/{collection}", limit=limit, **query)

    if params.get("sort") or params.get("health"):
        return pages(sort=params.get("sort") or "health")
    first = {item["id"]: item for item in pages(health=list(map(str, UNHEALTHY)), sort="health")}
    return chain(first.values(), (item for item in pages() if item["id"] not in first))


def get_with_condition(client: Client, path: str) -> dict[str, Any]:
    """Fetch a job or monitor; at a terminal also its condition, and its incidents' messages."""
    if not sys.stdout.isatty():
        plain: dict[str, Any] = client.get(path)
        return plain
    item: dict[str, Any] = client.get(path, include=_INCLUDE[path.split("/")[1]])
    condition = read_condition(item)
    if condition is not None and condition.is_troubled:
        own = client.get("/incidents", open=True, subject=item["id"])["items"]
        numbers = {incident["number"] for incident in own}
        others = {warning["incident"] for warning in condition.warnings} - numbers
        own += [client.get(f"/incidents/{number}") for number in sorted(others)]
        for incident in own:
            sent = client.get(f"/incidents/{incident['number']}/deliveries")
            incident["deliveries"] = sent["items"]
        item["open_incidents"] = own
    return item
