"""The error line, output excerpt and hint shown in a monitor's alert."""

from tocsin.domain.duration import format_duration
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import MonitorState, Outage, Report
from tocsin.domain.secrets.credential_patterns import mask_credentials

MAX_ERROR = 500
MAX_OUTPUT = 1_000
"""The maximum lengths, in characters, of a failure's error line and output excerpt."""

_MASKED_BYTES = 16 * MAX_OUTPUT
"""How much of the end of a report's body is searched for credentials to mask.

It is more than is kept, because a credential is recognized by a label such as ``password=``, which
cutting the text first could remove.
"""

_OFFSETS = sorted(range(-14, 15), key=abs)

OUTAGE_HINT = (
    "Check on the job's machine whether the run succeeded. If it did, close this incident: that "
    "records no success, and Tocsin expects the next run as usual."
)
RESTART_HINT = (
    "Use a cron schedule, which restarts do not move. Or make the interval outlast a restart: give "
    "APScheduler's trigger a fixed start_date, or keep Celery beat's schedule file. If nobody "
    "restarted the application, find out why it ended."
)


def describe_failure(report: Report) -> tuple[str | None, str | None]:
    """Return a failure report's error line and the end of its output, with credentials masked."""
    text = (report.body or b"")[-_MASKED_BYTES:].decode(errors="replace").replace("\0", "\ufffd")
    text = mask_credentials(plain_text(text)).strip()
    if report.error is not None:
        error = mask_credentials(plain_text(report.error))
    else:
        status = [] if report.exit_status is None else [f"exit status {report.exit_status}"]
        error = ": ".join([*status, *(line.strip() for line in text.splitlines()[-1:])])
    error = error[:MAX_ERROR]
    return error or None, None if text in error else text[-MAX_OUTPUT:]


def describe_outage(outage: Outage) -> str:
    """Return the error line for a report that has not arrived since an outage of Tocsin."""
    lasted = format_duration(round(outage.end - outage.start, -3))
    return f"Tocsin was down for {lasted}, so the run may have taken place and its report been lost"


def describe_restart(source: str, after: Millis, interval: Millis) -> str:
    """Return the error line for a run that a restart, ``after`` its last run, may postpone."""
    last = format_duration(max(SECOND, round(after, -3)))
    return (
        f"Restarts of the application {source} have probably postponed it, because each may begin "
        f"its interval of {format_duration(interval)} anew. The latest restart came {last} after "
        "the last run"
    )


def describe_unusual_run(usual: Millis, *, is_alive: bool, is_lost: bool) -> str:
    """Return the error line for a run that is past the limit that was learned from earlier runs."""
    if is_lost:
        status = "Another run has started, so this one counts as lost"
    elif is_alive:
        status = "It is still running"
    else:
        status = "It may still be running, and counts as lost only once another run has started"
    return (
        "The run is taking longer than usual, which is up to "
        f"{format_duration(max(SECOND, round(usual, -3)))}. "
        f"{status}. If it may take this long, set the monitor's longest_run"
    )


def detect_timezone_offsets(
    spec: MonitorSpec, state: MonitorState, began: Millis
) -> tuple[int, ...]:
    """Return by how many whole hours the previous success and this one began off schedule.

    Equal offsets suggest a wrong time zone. The result is empty if this run, which started at
    ``began``, was on schedule or not off by whole hours.
    """
    schedule = spec.schedule
    if schedule is None or not schedule.uses_timezone:
        return ()
    for hours in _OFFSETS:
        shifted = began - hours * HOUR
        fire_time = schedule.next_after(shifted - 10 * MINUTE)
        if fire_time is not None and fire_time <= shifted + MINUTE:
            return (*state.offsets[-1:], hours) if hours else ()
    return ()


def timezone_hint(spec: MonitorSpec, state: MonitorState) -> str | None:
    """Suggest checking the time zone if two runs in a row were equally many hours off schedule."""
    match state.offsets:
        case (previous, hours) if previous == hours and spec.schedule is not None:
            return (
                f"Successes keep arriving {abs(hours)} h {'late' if hours > 0 else 'early'}. "
                f"Check that the machine uses the monitor's time zone, {spec.schedule.timezone}."
            )
    return None
