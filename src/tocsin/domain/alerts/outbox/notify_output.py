"""Messages with the output of a run: their content, and how many may wait for a channel."""

from collections.abc import Sequence
from typing import Final

from tocsin.domain.alerts.notification import RunOutput
from tocsin.domain.executions.model import Execution
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.executions.value_masks import describe_attempt
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.description import cut_masked

HEAD: Final = 5_000
TAIL: Final = 15_000
"""The characters that a message keeps of the start and the end of longer output."""

MAX_WAITING_PER_JOB: Final = 10
MAX_WAITING: Final = 1_000
"""The maximum numbers of unsent output messages on a channel: of one job, and of all jobs."""


def build_run_output(execution: Execution, target: Target, output: str) -> RunOutput | None:
    """Build the message about a finished execution; ``None`` if its last attempt wrote nothing.

    ``output`` is all that the attempt's worker wrote, if it has one.
    """
    described = describe_attempt(target, execution, execution.attempts[-1], output)
    text = plain_text(described.all_output or described.output).strip("\n")
    if not text.strip():
        return None
    if (omitted := len(text) - HEAD - TAIL) > 0:
        head, tail = cut_masked(text, HEAD, end=False), cut_masked(text, TAIL, end=True)
        text = f"{head}\n[{omitted:,} characters omitted]\n{tail}"
    else:
        # Masking can make the text longer than the original, so allow twice the length here.
        text = cut_masked(text, 2 * (HEAD + TAIL), end=True)
    return RunOutput(
        job_id=execution.job_id,
        job_name=execution.job_name,
        execution_id=execution.id,
        fire_time=execution.logical_time,
        state=execution.state.value,
        host=described.host,
        cause=described.cause,
        text=text,
    )


def choose_replaced(waiting: Sequence[str], job_id: str) -> int | None:
    """Return the position of the message that a job's new one replaces; ``None`` if there is room.

    ``waiting`` has the job ids of a channel's unsent messages, oldest first. The job's newest
    message is replaced, or the newest of all if the job has none. The first messages of a backlog
    and its very last one therefore arrive.
    """
    own = waiting.count(job_id)
    if own < MAX_WAITING_PER_JOB and len(waiting) < MAX_WAITING:
        return None
    return len(waiting) - 1 - (waiting[::-1].index(job_id) if own else 0)
