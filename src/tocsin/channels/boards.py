"""The background task that updates boards: Slack messages with a table of monitor statuses."""

import time
from dataclasses import replace
from typing import Protocol

import structlog

from tocsin.channels.notifier import find_enabled_channel
from tocsin.channels.port import NotificationError
from tocsin.channels.resolved_settings import ResolvedSettings
from tocsin.channels.slack.board_message import SlackBoard
from tocsin.channels.transport import TransportFactory
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.summaries.board import BoardRow, BoardState, plan_board_update
from tocsin.domain.alerts.summaries.board_rows import build_board_row
from tocsin.domain.errors import StoreError
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.ui_links import page_url
from tocsin.services.alerts.boards import last_error_key, parse_board
from tocsin.services.common.ids import Uuid7
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.store.port import (
    DeliveryStore,
    DocumentStore,
    MaintenanceStore,
    MonitorDefinitionStore,
)
from tocsin.store.port.alerts import Delivery
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.monitors import MonitorQuery

log = structlog.stdlib.get_logger("tocsin.alerts")

CHECK_INTERVAL: Millis = 10 * SECOND
"""The minimum time between checks of a board. A large one waits a millisecond per monitor."""

LEASE_DURATION: Millis = MINUTE
"""How long a node has the exclusive right to send a board update."""

PAGE = 1_000
"""The number of monitors read per query."""


class _Store(DeliveryStore, DocumentStore, MaintenanceStore, MonitorDefinitionStore, Protocol): ...


class BoardUpdater:
    """Updates monitor status tables in Slack, using a lease so that only one node sends each."""

    def __init__(
        self,
        *,
        store: _Store,
        transports: TransportFactory,
        cipher: Cipher | None,
        vault: Vault,
        public_url: str,
    ) -> None:
        self._store = store
        self._transports = transports
        self._cipher = cipher
        self._vault = vault
        self._public_url = public_url
        self._next_check: dict[tuple[str, str], Millis] = {}

    async def step(self, now: Millis) -> int:
        """Check all Slack status boards, and return the number of updates sent."""
        boards = await self._store.list_documents(None, DocumentKind.BOARD)
        sent = 0
        for board in boards:
            key = (board.namespace, board.name)
            if board.enabled and now >= self._next_check.get(key, 0):
                sent += 1 if await self._update_board(board, now) else 0
        return sent

    async def _update_board(self, board: Document, now: Millis) -> bool:
        started = time.monotonic()
        try:
            sent = await self._send_if_due(board, now)
        except StoreError:
            raise
        except NotificationError as error:
            log.warning("board.not_sent", board=board.name, error=str(error))
            failure = error
        except Exception as error:  # one board's bug must not stop the others
            log.exception("board.broken", board=board.name)
            failure = NotificationError(f"internal error: {error!r}")
        else:
            if sent:
                await self._record_error(board, "", now, started)
            return sent
        self._next_check[board.namespace, board.name] = now + max(MINUTE, failure.retry_after or 0)
        await self._record_error(board, str(failure), now, started)
        return False

    async def _record_error(self, board: Document, error: str, now: Millis, started: float) -> None:
        """Record that sending a status board has started to fail, or works again."""
        fact = last_error_key(board)
        before = await self._store.get_metadata(fact)
        if error != (before or "") and await self._store.set_metadata(fact, error, if_value=before):
            delivery = Delivery(
                id=Uuid7(lambda: now)(),
                namespace=board.namespace,
                channel=str(board.data["channel"]),
                at=now,
                notification_type=NotificationType.BOARD,
                incident_id=None,
                incident_number=None,
                duration=round(1_000 * (time.monotonic() - started)),
                error=f"board {board.name}: {error}" if error else None,
            )
            await self._store.add_delivery(delivery)

    async def _send_if_due(self, document: Document, now: Millis) -> bool:
        key = f"{document.namespace}/{document.name}"
        stored = await self._store.get_metadata(f"board/{key}")
        state = BoardState.from_json(stored)
        board = parse_board(
            document.data, page_url(self._public_url, document.namespace, "/monitors")
        )
        current = board.window.current_range(now)
        window = current
        if state is not None and not state.closed:
            window = state.opened_at, min(state.closes_at, current[1] if current else now)
        if window is None:
            # Check again soon, in case the window is edited.
            self._next_check[document.namespace, document.name] = now + MINUTE
            return False
        rows = await self._load_rows(document, window, now)
        planned = plan_board_update(board, state, rows, now)
        self._next_check[document.namespace, document.name] = now + max(CHECK_INTERVAL, len(rows))
        if planned.send is None or not await self._acquire_lease(key, now):
            return False
        if await self._store.get_metadata(f"board/{key}") != stored:
            await self._release_lease(key, now)  # Another node has sent it meanwhile.
            return False
        name = str(document.data["channel"])
        channel = await find_enabled_channel(self._store, document.namespace, name, kind="slack")
        settings = await ResolvedSettings.load(channel, self._cipher, self._vault)
        slack = SlackBoard(settings.values, self._transports.for_namespace(document.namespace))
        with settings.masking_errors():
            after = await slack.send(planned.send, state)
        await self._store.set_metadata(f"board/{key}", after.to_json(), if_value=stored)
        await self._release_lease(key, now)
        log.info("board.sent", board=document.name, monitors=len(rows), last=planned.send.last)
        return True

    async def _load_rows(
        self, board: Document, window: tuple[Millis, Millis], now: Millis
    ) -> list[BoardRow]:
        """Load all monitors that match a Slack board's tags, and build a status row for each."""
        tags = board.data.get("tags")
        query = MonitorQuery(
            namespace=board.namespace,
            any_tags=tuple(map(str, tags)) if isinstance(tags, list) and tags else None,
            limit=PAGE,
            now=now,
        )
        rows = []
        while True:
            page = await self._store.list_monitors(query)
            for current in page.items:
                url = page_url(self._public_url, board.namespace, f"/monitors/{current.monitor.id}")
                rows.append(
                    build_board_row(current.monitor, current.state, window=window, now=now, url=url)
                )
            if page.next is None:
                return rows
            query = replace(query, cursor=page.next)

    async def _acquire_lease(self, key: str, now: Millis) -> bool:
        expiry = await self._store.get_metadata(f"board_turn/{key}")
        if expiry is not None and now < int(expiry) <= now + LEASE_DURATION:
            return False
        return await self._store.set_metadata(
            f"board_turn/{key}", str(now + LEASE_DURATION), if_value=expiry
        )

    async def _release_lease(self, key: str, now: Millis) -> None:
        await self._store.set_metadata(f"board_turn/{key}", "0", if_value=str(now + LEASE_DURATION))
