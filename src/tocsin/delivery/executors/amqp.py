"""The executor of ``amqp`` targets."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, override

from tocsin.delivery.executors.base import Executor, Outcome
from tocsin.delivery.http import Guard, Resolver
from tocsin.delivery.queues.message import Message
from tocsin.domain.extras import is_installed
from tocsin.domain.targets.amqp import AmqpTarget
from tocsin.store.port import Claim

if TYPE_CHECKING:
    from tocsin.delivery.queues.amqp_publisher import Publisher


class AmqpExecutor(Executor):
    """Publishes one message per attempt. The client library is loaded on first use."""

    kind = AmqpTarget.kind

    def __init__(self, guard: Guard, resolver: Resolver, may_send: Callable[[], bool]) -> None:
        self._guard = guard
        self._resolver = resolver
        self._may_send = may_send
        self.capabilities = frozenset([self.kind] if is_installed("aio_pika") else [])
        self._loading = asyncio.Lock()
        self._publisher: Publisher | None = None

    @override
    async def execute(self, claim: Claim, secrets: Mapping[str, str]) -> Outcome:
        target = claim.job.spec.target
        assert isinstance(target, AmqpTarget)  # noqa: S101  # routed by kind
        async with self._loading:
            if self._publisher is None:
                # In a thread: the import and the trust store would delay other jobs.
                self._publisher = await asyncio.to_thread(self._create_publisher)
        return await self._publisher.publish(target, Message(target, claim, secrets))

    def _create_publisher(self) -> Publisher:
        from tocsin.delivery.queues.amqp_pool import ConnectionPool
        from tocsin.delivery.queues.amqp_publisher import Publisher

        # Attempts report the library's errors, and its log lines can contain message bodies.
        library = logging.getLogger("aiormq")
        library.setLevel(library.level or logging.CRITICAL)
        return Publisher(ConnectionPool(self._guard, self._resolver), self._may_send)

    async def close(self) -> None:
        """Close all connections."""
        if self._publisher is not None:
            await self._publisher.pool.close()
