"""Arguments that name monitors, with shell completion from the server."""

from typing import Annotated, TypeAlias

import typer

from tocsin.cli.remote.completion import search_completer

DURATIONS = (
    *("grace", "longest_run", "shortest_run", "stale_after", "early", "clock_change_grace"),
    *("outage_after", "outage_wait", "reopen_within", "reopen_quiet", "retention"),
)
"""The monitor fields that hold durations."""

complete_monitor_names = search_completer("/monitors")


MonitorRef: TypeAlias = Annotated[
    str,
    typer.Argument(
        metavar="MONITOR", help="Name or id of the monitor.", autocompletion=complete_monitor_names
    ),
]

_MANY = typer.Argument(
    metavar="MONITOR...", help="Names or ids of monitors.", autocompletion=complete_monitor_names
)
MonitorRefs: TypeAlias = Annotated[list[str], _MANY]
OptionalMonitorRefs: TypeAlias = Annotated[list[str] | None, _MANY]
