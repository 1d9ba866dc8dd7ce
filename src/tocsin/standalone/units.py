"""Reading systemd's units."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from tocsin.standalone.runner.failure import run_program

RUN_PROPERTIES = (
    "Type,InvocationID,ActiveState,SubState,Result,ExecMainCode,ExecMainStatus,LogLevelMax,"
    "SuccessExitStatus"
)


def show_units(
    names: Collection[str], properties: str, scope: str = "--system"
) -> dict[str, dict[str, str]]:
    """Return the properties of units, by name. A repeated property has one line for each value."""
    command = ("systemctl", scope, "show", "--all", f"--property=Id,{properties}", "--", *names)
    units = {}
    for block in run_program(*command).split("\n\n") if names else ():
        unit = dict.fromkeys(["Id", *properties.split(",")], "")
        for name, _, value in (line.partition("=") for line in block.splitlines()):
            unit[name] = f"{unit.get(name, '')}\n{value}".strip()
        units[unit["Id"]] = unit
    return {name: unit for name, unit in units.items() if name}


def has_ended(service: Mapping[str, str]) -> bool:
    """Whether a service's last run is over."""
    return service["ActiveState"] in {"inactive", "failed"} or service["SubState"] == "exited"


def was_killed(service: Mapping[str, str]) -> bool:
    """Whether a signal ended a service's main process."""
    return service["ExecMainCode"] in {"2", "3"}


def find_failure(service: Mapping[str, str]) -> str:
    """Return why a service's last run failed. To systemd, death by TERM can be a success."""
    is_killed = was_killed(service)
    allows_signals = re.search("[A-Z]", service["SuccessExitStatus"])
    if service["Result"] in {"success", "exec-condition"} and (allows_signals or not is_killed):
        return ""
    return describe_failure(service["Result"], service["ExecMainStatus"], is_killed=is_killed)


def describe_failure(result: str, status: str, *, is_killed: bool) -> str:
    """Describe a service's result, and the status of the process that failed."""
    if result in {"success", "exit-code", "signal", "core-dump"} and status not in {"", "0"}:
        return f"killed by signal {status}" if is_killed else f"exit status {status}"
    return f"the service failed with the result {result}"
