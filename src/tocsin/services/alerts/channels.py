"""Management of alert channels and their write-only credentials."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Protocol, TypeAlias, override

import orjson

from tocsin.domain.access.permissions import Action, namespace_suffix
from tocsin.domain.alerts.notification import Notification, NotificationType, make_test_notification
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Json
from tocsin.domain.resources.kinds import JOB, SECRET
from tocsin.domain.resources.references import Reference
from tocsin.services.alerts.channel_secrets import ChannelSecrets, without_references
from tocsin.services.alerts.channel_selection import PlannedChannels, load_unselected_channels
from tocsin.services.alerts.report_channels import ON_CALL_KINDS
from tocsin.services.alerts.schemas import ChannelIn
from tocsin.services.common.documents import (
    READ_ONLY,
    ConfigurationStore,
    DocumentContent,
    DocumentService,
)
from tocsin.services.common.nesting import MAX_DEPTH, require_depth
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.jobs.targets.base import HostCheck
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher, DecryptionError
from tocsin.store.port import DeliveryStore
from tocsin.store.port.alerts import Delivery
from tocsin.store.port.documents import Document, DocumentKind

HIDDEN = "***"
"""Replaces a credential in responses. In a request it keeps the stored value."""

SendTest: TypeAlias = Callable[[str, str, Notification], Awaitable[str | None]]
"""Notifies a channel, given its namespace and name, and returns any error."""


class _Store(ConfigurationStore, DeliveryStore, Protocol): ...


class ChannelKind(Protocol):
    """The interface through which a channel type, such as Slack, validates its settings."""

    @property
    def name(self) -> str:
        """The kind's identifier in the API and in files."""

    @property
    def unavailable_reason(self) -> str | None:
        """The reason why this server cannot use the kind, or ``None`` if it can."""

    @property
    def secret_names(self) -> frozenset[str]:
        """The names of the settings that are always encrypted and never shown."""

    def credential_names(self, settings: Mapping[str, Json]) -> frozenset[str]:
        """Return the names of the settings whose values contain credentials."""

    def destination_settings(self, settings: Mapping[str, Json]) -> Mapping[str, str]:
        """Return the settings that determine where credentials are sent."""

    def list_endpoints(self, settings: Mapping[str, Json]) -> Sequence[tuple[str, int]]:
        """Return the hosts and ports that the settings name."""

    def validate(self, settings: Mapping[str, Json]) -> list[FieldProblem]:
        """Validate the settings and return all problems."""

    def validate_change(
        self, settings: Mapping[str, Json], stored: Mapping[str, Json], /
    ) -> list[FieldProblem]:
        """Return the problems that only prevent saving, because stored channels may have them."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ChannelState:
    """The delivery status of a channel."""

    error: str | None = None
    """Why a pending message could not be delivered."""
    last: Delivery | None = None
    """The last delivery, successful or not."""
    unselected: str | None = None
    """Why it receives no alerts, if it is enabled and nothing selects it."""


class ChannelService(DocumentService[_Store]):
    """Validates, stores and tests channels."""

    kind = DocumentKind.CHANNEL
    response_fields = DocumentService.response_fields | {"unselected"}

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        kinds: Mapping[str, ChannelKind],
        described: Sequence[Json],
        cipher: Cipher | None,
        vault: Vault,
        test: SendTest,
        timezone: str,
        check_host: HostCheck | None,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._kinds = kinds
        self.described = described
        """The descriptions of the kinds and their settings, as the API returns them."""
        self._cipher = cipher
        self._vault = vault
        self._test = test
        self._timezone = timezone
        self._check_host = check_host

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(ChannelIn, data, READ_ONLY | self.response_fields)
        require_depth(fields.get("settings"), MAX_DEPTH, "settings")
        kind = self._kinds.get(fields["kind"])
        if kind is None:
            choices = ", ".join(self._kinds)
            raise InvalidInput.of("kind", f"must be one of {choices}", "not_one_of")
        if kind.unavailable_reason is not None:
            raise InvalidInput.of("kind", kind.unavailable_reason, "unavailable")
        if before and kind.name in ON_CALL_KINDS and (users := await self._find_senders(name)):
            message = f"cannot be an on-call service, because {users}; change them first"
            raise InvalidInput.of("kind", message, "unsuitable_channel")
        same_kind = before if before and before.data.get("kind") == kind.name else None
        stored = decrypted_settings(same_kind, self._cipher) if same_kind else {}
        settings = _restore_credentials(kind, fields.get("settings") or {}, stored)
        try:
            await self._check_settings(kind, ChannelSecrets(settings), stored)
        except InvalidInput as error:
            raise error.with_prefix("settings") from None
        # A token in a URL is encrypted too, unless that would turn an unchanged save into a change.
        unchanged = same_kind is not None and _plain_settings(same_kind) == _mask_settings(
            settings, without_references(kind.secret_names, settings)
        )
        encrypted = without_references(
            kind.secret_names
            if unchanged or self._cipher is None
            else kind.credential_names(settings),
            settings,
        )
        secret = {field: value for field, value in settings.items() if field in encrypted}
        default = fields.get("default")
        if default is None:
            others = [channel for channel in await self.list() if channel.name != name]
            default = not others if before is None else bool(before.data.get("default"))
        return DocumentContent(
            data={
                "kind": kind.name,
                "default": default,
                "settings": _mask_settings(settings, encrypted),
            },
            enabled=fields.get("enabled") is not False,
            sealed=self._encrypt_credentials(name, secret, before),
        )

    @override
    async def delete(self, name: str) -> None:
        await self.require_no_senders(name)
        await super().delete(name)

    async def require_no_senders(self, name: str) -> None:
        """Raise ``NotFound``, or ``Conflict`` while a job sends its output to a channel."""
        await self.get(name)
        if users := await self._find_senders(name):
            raise Conflict(f"{users}; change their notify_output first", code="channel_in_use")

    async def _find_senders(self, name: str) -> str | None:
        users = await self._store.find_users(self._scope.namespace, self.kind, name, limit=5)
        jobs = ", ".join(user.name for user in users if user.kind == JOB)
        return f"jobs send their output to {name}, such as {jobs}" if jobs else None

    async def _check_settings(
        self, kind: ChannelKind, written: ChannelSecrets, stored: Mapping[str, Json]
    ) -> None:
        """Validate settings with their secrets filled in, as far as this node has the values."""
        if problems := written.find_malformed() or kind.validate_change(written.settings, stored):
            raise InvalidInput(problems)
        namespace, settings = self._scope.namespace, written.settings
        if written.names:
            await self._vault.refresh()
            await self._vault.require_secrets(namespace, written)
        values = written.known_values(self._vault, namespace)
        problems = written.hide_values(kind.validate(written.resolve(values)), values)
        problems = problems or written.find_exposed(
            kind.credential_names(settings), kind.destination_settings(settings)
        )
        if problems:
            raise InvalidInput(problems)

    def redacted(self, channel: Document) -> Document:
        """Return a copy of a channel with all credentials masked, including those inside URLs."""
        kind, settings = self._kinds.get(str(channel.data["kind"])), _plain_settings(channel)
        credentials = kind.credential_names(settings) if kind else frozenset()
        hidden = _mask_settings(settings, without_references(credentials, settings))
        return replace(channel, data={**channel.data, "settings": hidden})

    @override
    def definition(self, document: Document) -> dict[str, Any]:
        return super().definition(self.redacted(document))

    @override
    def compared_fields(self, document: Document) -> dict[str, Any]:
        fields = self.definition(document)
        if self._scope.grant.allows(Action.DEFINE):
            fields["settings"] = decrypted_settings(document, self._cipher)
        return fields

    @override
    def audit_fields(self, document: Document) -> dict[str, Any]:
        # The definition is already masked, because the channel's kind declares which settings are
        # credentials.
        return self.definition(document)

    @override
    def references(self, document: Document) -> Iterable[Reference]:
        refs = ChannelSecrets(decrypted_settings(document, self._cipher)).secret_refs()
        return [Reference(f"settings.{field}", SECRET, name) for field, name in refs]

    @override
    def find_warnings(self, before: Document | None, after: Document) -> Sequence[str]:
        kind = self._kinds.get(str(after.data["kind"]))
        # The warning names the host, which may be part of a secret URL.
        if not (kind and self._check_host and self._scope.grant.allows(Action.DEFINE)):
            return ()
        for host, port in kind.list_endpoints(decrypted_settings(after, self._cipher)):
            if after.enabled and (refusal := self._check_host(host, port)):
                return [f"its address may not be called: {' '.join(refusal.split())}"]
        return ()

    @override
    def may_break_users(self, before: Document, after: Document) -> bool:
        return before.data["kind"] != after.data["kind"]

    async def find_delivery_gap(self, repaired: Collection[str]) -> str | None:
        """Return why no channel can deliver an alert, not counting errors of ``repaired`` ones."""
        channels = await self.list()
        enabled = {channel.name for channel in channels if channel.enabled}
        failing = await self._store.failing_channels(self._scope.namespace)
        if not enabled:
            return "every channel is disabled" if channels else "there is no channel"
        if enabled <= {name for _, name in failing if name not in repaired}:
            return "every enabled channel is failing (see 'tocsin channels list')"
        return None

    async def find_unselected(self, planned: PlannedChannels | None = None) -> Mapping[str, str]:
        """Return the reason for each enabled channel that nothing selects, by name."""
        return await load_unselected_channels(self._store, self._scope.namespace, planned)

    async def send_test(self, name: str) -> str | None:
        """Send a test message and return the error, or ``None`` on success."""
        channel = await self.get(name)
        now = self._now()
        notice = make_test_notification(
            channel.namespace, now, self._new_id(), timezone=self._timezone
        )
        error = await self._test(channel.namespace, name, notice)
        await self._store.add_delivery(
            Delivery(
                id=self._new_id(),
                namespace=self._scope.namespace,
                channel=name,
                at=now,
                notification_type=NotificationType.TEST,
                incident_id=None,
                incident_number=None,
                duration=self._now() - now,
                error=error,
            )
        )
        return error

    async def deliveries(self, name: str, *, limit: int, before: str | None) -> Sequence[Delivery]:
        """List a channel's deliveries, newest first."""
        channel = await self.get(name)
        return await self._store.list_deliveries(
            channel.namespace, name, limit=limit, before=before
        )

    async def delivery_states(self, channels: Sequence[Document]) -> Mapping[str, ChannelState]:
        """Return the delivery state of channels of one namespace, by name."""
        if not channels:
            return {}
        names, namespace = [channel.name for channel in channels], channels[0].namespace
        last = await self._store.last_deliveries(namespace, names)
        failing = await self._store.failing_channels(namespace)
        unselected = await load_unselected_channels(self._store, namespace)
        return {
            name: ChannelState(
                error=failing.get((namespace, name)),
                last=last.get(name),
                unselected=unselected.get(name),
            )
            for name in names
        }

    async def reencrypt_all(self) -> tuple[int, list[str]]:
        """Re-encrypt all channel credentials with the current master key.

        Returns how many channels changed, and names those that no available key decrypts.
        """
        done, lost, cipher = 0, list[str](), self._cipher
        # A concurrent edit can keep the old ciphertext, so read the channels until none has it.
        while cipher is not None:
            channels = await self._store.list_documents(None, self.kind)
            old = [c for c in channels if c.sealed is not None and not cipher.is_current(c.sealed)]
            lost = [
                f"the channel {channel.name}{namespace_suffix(channel.namespace)}"
                for channel in old
                if is_undecryptable(channel, cipher)
            ]
            if len(lost) == len(old):
                break
            for channel in old:
                if found := decrypt_credentials(channel, cipher):
                    context = _encryption_context(channel.namespace, channel.name)
                    sealed = cipher.encrypt(_serialize_credentials(found), context)
                    after = replace(channel, version=channel.version + 1, sealed=sealed)
                    if await self._store.put_document(after, if_version=channel.version):
                        done += 1
        return done, lost

    def _encrypt_credentials(
        self, name: str, secret: Mapping[str, Json], before: Document | None
    ) -> str | None:
        if not secret:
            return None
        if self._cipher is None:
            raise Conflict(
                "this server has no master key (TOCSIN_SECRET_KEY), needed to store secret values",
                code="no_master_key",
            )
        if before is not None and decrypt_credentials(before, self._cipher) == secret:
            # Keep the stored ciphertext. Encrypting the same secrets again gives other bytes, which
            # would look like a change.
            return before.sealed
        return self._cipher.encrypt(
            _serialize_credentials(secret), _encryption_context(self._scope.namespace, name)
        )


def decrypt_credentials(document: Document, cipher: Cipher | None) -> dict[str, Json]:
    """Decrypt a channel's credentials; the result is empty if they are missing or unreadable."""
    if document.sealed is None or cipher is None:
        return {}
    try:
        decrypted = cipher.decrypt(
            document.sealed, _encryption_context(document.namespace, document.name)
        )
    except DecryptionError:
        return {}
    found: dict[str, Json] = orjson.loads(decrypted)
    return found


def is_undecryptable(document: Document, cipher: Cipher | None) -> bool:
    """Whether a channel has encrypted credentials that no master key decrypts."""
    return document.sealed is not None and not decrypt_credentials(document, cipher)


def decrypted_settings(document: Document, cipher: Cipher | None) -> dict[str, Json]:
    """Return a channel's settings, including its decrypted credentials."""
    return {**_plain_settings(document), **decrypt_credentials(document, cipher)}


def _plain_settings(document: Document) -> Mapping[str, Json]:
    settings = document.data.get("settings")
    return settings if isinstance(settings, dict) else {}


def _mask_settings(settings: Mapping[str, Json], fields: Collection[str]) -> dict[str, Json]:
    return {field: HIDDEN if field in fields else value for field, value in settings.items()}


def _restore_credentials(
    kind: ChannelKind, requested: Mapping[str, Json], stored: Mapping[str, Json]
) -> dict[str, Json]:
    """Replace each ``***`` in channel settings with the stored credential.

    Raises ``InvalidInput`` if none is stored or the destination address changed. Otherwise an
    editor could read a credential by pointing the channel at their own server.
    """
    masked = [field for field, value in requested.items() if value == HIDDEN]
    settings = {**requested, **{field: stored.get(field, HIDDEN) for field in masked}}
    before, after = kind.destination_settings(stored), kind.destination_settings(settings)
    changed = " and ".join(field for field in after if after[field] != before[field])
    problems: list[FieldProblem] = []
    for field in masked:
        if settings[field] == HIDDEN:
            message = f"has no stored value that {HIDDEN} could keep; enter the value"
        elif changed and settings[field]:
            message = f"must be entered again because {changed} changed"
        else:
            continue
        add_problem(problems, f"settings.{field}", message, "required")
    if problems:
        raise InvalidInput(problems)
    return settings


def _serialize_credentials(secret: Mapping[str, Json]) -> str:
    return orjson.dumps(dict(secret), option=orjson.OPT_SORT_KEYS).decode()


def _encryption_context(namespace: str, name: str) -> str:
    return f"channel\0{namespace}\0{name}"
