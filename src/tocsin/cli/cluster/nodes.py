"""The ``tocsin nodes`` command, which lists the cluster's nodes with their leases and load."""

from collections.abc import Mapping
from typing import Any

from rich.text import Text

from tocsin.cli.common.groups import create_command_group
from tocsin.cli.common.parameters import DEFAULT_SERVER, AsJson, Server
from tocsin.cli.common.times import format_time_span
from tocsin.cli.display.output import (
    ListTable,
    format_state,
    print_json_lines,
    print_note,
)
from tocsin.cli.remote.api import call_api

app = create_command_group("Inspect the nodes of the cluster.")


@app.command("list")
def list_nodes(server: Server = DEFAULT_SERVER, as_json: AsJson = False) -> None:
    """List the nodes with their leases and load."""
    nodes = call_api(server, "GET", "/cluster").get("nodes") or []
    if as_json:
        print_json_lines(nodes)
        return
    is_mixed = len({node.get("format") for node in nodes}) > 1
    table = ListTable(
        *("NAME", "STATE", "LEASE ENDS", "IN FLIGHT", "RUNS", "CLOCK"),
        *("VERSION", "FORMAT", "UPTIME", "ADDRESS"),
        flexible=("ADDRESS", "NAME"),
        spare=("UPTIME", "CLOCK", "RUNS", "IN FLIGHT")
        if is_mixed
        else ("FORMAT", "VERSION", "UPTIME", "CLOCK"),
        right=("IN FLIGHT", "RUNS", "CLOCK", "FORMAT", "UPTIME"),
    )
    lapsed = 0
    for node in nodes:
        lease, load = node.get("lease") or {}, node.get("load") or {}
        state = str(lease.get("state") or "unknown")
        if state == "lapsed":
            lapsed += 1
        table.add(
            Text(str(node.get("name")), style="bold" if node.get("this") else ""),
            format_state(state),
            _format_lease_end(lease),
            _format_load(load, "in_flight"),
            _format_load(load, "held"),
            _format_clock_offset(node.get("clock_offset_ms")),
            str(node.get("version") or ""),
            str(node.get("format") or ""),
            format_time_span(node.get("uptime_ms") or 0),
            str(node.get("address") or ""),
        )
    table.print("no node is healthy: no job runs")
    if lapsed:
        print_note(
            f"{lapsed} unreachable: other nodes take over such a node's runs within "
            "seconds, unless it renews its lease first"
        )


def _format_lease_end(lease: Mapping[str, Any]) -> str:
    """Format a node lease's expiry relative to now, such as ``in 4.6s`` or ``12s ago``."""
    remaining = lease.get("remaining_ms")
    if not isinstance(remaining, int):
        return ""
    # Leases last only seconds, so show tenths of a second.
    span = (
        f"{abs(remaining) / 1_000:.1f}s" if abs(remaining) < 10_000 else format_time_span(remaining)
    )
    return f"in {span}" if remaining >= 0 else f"{span} ago"


def _format_load(load: Mapping[str, Any], name: str) -> str:
    """Format a node's current load and its limit as ``12/1,000``; empty if it reports none."""
    level, limit = load.get(name), load.get(f"max_{name}")
    if not isinstance(level, int):
        return ""
    return f"{level:,}/{limit:,}" if isinstance(limit, int) else f"{level:,}"


def _format_clock_offset(offset: Any) -> str:
    """Format a clock offset: ``+3 ms``."""
    if not isinstance(offset, int | float):
        return ""
    return f"{f'{offset:+,.1f}'.removesuffix('.0')} ms"
