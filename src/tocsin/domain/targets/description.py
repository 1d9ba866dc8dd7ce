"""The description of an attempt, which each target kind supplies and all readers use."""

import re
from hashlib import blake2b
from typing import Final

from tocsin.domain.executions.error_line import summary_line
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.instant import Millis
from tocsin.domain.restart_advice import without_advice
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.value import Value

MAX_CAUSE: Final = 500
MAX_EXCERPT: Final = 2_000

OUTPUT_CAUSE: Final = "output:"
STATUS_CAUSE: Final = "status:"
"""How the grouping key of a failed program begins, with and without a last line of output."""

_MASKING_MARGIN = 8_000
"""Characters beyond an excerpt that are masked with it, so that no cut hides a credential."""

_TRACEBACK = "Traceback (most recent call last)"
_NUMBERED_WORD = re.compile(r"\b[^\W\d]*\d\w*")


class AttemptDescription(Value, frozen=True, kw_only=True):
    """What alerts, incidents, pages and the command line show of an attempt of any kind.

    It is derived when it is read, so that a successful call stores nothing for it.
    """

    kind: str
    """The kind of target that gave this description."""
    host: str | None
    """Where the work ran; ``None`` if no host has taken it."""
    started_at: Millis | None
    """When the work began; ``None`` if it has not."""
    waiting_for: str | None = None
    """What must take the attempt before it can begin, such as a runner with some labels."""
    result: str | None = None
    """The result in the kind's own terms, such as ``HTTP 503`` or ``exit status 2``."""
    cause: str | None = None
    """Why the attempt failed, in one line."""
    warning: str | None = None
    """What a user should know about the attempt even if it succeeded."""
    output: str = ""
    """The output as it was stored. Readers show its ``excerpt``."""
    all_output: str = ""
    """The output of every host, if ``output`` may have only that of those that failed."""
    output_is_end: bool = False
    """Whether the end of the output explains the result, as in a log, or its beginning."""
    grouping_key: str | None = None
    """Equal for attempts that fail or wait for the same reason. Incidents may add the host."""

    max_attempts: int | None = None
    """How many attempts the job allows a run now. The store adds that."""

    def excerpt(self, length: int = MAX_EXCERPT) -> str | None:
        """Return the part of the output that explains the result, as masked plain text."""
        text = cut_masked(plain_text(self.output), length, end=self.output_is_end)
        return text if text.strip() else None


def find_last_line(output: str | None, error: str | None) -> str | None:
    """Return the end of a command's output, which says more than the exit status in its error."""
    lines = mask_credentials(output or "").strip().splitlines()
    line = one_line_cause(lines[-1]) if lines else None
    return None if line is None or line in (error or "") else line


def cut_masked(text: str, length: int, *, end: bool) -> str:
    """Return the first or last characters of a text, with credentials masked."""
    if end:
        return mask_credentials(text[-length - _MASKING_MARGIN :])[-length:]
    return mask_credentials(text[: length + _MASKING_MARGIN])[:length]


def one_line_cause(error: str | None) -> str | None:
    """Reduce an error to one masked line; of a Python traceback, to its exception."""
    text = plain_text(without_advice(error or ""))
    line = summary_line(text if _TRACEBACK in text else " ".join(text.split()))
    return line[:MAX_CAUSE] or None


def fingerprint(line: str) -> str:
    """Hash an error message without its numbers and ids, for a grouping key."""
    words = _NUMBERED_WORD.sub("", line[-200:]).encode(errors="replace")
    return blake2b(words, digest_size=4).hexdigest()


def program_failure_key(status: str, last_line: str) -> str | None:
    """Return the grouping key of a program's failure; ``None`` without a status or any text."""
    if any(map(str.isalpha, _NUMBERED_WORD.sub("", last_line[-200:]))):
        return f"{OUTPUT_CAUSE}{status} {fingerprint(last_line.strip())}"
    return STATUS_CAUSE + status if status else None
