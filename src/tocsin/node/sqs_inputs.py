"""Connect the configured SQS queues to the monitor services."""

from collections.abc import Callable, Iterator
from functools import partial

from tocsin.delivery.auth.client import AuthenticatedClient
from tocsin.delivery.queues.sqs import SqsQueue
from tocsin.delivery.queues.sqs_consumer import SqsConsumer
from tocsin.domain.access.audit import Actor
from tocsin.domain.access.permissions import Action, Grant, Role
from tocsin.node.sqs_settings import parse_inputs
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import Services
from tocsin.services.monitors.json_reports import QueuedMessage
from tocsin.services.monitors.queue_reports import ingest_message


def make_consumers(
    setting: str, client: AuthenticatedClient, services: Callable[[], Services]
) -> Iterator[SqsConsumer]:
    """Yield one consumer per SQS queue, which records the queue's messages as monitor reports."""

    async def ingest(scope: CallerScope, message: QueuedMessage) -> None:
        reports, schedulers = services().reports, services().schedulers
        await ingest_message(message, reports.with_scope(scope), schedulers.with_scope(scope))

    for namespace, credential, url in parse_inputs(setting):
        scope = CallerScope(
            namespace=namespace,
            grant=Grant(role=Role.OPERATOR, namespace=namespace, actions=frozenset({Action.PING})),
            actor=Actor(type="system", name=f"sqs {url.rpartition('/')[2]}"),
        )
        queue = SqsQueue(client=client, namespace=namespace, credential=credential, url=url)
        yield SqsConsumer(queue, partial(ingest, scope))
