"""What a program adds to the node that it embeds."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from tocsin.delivery.executors.base import Executor
from tocsin.domain.value import Json
from tocsin.engine.lease import Lease
from tocsin.services.secrets.cache import Vault


@dataclass(frozen=True, kw_only=True, slots=True)
class Embedding:
    """The executor and the status of a program that embeds a node."""

    make_executor: Callable[[Vault, Lease], Executor]
    published: Mapping[str, Callable[[], Json]]
    """Functions, by name, whose results the node adds to the status that it publishes."""
