"""Transfer of database snapshots and the master key between nodes."""

import asyncio
import hashlib
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import override

from starlette.background import BackgroundTask
from starlette.responses import FileResponse, Response

from tocsin.cluster.peers import CHECKSUM, STALL_TIMEOUT, PeerClient
from tocsin.cluster.wire import PeerConnections
from tocsin.domain.errors import InvalidInput, StoreUnavailable
from tocsin.files import write_private_file
from tocsin.store.replicated.readers import ReplicaReaders


class SnapshotServer:
    """Creates database snapshots for peers, and keeps each until it is fetched or expires."""

    def __init__(self, readers: ReplicaReaders, folder: Path) -> None:
        self._readers = readers
        self._folder = folder
        self._made: dict[str, asyncio.Task[str]] = {}
        self._lock = asyncio.Lock()
        for left in folder.glob("snapshot-*"):
            left.unlink()

    def start_snapshot(self) -> str:
        """Start creating a database snapshot in the background, and return its name."""
        name = f"snapshot-{uuid.uuid4().hex}"
        self._made[name] = asyncio.create_task(self._create_snapshot(name))
        return name

    async def is_ready(self, name: str) -> bool:
        """Wait briefly for a snapshot, and return whether it is complete; raise if it failed."""
        done, _ = await asyncio.wait({self._creation_task(name)}, timeout=STALL_TIMEOUT / 3)
        return any(task.result() for task in done)

    async def file_response(self, name: str) -> Response:
        """Return an HTTP response with the snapshot file and a checksum header."""
        headers = {CHECKSUM.decode(): await self._creation_task(name)}
        afterwards = BackgroundTask(self._delete_snapshot, name)
        return FileResponse(self._folder / name, headers=headers, background=afterwards)

    def _creation_task(self, name: str) -> asyncio.Task[str]:
        if name not in self._made:
            raise StoreUnavailable("the snapshot is gone")
        return self._made[name]

    async def _create_snapshot(self, name: str) -> str:
        path = self._folder / name

        def checksum() -> str:
            with path.open("rb") as file:
                return hashlib.file_digest(file, "sha256").hexdigest()

        try:
            async with self._lock:
                await self._readers.snapshot(path)
                return await asyncio.to_thread(checksum)
        except BaseException:
            path.unlink(missing_ok=True)
            raise
        finally:
            # A file that is being sent stays readable without its name.
            asyncio.get_running_loop().call_later(STALL_TIMEOUT, self._delete_snapshot, name)

    def _delete_snapshot(self, name: str) -> None:
        self._made.pop(name, None)
        (self._folder / name).unlink(missing_ok=True)


class KeyFetchingClient(PeerClient):
    """A peer client that also downloads the master key file when it downloads a snapshot."""

    def __init__(
        self, wire: PeerConnections, token: Callable[[], str], *, key: Path | None
    ) -> None:
        super().__init__(wire, token)
        self._key = key

    @override
    async def download_snapshot(self, address: str, into: Path) -> None:
        await self.fetch_key(address)
        await super().download_snapshot(address, into)

    async def fetch_key(self, address: str) -> None:
        """Download and save a peer's master key, unless this node's settings supply the key."""
        if self._key is not None:
            text = await self.call(address, "master_key", None, timeout=STALL_TIMEOUT)
            if text is None:
                raise InvalidInput.of(
                    "secret_key", f"is set on the node at {address}; give this node the same"
                )
            if self._key.exists() and self._key.read_text() != text:
                # It belongs to a database that was moved away.
                self._key.rename(f"{self._key}.{uuid.uuid4().hex[:8]}.old")
            write_private_file(self._key, text.encode())
