"""Delivery of notifications to the configured channels."""

from collections.abc import Mapping

from tocsin.channels.port import Channel, ChannelKind, ConnectionProbe, NotificationError
from tocsin.channels.resolved_settings import ResolvedSettings
from tocsin.channels.transport import TransportFactory
from tocsin.domain.alerts.notification import Notification
from tocsin.domain.jobs.model import Json
from tocsin.services.alerts.channel_secrets import ChannelSecrets
from tocsin.services.alerts.channels import decrypted_settings, is_undecryptable
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import Document, DocumentKind


class ChannelNotifier:
    """Sends the engine's notifications through the channels configured in the database."""

    def __init__(
        self,
        *,
        store: DocumentStore,
        kinds: Mapping[str, ChannelKind],
        transports: TransportFactory,
        cipher: Cipher | None,
        vault: Vault,
    ) -> None:
        self._store = store
        self._kinds = kinds
        self._transports = transports
        self._cipher = cipher
        self._vault = vault
        self._cache: dict[tuple[str, str], tuple[Document, Mapping[str, Json], Channel]] = {}

    async def notify(self, namespace: str, channel: str, notice: Notification) -> str | None:
        """Send a notification through the named channel.

        Raises ``NotificationError`` if delivery fails, and ``StoreError`` if the channel's
        configuration cannot be read.
        """
        return await (await self._load_channel(namespace, channel)).notify(notice)

    async def test(self, namespace: str, channel: str, notice: Notification) -> str | None:
        """Send a test notification and return the error message, or ``None`` on success."""
        try:
            await self.notify(namespace, channel, notice)
        except NotificationError as error:
            return str(error)
        return None

    async def probe(self, document: Document, connect: ConnectionProbe) -> None:
        """Raise ``NotificationError`` if a channel is invalid or unreachable. Sends no message."""
        settings = await ResolvedSettings.load(document, self._cipher, self._vault)
        self.make(document)
        transport = self._transports.for_namespace(document.namespace)
        with settings.masking_errors():
            await self._kinds[str(document.data["kind"])].probe(settings.values, transport, connect)

    def cannot_decrypt(self, document: Document) -> bool:
        """Whether a channel's credentials, or a secret that it uses, need a missing master key."""
        used = ChannelSecrets(decrypted_settings(document, self._cipher)).names
        keys = {(document.namespace, name) for name in used} - self._vault.external.secrets.keys()
        return is_undecryptable(document, self._cipher) or any(
            self._vault.get(*key) is None for key in keys
        )

    async def _load_channel(self, namespace: str, name: str) -> Channel:
        # Read on every call, so that a new or repaired channel takes effect immediately.
        document = await find_enabled_channel(self._store, namespace, name)
        settings = await ResolvedSettings.load(document, self._cipher, self._vault)
        cached = self._cache.get((namespace, name))
        if cached is not None and cached[:2] == (document, settings.values):
            return cached[2]
        channel = self.make(document)
        self._cache[namespace, name] = document, settings.values, channel
        return channel

    def make(self, document: Document) -> Channel:
        """Build a channel from its saved settings; raise ``NotificationError`` if unusable."""
        kind = self._kinds.get(str(document.data.get("kind")))
        if kind is None:
            raise NotificationError(
                f"this server does not know {document.data.get('kind')!r}", permanent=True
            )
        if kind.unavailable_reason is not None:
            raise NotificationError(kind.unavailable_reason, permanent=True)
        settings = ResolvedSettings(document, self._cipher, self._vault)
        return settings.make_channel(kind, self._transports.for_namespace(document.namespace))


async def find_enabled_channel(
    store: DocumentStore, namespace: str, name: str, kind: str = ""
) -> Document:
    """Return a channel's settings; raise ``NotificationError`` if it is missing or disabled."""
    found = await store.list_documents(namespace, DocumentKind.CHANNEL)
    document = next((document for document in found if document.name == name), None)
    if document is None or (kind and document.data.get("kind") != kind):
        raise NotificationError(f"the channel {name!r} no longer exists", permanent=True)
    if not document.enabled:
        raise NotificationError(f"the channel {name!r} is disabled", permanent=True)
    return document
