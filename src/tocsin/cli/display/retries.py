"""What the command line says of the attempts of a run that is retried."""

from tocsin.cli.common.times import format_relative_time, now_ms
from tocsin.cli.display.output import Item, print_note, single_line


def describe_retry(run: Item) -> str:
    """Say why a run's last attempt failed, and which attempt is next."""
    error = (run.get("latest_attempt") or {}).get("cause") or run.get("error")
    if not (retry := run.get("next_attempt")):
        return single_line(str(error))
    when = format_relative_time(retry["at"], now_ms()) if retry["at"] else "waits for its pool"
    return single_line(f"{error}; {retry['label']} {when}")


def print_failed_attempts(run: Item, which: slice) -> None:
    """Print to standard error the failures among some of a run's attempts."""
    attempts = run.get("attempts") or []
    for attempt in attempts[which]:
        if attempt["error_kind"]:
            is_latest = attempt is attempts[-1] and "open_attempt" not in run
            error = describe_retry(run) if is_latest else single_line(attempt["error"] or "")
            print_note(f"attempt {attempt['number']} failed: {error}")
