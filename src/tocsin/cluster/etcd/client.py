"""The etcd client: key-value access, membership changes and compaction."""

import asyncio
import os
import re
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

# gRPC reads this at import; otherwise it writes to standard error, bypassing the log.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")

import grpc
import structlog

from tocsin.cluster.etcd.messages import DEACTIVATE, METHODS, MOD_REVISION, NO_SPACE
from tocsin.domain.errors import StoreError, StoreFull, StoreUnavailable
from tocsin.store.port.replication import ConsensusResponse, KeyValue, LogTrimmed

log = structlog.stdlib.get_logger("tocsin.cluster")

TIMEOUT = 3.0

_RECOMMENDED = "use 3.4.22 or a later 3.4, or 3.5.6 or newer"

_OPTIONS = (
    ("grpc.max_receive_message_length", -1),
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_retries", 0),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 250),
    ("grpc.min_reconnect_backoff_ms", 2_000),  # actually the connect timeout
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
)
# Without this, a member that has no majority lets requests and watches hang.
_NEEDS_LEADER = ("hasleader", "true")
_UNAVAILABLE_CODES = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED}


class EtcdAccessDenied(StoreUnavailable):
    """etcd rejected this node's credentials or permissions."""


@dataclass(frozen=True, kw_only=True, slots=True)
class EtcdConfig:
    """etcd connection settings; certificates and key are PEM."""

    endpoints: Sequence[str]
    """Each ``HOST:PORT``."""
    prefix: str = "tocsin/"
    tls: bool = False
    authority: bytes | None = None
    certificate: bytes | None = None
    key: bytes | None = field(default=None, repr=False)
    user: str = ""
    password: str = field(default="", repr=False)


@dataclass(frozen=True, kw_only=True, slots=True)
class EtcdMember:
    """A member of the etcd cluster; ``name`` is empty until the member has started."""

    id: int
    name: str
    url: str
    votes: bool


@dataclass(frozen=True, kw_only=True, slots=True)
class EtcdStatus:
    """An etcd member's status."""

    id: int
    version: str
    is_leader: bool
    revision: int
    bytes_on_disk: int
    bytes_in_use: int
    full: bool


def require_safe_version(version: str) -> tuple[int, ...]:
    """Parse an etcd version; raise ``StoreError`` if it is unsupported."""
    numbers = tuple(map(int, re.findall(r"\d+", version)[:3]))
    if (3, 5, 0) <= numbers <= (3, 5, 2):
        raise StoreError(f"etcd {version} can lose data; {_RECOMMENDED}")
    if numbers < (3, 4):
        raise StoreError(f"etcd {version} is too old; {_RECOMMENDED}")
    if numbers < (3, 4, 22) or (3, 5) <= numbers < (3, 5, 6):
        # Not rejected: existing clusters run on these, and must start after an upgrade.
        log.warning(
            "etcd.outdated",
            version=version,
            meaning="etcd's maintainers do not recommend it for production: it can lose writes",
            remedy=_RECOMMENDED,
        )
    return numbers


class EtcdClient:
    """An etcd client that fails over between endpoints."""

    def __init__(self, access: EtcdConfig) -> None:
        self._access = access
        self._channels = [_open_grpc_channel(access, endpoint) for endpoint in access.endpoints]
        self._at = 0
        self._tokens: dict[int, str] = {}
        self._signing_in = asyncio.Lock()
        self._watches: set[Any] = set()

    async def close(self) -> None:
        """Close the connections to all etcd endpoints."""
        for channel in self._channels:
            await channel.close()

    # --- Consensus

    async def compare_and_set(
        self,
        put: Mapping[str, bytes],
        *,
        when: Mapping[str, int],
        otherwise: str | None = None,
        timeout: float,
    ) -> ConsensusResponse:
        """Write keys atomically if the keys in ``when`` have the given revisions."""
        done = await self._call(
            "KV/Txn",
            timeout=timeout,
            compare=[
                {"key": self._encode_key(key), "target": MOD_REVISION, "mod_revision": revision}
                for key, revision in when.items()
            ],
            success=[
                {"put": {"key": self._encode_key(key), "value": data}}
                if data
                else {"delete": {"key": self._encode_key(key)}}
                for key, data in put.items()
            ],
            failure=[] if otherwise is None else [{"range": self._prefix_range(otherwise)}],
        )
        found = [
            self._decode_key_value(pair)
            for response in done.responses
            for pair in response.range.kvs
        ]
        return ConsensusResponse(revision=done.header.revision, done=done.succeeded, found=found)

    async def read(self, prefix: str, *, at: int = 0) -> ConsensusResponse:
        """Read keys by prefix."""
        ranged = await self._call("KV/Range", revision=at, **self._prefix_range(prefix))
        return ConsensusResponse(
            revision=ranged.header.revision, found=list(map(self._decode_key_value, ranged.kvs))
        )

    async def watch(self, prefix: str, *, start: int) -> AsyncIterator[Sequence[KeyValue]]:
        """Stream the changes to keys under a prefix, from revision ``start``."""
        at = self._at
        request_type, response_type = METHODS["Watch/Watch"]
        call = self._channels[at].stream_stream(
            "/etcdserverpb.Watch/Watch", request_type.SerializeToString, response_type.FromString
        )(metadata=[_NEEDS_LEADER, *await self._get_auth_metadata(at)])
        self._watches.add(call)
        try:
            await call.write(
                request_type(create={"start_revision": start, **self._prefix_range(prefix)})
            )
            while (response := await call.read()) is not grpc.aio.EOF:
                if response.compact_revision:
                    raise LogTrimmed(response.compact_revision)
                if response.canceled:
                    self._tokens.pop(at, None)
                    raise StoreUnavailable(f"etcd has ended a watch: {response.reason}")
                yield [self._decode_key_value(event.kv) for event in response.events]
        except grpc.aio.AioRpcError as error:
            raise self._handle_error(at, error) from None
        except asyncio.CancelledError, asyncio.InvalidStateError:
            # gRPC also raises these when the call has ended by itself.
            task = asyncio.current_task()
            if task is None or task.cancelling():
                raise
        finally:
            self._watches.discard(call)
            call.cancel()

    # --- space

    async def status(self, at: int | None = None) -> EtcdStatus:
        """Return the status of the etcd endpoint with index ``at`` (default: the one in use)."""
        response = await self._call("Maintenance/Status", at=at, needs_leader=False)
        return EtcdStatus(
            id=response.header.member_id,
            version=response.version,
            is_leader=response.leader == response.header.member_id,
            revision=response.header.revision,
            bytes_on_disk=response.size,
            bytes_in_use=response.size_in_use,
            full=any("NOSPACE" in error for error in response.errors),
        )

    async def compact(self, revision: int) -> None:
        """Make etcd discard the versions of keys that were superseded before a revision."""
        try:
            await self._call("KV/Compact", timeout=60, revision=revision, physical=True)
        except StoreUnavailable as error:
            if "has been compacted" not in str(error):
                raise

    async def defragment(self) -> None:
        """Shrink the database file of each reachable etcd member, which blocks that member."""
        for at in range(len(self._channels)):
            try:
                await self.status(at)
            except StoreUnavailable:
                continue  # If it is still full when it returns, it raises the alarm again.
            await self._call("Maintenance/Defragment", at=at, timeout=120)

    async def clear_quota_alarms(self) -> None:
        """Clear quota alarms so that writes resume."""
        for alarm in (await self._call("Maintenance/Alarm")).alarms:
            if alarm.alarm == NO_SPACE:
                await self._call(
                    "Maintenance/Alarm",
                    action=DEACTIVATE,
                    member_id=alarm.member_id,
                    alarm=NO_SPACE,
                )

    # --- members

    async def members(self) -> list[EtcdMember]:
        """List the etcd members, after a quorum read that ensures the list is current."""
        await self.read("members")  # The member list alone could be stale.
        return [
            EtcdMember(
                id=member.id, name=member.name, url=member.peer_urls[0], votes=not member.is_learner
            )
            for member in (await self._call("Cluster/MemberList")).members
        ]

    async def add_learner(self, url: str) -> None:
        """Add a non-voting member (a learner) to the etcd cluster."""
        await self._call("Cluster/MemberAdd", peer_urls=[url], is_learner=True)

    async def promote_learner(self, member: int) -> None:
        """Promote an etcd learner to a voting member; fails until the learner has caught up."""
        await self._call("Cluster/MemberPromote", id=member)

    async def remove_member(self, member: int) -> None:
        """Remove a member from the etcd cluster."""
        await self._call("Cluster/MemberRemove", id=member)

    async def move_leader(self, member: int) -> None:
        """Transfer etcd leadership to another member; the client must be talking to the leader."""
        await self._call("Maintenance/MoveLeader", timeout=1, id=member)

    async def _call(
        self,
        method: str,
        *,
        at: int | None = None,
        timeout: float = TIMEOUT,
        needs_leader: bool = True,
        **fields: Any,
    ) -> Any:
        at = self._at if at is None else at
        request_type, response_type = METHODS[method]
        metadata = [_NEEDS_LEADER] if needs_leader else []
        if method != "Auth/Authenticate":
            metadata += await self._get_auth_metadata(at)
        call = self._channels[at].unary_unary(
            f"/etcdserverpb.{method}", request_type.SerializeToString, response_type.FromString
        )
        try:
            return await call(request_type(**fields), timeout=timeout, metadata=metadata)
        except grpc.aio.AioRpcError as error:
            raise self._handle_error(at, error) from None

    async def _get_auth_metadata(self, at: int) -> list[tuple[str, str]]:
        user, password = self._access.user, self._access.password
        if not user:
            return []
        async with self._signing_in:
            if at not in self._tokens:
                response = await self._call(
                    "Auth/Authenticate", at=at, name=user, password=password
                )
                self._tokens[at] = response.token
            return [("token", self._tokens[at])]

    def _handle_error(self, at: int, error: Any) -> StoreError:
        response = str(error.details()).removeprefix("etcdserver: ")
        where = f"etcd at {self._access.endpoints[at]}"
        if "space exceeded" in response:
            return StoreFull(
                "the log in etcd has reached its quota; Tocsin trims it and resumes "
                "automatically; if this lasts, raise TOCSIN_ETCD_QUOTA"
            )
        if "auth token" in response or "auth store" in response:
            self._tokens.pop(at, None)
        elif re.search("authentication|permission denied|user name", response):
            return EtcdAccessDenied(f"{where} refuses this node: {response}")
        if error.code() not in _UNAVAILABLE_CODES:
            return StoreUnavailable(f"{where} refuses a request: {response}")
        if at == self._at and len(self._channels) > 1:
            self._at = (at + 1) % len(self._channels)
            for call in self._watches:
                call.cancel()
        if "before receiving SETTINGS" in response:
            # A starting member accepts connections, but does not respond until it has a majority.
            return StoreUnavailable(f"{where} does not respond; it may be waiting for a majority")
        if response == "no leader":
            return StoreUnavailable(f"{where} does not reach a majority of its members")
        return StoreUnavailable(f"{where} does not respond ({response.rpartition(': ')[2]})")

    def _encode_key(self, key: str) -> bytes:
        return (self._access.prefix + key).encode()

    def _prefix_range(self, prefix: str) -> dict[str, Any]:
        return {"key": self._encode_key(prefix), "range_end": self._encode_key(prefix) + b"\xff"}

    def _decode_key_value(self, found: Any) -> KeyValue:
        key = found.key.decode().removeprefix(self._access.prefix)
        return KeyValue(key=key, data=found.value, revision=found.mod_revision)


def _open_grpc_channel(access: EtcdConfig, endpoint: str) -> Any:
    if not access.tls:
        return grpc.aio.insecure_channel(endpoint, _OPTIONS)
    credentials = grpc.ssl_channel_credentials(access.authority, access.key, access.certificate)
    return grpc.aio.secure_channel(endpoint, credentials, _OPTIONS)
