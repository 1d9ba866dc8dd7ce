"""The log line of each outcome."""

from structlog.testing import capture_logs

from tests.support.build import MINUTE, NOW, attempt, execution, failed_attempt, job
from tests.support.tables import table
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.instant import parse_instant
from tocsin.engine.outcome_log import log_outcomes


def logged(**fields):
    with capture_logs() as batches:
        log_outcomes([execution(job(), **fields)])
    return [(batch["log_level"], *line) for batch in batches for line in batch["lines"]]


@table(
    ("state", "reason", "level", "event"),
    {
        "a success is routine": (State.SUCCEEDED, None, "info", "succeeded"),
        "a pause is intended": (State.CANCELLED, Reason.PAUSED, "info", "cancelled"),
        "a failure is an error": (State.FAILED, None, "error", "failed"),
        "an overlap may leave work undone": (State.SKIPPED, Reason.OVERLAP, "warning", "skipped"),
        "an unneeded standby is routine": (State.SKIPPED, Reason.NOT_NEEDED, "info", "skipped"),
        "a failure that is retried only warns": (State.PENDING, None, "warning", "retrying"),
    },
)
def test_each_outcome_has_its_event_and_level(state, reason, level, event):
    [(*line, fields)] = logged(state=state, reason=reason, attempts=(attempt(),))
    assert (line, fields.get("reason")) == ([level, f"execution.{event}"], reason)


def test_a_released_claim_is_not_logged_as_a_retry():
    assert logged(state=State.PENDING) == []


def test_a_retry_is_logged_with_its_last_attempt_and_its_next_start():
    attempts = failed_attempt(), failed_attempt(2, http_status=429, duration_ms=1.26)
    [(_, _, fields)] = logged(attempts=attempts, available_at=NOW + MINUTE)
    assert (fields["attempt"], fields["http_status"], fields["duration_ms"]) == (2, 429, 1.3)
    assert parse_instant(fields["retry_at"]) == NOW + MINUTE
