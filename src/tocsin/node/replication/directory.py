"""A replicated node's state directory, address and etcd settings."""

import asyncio
import fcntl
import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import structlog

from tocsin.cluster.addresses import Address, is_local_address
from tocsin.cluster.certificates import (
    NodeTls,
    certificate_paths,
    issue_certificate,
)
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.etcd.client import EtcdConfig
from tocsin.cluster.peers import PeerClient
from tocsin.cluster.wire import PeerConnections
from tocsin.domain.errors import InvalidInput, StoreError
from tocsin.files import write_private_file
from tocsin.node import databases
from tocsin.node.setting_checks import split_commas
from tocsin.node.settings import Settings

log = structlog.stdlib.get_logger("tocsin.cluster")

DISCOVERY_RETRY = 1.0

_NEW_CLUSTER_HINT = (
    "start a new cluster: stop all nodes, remove the folder FILE.cluster on each, and keep only "
    "the newest database"
)


class NodeDirectory:
    """The ``<database>.cluster`` directory, which holds etcd's data and the node's metadata."""

    def __init__(self, database: str) -> None:
        self.file = Path(databases.sqlite_path(database) or "").resolve()
        self.folder = databases.cluster_folder(self.file)
        self.key = Path(f"{databases.sqlite_path(database)}.key")
        self._metadata_file = self.folder / "node.json"

    @contextmanager
    def locked(self, remedy: str = "each needs its own") -> Iterator[None]:
        """Lock the directory exclusively."""
        if not self.file.parent.is_dir():
            raise InvalidInput.of("database", f"there is no directory {self.file.parent}")
        self.folder.mkdir(mode=0o700, exist_ok=True)
        with (self.folder / "lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise StoreError(f"another node runs on {self.file}; {remedy}") from None
            yield

    @property
    def metadata(self) -> dict[str, Any]:
        """The saved metadata; empty before the node joins."""
        return (
            dict(json.loads(self._metadata_file.read_bytes()))
            if self._metadata_file.exists()
            else {}
        )

    def update_metadata(self, **values: Any) -> None:
        """Merge values into the node's metadata file."""
        if (after := self.metadata | values) != self.metadata:
            write_private_file(self._metadata_file, json.dumps(after).encode())

    def require_same_settings(self, **values: Any) -> None:
        """Raise ``InvalidInput`` if the node left its cluster or joined with other settings."""
        metadata = self.metadata
        if metadata.get("left"):
            raise self.left_cluster_error()
        for setting, value in values.items():
            if (was := metadata.get(setting, value)) != value:
                how = f"as {was}" if isinstance(was, str) else "with it" if was else "without it"
                remedy = _NEW_CLUSTER_HINT
                if isinstance(was, str):
                    remedy = f"let it leave and remove {self.folder}; if all nodes change, {remedy}"
                raise InvalidInput.of(
                    setting, f"this node has joined its cluster {how}; start it so, or {remedy}"
                )

    def archive_diverged_database(self) -> None:
        """Rename the database to ``*.diverged`` and erase etcd's data, so that the node rejoins."""
        archive = Path(f"{self.file}.diverged")
        if self.file.exists():
            Path(f"{archive}-wal").unlink(missing_ok=True)
            self.file.replace(archive)
        with suppress(FileNotFoundError):
            Path(f"{self.file}-wal").replace(f"{archive}-wal")
        Path(f"{self.file}-shm").unlink(missing_ok=True)
        with suppress(FileNotFoundError):
            shutil.rmtree(self.folder / "etcd")
        self.update_metadata(diverged=False)
        log.warning(
            "copy.set_aside", path=str(archive), remedy="delete it when you no longer need it"
        )

    def left_cluster_error(self) -> InvalidInput:
        """Build the error with which a node fails to start after it has left its cluster."""
        return InvalidInput.of(
            "cluster", f"this node has left its cluster; to join again, remove {self.folder}"
        )

    def issue_node_certificate(self, settings: Settings, address: Address) -> NodeTls | None:
        """Issue this node's certificate if TLS is enabled."""
        if (folder := settings.cluster_certificates) is None:
            return None
        try:
            return issue_certificate(
                Path(folder), {address.host, address.etcd_client.host}, self.folder
            )
        except (OSError, ValueError, TypeError) as error:
            reason = f"{error.filename}: {error.strerror}" if isinstance(error, OSError) else error
            raise InvalidInput.of(
                "cluster_tls", f"cannot be used ({reason}); `tocsin cluster certs` makes the folder"
            ) from error

    async def call_leader(self, method: str, argument: Any) -> Any:
        """Call the leader from a CLI command on a node's machine."""
        metadata = self.metadata
        wire = PeerConnections(
            certificate_paths(self.folder).context(server=False)
            if metadata["cluster_tls"]
            else None
        )
        peers = PeerClient(wire, lambda: str(metadata.get("token", "")))
        try:
            leader = await peers.call(metadata["cluster_address"], "leader", None, timeout=10)
            return await peers.call(leader, method, argument, timeout=30)
        finally:
            wire.close()


async def own_address(settings: Settings, seeds: PeerDiscovery, home: NodeDirectory) -> Address:
    """Return this node's peer address. A new node waits until the provider lists it."""
    if settings.cluster_address:
        return Address.parse(settings.cluster_address)
    if seeds.listed:
        return seeds.listed[settings.node_name]
    stored = home.metadata.get("cluster_address")

    def find_local() -> list[Address]:
        here = list(filter(is_local_address, seeds.find_addresses()))
        if len(here) != 1 and stored and is_local_address(Address.parse(stored)):
            return [Address.parse(stored)]
        return here

    if not (here := await asyncio.to_thread(find_local)):
        log.warning(
            "discovery.waiting",
            reason=f"{settings.cluster} names no address of this machine",
            remedy="start the provider and list this node there, or set --cluster-address",
        )
    while not here:
        await asyncio.sleep(DISCOVERY_RETRY)
        here = await asyncio.to_thread(find_local)
    if len(here) > 1:
        raise InvalidInput.of(
            "cluster_address",
            f"is needed, because {settings.cluster} names {len(here)} addresses of this machine",
        )
    return here[0]


def build_etcd_config(settings: Settings, address: Address, tls: NodeTls | None) -> EtcdConfig:
    """Return the connection settings for the external or local etcd."""
    if not settings.etcd:
        if tls is None:
            return EtcdConfig(endpoints=[str(address.etcd_client)])
        return EtcdConfig(
            endpoints=[str(address.etcd_client)],
            tls=True,
            authority=tls.authority.read_bytes(),
            certificate=tls.certificate.read_bytes(),
            key=tls.key.read_bytes(),
        )

    def content(setting: str) -> bytes | None:
        path = getattr(settings, setting)
        try:
            return None if path is None else Path(path).read_bytes()
        except OSError as error:
            raise InvalidInput.of(setting, f"cannot read {path}: {error.strerror}") from error

    urls = list(map(urlsplit, split_commas(settings.etcd)))
    return EtcdConfig(
        endpoints=[str(Address(url.hostname or "", url.port or 2379)) for url in urls],
        prefix=f"{settings.etcd_prefix.rstrip('/')}/",
        tls=urls[0].scheme == "https",
        authority=content("etcd_ca"),
        certificate=content("etcd_cert"),
        key=content("etcd_key"),
        user=settings.etcd_user,
        password=settings.etcd_password or "",
    )
