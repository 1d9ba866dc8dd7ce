"""The fast entry point of ``tocsin exec``, which runs a command and reports to a monitor.

It wraps every command in a crontab, so it must start quickly. This module and the ones below avoid
typer, httpx and dataclasses, and defer most imports until the command is running. The help text is
in ``cli.exec``.

- ``options``: the arguments
- ``child``: the child process, with its output, OS signals and exit status
- ``reports``: the thread that sends the run's reports
- ``keywords``: the search of the output that is too long to report
- ``settings``: the monitor's definition, from the options
- ``send``: the client of the reports route
- ``spool``: the disk queue of undelivered reports
- ``background``: the process that retries them after the wrapper has exited
"""

from __future__ import annotations

import os

from tocsin.standalone.exec.messages import print_warning
from tocsin.standalone.exec.options import ExecOptions, parse_success_codes

HEARTBEAT_INTERVAL = 60.0
"""Seconds between two heartbeats."""

FINAL_REPORT_TIMEOUT = 10.0
"""Seconds that the last report may take after the command has ended."""


def run(options: ExecOptions) -> int:
    """Run the command, or only send spooled reports; return the exit status."""
    if not options.command:
        from tocsin.standalone.exec.reports import send_spooled

        return send_spooled(options.values)
    from tocsin.standalone.exec.child import SIGNAL_GRACE, ChildProcess

    reported = options.error is None
    # An unknown option may be a mistyped --no-output.
    is_private = "--no-output" in options.switches or options.unknown is not None
    child = ChildProcess(options.command, capture=reported and not is_private)
    child.start()
    if not reported:
        print_warning(f"this run is not reported: {options.error}")
        child.wait()
        return child.detach()
    try:
        from tocsin.standalone.exec.reports import RunReporter

        advice = _find_advice(options.command)
        reporter = RunReporter(options, child.started_at, child.wake, advice)
    except Exception as error:  # noqa: BLE001  # no error may stop the command
        print_warning(f"this run is not reported: {error}")
        child.wait()
        return child.detach()
    child.on_output = reporter.search.feed
    while not child.wait(HEARTBEAT_INTERVAL):
        reporter.send_heartbeat()
    child.on_output = None  # What its background processes print later is not the run's.
    succeeded = child.status in {0, *parse_success_codes(options.values.get("--success-codes", ""))}
    reporter.finish(child, succeeded=succeeded)
    child.relay_output_until(
        lambda: reporter.done, SIGNAL_GRACE if child.terminating else FINAL_REPORT_TIMEOUT
    )
    if warning := reporter.spool_undelivered(lambda: _start_sender(options)):
        print_warning(warning)
    if options.unknown:
        print_warning(f"there is no option {options.unknown}, so no run counts as a success")
    if advice and os.isatty(2):
        print_warning(advice)
    reporter.warn_about_ignored_options()
    reporter.warn_about_lost_reports()
    return child.detach()


def _find_advice(command: list[str]) -> str | None:
    """Return how a command hides a failure of its work, and the cure."""
    try:
        import shlex

        from tocsin.standalone.cron.cures import EXEC_CURES, Reading, find_single_line

        shell = os.path.realpath("/bin/sh")
        line = find_single_line(shlex.join(command), "/bin/sh")
        doubt = Reading(line, shell, shell).explain_hiding(EXEC_CURES)
    except Exception:  # noqa: BLE001  # no error may keep the run from being reported
        return None
    return doubt and f"the command can succeed although its work fails: {doubt.describe()}"


def _start_sender(options: ExecOptions) -> bool:
    if "--no-background" in options.switches:
        return False
    try:
        from tocsin.standalone.exec.background import start_background_sender

        start_background_sender(options.values)
    except Exception:  # noqa: BLE001  # no error may change the command's exit status
        return False
    return True
