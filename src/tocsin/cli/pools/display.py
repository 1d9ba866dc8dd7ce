"""Terminal output for pools."""

from collections.abc import Mapping, Sequence
from typing import Any

from rich.text import Text

from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import DetailView, ListTable, console


def format_limits(pool: Mapping[str, Any]) -> str:
    """Summarize a pool's limits: ``2 at a time, 10/second``."""
    concurrency = pool["concurrency"]
    parts = [] if concurrency is None else [f"{concurrency} at a time" if concurrency else "paused"]
    if pool["rate"]:
        parts.append(pool["rate"])
    if pool["burst"]:
        parts.append(f"burst {pool['burst']}")
    return ", ".join(parts)


def _format_state(pool: Mapping[str, Any], now: int) -> str:
    """Say why a pool starts nothing, whatever its limits; empty if they alone apply."""
    if pool.get("paused"):
        return "paused"
    until = pool.get("held_until")
    return f"held back by Retry-After, resumes {format_relative_time(until, now)}" if until else ""


def print_pools(pools: Sequence[Mapping[str, Any]]) -> None:
    """Print a table of pools."""
    now = now_ms()
    table = ListTable(
        "NAME",
        "STATE",
        "LIMITS",
        "RUNNING",
        "WAITING",
        "WAITING SINCE",
        flexible=("NAME", "LIMITS"),
        right=("RUNNING", "WAITING"),
    )
    for pool in pools:
        since = format_relative_time(pool["waiting_since"], now) if pool["waiting"] else ""
        paused = pool.get("paused") or pool["concurrency"] == 0
        state = "paused" if paused else "throttled" if pool.get("held_until") else "active"
        counts = str(pool["running"]), str(pool["waiting"])
        table.add(pool["name"], state, format_limits(pool), *counts, since)
    table.print("no pools; create one with 'tocsin pools set NAME --concurrency 1'")


def print_pool(pool: Mapping[str, Any], queue: Mapping[str, Any]) -> None:
    """Print a pool's limits, and the executions that are running in it or waiting for it."""
    out, now = console(), now_ms()
    out.print(Text(pool["name"], style="bold"))
    if pool["description"]:
        out.print(Text(pool["description"]))
    out.print()
    details = DetailView()
    if state := _format_state(pool, now):
        details.add("State", state)
    details.add_pause(pool, now)
    details.add("Limits", format_limits(pool))
    details.add("Incident", f"after a wait of {pool['max_wait']}")
    if pool.get("expire_after"):
        details.add("Expiry", f"after a wait of {pool['expire_after']}")
    details.add("Running", str(pool["running"]))
    details.add("Waiting", str(pool["waiting"]))
    details.print()
    if not (queue["running"] or queue["waiting"]):
        return
    out.print()
    table = ListTable("STATE", "JOB", "SINCE", "RUN", flexible=("JOB",))
    for state in ("running", "waiting"):
        for entry in queue[state]:
            since = format_relative_time(entry["since"], now)
            table.add(state, entry["job_name"], since, entry["execution_id"])
    table.print()
