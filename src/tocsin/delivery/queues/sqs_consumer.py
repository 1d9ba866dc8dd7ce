"""Consume an SQS queue, deleting each message only after it has been stored."""

from collections.abc import Awaitable, Callable

import msgspec
import structlog

from tocsin.delivery.queues.sqs import SqsError, SqsQueue
from tocsin.domain.errors import NotLeader, RateLimitExceeded, StoreCorrupt, StoreError, TocsinError
from tocsin.domain.instant import Millis
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.services.monitors.json_reports import QueuedMessage

log = structlog.stdlib.get_logger("tocsin.sqs")

WAIT_SECONDS = 20
MAX_BACKOFF = 30.0
MAX_RECEIVES = 5
"""Deliveries of a rejected message before it is deleted, if there is no dead-letter queue."""


class _MessageAttributes(msgspec.Struct, rename="pascal"):
    sent_timestamp: int
    approximate_receive_count: int


class _Message(msgspec.Struct, rename="pascal"):
    message_id: str
    receipt_handle: str
    body: str
    attributes: _MessageAttributes


class SqsConsumer:
    """Passes the messages of one queue to ``ingest``, which is idempotent and may warn."""

    def __init__(
        self, queue: SqsQueue, ingest: Callable[[QueuedMessage], Awaitable[str | None]]
    ) -> None:
        self.queue = queue
        self._ingest = ingest
        self._batch: list[_Message] = []
        self._backoff = 0.0
        self.error = ""
        """Why the last request to SQS failed; empty if it did not."""
        self.rejection: tuple[Millis, str] | None = None
        self.warning: tuple[Millis, str] | None = None
        """When and why a message was last rejected, and last accepted only in part."""

    def interval(self) -> float:
        """Return the seconds to wait before polling the queue again."""
        return self._backoff

    async def step(self, now: Millis) -> None:
        """Receive and store one batch of messages; raises ``StoreError`` if the database fails.

        The same batch is then retried. Receiving more during an outage would use up the messages'
        delivery attempts, and SQS would move them to the dead-letter queue.
        """
        try:
            self._batch = self._batch or await self._receive()
            rejected = [
                message for message in self._batch if not await self._try_ingest(message, now)
            ]
            batch, self._batch = self._batch, []
            await self._delete([message for message in batch if message not in rejected])
            await self._discard_rejected(rejected)
        except NotLeader:
            self._batch = []  # The new leader receives these messages.
            raise
        except (SqsError, msgspec.ValidationError) as error:
            self.error = str(error)[:500]
            log.warning("sqs.failed", queue=self.queue.url, error=self.error)
            self._backoff = min(MAX_BACKOFF, self._backoff * 2 or 0.5)
        else:
            if self._backoff:
                log.info("sqs.recovered", queue=self.queue.url)
            self._backoff, self.error = 0.0, ""

    async def _receive(self) -> list[_Message]:
        response = await self.queue.call(
            "ReceiveMessage",
            {
                "MaxNumberOfMessages": 10,
                "WaitTimeSeconds": WAIT_SECONDS,
                "MessageSystemAttributeNames": ["SentTimestamp", "ApproximateReceiveCount"],
            },
        )
        messages = msgspec.convert(response.get("Messages") or [], list[_Message], strict=False)
        return sorted(messages, key=lambda message: message.attributes.sent_timestamp)

    async def _try_ingest(self, message: _Message, now: Millis) -> bool:
        queued = QueuedMessage(
            queue=self.queue.url,
            id=message.message_id,
            sent_at=message.attributes.sent_timestamp,
            body=message.body,
        )
        try:
            if warning := await self._ingest(queued):
                self.warning = now, mask_credentials(warning)
        except Exception as error:
            if isinstance(error, StoreError) and not isinstance(error, StoreCorrupt):
                raise
            log.warning(
                "sqs.rejected",
                queue=queued.queue,
                message_id=queued.id,
                error=str(error)[:500],
                exc_info=not isinstance(error, TocsinError),
            )
            is_first = message.attributes.approximate_receive_count == 1
            if not (is_first and isinstance(error, RateLimitExceeded)):  # A burst, which passes.
                reason = str(error) if isinstance(error, TocsinError) else "see the node's log"
                self.rejection = now, mask_credentials(reason[:1_000])
            return False
        return True

    async def _discard_rejected(self, rejected: list[_Message]) -> None:
        spent = [
            message
            for message in rejected
            if message.attributes.approximate_receive_count >= MAX_RECEIVES
        ]
        if not spent:
            return
        found = await self.queue.call("GetQueueAttributes", {"AttributeNames": ["RedrivePolicy"]})
        if not (found.get("Attributes") or {}).get("RedrivePolicy"):
            await self._delete(spent)
            for message in spent:
                log.error("sqs.discarded", queue=self.queue.url, message_id=message.message_id)

    async def _delete(self, messages: list[_Message]) -> None:
        if not messages:
            return
        entries = [
            {"Id": str(index), "ReceiptHandle": message.receipt_handle}
            for index, message in enumerate(messages)
        ]
        response = await self.queue.call("DeleteMessageBatch", {"Entries": entries})
        for failed in response.get("Failed") or ():  # These come back, as duplicates.
            error = f"a message was not deleted: {failed.get('Code')}"
            log.warning("sqs.failed", queue=self.queue.url, error=error)
