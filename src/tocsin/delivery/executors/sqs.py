"""The executor of ``sqs`` targets."""

from collections.abc import Callable, Mapping
from typing import Any, override

from msgspec.structs import replace

from tocsin.delivery.auth.client import AuthenticatedClient
from tocsin.delivery.executors.base import Executor, Outcome
from tocsin.delivery.http import NotSent
from tocsin.delivery.queues.message import Message
from tocsin.delivery.queues.sqs import SqsError, SqsQueue
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.extras import is_installed
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.secrets.value_masking import Mask
from tocsin.domain.targets.sqs import MAX_ATTRIBUTES, STANDARD_ATTRIBUTES, SqsTarget
from tocsin.engine.caller_port import NotStarted
from tocsin.services.executions.masking import mask_json
from tocsin.store.port import Claim

MAX_ERROR = 500


class SqsExecutor(Executor):
    """Sends one message per attempt."""

    kind = SqsTarget.kind

    def __init__(self, client: AuthenticatedClient, may_send: Callable[[], bool]) -> None:
        self._client = client
        self._may_send = may_send
        self.capabilities = frozenset([self.kind] if is_installed("botocore") else [])

    @override
    async def execute(self, claim: Claim, secrets: Mapping[str, str]) -> Outcome:
        job, target = claim.job, claim.job.spec.target
        assert isinstance(target, SqsTarget)  # noqa: S101  # routed by kind
        queue = SqsQueue(
            client=self._client,
            namespace=job.namespace,
            credential=target.credential_use().name,
            url=target.request.url,
            timeout=target.time_limit / 1_000,
            fresh_connection=job.spec.delivery is DeliveryMode.AT_MOST_ONCE,
            may_send=self._may_send,
        )
        message = Message(target, claim, secrets)
        try:
            response = await queue.call("SendMessage", _send_parameters(target, message, job.id))
        except NotSent:
            raise NotStarted from None
        except SqsError as error:
            # Masked here, because a truncated secret would not be recognized later.
            text = await mask_json(Mask(secrets.values()), str(error), job.namespace)
            return replace(error.outcome, error=text[:MAX_ERROR])
        if "MessageId" not in response:
            reason = "the response has no MessageId; check that the URL is that of an SQS queue"
            return Outcome(error_kind=ErrorKind.PROTOCOL, error=reason)
        return Outcome(details={"message_id": str(response["MessageId"])[:100]})


def _send_parameters(target: SqsTarget, message: Message, job_id: str) -> dict[str, Any]:
    standard = {name: message.standard_headers[name] for name in STANDARD_ATTRIBUTES}
    for name in ("Tocsin-Period", "Tocsin-Period-Key")[: MAX_ATTRIBUTES - len(message.headers)]:
        standard[name] = message.standard_headers[name]
    parameters = {
        "MessageBody": message.body.decode(),
        "MessageAttributes": {
            name: {"DataType": "String", "StringValue": value}
            for name, value in (message.headers | standard).items()
        },
    }
    if target.request.url.endswith(".fifo"):
        parameters |= {"MessageDeduplicationId": message.id, "MessageGroupId": job_id}
    if target.message_group:
        parameters["MessageGroupId"] = message.render(target.message_group)
    return parameters
