"""Sending the schedules of the runner's files to the server, which maintains a job for each."""

from __future__ import annotations

import math
import time
from collections.abc import Mapping
from typing import Any

from tocsin.standalone.runner.files import ConfigFiles
from tocsin.standalone.runner.log import log
from tocsin.standalone.timezone import lacks_timezone, system_timezone

REPEAT_INTERVAL = 300.0
"""Seconds after which unchanged schedules are sent again, in case the server has lost a change."""

RETRY_INTERVAL = 30.0
"""Seconds after which refused schedules are sent again: a missing pool may exist by then."""

MAX_FAILURES = 3
"""Failed polls with schedules, between others that succeed, until that is reported."""


def read_schedules(files: ConfigFiles) -> dict[str, dict[str, Any]]:
    """Return each scheduled command's job fields. The default time zone is the host's."""
    commands = files.config.commands
    jobs = {name: dict(command.job) for name, command in commands.items() if command.has_job}
    zone = {"timezone": name} if jobs and (name := system_timezone()) else {}
    for job in jobs.values():
        if "schedule" in job and _takes_zone(job["schedule"]):
            job["schedule"] = {**zone, **job["schedule"]}
    return jobs


def describe_refusals(files: ConfigFiles, response: Mapping[str, Any]) -> list[str]:
    """Return a line for each problem that the server found, with the file and the key."""
    if "schedule_errors" not in response:
        return ["the server is too old to take schedules from a runner's files; upgrade it"]
    lines = []
    for error in response["schedule_errors"]:
        line = error["message"]
        if command := error["command"]:
            key = f"commands.{command}.{error['field'].removeprefix('target.')}".rstrip(".")
            line = f"{files.locate(command)}: {key}: {line}"
        lines.append(line)
    return lines


def _takes_zone(schedule: Mapping[str, Any]) -> bool:
    return "oncalendar" not in schedule or lacks_timezone(str(schedule["oncalendar"]))


class ScheduleSender:
    """Decides which polls carry the schedules, and keeps what the server refused."""

    def __init__(self, files: ConfigFiles) -> None:
        self._files = files
        self._seen = files.config
        self._allowed = False
        self._due_at = 0.0
        self._failures = 0
        self._disconnected = False
        self.errors: list[str] = []

    def add_to(self, poll: dict[str, Any]) -> None:
        """Add the schedules to a poll if they are due, or else make the poll end when they are."""
        files, now = self._files, time.monotonic()
        poll["allow_schedules"] = self._allowed
        if self._seen is not files.config:
            self._seen, self._due_at = files.config, 0.0
        remaining = self._due_at - now
        if remaining > 0 or self._disconnected:
            poll["wait"] = min(poll["wait"], max(0.0, remaining))
            return
        poll.update(schedules=read_schedules(files), retire_others=True, wait=0)

    def on_response(self, poll: Mapping[str, Any], response: Mapping[str, Any]) -> None:
        """Take note of the server's response to a poll."""
        allowed = bool(response.get("allow_schedules"))
        if "schedules" in poll:
            self._failures = 0
            relevant = poll["schedules"] or "schedule_errors" in response
            self._set_errors(describe_refusals(self._files, response) if relevant else [])
            delay = RETRY_INTERVAL if self.errors else REPEAT_INTERVAL if allowed else math.inf
            self._due_at = 0.0 if response.get("schedules_pending") else time.monotonic() + delay
        elif allowed != self._allowed:
            self._due_at = 0.0
        self._allowed, self._disconnected = allowed, False

    def on_failure(self, poll: Mapping[str, Any], reason: str) -> None:
        """Send the schedules after the next poll that succeeds: the server may have been restored.

        That poll goes without them, so that schedules which a proxy rejects stop no command.
        """
        self._disconnected = True
        if poll.get("schedules"):
            self._failures += 1
        self._due_at = 0.0
        if self._failures >= MAX_FAILURES:
            self._due_at = time.monotonic() + RETRY_INTERVAL
            if poll.get("schedules"):
                self._set_errors([f"cannot send the schedules: {reason}"])

    def _set_errors(self, errors: list[str]) -> None:
        for line in errors:
            if line not in self.errors:
                log("runner.schedule_refused", reason=line)
        self.errors = errors
