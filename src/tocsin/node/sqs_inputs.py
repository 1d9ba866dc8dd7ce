"""Connect the configured SQS queues to the monitor services, and report their trouble."""

from collections.abc import Collection, Iterable, Iterator
from functools import partial

from tocsin.delivery.auth.client import AuthenticatedClient
from tocsin.delivery.queues.sqs import SqsQueue
from tocsin.delivery.queues.sqs_consumer import SqsConsumer
from tocsin.domain.access.audit import Actor
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.domain.components.problem import SQS_INPUT_FAILING, SQS_MESSAGE_REJECTED, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.engine.maintenance.components import published_problems
from tocsin.node.sqs_settings import parse_inputs
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import Services
from tocsin.services.monitors.json_reports import QueuedMessage
from tocsin.services.monitors.queue_reports import ingest_message
from tocsin.store.port import NodeReader

REPORTED_FOR: Millis = 15 * MINUTE

DRAIN_TIME: Millis = 2 * MINUTE
"""How long after its last failure a queue may still hold older reports."""


def make_consumers(
    setting: str, client: AuthenticatedClient, services: Services
) -> Iterator[SqsConsumer]:
    """Yield one consumer per SQS queue, which records the queue's messages as monitor reports."""

    async def ingest(scope: CallerScope, message: QueuedMessage) -> str | None:
        reports, schedulers = services.reports, services.schedulers
        return await ingest_message(
            message, reports.with_scope(scope), schedulers.with_scope(scope)
        )

    for namespace, credential, url in parse_inputs(setting):
        scope = CallerScope(
            namespace=namespace,
            grant=Grant(role=Role.OPERATOR, namespace=namespace, actions=frozenset({Action.PING})),
            actor=Actor(type="system", name=f"sqs {url.rpartition('/')[2]}"),
        )
        queue = SqsQueue(client=client, namespace=namespace, credential=credential, url=url)
        yield SqsConsumer(queue, partial(ingest, scope))


def check_consumers(consumers: Iterable[SqsConsumer], now: Millis) -> Iterator[Problem]:
    """Yield the problems of queues that cannot be read, or that had an unusable message."""
    for consumer in consumers:
        queue = consumer.queue
        if consumer.error:
            yield SQS_INPUT_FAILING.problem(
                queue.url,
                namespace=queue.namespace,
                cause=f"No monitor reports arrive from this queue: {consumer.error}",
                remedy=f"Check that the queue exists, and that the credential {queue.credential} "
                "is valid and allows sqs:ReceiveMessage and sqs:DeleteMessage. The reports wait "
                "in the queue meanwhile, and their monitors' missed runs are not detected.",
            )
        for last, cause in (
            (consumer.rejection, "A report was rejected, so a failure may go unnoticed"),
            (consumer.warning, "A report counted, but its monitor's definition was rejected"),
        ):
            if last is not None and now - last[0] < REPORTED_FOR:
                yield SQS_MESSAGE_REJECTED.problem(
                    queue.url,
                    namespace=queue.namespace,
                    since=last[0],
                    cause=f"{cause}: {last[1]}",
                    remedy="Correct the program that sent it. A rejected report moves to the "
                    "dead-letter queue; without one, it is deleted at its fifth delivery.",
                    critical=last is consumer.rejection,
                )
                break


class FailingQueues:
    """Finds the queues that any node cannot read, or could not a moment ago."""

    def __init__(self, store: NodeReader) -> None:
        self._store = store
        self._failed_at: dict[str, Millis] = {}

    async def list(self, now: Millis) -> Collection[str]:
        """Return their URLs."""
        for node in await self._store.nodes():
            for problem in published_problems(node):
                if problem.kind == SQS_INPUT_FAILING.name:
                    self._failed_at[problem.name] = now
        return {url for url, at in self._failed_at.items() if 0 <= now - at < DRAIN_TIME}
