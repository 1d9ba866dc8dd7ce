"""Trace ids, span ids and sampling of executions.

All derive from the execution id, so every node computes the same values and nothing is stored.
"""

from collections.abc import Callable
from hashlib import blake2b
from typing import TypeAlias
from zlib import crc32

ExecutionSampler: TypeAlias = Callable[[str], bool]
"""Decides by its id whether an execution is traced."""


def trace_id_of(execution_id: str) -> str:
    """Return an execution's trace id in hexadecimal."""
    return execution_id.replace("-", "")


def span_id_of(execution_id: str, attempt: int = 0) -> str:
    """Return the span id of an execution, or of one of its attempts, in hexadecimal."""
    return blake2b(f"{execution_id}/{attempt}".encode(), digest_size=8).hexdigest()


def ratio_sampler(ratio: float) -> ExecutionSampler:
    """Sample a fraction of each job's executions.

    OpenTelemetry's sampler reads only the low bits of a trace id, which all fires of a job share.
    """
    bound = round(ratio * 2**32)
    return lambda execution_id: crc32(execution_id.encode()) < bound
