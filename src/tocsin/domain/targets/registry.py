"""The target kinds that this version can decode."""

from collections.abc import Mapping
from typing import Any, ClassVar, Self, override

from tocsin.domain.secrets.redaction import MASK
from tocsin.domain.targets.amqp import AmqpTarget
from tocsin.domain.targets.base import Target
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.function import FunctionTarget
from tocsin.domain.targets.http import HttpTarget
from tocsin.domain.targets.log import LogTarget
from tocsin.domain.targets.sqs import SqsTarget

TARGETS: list[type[Target]] = [
    HttpTarget,
    LogTarget,
    FunctionTarget,
    SqsTarget,
    AmqpTarget,
    CommandTarget,
]


class UnknownTarget(Target, frozen=True):
    """A target stored by a newer version. It is displayed and preserved, but never executed."""

    kind: ClassVar[str] = "unknown"

    data: Mapping[str, Any]

    @override
    def to_json(self) -> dict[str, Any]:
        return dict(self.data)

    @classmethod
    @override
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        if not data.keys():
            raise ValueError("the target is empty")
        return cls(data)

    @classmethod
    @override
    def redact(cls, data: Mapping[str, Any]) -> dict[str, Any]:
        return dict.fromkeys(data, MASK)


def target_class(data: Mapping[str, Any]) -> type[Target]:
    """Return the class of an encoded target."""
    for cls in TARGETS:
        if cls.kind in data:
            return cls
    return UnknownTarget
