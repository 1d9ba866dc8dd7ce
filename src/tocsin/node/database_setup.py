"""What a node adds to its database before it serves: keys, and the demonstration."""

import contextlib

import structlog

from tocsin.domain.access.permissions import ALL_NAMESPACES, DEFAULT_NAMESPACE
from tocsin.domain.errors import StoreError
from tocsin.node.demo import prepare_demo
from tocsin.node.first_key import ensure_first_key, reinstate_saved_key
from tocsin.node.listening import replace_wildcard
from tocsin.node.restores.hold import Hold
from tocsin.node.settings import Settings
from tocsin.services.common.scope import CallerScope
from tocsin.services.container import Services
from tocsin.store.port import Store  # noqa: TID251

log = structlog.stdlib.get_logger("tocsin")


class DatabaseSetup:
    """Prepares the database at the node's start, or when a replicated node first leads."""

    def __init__(
        self,
        settings: Settings,
        *,
        store: Store,
        services: Services,
        hold: Hold,
        url: str,
        is_first_process: bool,
    ) -> None:
        self._settings = settings
        self._store = store
        self._services = services
        self._hold = hold
        self._url = url
        self._is_first_process = is_first_process
        self._is_done = False

    async def run_once(self) -> None:
        """Prepare the database, unless this node has done so."""
        if self._is_done:
            return
        with contextlib.suppress(StoreError):  # The node stays held, and tries again.
            await self._hold.accept_backup()
        try:
            for namespace in {DEFAULT_NAMESPACE, *await self._store.namespaces()}:
                await self._services.secrets.ensure_signing_key(namespace)
        except StoreError as error:  # Such as a full disk. Calls are unsigned meanwhile.
            log.warning("signing.no_key", error=str(error), remedy="`tocsin signing show` makes it")
        if self._settings.auth == "on":
            # Every process tries, so that none serves before the key exists.
            await self._ensure_first_key()
        if self._is_first_process:
            await prepare_demo(self._services.demo, self._url, is_wanted=self._settings.demo)
        self._is_done = True

    async def _ensure_first_key(self) -> None:
        settings = self._settings
        keys = self._services.keys.with_scope(CallerScope(namespace=ALL_NAMESPACES))
        await ensure_first_key(
            self._store,
            keys,
            bootstrap_key=settings.bootstrap_key,
            url=self._url,
            public_url=replace_wildcard(settings.public_url),
            announce=settings.log_format != "json",
            remind=settings.demo and self._is_first_process,
        )
        await reinstate_saved_key(self._store, self._url)
        if settings.watcher_key is not None:
            await keys.ensure_watcher_key(settings.watcher_key)
