"""Verification that all nodes share one master key, so that any leader can decrypt secrets."""

import asyncio
from contextlib import suppress

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.errors import InvalidInput, StoreUnavailable
from tocsin.domain.secrets.references import SIGNING
from tocsin.engine.clock import SystemClock
from tocsin.node.master_key import (
    EncryptedDataStore,
    check_master_key,
    make_cipher,
    require_master_key,
)
from tocsin.node.replication.directory import NodeDirectory
from tocsin.node.replication.snapshots import KeyFetchingClient
from tocsin.node.settings import Settings
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher, DecryptionError
from tocsin.store.replicated.status import ReplicaStatus

PROBE = "cluster probe"
"""The name under which nodes try each other's master keys; no secret can have it."""


class SharedMasterKey:
    """Verifies that this node's master key matches the leader's or decrypts the stored secrets."""

    def __init__(self, settings: Settings, home: NodeDirectory) -> None:
        self._settings = settings
        self._home = home
        self._tried = asyncio.Event()
        is_set = settings.secret_key is not None or settings.secret_key_file is not None
        self.file = None if is_set else home.key
        """The key file, unless a setting supplies the key."""

    def read_key_file(self) -> str | None:
        """Return the key file's text for a joining node."""
        if self.file is not None and not self.file.exists():
            # Only `verify` can tell whether a new key may be created.
            raise StoreUnavailable("this node is starting")
        return None if self.file is None else self.file.read_text()

    async def make_test_ciphertext(self) -> str:
        """Encrypt a test value, which a peer decrypts to check that it has the same key."""
        try:
            await asyncio.wait_for(self._tried.wait(), 0.5)
        except TimeoutError:
            raise StoreUnavailable("this node is starting") from None
        return self._load_cipher().encrypt("", PROBE)

    async def verify(
        self, store: EncryptedDataStore, status: ReplicaStatus, peers: KeyFetchingClient
    ) -> None:
        """Raise ``InvalidInput`` if this node's master key differs from the cluster's."""
        is_leaders = await self._matches_leader(status, peers)
        is_excused = is_leaders or self._settings.secret_key_lost
        if not is_excused:
            with suppress(StoreUnavailable):
                await self._require_key(store)
        vault = Vault(store=store, cipher=self._load_cipher(), now=SystemClock().now)
        with suppress(StoreUnavailable, OSError):
            await vault.refresh()
            signing = DEFAULT_NAMESPACE, SIGNING
            fits = not vault.has(*signing) or vault.get(*signing) is not None
            # A cluster that was founded after the loss of the key goes on without its secrets.
            if not (fits or is_excused) and self._home.metadata.get("key_fits"):
                raise self._lost_key_error()
            self._home.update_metadata(key_fits=fits)
        self._tried.set()

    async def _matches_leader(self, status: ReplicaStatus, peers: KeyFetchingClient) -> bool:
        """Whether another node is the leader and has the same master key as this node."""
        if (
            not await status.wait_until(lambda: status.is_leader or status.leader, 1)
            or status.is_leader
        ):
            return False
        try:
            if self.file is not None and not self.file.exists():
                await peers.fetch_key(status.leader)
            self._load_cipher().decrypt(
                await peers.call(status.leader, "sealed", None, timeout=5), PROBE
            )
        except StoreUnavailable:
            return False
        except DecryptionError:
            raise self._missing_key_error(f"of {status.roster.leader.name}") from None
        return True

    async def _require_key(self, store: EncryptedDataStore) -> None:
        """Refuse a key that decrypts nothing, before a missing one would be created."""
        if not self._home.metadata.get("key_fits"):
            await require_master_key(store, self._settings)
        elif (await check_master_key(store, self._settings)).problem:
            raise self._lost_key_error()

    def _lost_key_error(self) -> InvalidInput:
        advice = ", or set TOCSIN_SECRET_KEY_LOST=true if no node has it any more"
        return self._missing_key_error("that it last ran with", advice)

    def _missing_key_error(self, which: str, advice: str = "") -> InvalidInput:
        return InvalidInput.of(
            "secret_key",
            f"this node lacks the master key {which}; give all nodes the same setting, or the same "
            f"{self._home.key.name}{advice}",
        )

    def _load_cipher(self) -> Cipher:
        settings = self._settings
        cipher = make_cipher(
            key=settings.secret_key, key_file=settings.secret_key_file, database=settings.database
        )
        assert cipher is not None  # noqa: S101  # a file always has a key
        return cipher
