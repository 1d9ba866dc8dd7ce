"""The message headers that tie a Celery task to a run of an entry."""

import json
import os
from dataclasses import dataclass, replace
from typing import Any

RUN_HEADER = "tocsin_run"

MAX_AWAITED = 100


@dataclass(frozen=True, kw_only=True)
class Mark:
    """A task's place in a run."""

    source: str
    key: str
    run: str
    environment: str = ""
    follow_children: bool = False
    part: str = ""
    """Empty for the task that beat sent."""
    awaits: int = MAX_AWAITED
    """For how many of its children the run waits. With 0, it does not wait for this task either."""

    @classmethod
    def read(cls, headers: Any) -> "Mark | None":
        """Return the mark in a message's headers or in a request, if any."""
        if text := headers.get(RUN_HEADER):
            fields = json.loads(text)
            mark = cls(**{name: fields[name] for name in fields.keys() & cls.__annotations__})
            # An application may copy all headers to a task of its own.
            return mark if fields["task"] == headers.get("id") else None
        return None

    def write(self, headers: Any) -> None:
        """Add the mark to a message."""
        headers[RUN_HEADER] = json.dumps({**vars(self), "task": headers.get("id")})

    def for_child(self, index: int) -> "Mark":
        """Return the mark of a further part. Each awaited one costs a report, so trees narrow."""
        awaits = max(1, self.awaits // 20) if index else self.awaits
        return replace(self, part=os.urandom(6).hex(), awaits=awaits if index < self.awaits else 0)
