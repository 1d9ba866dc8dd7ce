"""The ``log`` target."""

from collections.abc import Mapping
from typing import Any, ClassVar, Self, override

from tocsin.domain.targets.base import Target


class LogTarget(Target, frozen=True, kw_only=True):
    """A target that writes a line to the log, for reminders and tests."""

    kind: ClassVar[str] = "log"
    template_fields: ClassVar[tuple[str, ...]] = ("log",)
    required_capability: ClassVar[None] = None
    has_output: ClassVar[bool] = False
    redacts_by_name_only: ClassVar[bool] = True

    text: str

    @override
    def to_json(self) -> dict[str, Any]:
        return {"log": self.text}

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        return cls(text=data["log"])
