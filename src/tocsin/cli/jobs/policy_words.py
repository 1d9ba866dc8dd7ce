"""Sentences that tell a person at a terminal what a new job retries and tracks."""

from tocsin.cli.display.output import Item

TRACKING = {
    "every": "Every run matters: `tocsin undone` lists a failed one until you repair or mark it.",
    "latest": "Only the latest run matters: the next success makes up for a failure.",
}

_CONDITIONS = {
    "blocked": "a refused address",
    "exit": "a failed command",
    "keyword": "a failed keyword check",
    "silence": "a missing heartbeat",
    "timeout": "a timeout",
    "too_large": "too large a response",
    **dict.fromkeys(("connection", "dns", "tls", "protocol"), "a connection error"),
    **dict.fromkeys(("408", "425", "429", "5xx", "500-503"), "a temporary HTTP error"),
}


def explain_retries(job: Item) -> str:
    """Say how often a job's run is attempted, and after which failures."""
    from tocsin.domain.targets.registry import target_class  # Slow to import.

    retry, target = job.get("retry") or {}, job.get("target") or {}
    attempts = retry.get("max_attempts", 1)
    conditions = target_class(target).retried_conditions(target, retry.get("on") or ())
    if job.get("delivery") == "at_most_once":
        text = "A run that may have started its work is never repeated."
    elif attempts == 1 or not retry.get("on"):
        text = "A failed run is not retried."
    elif not conditions:
        text = "A failed command is not retried; see --retry-on exit."
    else:
        *others, last = dict.fromkeys(_CONDITIONS.get(on, f"HTTP {on}") for on in conditions)
        causes = f"{', '.join(others)} or {last}" if others else last
        text = f"A run gets up to {attempts} attempts, after {causes}."
    if job.get("overlap") == "allow":
        text += " Runs may overlap."
    return text
