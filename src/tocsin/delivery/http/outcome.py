"""Building an ``HttpOutcome`` from a call's response and recorded timings."""

from time import perf_counter

from tocsin.delivery.http.excerpt import decode_excerpt
from tocsin.delivery.http.failure import CallFailed, DeadlinePassed, FailureKind
from tocsin.delivery.http.headers import parse_headers
from tocsin.delivery.http.message import HttpOutcome
from tocsin.delivery.http.timings import CallTrace
from tocsin.domain.executions.model import Timings


def failure_outcome(trace: CallTrace, failure: CallFailed, timeout: float) -> HttpOutcome:
    """Build a failed call's outcome; ``timeout`` is in seconds."""
    if isinstance(failure, DeadlinePassed):
        reason = f"no response within {timeout:g}s: {failure.reason}"
        return build_outcome(trace, "timeout", reason)
    return build_outcome(trace, failure.kind, failure.reason)


def build_outcome(
    trace: CallTrace, kind: FailureKind | None = None, error: str | None = None
) -> HttpOutcome:
    """Build a finished call's outcome."""
    total = _seconds_to_ms(perf_counter() - trace.began)
    reader = trace.reader
    first_byte = None
    content_type = location = retry_after = aws_error = None
    status = None
    excerpt = ""
    truncated = False
    if reader is not None and reader.first_byte_at:
        first_byte = _seconds_to_ms(reader.first_byte_at - trace.written_at)
        if reader.status >= 200:
            status = reader.status
            section = reader.section or parse_headers(reader.headers)
            content_type = section.content_type
            location = section.location
            retry_after = section.retry_after
            aws_error = section.aws_error
            body = reader.body
            truncated = reader.size > len(body) or reader.cut_off
            excerpt = decode_excerpt(body, section, size=reader.size, truncated=truncated)
    opening = trace.opening
    return HttpOutcome(
        status,
        content_type,
        location,
        retry_after,
        excerpt,
        truncated,
        kind,
        error,
        trace.written,
        Timings(first_byte_ms=first_byte, total_ms=total)
        if opening is None
        else Timings(
            dns_ms=None if opening.dns is None else _seconds_to_ms(opening.dns),
            connect_ms=None if opening.connect is None else _seconds_to_ms(opening.connect),
            proxy_ms=None if opening.proxy is None else _seconds_to_ms(opening.proxy),
            tls_ms=None if opening.tls is None else _seconds_to_ms(opening.tls),
            first_byte_ms=first_byte,
            total_ms=total,
        ),
        total,
        int(1_000 * ((trace.redirected_after or trace.written_at) - trace.began))
        if trace.written
        else 0,
        aws_error,
    )


def _seconds_to_ms(seconds: float) -> float:
    # ``round(…, 3)`` takes four times as long, and comes to the same but for the last digit.
    return int(seconds * 1_000_000 + 0.5) / 1_000
