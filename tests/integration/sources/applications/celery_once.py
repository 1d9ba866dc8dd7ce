"""What beat sees of celery-once 3.0, which has no wheel: the two forms of its refusal."""

from pathlib import Path

from celery import Task
from celery.result import EagerResult


class AlreadyQueued(Exception):
    pass


class QueueOnce(Task):
    once = {}  # noqa: RUF012

    def apply_async(self, *args, **kwargs):
        try:
            Path(f"{self.name}.once").touch(exist_ok=False)
        except FileExistsError:
            if self.once.get("graceful"):
                return EagerResult(None, None, "REJECTED")
            raise AlreadyQueued(3_600) from None
        return super().apply_async(*args, **kwargs)

    def after_return(self, *_):
        Path(f"{self.name}.once").unlink()
