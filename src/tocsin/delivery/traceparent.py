"""The W3C ``traceparent`` that an attempt sends to its target."""

import random

from tocsin.domain.calls.traces import ExecutionSampler, span_id_of, trace_id_of

_sampler: ExecutionSampler | None = None
_random_bits = random.Random().getrandbits  # noqa: S311  # span ids are not secret


def set_sampler(sampler: ExecutionSampler | None) -> None:
    """Set the function that decides which executions are traced; ``None`` turns tracing off."""
    global _sampler  # noqa: PLW0603  # the OTEL_* variables apply to the whole process
    _sampler = sampler


def traceparent(execution_id: str, attempt: int) -> str:
    """Return an attempt's ``traceparent`` header, flagged as sampled only if it is traced."""
    if _sampler is not None and _sampler(execution_id):
        return f"00-{trace_id_of(execution_id)}-{span_id_of(execution_id, attempt)}-01"
    return f"00-{trace_id_of(execution_id)}-{_random_bits(64).to_bytes(8).hex()}-00"
